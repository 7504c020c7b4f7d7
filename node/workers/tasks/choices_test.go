package tasks

import (
	"fmt"
	"io"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle"
	"meshnode/node/workers/nodejs"
	"meshnode/store/spec"
)

func TestNodeChangesItsMajorVersionOnlyWhenAsked(t *testing.T) {
	index := nodejs.Index{{Version: "v27.0.0"}, {Version: "v26.2.0", LTS: "Lithium"}, {Version: "v24.9.0", LTS: "Krypton"},
		{Version: "v20.9.0", LTS: "Iron"}}
	for _, tt := range []struct {
		asks, kept, resolved, modules, want, note string
		isNew, offline                            bool
	}{
		{isNew: true, want: "v26.2.0", note: "keeps that major"},
		{isNew: true, asks: ">=18", want: "v26.2.0", note: "keeps that major"},
		{isNew: true, modules: "v24.1.0", want: "v24.9.0", note: "keeps that major"},
		{isNew: true, modules: "v20.5.0", want: "v20.9.0", note: "keeps that major"},
		{isNew: true, asks: "20"},
		{isNew: true, offline: true, note: "runs on the servers' Node.js v20.1.0"},
		{}, {asks: ">=18"}, {kept: "v24.1.0", asks: "system"},
		{kept: "v24.1.0", want: "v24.9.0", note: "in place of v24.1.0"},
		{kept: "v24.1.0", offline: true, want: "v24.1.0"},
		{kept: "v24.1.0", asks: "24.1", want: "v24.1.0"},
		{kept: "v24.10.0", want: "v24.10.0"},
		{kept: "v24.1.0", asks: ">=18", modules: "v26.0.0", want: "v24.9.0", note: "in place of"},
		{kept: "v24.1.0", asks: "lts/*", resolved: "lts/*", want: "v24.9.0", note: "in place of"},
		{kept: "v24.1.0", asks: "lts/*", want: "v26.2.0", note: "so the release gets"},
		{kept: "v24.1.0", asks: "99", want: "v24.9.0", note: "no such version"},
		{asks: ">=22 20", want: "v26.2.0", note: "also asks for another"},
		{asks: ">=18 24", offline: true, want: "v24.9.0", note: "so the release gets"},
		{asks: ">=18 22", offline: true, note: "warning: the project asks for Node.js 22"},
	} {
		facts := nodeFacts{NodeQuery: api.NodeQuery{Ranges: strings.Fields(tt.asks), ModulesFor: tt.modules}, system: "v20.1.0",
			kept: tt.kept, resolved: strings.Fields(tt.resolved), isNew: tt.isNew}
		got := facts.choose(index, map[bool]error{true: io.EOF}[tt.offline])
		if got.Version != tt.want ||
			!strings.Contains(got.Note, tt.note) ||
			(tt.note == "" && got.Note != "") {
			t.Errorf("%+v: got %+v", tt, got)
		}
	}
}

func TestLeastBusyServerThatFitsBuilds(t *testing.T) {
	type offer = api.BuildOffer
	for name, tt := range map[string]struct {
		change func(self, peer *offer)
		want   string
	}{
		"idle":          {func(_, _ *offer) {}, "peer"},
		"similar load":  {func(_, p *offer) { p.Load = 0.8 }, "self"},
		"warm cache":    {func(_, p *offer) { p.Load, p.LastResult = 1, "deployed" }, "peer"},
		"unavailable":   {func(_, p *offer) { p.Available = false }, "self"},
		"other tools":   {func(_, p *offer) { p.Toolchain = "arm" }, "self"},
		"little memory": {func(_, p *offer) { p.Memory = 1 << 20 }, "self"},
		"reuse here":    {func(s, _ *offer) { s.Reusable = true }, "self"},
		"reuse what runs": {func(s, p *offer) {
			s.Reusable, *p = true, offer{Node: "peer", Load: 3, Reusable: true, LastResult: "deployed"}
		}, "peer"},
	} {
		offers := []offer{{Node: "self", Load: 0.9, Memory: 1 << 30}, {Node: "peer", Available: true, Memory: 1 << 30}, {Node: "older"}}
		tt.change(&offers[0], &offers[1])
		if got := chooseBuilder(offers, "self", "deployed", 0); got != tt.want {
			t.Errorf("%s: got %s", name, got)
		}
	}
}

func TestLockFileDecidesTheManagersVersion(t *testing.T) {
	const pnpm, nine, patch = "pnpm-lock.yaml", "lockfileVersion: '9.0'\n", "patchedDependencies:\r\n  a@1.0.0:"
	for _, tt := range []struct{ file, lock, keys, want string }{
		{pnpm, nine, `"engines": {"pnpm": ">=8"}`, "pnpm@10"}, {pnpm, nine, `"engines": {"pnpm": ">=11"}`, "pnpm@>=11"},
		{pnpm, nine + patch + " 0f\r\n", "", "pnpm@12"}, {pnpm, "---\n" + nine, "", "pnpm@12"},
		{pnpm, nine + patch + "\n    hash: " + strings.Repeat("a", 64), "", "pnpm@10"},
		{pnpm, nine + patch + "\n    hash: " + strings.Repeat("a", 26), "", "pnpm@9"},
		{pnpm, nine, `"engines": {"pnpm": "file:/x"}`, "pnpm@10"},
		{"yarn.lock", "__metadata:\n  version: 8\n", `"scripts": {"//": []}`, "@yarnpkg/cli-dist@4.13"},
		{"yarn.lock", "__metadata:\n  version: 6\n", "", "@yarnpkg/cli-dist@3"},
		{"package-lock.json", "{}", `"devEngines": {"packageManager": {"name": "npm", "version": "^9"}}`, "npm@^9"},
		{"package-lock.json", "{}", "", ""}, {"npm-shrinkwrap.json", "{}", "", "npm@11"}, {"none", "", "", "npm@11"},
		{"package-lock.json", `{"hasInstallScript": true}`, "", "npm@11"}, {"package-lock.json", `{"resolved": "git+ssh:"}`, "", "npm@11"},
		{"package-lock.json", `{"hasInstallScript": true}`, `"allowScripts": {}`, ""},
		{"package-lock.json", `{"hasInstallScript": true}`, `"packageManager": "npm@12.2.3"`, ""},
		{"none", "", `"devEngines": {"packageManager": {"name": "pnpm"}}`, "pnpm@10"},
	} {
		m := chooseManager(writeFiles(t, t.TempDir(), map[string]string{tt.file: tt.lock, manifestName: "{" + tt.keys + "}"}))
		if m.pkg != tt.want {
			t.Errorf("%+v: got %+v", tt, m)
		}
	}
}

func TestNodeIsCopiedBetweenBundles(t *testing.T) {
	const binary = spec.NodeFolder + "/bin/node"
	files, program := newRunner(t).opts.Workers.Files, fmt.Sprint(rand.Perm(100_000))
	pack := func(contents map[string]string) string {
		packed, err := files.PackFolder(t.Context(), bundle.Source{Dir: writeFiles(t, t.TempDir(), contents)})
		if err != nil {
			t.Fatal(err)
		}
		return packed.Name.String()
	}
	deployed := pack(map[string]string{".a": "a", binary: program, spec.NodeFolder + "-x": "old", spec.NodeFolder + "/z": "z", "z": "old"})
	for _, text := range []string{"second", "third"} {
		joined, err := files.CopyNode(t.Context(), deployed, bundle.Built{Sources: pack(map[string]string{"z": text})})
		dir := filepath.Join(t.TempDir(), "release")
		if err == nil {
			_, err = files.UnpackSources(t.Context(), joined.Name, bundle.Target{Dir: dir, Owner: -1, Group: -1, Concurrency: 1})
		}
		if err != nil ||
			joined.Files != 3 ||
			string(readInput(dir+"/"+binary)) != program ||
			string(readInput(dir+"/z")) != text {
			t.Fatalf("%s: got %+v, %v", text, joined, err)
		}
		deployed = joined.Name.String()
	}
}
