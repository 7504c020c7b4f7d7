package arch

import (
	"go/token"
	"strings"
	"testing"
)

// fault is a small file, and what a rule must say of it.
type fault struct {
	name  string
	path  string
	text  string
	check func(tree *sourceTree) []string
	want  string // "" = no violation
}

var faults = []fault{
	{"import within a layer", "mesh/a.go", "package mesh\nimport _ \"meshnode/store\"\n",
		checkLayers, "mesh/a.go:2: mesh may not import store"},
	{"package that nobody knows", "helpers/a.go", "package helpers\n", checkLayers, "in no layer"},
	{"import from above", "node/traffic/dataplane/files/a.go", "package files\nimport _ \"meshnode/node/workers\"\n",
		checkLayers, "may not import"},
	{"import from below", "node/workers/a.go", "package workers\nimport _ \"meshnode/node/traffic/dataplane/files\"\n", checkLayers, ""},
	{"test library in code", "node/portable/api/a.go", "package api\nimport _ \"github.com/google/go-cmp/cmp\"\n",
		checkConfinedImports, "for tests"},
	{"gossip outside mesh", "node/a.go", "package node\nimport _ \"github.com/hashicorp/memberlist\"\n", checkConfinedImports,
		"replaced by changing one package"},
	{"part of a library", "node/a.go", "package node\nimport _ \"go.etcd.io/bbolt/errors\"\n", checkConfinedImports, "store on disk"},
	{"process outside the supervisor", "cmd/meshnode/a.go", "package main\nimport _ \"os/exec\"\n", checkConfinedImports, "only the supervisor"},
	{"exit below main", "node/a.go", "package node\nimport \"os\"\nfunc f() { os.Exit(1) }\n", checkConfinedCalls, "node/a.go:3: node may not use os.Exit"},
	{"second root logger", "store/a.go", "package store\nimport \"github.com/hashicorp/go-hclog\"\nvar l = hclog.New(nil)\n", checkConfinedCalls, "one root logger"},
	{"file of an app's user", "node/traffic/dataplane/files/a.go", "package files\nimport \"os\"\nfunc f() { os.Open(\"\") }\n",
		checkFileCalls, "node/traffic/dataplane/files may not use os.Open"},
	{"multipath listener", "node/a.go", "package node\nimport \"net\"\nfunc f() { net.Listen(\"tcp\", \"\") }\n", checkPlainTCP, "MPTCP"},
	{"multipath dialer", "node/a.go", "package node\nimport \"net\"\nfunc f() { var d net.Dialer; d.Dial(\"tcp\", \"\") }\n", checkPlainTCP, "lacks"},
	{"unix socket", "node/a.go", "package node\nimport \"net\"\nfunc f() { net.Listen(\"unix\", \"\") }\n", checkPlainTCP, ""},
	{"clock in the balancer", "balancer/a.go", "package balancer\nimport \"time\"\nvar a = time.Now()\n", checkPurity, "time.Now"},
	{"entropy in a plan", "store/quorum/plan.go", "package quorum\nimport \"math/rand/v2\"\nvar a = rand.Int()\n", checkPurity, "rand/v2.Int"},
	{"goroutine in the machine", "store/fsm/a.go", "package fsm\nfunc f() { go f() }\n", checkPurity, "no goroutine"},
	{"network in the balancer", "balancer/a.go", "package balancer\nimport _ \"net\"\nimport _ \"os\"\n", checkPurity, "may not import os"},
	{"reading an address", "store/spec/a.go", "package spec\nimport \"net\"\nvar a = net.ParseIP(\"\")\n", checkPurity, ""},
	{"no doc.go", "mesh/a.go", "package mesh\n", checkPackageDocs, "no doc.go"},
	{"doc of nothing", "mesh/doc.go", "// Package mesh is.\n//\n// Concurrency: none.\n//\n// Read gone.go.\npackage mesh\n", checkPackageDocs, "gone.go"},
	{"vague name", "mesh/helpers_test.go", "package mesh\n", checkVagueNames, "helpers"},
	{"vague name by its end", "mesh/netutil/a.go", "package netutil\n", checkVagueNames, "netutil"},
	{"something at the top", "pkg/a.go", "package pkg\n", checkTopLevel, "top level"},
	{"code in deploy", "deploy/a.go", "package deploy\n", checkTopLevel, "no Go"},
	{"mark", "mesh/a.go", "package mesh\n// " + marks[0] + ": later\n", checkMarks, "mesh/a.go:2"},
	{"error text", "mesh/a.go", "package mesh\nimport \"fmt\"\nvar e = fmt.Errorf(\"failed to %w\", nil)\n", checkErrorTexts, "plain words"},
	{"loud log", "mesh/a.go", "package mesh\nfunc f() { l.Warn(\"Peer gone\") }\n", checkLogs, "lower case"},
	{"log made up", "mesh/a.go", "package mesh\nfunc f() { l.Warn(msg) }\n", checkLogs, "constant"},
	{"odd pairs", "mesh/a.go", "package mesh\nfunc f() { l.Warn(\"gone\", \"peer\") }\n", checkLogs, "without a value"},
	{"key of one's own", "mesh/a.go", "package mesh\nfunc f() { l.Warn(\"gone\", \"colour\", 1) }\n", checkLogs, "\"colour\" is not"},
	{"metric in place", "mesh/a.go", "package mesh\nfunc f() { m.IncrCounter([]string{\"a\"}, 1) }\n", checkMetricNames, "metrics.go"},
	{"link to no file", "docs/a.md", "[a](b.md)\n", checkLinks, "docs/a.md:1: the link b.md leads to no file"},
	{"link to no heading", "docs/a.md", "# One\n[a](#two)\n", checkLinks, "docs/a.md:2: the link #two leads to no heading"},
	{"link to a heading", "docs/a.md", "# `a` and b, c\n[a](a.md#a-and-b-c)\n```\n[a](none)\n```\n", checkLinks, ""},
	{"unlisted private name", preloadFolder + "/a.cjs", "socket._secret = 1;\n", checkPrivateNames, "private name _secret"},
	{"long README", "README.md", strings.Repeat("\n", readmeLines+1), checkFirstScreen, "README.md: 120 lines"},
	{"measurement beside others", "e2e/suites/a/a_test.go",
		"package a\nfunc TestA() { lab.Beside(t); f() }\nfunc f() { if took := time.Since(b); took > 1 { t.Error() } }\n",
		findCrowdedMeasurements, "TestA measures time"},
	{"measurement in a package", "mesh/a_test.go", "package mesh\nfunc TestA() { if time.Since(b) > 1 { t.Error() } }\n",
		findCrowdedMeasurements, "TIMED"},
	{"unusual word", "docs/a.md", "Type a verb.\n", checkManualWords, `"verb" is not`},
	{"module without a reason", "go.mod", "require example.com/x v1.0.0\n", checkModules, "nothing imports example.com/x"},
	{"old library", "go.mod", "require github.com/hashicorp/memberlist v0.6.0\n", checkVersions, "older than v0.7.0"},
	{"version without approval", "go.mod", "require github.com/hashicorp/raft v1.9.0\n", checkVersions, "raft v1.9.0 is not approved"},
	{"second replacement", "go.mod", allowedReplace + "replace example.com/x => ../x\n", checkVersions, "exclude or replace"},
}

// TestPlantedFaults proves that each rule finds the fault it is there for, and says where.
func TestPlantedFaults(t *testing.T) {
	for _, c := range faults {
		t.Run(c.name, func(t *testing.T) {
			tree := &sourceTree{set: token.NewFileSet(), files: make(map[string]string)}
			if err := tree.add(c.path, c.text); err != nil {
				t.Fatal(err)
			}
			var found []string
			for _, v := range c.check(tree) {
				// those speak of what this small source tree lacks
				if !strings.HasPrefix(v, "table of ") && !strings.HasPrefix(v, "list of ") {
					found = append(found, v)
				}
			}
			switch all := strings.Join(found, "\n"); {
			case c.want == "" && all != "":
				t.Errorf("found: %s", all)
			case !strings.Contains(all, c.want):
				t.Errorf("found: %q, want something with %q", all, c.want)
			}
		})
	}
}
