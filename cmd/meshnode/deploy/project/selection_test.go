package project

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/node/portable/bundle"
	"meshnode/store/spec"
)

// newLaptop returns a project that has been installed, built and run. Git ignores all but its sources.
func newLaptop(t *testing.T, names string) *Project {
	t.Helper()
	root := t.TempDir()
	writeTree(t, root, map[string]string{
		"package.json": "{}", "src/main.ts": "x", "public/index.html": "x", ".env.example": "A=", bundle.IgnoreFile: names,
		".gitignore":     "node_modules\nvenv\ndist\nxq\nkeys\n*.csv\n*.db*\n.env\n.env.local\n.env.production\n.env.qa\n",
		"lib/.gitignore": "own.txt", "lib/index.js": "x", "lib/own.txt": "x",
		"node_modules/a/cities.csv": "x", "venv/pyvenv.cfg": "x", "dist/main.js": "x", "dist/chunk.js": "x",
		"xq/index.json": "x", "xq/users.json": "x", "public/customers.csv": "x", "keys/jwt": "x", "keys/tool": "#!/bin/sh",
		"dev.db": "SQLite format 3\x00", "dev.db-wal": "x", ".env": "A=1", ".env.local": "A=2", ".env.production": "A=3", ".env.qa": "A=4",
	})
	script := "git init -q && git init -q lib && git add package.json src public .env.example .gitignore"
	if out, err := exec.CommandContext(t.Context(), "sh", "-c", `cd "$0" && `+script, root).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return &Project{Root: root, Apps: []spec.App{{Dir: root, Command: []string{"node", root + "/dist/main.js"}}}}
}

// describeRelease returns the files outside the sources that packing would take. A setting has a star.
func describeRelease(t *testing.T, p *Project, rules FileRules) string {
	t.Helper()
	rules.Environ = os.Environ()
	selection, err := p.Select(t.Context(), rules)
	if err != nil {
		t.Fatal(err)
	}
	files, err := bundle.ListFiles(p.Root, selection.IsLocal)
	if err != nil {
		t.Fatal(err)
	}

	const always = " package.json src/main.ts public/index.html .env.example .gitignore lib/.gitignore lib/index.js " +
		"node_modules/a/cities.csv venv/pyvenv.cfg "
	var names []string
	for _, file := range files {
		if !file.Mode.IsRegular() || strings.Contains(always, " "+file.Path+" ") {
			continue
		}
		if slices.Contains(selection.Settings, file.Path) {
			file.Path += "*"
		}
		names = append(names, file.Path)
	}
	if len(files)-len(names) < len(strings.Fields(always)) {
		t.Errorf("sources or packages are missing in %v", files)
	}
	return strings.Join(names, " ")
}

func TestWhatGitIgnoresStays(t *testing.T) {
	const output = "dist/chunk.js dist/main.js"
	for name, tt := range map[string]struct {
		names string
		rules FileRules
		want  string
	}{
		"a server builds":   {rules: FileRules{ServerBuilds: true}},
		"the first deploy":  {rules: FileRules{ServerBuilds: true, IsFirst: true}, want: ".env*"},
		"no build is known": {want: output},
		"a build here":      {rules: FileRules{Written: map[string]bool{"xq/index.json": true}}, want: output + " xq/index.json"},
		"a shared path":     {rules: FileRules{ServerBuilds: true, Shared: []string{"xq"}}},
		"a stored file":     {rules: FileRules{ServerBuilds: true, Stored: []string{"keys/jwt"}}, want: "keys/jwt*"},
		"named files": {names: "!/keys/jwt\n!tool\n!*.db\n!/own.txt", rules: FileRules{ServerBuilds: true},
			want: "dev.db keys/jwt* keys/tool"},
		"named folders": {names: "!/keys/\n!xq/**\n/xq/users.json", rules: FileRules{ServerBuilds: true},
			want: "keys/jwt keys/tool xq/index.json"},
		"built on purpose": {rules: FileRules{IsBuilt: true},
			want: output + " keys/jwt keys/tool lib/own.txt public/customers.csv xq/index.json xq/users.json"},
		"CI, and a server builds": {rules: FileRules{IsBuilt: true, IsCI: true, ServerBuilds: true},
			want: ".env* .env.production* lib/own.txt public/customers.csv"},
		"a stage": {names: "!/keys/jwt\n!/xq", rules: FileRules{Stage: "qa", IsFirst: true, Stored: []string{"keys/jwt"}},
			want: ".env.qa* " + output},
		"a stage in CI": {names: "!/keys/jwt", rules: FileRules{Stage: "qa", IsFirst: true, IsBuilt: true, IsCI: true},
			want: ".env.qa* " + output},
		"a stage that shares": {rules: FileRules{Stage: "pr-1", ServerBuilds: true, SharedEnv: []string{"keys/jwt", "xq"}},
			want: "keys/jwt* xq/index.json xq/users.json"},
	} {
		t.Run(name, func(t *testing.T) {
			if got := describeRelease(t, newLaptop(t, tt.names), tt.rules); got != tt.want {
				t.Errorf("the release has %q, want %q", got, tt.want)
			}
		})
	}
}

func TestServedFolderIsNoOutputBecauseGitIgnoresIt(t *testing.T) {
	for root, want := range map[string]string{"xq": "", "public": "", "dist": "dist/chunk.js dist/main.js"} {
		p := newLaptop(t, "")
		p.Apps[0].Command[1] = p.Root + "/lib/index.js"
		p.Apps[0].Web.Root = filepath.Join(p.Root, root)
		writeTree(t, p.Root, map[string]string{"public/.gitignore": "index.html\n.gitignore"})
		out, err := exec.CommandContext(t.Context(), "git", "-C", p.Root, "rm", "--cached", "public/index.html").CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}

		if got := describeRelease(t, p, FileRules{}); got != want {
			t.Errorf("with the root %s, the release has %q, want %q", root, got, want)
		}
	}
}

func TestIgnoredNameMatchesHoweverItsLettersAreComposed(t *testing.T) {
	s := selector{ignored: map[string]bool{"M\u00e4rz/": true}}
	if got := s.findIgnored("Ma\u0308rz/a.csv"); got != "Ma\u0308rz" {
		t.Errorf("it is ignored as %q", got)
	}
}

func TestFolderWithoutSourcesIsSentAsItIs(t *testing.T) {
	p := newLaptop(t, "")
	p.Root = filepath.Join(p.Root, "dist")
	selection, err := p.Select(t.Context(), FileRules{Environ: os.Environ()})
	if err != nil || !selection.IsAsIs || len(selection.Staying) > 0 {
		t.Errorf("got %+v, %v", selection, err)
	}
}

func TestRepositoryThatGitCannotReadIsRefused(t *testing.T) {
	p := newLaptop(t, "")
	writeTree(t, p.Root, map[string]string{".git/index": "broken"})
	_, err := p.Select(t.Context(), FileRules{Environ: os.Environ()})
	if err == nil || !strings.Contains(err.Error(), "-build true") {
		t.Errorf("got %v", err)
	}
}

func TestWrittenFileCountsUntilSomethingElseChangesIt(t *testing.T) {
	root := t.TempDir()
	record := FindBuildRecord(t.TempDir(), root)
	writeTree(t, root, map[string]string{"xq/a": "", "xq/b": ""})
	record.RecordWritten(root, "", time.Time{})

	if w := record.RecordWritten(root, "", time.Now().Add(time.Hour)); !w.Below(root)["xq/a"] || !record.ReadWritten("").IsWhole {
		t.Errorf("after a build that wrote nothing: %v", w)
	}
	if record.ReadWritten("qa").IsWhole {
		t.Error("a stage would get the output of production")
	}

	if err := os.Remove(filepath.Join(root, "xq/a")); err != nil {
		t.Fatal(err)
	}
	if w := record.ReadWritten(""); w.IsWhole || w.Below(root)["xq/a"] || !w.Below(root)["xq/b"] {
		t.Errorf("after a removal: %v", w)
	}
}
