package project

import (
	"fmt"
	"strings"
	"testing"

	"meshnode/store/spec"
)

func TestWorkspaceIsDeployedWhereItIsNeeded(t *testing.T) {
	const needs, tool = `{"dependencies":{"a":"1"}}`, `{"devDependencies":{"a":"1"},"scripts":{"start":"%s go"}}`
	for _, tt := range []struct {
		manifest, files string
		want            bool
	}{
		{needs, "pnpm-workspace.yaml node_modules/a/f", true}, {needs, "package.json node_modules/a/f", true},
		{needs, "node_modules/a/f", false}, {needs, "package.json node_modules/b/f", false},
		{needs, "package.json node_modules/a/f apps/web/node_modules/a/f", false},
		{needs, "package.json .pnp.cjs", true}, {needs, "package.json .pnp.cjs apps/web/.pnp.cjs", false},
		{"{}", "package.json .pnp.cjs", false},
		{fmt.Sprintf(tool, "a"), "package.json node_modules/a/f", true}, {fmt.Sprintf(tool, "ab"), "package.json node_modules/a/f", false},
	} {
		top, files := t.TempDir(), map[string]string{"apps/web/package.json": tt.manifest}
		for name := range strings.FieldsSeq(tt.files) {
			files[name] = `{"workspaces":["apps/*"]}`
		}
		writeTree(t, top, files)
		p := Project{Root: top + "/apps/web", Apps: []spec.App{{Dir: top + "/apps/web"}}, Logf: func(string, ...any) {}}
		p.IncludeWorkspace()
		if (p.Root == top) != tt.want || (p.Subdir == "apps/web") != tt.want {
			t.Errorf("%+v: got %s, within %q", tt, p.Root, p.Subdir)
		}
	}
}

func TestLocalize(t *testing.T) {
	top := t.TempDir()
	writeTree(t, top, map[string]string{"pnpm-workspace.yaml": "", "web/api/a.js": ""})
	p := Project{Root: top + "/web"}
	for dir, want := range map[string]string{
		"/web/api": "/web/api [node /web/api/a.js] [up]", "/api": "/web/api [node /web/api/a.js] [web/up]",
		"/gone": "/web [node /web/gone/a.js] [web/up]",
	} {
		app := spec.App{Dir: spec.InRelease + dir}
		app.Command = []string{spec.InRelease + "/node_modules/.bin/node", spec.InRelease + dir + "/a.js"}
		app.Bundle = spec.Bundle{Name: "x", SharedPaths: []string{"web/up"}}
		app = p.Localize(app)
		if got := strings.ReplaceAll(fmt.Sprint(app.Dir, " ", app.Command, app.Bundle.SharedPaths), top, ""); got != want {
			t.Errorf("%s: got %s, want %s", dir, got, want)
		}
	}
}

func TestPlugAndPlayIsLoadedOnce(t *testing.T) {
	top, warnings := t.TempDir(), 0
	writeTree(t, top, map[string]string{pnpFile: `"packageLocation": "../cache/a.zip`, pnpLoader: ""})
	p := Project{Root: top, PnPLoaders: []string{pnpFile, pnpLoader}, Logf: func(string, ...any) { warnings++ }}
	app := p.WithPnPLoaders(spec.App{Dir: spec.InRelease + "/api",
		Command: strings.Fields("node --require /old/.pnp.cjs --experimental-loader /old/.pnp.loader.mjs --require r.js a.js")})
	const want = "node --require /.pnp.cjs --experimental-loader /.pnp.loader.mjs --require r.js a.js"
	if got := strings.ReplaceAll(strings.Join(app.Command, " "), spec.InRelease, ""); got != want || warnings != 1 {
		t.Errorf("got %s and %d warnings, want %s and 1", got, warnings, want)
	}
}
