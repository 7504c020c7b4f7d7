package project

import (
	"fmt"
	"slices"
	"testing"

	"meshnode/node/portable/bundle"
)

func TestIgnoreLinesOfAServerBuild(t *testing.T) {
	top := t.TempDir()
	writeTree(t, top, map[string]string{"pnpm-workspace.yaml": "", "pnpm-lock.yaml": "", bundle.IgnoreFile: "# note\n\n*.log\ndocs\n",
		"web/" + bundle.IgnoreFile: "*.map\n!data/\n/a/b\n"})
	p := Project{Root: top + "/web", Logf: func(string, ...any) {}}
	plan := p.PlanServerBuild("make")
	if got, want := fmt.Sprint(plan), "{[.] [web] [*.log /web/**/*.map !/web/**/data/] [docs /web/a/b] false}"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	for folder, want := range map[string]bool{"web/data": true, "web/up": true, "web/up/in/x": true, "up": false, "docs": false} {
		if got := p.isShared(folder, []string{"up/in"}) || p.isNamed(folder); got != want {
			t.Errorf("%s is needed: got %v, want %v", folder, got, want)
		}
	}
	if lines := p.ExcludeGenerated(t.Context(), ServerBuild{Installs: []string{"[a]"}}, nil, nil); !slices.Contains(lines,
		`/\[a]/**/node_modules`) {
		t.Errorf("got %v, want the modules left out", lines)
	}
}

func TestServerInstallsWithoutALockFile(t *testing.T) {
	p := Project{Root: t.TempDir()}
	writeTree(t, p.Root, map[string]string{"package.json": `{"devDependencies":{"a":"1"}}`})
	for command, installs := range map[string]int{"": 1, "make": 0} {
		if plan := p.PlanServerBuild(command); len(plan.Installs) != installs {
			t.Errorf("with the command %q: got %v", command, plan)
		}
	}
}

func TestWhatAManifestStarts(t *testing.T) {
	dir := t.TempDir()
	writeTree(t, dir, map[string]string{"a.js": "", "server.js": "", "index.js": ""})
	for _, tt := range []struct {
		start, prestart, main string
		unbuilt               bool
		want                  string
	}{
		{start: "node a.js -v", want: "a.js [-v]"}, {start: "node a.js", prestart: "make", want: "npm [start]"},
		{start: "node a.js $X", want: "npm [start]"}, {start: "node b.js", want: "npm [start]"},
		{start: "node b.js", unbuilt: true, want: "b.js []"}, {start: "next start -p 3000", want: "server.js []"},
		{start: "next start -p 4000", want: "npm [start]"}, {start: "next start", unbuilt: true, want: "npm [start]"},
		{main: "a.js", want: "a.js []"}, {main: "b.js", want: "server.js []"},
	} {
		m := Manifest{Main: tt.main, Scripts: map[string]string{"start": tt.start, "prestart": tt.prestart}}
		if script, args := m.StartCommand(dir, tt.unbuilt); fmt.Sprint(script, " ", args) != tt.want {
			t.Errorf("%+v: got %s %v", tt, script, args)
		}
	}
}
