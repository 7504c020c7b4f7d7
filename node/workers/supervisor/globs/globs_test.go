package globs

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestIgnorePatterns(t *testing.T) {
	for pattern, paths := range map[string][2][]string{ // ignored paths, then other paths
		"node_modules":  {{"node_modules/x.js", "a/node_modules/b/c.js", "node_modules"}, {"node_modules_x/a.js"}},
		"*.log":         {{"a.log", "deep/er/b.log"}, {"a.log.js", "log"}},
		"logs":          {{"logs/a.txt", "logs", "x/logs/y"}, {"logs2/a.txt"}},
		"**/*.tmp":      {{"a.tmp", "x/y/a.tmp"}, {"a.tmp.js"}},
		"./tmp":         {{"tmp/a", "tmp"}, {"tmpx"}},
		"tmp/":          {{"tmp/a"}, {"tmpx/a"}},
		"logs/**":       {{"logs/a", "logs/b/c"}, {"log/a"}},
		"logs/*.txt":    {{"logs/a.txt"}, {"logs/b/a.txt", "a.txt"}},
		"src/**/*.css":  {{"src/a.css", "src/x/y/a.css"}, {"a.css", "lib/a.css"}},
		"src/**.css":    {{"src/a.css", "src/x/y/a.css"}, {"a.css", "lib/a.css"}},
		"src/**test.js": {{"src/test.js", "src/x/a_test.js"}, {"test.js", "src/a.js"}},
		"*.{log,pid}":   {{"a.log", "x/a.pid"}, {"a.js"}},
		"a[0-9].js":     {{"a1.js"}, {"ab.js"}},
		"app/[id]":      {{"app/[id]/page.js"}, {"app/ids/page.js"}},
		"[...slug]":     {{"app/[...slug]/page.js"}, {"app/page.js"}},
		"/app/tmp":      {{"tmp/x", "tmp"}, {"x/tmp"}},
		"/app/tmp/":     {{"tmp/x"}, {"tmpx"}},
		"/app/*.log":    {{"a.log"}, {"x/a.log"}},
		"[":             {nil, {"a.js"}},
		".":             {nil, {"a.js"}},
		"..hidden":      {{"..hidden/x"}, {"a.js"}},
	} {
		p := New("/app", []string{"/app"}, []string{pattern})
		for i, list := range paths {
			for _, path := range list {
				if p.Fit("/app/"+path) != (i == 0) {
					t.Errorf("%s, %s: ignored %v", pattern, path, i != 0)
				}
			}
		}
	}
	p := New("/app", []string{"/app/src", "/app/.env"}, []string{"src/gen"})
	if !p.Fit("/app/src/gen/x.js") || p.Fit("/app/src/x.js") || p.Fit("/app/src/.x") {
		t.Error("a path below the app's folder")
	}
	p = New("/app", []string{"/app", "/app/.env"}, nil)
	if !p.Fit("/app/.a.swp") || !p.Fit("/app/.git/x") || p.Fit("/app/a") {
		t.Error("hidden files where the app says nothing")
	}
}

func TestPatternsToWatch(t *testing.T) {
	dir := t.TempDir()
	if err := errors.Join(os.Mkdir(dir+"/pages", 0o755), os.WriteFile(dir+"/pages/[id].js", nil, 0o644)); err != nil {
		t.Fatal(err)
	}
	for watched, paths := range map[string][2][]string{ // matching paths, then other paths
		"dist/**/*.js":  {{"dist/a.js", "dist/x/y/a.js"}, {"dist/a.css", "a.js", "dist", "src/a.js"}},
		"dist/**.js":    {{"dist/a.js", "dist/x/y/a.js"}, {"dist/a.css", "a.js"}},
		"*.{js,json}":   {{"a.js", "package.json"}, {"a.ts", "x/a.js"}},
		"src/*":         {{"src/a.js", "src/x"}, {"src/x/a.js"}},
		"src":           {{"src/a", "src/x/y"}, {"srcs/a"}},
		"pages/[id].js": {{"pages/[id].js"}, {"pages/i.js"}},
		"a?.js":         {{"ab.js"}, {"a.js"}},
		"**":            {{"a", "x/y/z.css"}, nil},
	} {
		roots := ParseRoots([]string{filepath.Join(dir, watched)})
		for i, list := range paths {
			for _, path := range list {
				if roots[0].Matches(filepath.Join(dir, path)) != (i == 0) {
					t.Errorf("%s, %s: of interest %v (%+v)", watched, path, i != 0, roots[0])
				}
			}
		}
	}
}

func TestOnlyNamesBelowTheRootAreIgnored(t *testing.T) {
	p := New("/.x/app", []string{"/.x/app", "/.x/app/.env", "/node_modules/lib"}, nil)
	if p.Fit("/.x/app/a.js") || p.Fit("/node_modules/lib/a.js") || !p.Fit("/.x/app/..a") {
		t.Error("want only names below a root to count")
	}
	p = New("/app", []string{"/app/src"}, []string{"gen/a[!0-9]", "x?y/z"})
	for path, want := range map[string]bool{"gen/ab": true, "gen/a1": false, "x/y/z": false, "node_modules/a": true, ".git/a": true} {
		if got := p.Fit("/app/src/" + path); got != want {
			t.Errorf("%s: got %v, want %v", path, got, want)
		}
	}
}
