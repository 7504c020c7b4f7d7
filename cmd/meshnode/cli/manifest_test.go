package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle"
	"meshnode/store/spec"
)

// writeTree creates files under dir. Content that begins with "-> " creates a symlink.
func writeTree(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		path := filepath.Join(dir, name)
		err := os.MkdirAll(filepath.Dir(path), 0o755)
		if to, link := strings.CutPrefix(text, "-> "); err == nil && link {
			err = os.Symlink(to, path)
		} else if err == nil {
			err = os.WriteFile(path, []byte(text), 0o755)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// TestLayouts deploys projects as their tools lay them out, without an app file.
func TestLayouts(t *testing.T) {
	const lib = `{"name": "@shop/lib"}`
	for name, c := range map[string]struct {
		files           map[string]string
		in              string
		args            []string
		command, folder string // as the servers have them
		stderr          string
	}{
		"start":        {files: map[string]string{"package.json": `{"scripts": {"start": "node server.js --x"}}`, "server.js": "x"}, command: "node /@release/server.js --x"},
		"Windows":      {files: map[string]string{"package.json": "\ufeff" + `{"scripts": {"start": "node server.js"}}`, "server.js": "x"}, command: "node /@release/server.js"},
		"prestart":     {files: map[string]string{"package.json": `{"scripts": {"prestart": "node migrate.js", "start": "node server.js"}}`, "server.js": "x"}, command: "npm start"},
		"a tool":       {files: map[string]string{"package.json": `{"scripts": {"start": "remix-serve build"}}`}, command: "npm start"},
		"a port":       {files: map[string]string{"package.json": `{"scripts": {"start": "next start -p 3000"}}`, "server.js": "x"}, command: "node /@release/server.js"},
		"standalone":   {files: map[string]string{"package.json": `{"scripts": {"start": "next start"}}`, "server.js": "x", "node_modules/next/package.json": "{}"}, command: "node /@release/server.js"},
		"built first":  {files: map[string]string{"package.json": `{"scripts": {"start": "node dist/main.js"}}`}, args: []string{"-build", "mkdir dist && echo x > dist/main.js"}, command: "node /@release/dist/main.js"},
		"built script": {files: map[string]string{"a": "x"}, args: []string{"-build", "echo x > made.js", "made.js"}, command: "node /@release/made.js"},
		"built for a file": {files: map[string]string{"ecosystem.json": `{"apps": [{"name": "shop", "script": "dist/main.js", "build": "mkdir dist && echo x > dist/main.js"}]}`},
			command: "node /@release/dist/main.js"},
		"a page": {files: map[string]string{"index.html": "<h1>"}, command: "meshnode serve -here /@release"},
		"Plug'n'Play": {files: map[string]string{"package.json": `{"scripts": {"start": "node server.js"}}`, "server.js": "x", ".pnp.cjs": "x", ".pnp.loader.mjs": "x"},
			command: "node --require /@release/.pnp.cjs --experimental-loader /@release/.pnp.loader.mjs /@release/server.js"},
		"Plug'n'Play, a tool": {files: map[string]string{"package.json": `{"scripts": {"start": "next start"}}`, ".pnp.cjs": "x", ".yarnrc.yml": "yarnPath: .yarn/releases/yarn-4.cjs\n", ".yarn/releases/yarn-4.cjs": "x"},
			command: "node --require /@release/.pnp.cjs /@release/.yarn/releases/yarn-4.cjs start"},
		"Plug'n'Play with packages elsewhere": {files: map[string]string{"package.json": `{"scripts": {"start": "node server.js"}}`, "server.js": "x", ".pnp.cjs": `"packageLocation": "../../.yarn/berry/cache/ms-1.zip/node_modules/ms/"`},
			command: "node --require /@release/.pnp.cjs /@release/server.js", stderr: "enableGlobalCache false"},
		"workspace": {in: "apps/api", files: map[string]string{"package.json": `{"workspaces": ["apps/*"]}`, "node_modules/@shop/lib": "-> ../../packages/lib", "packages/lib/package.json": lib,
			"apps/api/package.json": `{"scripts": {"start": "node server.js"}, "dependencies": {"@shop/lib": "*"}}`, "apps/api/server.js": "x"},
			args: []string{"-shared", "uploads"}, command: "node /@release/apps/api/server.js", folder: "/@release/apps/api",
			stderr: "needs @shop/lib"},
		"pnpm's": {in: "apps/api", files: map[string]string{"pnpm-workspace.yaml": "packages: [apps/*]", "node_modules/.pnp/ms/package.json": "{}", "apps/api/node_modules/ms": "-> ../../../node_modules/.pnp/ms",
			"apps/api/package.json": `{"scripts": {"start": "node server.js"}, "dependencies": {"ms": "*"}}`, "apps/api/server.js": "x"},
			command: "node /@release/apps/api/server.js", folder: "/@release/apps/api"},
		"bundled in a workspace": {in: "apps/api", files: map[string]string{"package.json": `{"workspaces": ["apps/*"]}`, "apps/api/package.json": `{"scripts": {"start": "node server.js"}}`, "apps/api/server.js": "x"},
			command: "node /@release/server.js"},
	} {
		t.Run(name, func(t *testing.T) {
			f := &fakeNode{seen: seen{keeps: true}}
			term := online(t, f)
			files(t, term)
			top := t.TempDir()
			writeTree(t, top, c.files)
			term.dir, term.environ = filepath.Join(top, c.in), append(term.environ, "HOME=/nowhere", "PATH="+filepath.Join(term.dir, "bin")+":"+os.Getenv("PATH"))
			for _, again := range []bool{false, true} {
				args := append([]string{"deploy", "-detach"}, c.args...)
				if again { // the second deploy must remember the flags
					args = []string{"deploy", "-detach"}
					writeTree(t, term.dir, map[string]string{"another": "x"})
					if len(c.args) > 2 {
						args = append(args, c.args[2])
					}
					os.RemoveAll(filepath.Join(top, "dist"))
				}
				f.started = nil
				if code := term.execute(t.Context(), args); code != exitDone || len(f.started) != 1 {
					t.Fatalf("%v: exit code %d\n%s", args, code, term.errs)
				}
				app := f.started[0].App
				if got := strings.Join(app.Command, " "); got != c.command || (c.folder != "" && app.Dir != c.folder) {
					t.Errorf("%q in %s, want %q", got, app.Dir, c.command)
				}
				if got := strings.Join(app.Bundle.SharedPaths, " "); len(c.args) > 0 && c.args[0] == "-shared" && got != "apps/api/uploads" {
					t.Errorf("shared are %s", got)
				}
			}
			if !strings.Contains(term.errs.String(), c.stderr) {
				t.Errorf("%q is missing in:\n%s", c.stderr, term.errs)
			}
		})
	}
}

// TestNoAccidentalReplacement keeps a project without an explicit name from taking the place of another one.
func TestNoAccidentalReplacement(t *testing.T) {
	f := &fakeNode{}
	term := online(t, f)
	files(t, term)
	top := t.TempDir()
	const remote = "[core]\n[remote \"origin\"]\n\turl = %s\n"
	writeTree(t, top, map[string]string{
		"one/server.js": "1", "two/server.js": "2", "two/ecosystem.json": `{"apps": [{"script": "server.js"}]}`, "named/server.js": "3", "named/ecosystem.json": `{"apps": [{"name": "server", "script": "server.js"}]}`,
		"clone/.git/config": strings.Replace(remote, "%s", "git@git.example:acme/shop.git", 1), "clone/api/server.js": "4", "other/.git/config": strings.Replace(remote, "%s", "https://me:secret@git.example/acme/shop", 1), "other/api/server.js": "5",
	})
	old := spec.App{Name: "server", Command: []string{"node", "/@release/server.js"}, Dir: "/@release", Care: spec.Care{Bundle: spec.Bundle{Name: strings.Repeat("0", 64), Project: "server"}}}.WithDefaults()
	one := filepath.Join(top, "one")
	for _, c := range []struct {
		in, from string
		args     []string
		refused  bool
	}{
		{"one", one, []string{"server.js"}, false}, {"two", one, []string{"server.js"}, true}, {"two", one, []string{"-n", "server", "server.js"}, false}, {"two", one, nil, true}, {"two", "", []string{"server.js"}, false},
		{"named", one, nil, false}, {"clone/api", "git.example/acme/shop/api", []string{"server.js"}, false}, {"other/api", "git.example/acme/shop/api", []string{"server.js"}, false},
		{"clone/api", "git.example/acme/shop", []string{"server.js"}, true},
	} {
		f.apps, f.status.Apps, f.started = map[string]api.Description{"server": {App: old, From: c.from}}, []api.AppStatus{{App: "server"}}, nil
		term.dir = filepath.Join(top, c.in)
		term.errs.Reset()
		code := term.execute(t.Context(), append([]string{"deploy", "-detach"}, c.args...))
		if refused := len(f.started) == 0; refused != c.refused ||
			refused != (code != exitDone) ||
			(refused && !strings.Contains(term.errs.String(), "there is an app server already, from "+c.from)) {
			t.Errorf("%+v: exit code %d\n%s", c, code, term.errs)
		}
	}
}

// Deploy finds the app that was deployed from a folder, even if it is not named after the folder.
func TestDeployedFromHere(t *testing.T) {
	f := &fakeNode{}
	term := online(t, f)
	files(t, term)
	term.environ[0] = "HOME=/nowhere"
	writeTree(t, term.dir, map[string]string{"server.js": "x"})
	app := func(name, script, from string) {
		if f.apps == nil {
			f.apps = make(map[string]api.Description)
		}
		f.apps[name] = api.Description{From: from, App: spec.App{Name: name, Command: []string{"node", "/@release/" + script}, Dir: "/@release", Care: spec.Care{Bundle: spec.Bundle{Name: bundle.NameOf([]byte(from)).String(), Project: name}}}.WithDefaults()}
		f.status.Apps = append(f.status.Apps, api.AppStatus{App: name})
	}
	deploy := func(want string, args ...string) {
		t.Helper()
		f.started = nil
		term.errs.Reset()
		code := term.execute(t.Context(), append([]string{"deploy", "-detach"}, args...))
		if (want == "" && code != exitFailed) ||
			(want != "" && (len(f.started) != 1 || f.started[0].App.Name != want)) {
			t.Errorf("%v: exit code %d, want %q\n%s", args, code, want, term.errs)
		}
	}
	app("other", "server.js", "/elsewhere")
	deploy("server", "server.js")
	app("shop", "server.js", term.dir)
	deploy("shop")
	deploy("shop", "server.js")
	deploy("worker", "sub/worker.js")
	app("mailer", "sub/worker.js", term.dir)
	deploy("")
	deploy("mailer", "sub/worker.js")
	deploy("third", "-n", "third", "server.js")
}

// An app with a single worker and shared paths is pinned to its server, unless -pinned=false was given.
func TestOneCopyStays(t *testing.T) {
	f := &fakeNode{seen: seen{keeps: true}}
	term := online(t, f)
	files(t, term)
	term.environ[0] = "HOME=/nowhere"
	for i, c := range []struct {
		line   string
		pinned bool
		stderr string
	}{
		{"-total 1 -shared data", true, "it stays on its server"}, {"-max-restarts 3", true, ""},
		{"-pinned=false", false, "may move to a server that has none"},
		{"-max-restarts 4", false, "may move"}, {"-pinned", true, ""}, {"-total 2", true, ""}, {"-total 1 -shared ''", true,
			"data is no longer a shared path"},
	} {
		writeTree(t, term.dir, map[string]string{"server.js": strings.Repeat("x", i+1)})
		f.started = nil
		args := strings.Fields("deploy -detach -n shop " + c.line + " server.js")
		for i := range args {
			args[i] = strings.Trim(args[i], "'")
		}
		term.errs.Reset()
		if code := term.execute(t.Context(), args); code != exitDone || len(f.started) != 1 {
			t.Fatalf("%s: exit code %d\n%s", c.line, code, term.errs)
		}
		if app := f.started[0].App; app.Placement.Pinned != c.pinned || !strings.Contains(term.errs.String(), c.stderr) {
			t.Errorf("%s: pinned %t\n%s", c.line, app.Placement.Pinned, term.errs)
		}
	}
}
