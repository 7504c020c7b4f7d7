package project

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/store/spec"
)

func TestWhichChangeOutdatesTheOutput(t *testing.T) {
	for _, c := range []struct {
		changed        string
		withGit, isOld bool
	}{
		{"src/a.ts", true, true}, {"src/a.ts", false, true}, {"public/logo.png", true, true}, {"client/src/b.tsx", true, true},
		{"src/license.ts", true, true}, {"server/a.js", false, true}, {"junit.xml", false, false},
		{"public/logo.png", false, false}, {"README.md", true, true}, {"package-lock.json", true, true}, {"logs/a.txt", true, false},
		{".env", true, true}, {".env", false, false}, {"uploads/photo.jpg", true, false},
		{"meshnode.yaml", true, true}, {"meshnode.yaml", false, false}, {"app/.server/a.js", true, true}, {"dist/a.js", true, false},
	} {
		p := Project{Root: t.TempDir(), Apps: []spec.App{{Command: []string{"npm", "start"}}}}
		p.Apps[0].Bundle.SharedPaths = []string{"uploads"}
		writeTree(t, p.Root, map[string]string{"package.json": "{}", ".gitignore": "dist\nlogs\n", "client/package.json": "{}",
			c.changed: ""})
		writeTree(t, p.Root, map[string]string{"dist/a.js": "", "client/dist/b.js": ""})
		for name, age := range map[string]time.Duration{"dist/a.js": -time.Minute, "client/dist/b.js": -time.Minute} {
			setAge(t, filepath.Join(p.Root, name), age)
		}
		setAge(t, filepath.Join(p.Root, c.changed), -time.Hour)
		if c.withGit {
			if out, err := exec.CommandContext(t.Context(), "sh", "-c", `cd "$0" && git init -q && git add -A`,
				p.Root).CombinedOutput(); err != nil {
				t.Skipf("needs git: %v %s", err, out)
			}
		}
		if o := p.CheckOutput(t.Context(), BuildContext{WasSentAsIs: true}); o.Time.IsZero() ||
			strings.HasPrefix(o.Stale, c.changed+" is newer") != c.isOld {
			t.Errorf("%+v: got %+v", c, o)
		}
	}
}

func TestWhatTimesDoNotShow(t *testing.T) {
	const commit = "git add -A; git -c user.name=a -c user.email=a@b.test commit -qm change; "
	for script, want := range map[string]string{
		"echo 2 >src/a.ts; touch -d '1 hour' src/a.ts; touch -d '2 hours' local.js dist/a.log": "src/a.ts is newer than dist",
		"git rm -q page.md; " + commit + "touch -d '1 hour' .":                                 "page.md was removed since the build",
		"git add -f dist; " + commit + "touch src src/* page.md dist/*":                        "",
		"git add -f dist; " + commit + "echo 2 >src/a.ts; " + commit + "touch src/* dist/*":    "src/a.ts is newer than dist",
	} {
		p := Project{Root: t.TempDir()}
		writeTree(t, p.Root, map[string]string{"package.json": "{}", ".gitignore": "dist\nlocal.js\n", "src/a.ts": "1", "page.md": ""})
		writeTree(t, p.Root, map[string]string{"dist/a.js": ""})
		shell := exec.CommandContext(t.Context(), "sh", "-ec", "git init -q; "+commit+script)
		shell.Dir = p.Root
		if out, err := shell.CombinedOutput(); err != nil {
			t.Skipf("needs git and GNU touch: %v %s", err, out)
		}
		if got := p.CheckOutput(t.Context(), BuildContext{WasSentAsIs: true}).Stale; got != want {
			t.Errorf("%s: got %q, want %q", script, got, want)
		}
	}
}

func setAge(t *testing.T, name string, age time.Duration) {
	t.Helper()
	if err := os.Chtimes(name, time.Now(), time.Now().Add(-age)); err != nil {
		t.Fatal(err)
	}
}

func TestModulesAgainstTheLockFile(t *testing.T) {
	for _, c := range []struct{ lock, text, record, installed string }{
		{"package-lock.json", `{"packages": {"node_modules/a": {"version": "V"}, "node_modules/b": {"dev": true}}}`,
			"node_modules/.package-lock.json", "{}"},
		{"pnpm-lock.yaml", "resolution: {integrity: sha512-V}", "node_modules/.pnpm/lock.yaml", "resolution: {integrity: sha512-1.0.0}"},
		{"yarn.lock", `resolved "https://a.test/a-V.tgz#0"`, "node_modules/.yarn-integrity", `"a@1": "https://b.test/a-1.0.0.tgz#0"`},
		{"yarn.lock", `resolution: "a@npm:V"`, "node_modules/.yarn-state.yml", `"a@npm:1.0.0":`},
		{"yarn.lock", `resolution: "a@npm:V"`, ".pnp.cjs", `["a", [["npm:1.0.0", {`},
		{"bun.lock", `    "a": ["a@V", ""]`, "unused", ""},
	} {
		for version, differs := range map[string]bool{"1.0.0": false, "2.0.0": true} {
			p := Project{Root: t.TempDir()}
			writeTree(t, p.Root, map[string]string{"package.json": `{"dependencies": {"a": "*"}}`,
				"node_modules/a/package.json": `{"version": "1.0.0"}`,
				c.lock:                        strings.Replace(c.text, "V", version, 1), c.record: c.installed})
			if why, _ := p.CheckModules(); (why != "") != differs {
				t.Errorf("%s with %s: got %q", c.record, version, why)
			}
		}
	}
}

func TestEverythingIsASourceOfAStaticSite(t *testing.T) {
	for _, changed := range []string{"package-lock.json", "public/logo.png", "main.js"} {
		p := Project{Root: t.TempDir()}
		writeTree(t, p.Root, map[string]string{"package.json": "{}", "dist/a.js": "", changed: ""})
		setAge(t, filepath.Join(p.Root, changed), -time.Hour)
		if got := p.CheckOutput(t.Context(), BuildContext{WasSentAsIs: true}).Stale; got != changed+" is newer than dist" {
			t.Errorf("%s: got %q", changed, got)
		}
	}
}
