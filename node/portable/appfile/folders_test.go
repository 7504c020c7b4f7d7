package appfile

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// writeTree writes the files into a new temporary folder and returns its path.
func writeTree(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, body := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(body), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// Relative paths start at the current directory or, if the target is not there, at the app file's folder.
func TestWhereRelativePathsStart(t *testing.T) {
	dir := writeTree(t, map[string]string{
		"server.js": "", "dist/main.js": "", "deploy/own.js": "", "deploy/dist/x": "", "package.json": "{}", "other/eco.json": "", "other/app.py": "",
		"other/package.json": "{}", "empty/x": "", "bin/node": "", "bin/npm": "", "bin/python3": "", "venv/bin/python": "",
	})
	for _, c := range []struct{ cwd, file, keys, dir, script string }{
		{".", "deploy/eco.json", `script: "server.js"`, ".", "server.js"},
		{".", "deploy/eco.json", `script: "./dist/main.js"`, ".", "dist/main.js"},
		{".", "deploy/eco.json", `script: "main.js", cwd: "dist"`, "dist", "dist/main.js"},
		{".", "deploy/eco.json", `script: "own.js"`, "deploy", "deploy/own.js"},
		{".", "deploy/eco.json", `script: "own.js", cwd: "./"`, "deploy", "deploy/own.js"},
		{"empty", "deploy/eco.json", `script: "../server.js"`, "empty", "server.js"},
		{"dist", "deploy/eco.json", `script: "own.js"`, "deploy", "deploy/own.js"},
		{".", "deploy/eco.json", `script: "$/server.js"`, ".", "server.js"},
		{".", "deploy/eco.json", `script: "$/server.js", cwd: "dist"`, "dist", "server.js"},
		{"dist", "other/eco.json", `script: "$/server.js", cwd: "$"`, ".", "server.js"},
		{".", "other/eco.json", `script: "npm", args: "start"`, ".", "start"},
		{"empty", "other/eco.json", `script: "npm", args: "start"`, "other", "start"},
		{"empty", "other/eco.json", `script: "npm run start"`, "other", "start"},
		{"empty", "other/eco.json", `script: "python3", args: "app.py"`, "other", "app.py"},
		{"empty", "other/eco.json", `script: "python3", args: "-m site"`, "empty", "site"},
		{".", "other/eco.json", `script: "other/app.py", interpreter: "venv/bin/python"`, ".", "other/app.py"},
	} {
		keys := strings.ReplaceAll(c.keys, "$", dir)
		apps, _, err := load(t, dir, c.file, "{ apps: [{ "+keys+" }] }", func(o *Source) {
			o.Dir, o.Environ = filepath.Join(dir, c.cwd), []string{"PATH=" + dir + "/bin"}
		})
		if err != nil || apps[0].Dir != filepath.Join(dir, c.dir) {
			t.Errorf("%s in %s of %s: works in %+v, want %s; %v", c.keys, c.cwd, c.file, apps, c.dir, err)
			continue
		}
		last := apps[0].Command[len(apps[0].Command)-1]
		if last != c.script && last != filepath.Join(dir, c.script) {
			t.Errorf("%s in %s of %s: %q, want %s", c.keys, c.cwd, c.file, apps[0].Command, c.script)
		}
	}
	_, _, err := load(t, dir, "deploy/eco.json", `{ script: "none.js" }`, func(o *Source) { o.Dir = dir })
	if err == nil || !strings.Contains(err.Error(), "there is no file "+dir+"/none.js") {
		t.Error(err)
	}
}

// A warning is given when an app without cwd would run in a folder unrelated to its app file.
func TestFarFromTheFile(t *testing.T) {
	dir := writeTree(t, map[string]string{"home/x": "", "srv/server.js": "", "bin/node": ""})
	for cwd, warned := range map[string]bool{"home": true, ".": false, "srv": false} {
		_, warnings, err := load(t, dir, "srv/eco.json", `{ script: "`+dir+`/srv/server.js" }`, func(o *Source) {
			o.Dir, o.Environ = filepath.Join(dir, cwd), []string{"PATH=" + dir + "/bin"}
		})
		if err != nil ||
			(len(warnings) == 1) != warned ||
			(warned && !strings.Contains(string(warnings[0]), "folder, "+dir+"/home")) {
			t.Errorf("typed in %s: %q %v", cwd, warnings, err)
		}
	}
}

// A JavaScript app file can read the command line from process.argv, as under PM2.
func TestWhatAFileSeesOfTheCommandLine(t *testing.T) {
	if _, err := exec.LookPath("node"); err != nil {
		t.Skip("no node in PATH: install Node.js to run this test")
	}
	dir := writeTree(t, map[string]string{"server.js": ""})
	const source = `const i = process.argv.indexOf('--env');
module.exports = { apps: [{ name: 'a', script: 'server.js', env: { I: process.argv[i + 1], L: String(process.argv.length), V: process.argv[2] }, env_live: {} }] };`
	apps, _, err := load(t, dir, "x.config.js", source, func(o *Source) { o.Environ, o.Env, o.Only = os.Environ(), "live", []string{"a"} })
	if err != nil ||
		apps[0].Env["I"] != "live" ||
		apps[0].Env["L"] != "8" ||
		apps[0].Env["V"] != "start" {
		t.Errorf("%+v %v", apps, err)
	}
}

// A JavaScript app file reads .env and resolves paths from the current directory, with its own folder as the fallback.
func TestWhereAFileIsEvaluated(t *testing.T) {
	if _, err := exec.LookPath("node"); err != nil {
		t.Skip("no node in PATH: install Node.js to run this test")
	}
	const requiresEnv = `const env = require('fs').readFileSync('.env', 'utf8').trim();
module.exports = { apps: [{ script: 'server.js', env: { FROM: env } }] };`
	const optionalEnv = `const fs = require('fs'); const env = fs.existsSync('.env') ? fs.readFileSync('.env', 'utf8') : '';
module.exports = { apps: [{ script: 'server.js', env: { FROM: env } }] };`
	const resolvesScript = `module.exports = { apps: [{ script: require('path').resolve('server.js'), env: { FROM: 'file' } }] };`
	for name, c := range map[string]struct {
		files      map[string]string
		file, want string
	}{
		"where one types": {map[string]string{".env": "typed", "server.js": ""}, optionalEnv, "typed"},
		"both have one": {map[string]string{".env": "typed", "config/.env": "file", "server.js": ""},
			optionalEnv, "typed"},
		"beside the file": {map[string]string{"config/.env": "file", "config/server.js": ""}, optionalEnv, "file"},
		"it cannot do without": {map[string]string{"config/.env": "file", ".env.example": "", "config/server.js": ""},
			requiresEnv, "file"},
		"the script is beside it":          {map[string]string{"config/server.js": ""}, resolvesScript, "file"},
		"the script is not beside its env": {map[string]string{"server.js": "", "config/.env": ""}, resolvesScript, "file"},
	} {
		dir := writeTree(t, c.files)
		apps, _, err := load(t, dir, "config/ecosystem.config.js", c.file, func(o *Source) { o.Environ = os.Environ() })
		if err != nil || apps[0].Env["FROM"] != c.want {
			t.Errorf("%s: %+v %v", name, apps, err)
		}
	}
}
