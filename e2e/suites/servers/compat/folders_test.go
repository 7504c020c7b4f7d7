package compat

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

// keptFile is an ecosystem file whose apps need no file of their own, so that they run wherever the data folders are opened.
const keptFile = `const app = (more) => "exec node -e \"require('http').createServer((q, s) => s.end(JSON.stringify({ node: process.env.MESHNODE_NODE, " +
  "version: process.env.PASSWORD }))).listen(process.argv[1] || process.env.PORT)\" " + more;
module.exports = { apps: [
  { name: 'several', script: 'sh', cwd: '/', args: ['-c', app('3000')], instances: 2, mode: 'cluster', secret_env: { PASSWORD: 'sesame' } },
  { name: 'single', script: 'sh', cwd: '/', args: ['-c', app('3100')], mode: 'cluster', env: { GREETING: 'hello' } },
  { name: 'any', script: 'sh', cwd: '/', args: ['-c', app('')], mode: 'port', port: 3200 },
] };
`

// folderWorkers are those of all three servers.
const folderWorkers = 12

// configured is what a cluster is to do: for each question the answer in JSON.
func configured(t *testing.T, n *lab.Node, program string) map[string]any {
	t.Helper()
	out := make(map[string]any)
	for _, question := range []string{"describe several", "describe single", "describe any", "releases several", "env single", "set", "operator list"} {
		out[question] = ask(t, n, program, question)
	}
	return out
}

// ask returns what a command prints with -json. Of a description it returns the app's settings: the rest is how the app stands.
func ask(t *testing.T, n *lab.Node, program, question string) any {
	t.Helper()
	r := n.RunBy(program, append(strings.Fields(question), "-json")...)
	var answer any
	err := json.Unmarshal([]byte(r.Out), &answer)
	if err != nil {
		t.Fatalf("%s: exit %d, %v: %s%s", question, r.Code, err, r.Out, r.Err)
	}
	if list, ok := answer.([]any); ok && strings.HasPrefix(question, "describe") {
		return list[0].(map[string]any)["app"]
	}
	return answer
}

// recordFolders keeps the data folders of three servers of a release, as they lie there once all have ended.
func recordFolders(t *testing.T, program, to string) {
	t.Helper()
	l := lab.New(t, 3)
	var nodes []*lab.Node
	for i := range 3 {
		n := l.Host(i+1).Prepare("-join", l.Host(1).IP+":7946")
		n.Program = program
		n.Restart()
		nodes = append(nodes, n)
	}
	nodes[0].Voters(30*time.Second, 3, 3)
	dir := t.TempDir()
	file := filepath.Join(dir, "ecosystem.config.js")
	if err := os.WriteFile(file, []byte(keptFile), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"start", file}, {"reload", "several"}, {"set", "idle_timeout=1h"}, {"token", "create", "-ttl", "24h"},
		{"operator", "create", "-ttl", "8760h", "-out", filepath.Join(dir, "alice.pem"), "alice"}} {
		if r := nodes[0].RunBy(program, args...); r.Code != 0 {
			t.Fatalf("%v: exit %d\n%s%s", args, r.Code, r.Out, r.Err)
		}
	}
	suite.Ready(t, nodes[0], folderWorkers, 20*time.Second)
	raw, err := json.MarshalIndent(configured(t, nodes[0], program), "", " ")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(to, "configuration.json"), raw, 0o644); err != nil {
		t.Fatal(err)
	}
	for _, n := range nodes {
		if err := n.Stop(20 * time.Second); err != nil {
			t.Fatal(err)
		}
	}
	out, err := exec.Command("tar", "-C", filepath.Dir(nodes[0].Dir), "--exclude=run", "--exclude=logs", "--owner=0", "--group=0", "-czf", filepath.Join(to, "folders.tar.gz"), "h1", "h2", "h3").CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// The data folders of every release that people run, kept from real servers, are opened by the newest one, at other addresses: the same configuration, and all
// apps serve.
func TestFormerFolders(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	for _, commit := range fixture.Releases() {
		t.Run(commit[:7], func(t *testing.T) {
			from := filepath.Join("testdata", commit[:7])
			raw, err := os.ReadFile(filepath.Join(from, "configuration.json"))
			if err != nil {
				t.Fatal(err)
			}
			var before map[string]any
			if err := json.Unmarshal(raw, &before); err != nil || len(before) == 0 {
				t.Fatalf("%d answers, %v", len(before), err)
			}
			l := lab.New(t, 3)
			l.Key = "" // it is in the folders
			var nodes []*lab.Node
			for i := range 3 {
				nodes = append(nodes, l.Host(i+1).Prepare("-join", l.Host(1).IP+":7946"))
			}
			if out, err := exec.Command("tar", "-C", filepath.Dir(nodes[0].Dir), "--no-same-owner", "-xzf", filepath.Join(from, "folders.tar.gz")).CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			for _, n := range nodes {
				n.Restart()
			}
			nodes[0].Voters(30*time.Second, 3, 3)
			suite.Ready(t, nodes[0], folderWorkers, 30*time.Second)
			for _, n := range nodes {
				for _, change := range kept("", before, any(configured(t, n, lab.Binary(t)))) {
					t.Errorf("%s: %s", n.Name, change)
				}
				for port, version := range map[int]string{3000: "sesame", 3100: "", 3200: ""} {
					if a, err := lab.Get(l.Client(true), n.URL(port, "/")); err != nil || a.Version != version {
						t.Errorf("port %d of %s: %+v %v", port, n.Name, a, err)
					}
				}
			}
			if r := nodes[1].Must("scale", "several", "+1"); !strings.Contains(r.Out, fmt.Sprint(9)) {
				t.Errorf("scale: %s", r.Out)
			}
		})
	}
}
