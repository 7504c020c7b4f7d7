package project

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"meshnode/node/host/stat"
	"meshnode/node/portable/bundle"
	"meshnode/store/spec"
)

func writeTree(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestOriginIsTheSameForEveryClone(t *testing.T) {
	dir := t.TempDir()
	writeTree(t, dir, map[string]string{
		"ssh/.git/config":   "[remote \"fork\"]\nurl = other\n[remote \"origin\"]\n\turl = git@example.com:a/shop.git\n",
		"https/.git/config": "[remote \"origin\"]\nurl=https://ann:secret@example.com/a/shop\n",
		"relative/.git":     "gitdir: ../ssh/.git/worktrees/w\n",
		"absolute/.git":     "gitdir: " + dir + "/ssh/.git\n",

		"ssh/.git/worktrees/w/commondir": "../..\n",
	})
	for folder, inside := range map[string]string{"ssh": "", "https": "", "relative": "", "absolute": "", "ssh/apps/api": "/apps/api"} {
		if got, want := Origin(filepath.Join(dir, folder)), "example.com/a/shop"+inside; got != want {
			t.Errorf("%s: got %q, want %q", folder, got, want)
		}
	}
}

func TestUseOwnNode(t *testing.T) {
	const top, inner = bundle.ProjectNodePath, "api/" + bundle.ProjectNodePath
	const inRelease = spec.InRelease + "/"
	for _, c := range []struct {
		program, want string
		nodes         []string
	}{
		{"node", inRelease + inner, []string{top, inner}},
		{"node", inRelease + top, []string{top, "web/" + top}},
		{inRelease + top, inRelease + top, []string{top, inner}},
		{inRelease + top, "node", nil},
		{"/usr/bin/node", "/usr/bin/node", []string{top}},
	} {
		p, app := Project{NodeBinaries: c.nodes, Logf: t.Logf}, spec.App{Dir: inRelease + "api", Command: []string{c.program}}
		if got := p.UseOwnNode(app).Command[0]; got != c.want || app.Command[0] != c.program {
			t.Errorf("%s among %q: got %s, want %s; the argument has %s", c.program, c.nodes, got, c.want, app.Command[0])
		}
	}
}

func TestStepFollowsTheAppWithItsFiles(t *testing.T) {
	for _, c := range []struct {
		total      int
		ranOn      string
		rule, want []string
		unpinned   bool
	}{
		{total: 1, ranOn: "b", want: []string{"a"}},
		{total: 1, ranOn: "a"},
		{total: 1, ranOn: "b", rule: []string{"c"}, want: []string{"c"}},
		{total: 0, ranOn: "b", unpinned: true},
	} {
		owner := spec.App{Name: "web"}
		owner.Placement.Total, owner.Bundle.SharedPaths = c.total, []string{"db"}
		step := spec.App{Name: "migrate", Care: spec.Care{Placement: spec.Placement{Total: 1, Nodes: c.rule}}}
		step.Restart.Off = true
		p := Project{Apps: []spec.App{owner, step}}
		owner.Placed, step.Placed = map[string]int{"a": 1}, map[string]int{c.ranOn: 1}
		p.Current = map[string]spec.App{"web": owner, "migrate": step}
		unpinned, got := p.ShareWithSteps()["migrate"], p.Apps[1]
		if unpinned != c.unpinned || !slices.Equal(got.Placement.Nodes, c.want) || !slices.Equal(got.Bundle.SharedPaths, []string{"db"}) {
			t.Errorf("%+v: got %q on %q, unpinned %t", c, got.Bundle.SharedPaths, got.Placement.Nodes, unpinned)
		}
	}
}

func TestLogsOutlastARelease(t *testing.T) {
	app := spec.App{Dir: "/shop/api"}
	app.Logs.Out, app.Logs.Err, app.Logs.Both = "/shop/o", "/shop/e", "/shop/b"
	app = InRelease(app, "/shop")
	got := []string{app.Dir, app.Logs.Out, app.Logs.Err, app.Logs.Both}
	want := []string{spec.InRelease + "/api", spec.InShared + "/o", spec.InShared + "/e", spec.InShared + "/b"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestChunkCacheIsKeptForThirtyDays(t *testing.T) {
	cache := folderWith(t, "meshnode/other")
	fresh, old, other := ChunkCache(cache, "/a"), ChunkCache(cache, "/b"), filepath.Join(cache, "meshnode/other")
	for path, days := range map[string]int{fresh: 29, old: 31, other: 31} {
		at := time.Now().Add(-time.Duration(days) * 24 * time.Hour)
		if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Chtimes(path, at, at)); err != nil {
			t.Fatal(err)
		}
	}
	if ChunkCache(cache, "/c"); !stat.MayExist(fresh) || stat.MayExist(old) || !stat.MayExist(other) {
		t.Errorf("got fresh %t, old %t, other %t; want only the old cache removed", stat.MayExist(fresh), stat.MayExist(old),
			stat.MayExist(other))
	}
	if got := ChunkCache("", "/a"); got != "" {
		t.Errorf("got %q without a cache folder, want none", got)
	}
}
