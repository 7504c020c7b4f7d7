package project

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"meshnode/store/spec"
)

// folderWith makes a folder with empty files.
func folderWith(t *testing.T, names ...string) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range names {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// A folder that the app file gives as a server path is mapped to the local copy of the project.
func TestFolderOfTheServers(t *testing.T) {
	home, p := folderWith(t, "server.js", "packages/api/server.js"), Project{Logf: t.Logf}
	for dir, want := range map[string]string{
		"/none/shop/current":              home,
		"/none/shop/packages/api":         filepath.Join(home, "packages/api"),
		"/none":                           home,
		home:                              home,
		filepath.Join(home, "packages"):   filepath.Join(home, "packages"),
		filepath.Join(home, "misspelled"): filepath.Join(home, "misspelled"), // a typo is not corrected
		filepath.Dir(home):                filepath.Dir(home),
	} {
		app := p.ResolveAppDir(spec.App{Name: "shop", Dir: dir, Command: []string{"node", filepath.Join(dir, "server.js")}}, home)
		if app.Dir != want || !slices.Equal(app.Command, []string{"node", filepath.Join(want, "server.js")}) {
			t.Errorf("%s: %s, %v; want %s", dir, app.Dir, app.Command, want)
		}
	}
}

// Modules count as missing only if the project needs some and has neither node_modules nor Plug'n'Play.
func TestUninstalled(t *testing.T) {
	const needs = `{"dependencies": {"express": "^4"}}`
	for name, c := range map[string]struct {
		text, extra string
		want        bool
	}{
		"forgotten": {text: needs, want: true}, "installed": {text: needs, extra: "node_modules"}, "yarn": {text: needs, extra: ".pnp.cjs"},
		"needs none": {text: `{"devDependencies": {"jest": "^29"}}`}, "no npm": {},
	} {
		dir := t.TempDir()
		for file, text := range map[string]string{"package.json": c.text, c.extra: "x"} {
			if file != "" && text != "" {
				if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
		}
		if _, got := (&Project{Root: dir}).CheckModules(); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

// A deploy is refused if the app's script lies outside the deployed folder.
func TestScriptBesideTheFolder(t *testing.T) {
	dir := folderWith(t, "server.js", "other/app.js")
	script, inside := filepath.Join(dir, "server.js"), filepath.Join(dir, "other", "app.js")
	root := filepath.Join(dir, "other")
	for command, fails := range map[*[]string]bool{
		{"node", script}: true, {"node", inside}: false, {script}: false, {"node", "--inspect", script}: true, {"python3", "-m", "http.server"}: false,
	} {
		p := Project{Root: root, Apps: []spec.App{{Name: "shop", Dir: root, Command: *command}}}
		if err := p.Check(); (err != nil) != fails {
			t.Errorf("%v: %v", *command, err)
		}
	}
}

func TestFoldersAreComparedByWholeNames(t *testing.T) {
	for _, tt := range []struct {
		a, b, common string
		related      bool
	}{
		{"/s/app", "/s/app", "/s/app", true}, {"/s/app", "/s/app/x", "/s/app", true}, {"/s/app/x/y", "/s/app", "/s/app", true},
		{"/s/app", "/s/app2", "/s", false}, {"/s/app2", "/s/app", "/s", false}, {"/a/b", "/c", "/", false},
	} {
		if common, related := CommonFolder([]string{tt.a, tt.b}), AreNested(tt.a, tt.b); common != tt.common || related != tt.related {
			t.Errorf("%+v: got %s, %v", tt, common, related)
		}
		apps, have := []spec.App{{Name: "a", Dir: tt.a}, {Name: "new", Dir: "/n"}}, map[string]spec.App{"a": {Dir: tt.b}}
		for _, guessed := range []bool{true, false} {
			names, refused := map[string]bool{"a": guessed, "new": true}, guessed && !tt.related
			err := CheckInPlaceClashes(apps, have, names)
			if (err != nil) != refused {
				t.Errorf("%+v, name guessed %v: got %v", tt, guessed, err)
			}
		}
	}
}

func TestFolderOfAnAppMustBeDeployed(t *testing.T) {
	root := folderWith(t, "app/a.js", "app2/a.js") + "/app"
	for dir, want := range map[string][2]bool{root: {}, root + "2": {true, true}, root + "/dist": {true, false}} {
		for i, onServer := range []bool{false, true} {
			if err := (Project{Root: root, OnServer: onServer, Apps: []spec.App{{Dir: dir}}}).Check(); (err != nil) != want[i] {
				t.Errorf("%s, built on a server %v: got %v", dir, onServer, err)
			}
		}
	}
	for word, want := range map[string]bool{root + "/a.js": true, root + "/b.js": false, root + "2/b.js": true} {
		if got := CanRunIn(spec.App{Command: []string{"node", word}}, root); got != want {
			t.Errorf("RunsIn with %s: got %v, want %v", word, got, want)
		}
	}
}

func TestDefaultNames(t *testing.T) {
	db, step, job := spec.App{Name: "db", Dir: "/"}, spec.App{Name: "step"}, spec.App{Name: "job"}
	db.Service.Connect, step.Restart.Off, job.Restart = "h:1", true, spec.Restart{Off: true, Cron: "@daily"}
	for want, apps := range map[string][]spec.App{"web": {db, step, job, {Name: "web"}, {Name: "x"}}, "step": {db, step, job}, "db": {db}} {
		if got := MainApp(apps); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	for script, want := range map[string]string{"src/api.v2.js": "api.v2", " ./run.sh -x a/b ": "run.sh", "npm start": "npm", "": ""} {
		if got := ScriptName(script); got != want {
			t.Errorf("%q: got %q, want %q", script, got, want)
		}
	}
}

func TestNearestLockFileCounts(t *testing.T) {
	top := folderWith(t, "pnpm-workspace.yaml", "pnpm-lock.yaml", "a/yarn.lock", "a/node_modules/x", "b/x", "c/npm-shrinkwrap.json")
	for dir, want := range map[string]string{"/a": top + "/a", "/b": top, "/c": top + "/c"} {
		p := Project{Root: top + dir, Apps: []spec.App{{Dir: top + dir + "/src"}}}
		if got := p.FindLockFolders(); p.InstallRoot() != want || !slices.Equal(got, []string{want}) ||
			p.IsInstalled() != (dir == "/a") {
			t.Errorf("%s: got %s, %q, modules %v; want %s", dir, p.InstallRoot(), got, p.IsInstalled(), want)
		}
	}
}
