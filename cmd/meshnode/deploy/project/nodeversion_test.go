package project

import (
	"path/filepath"
	"strings"
	"testing"

	"meshnode/store/spec"
)

func TestFormsOfTheNodeVersion(t *testing.T) {
	for _, tt := range []struct{ file, text, want string }{
		{"api/.nvmrc", "# a\nkey=value\nv22.1 # newer\r\n", "v22.1"}, {"api/.nvmrc", "lts/Iron\r\n", "20"}, {"api/.nvmrc", ">=22", ">=22"},
		{"api/.nvmrc", "lts/*", "lts/*"}, {"api/.nvmrc", "lts/lithium", "lts/lithium"}, {"api/.node-version", "stable", "node"},
		{".nvmrc", "24", "24"}, {"../.nvmrc", "24", ""}, {"api/.nvmrc", "soon", "?"},
		{".tool-versions", "ruby 3.1\nnodejs 24.1.0 22.0.0\n", "24.1.0"}, {".tool-versions", "ruby 3.1", ""},
		{"mise.toml", "[env]\nnode = 'x'\n[tools]\ngo = '1'\n\nnode = 'lts'", "lts/*"}, {"mise.toml", "[tools]\n[env]\nnode = '1'", ""},
		{".mise.toml", "[tools]\nnode = { version = \"22\" }", "22"}, {"package.json", `{"volta": {"node": "24.1.0"}}`, "24.1.0"},
		{"api/package.json", `{"engines": {"node": "^18 || >= 20.1"}}`, "^18 || >= 20.1"}, {"api/package.json", `{"engines": []}`, ""},
		{"api/package.json", `{"devEngines": {"runtime": {"name": "node", "version": "^24"}}}`, "^24"},
		{"api/package.json", `{"devEngines": {"runtime": [{"name": "bun", "version": "1"}, {"name": "node", "version": "24"}]}}`, "24"},
	} {
		top := filepath.Join(t.TempDir(), "repository")
		writeTree(t, top, map[string]string{".git/HEAD": "", "api/server.js": "", tt.file: tt.text})
		ranges, unreadable := (&Project{Root: filepath.Join(top, "api")}).ListNodeRanges()
		if got := strings.Join(ranges, ",") + strings.Repeat("?", len(unreadable)); got != tt.want {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}

func TestManifestIsReadAsNPMReadsIt(t *testing.T) {
	dir := t.TempDir()
	writeTree(t, dir, map[string]string{"package.json": `{"main": false, "devDependencies": [], "dependencies": {"//": "why"},
		"scripts": {"//": ["two", "lines"], "start": "node a.js"}, "name": "shop"}`, "list/package.json": "[]", "cut/package.json": "{"})
	m, err := ReadManifest(dir)
	if err != nil ||
		m.Name != "shop" ||
		len(m.Deps) > 0 ||
		len(m.Scripts) != 1 ||
		m.Scripts["start"] != "node a.js" {
		t.Errorf("got %+v, %v", m, err)
	}
	for _, name := range []string{"list", "cut"} {
		if _, err := ReadManifest(filepath.Join(dir, name)); err == nil {
			t.Errorf("%s is accepted", name)
		}
	}
}

func TestBuildGetsTheVariablesOfItsOwner(t *testing.T) {
	apps := []spec.App{{Name: "api", Env: map[string]string{"A": "api", "B": "api"}}, {Name: "web", Env: map[string]string{"B": "web"}},
		{Name: "admin", Env: map[string]string{"C": "admin", "VITE_D": "admin"}}}
	apps[1].Bundle.Build = "make"
	if got := strings.Join(BuildVariables(apps), " "); got != "A=api B=web VITE_D=admin" {
		t.Errorf("got %s", got)
	}
}
