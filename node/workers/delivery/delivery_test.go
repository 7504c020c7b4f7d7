package delivery

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/api"
	"meshnode/node/bundle"
	"meshnode/node/cluster"
	"meshnode/node/supervisor"
	"meshnode/store/spec"
)

func opened(t *testing.T) *Delivery {
	t.Helper()
	d, err := Open(Options{Folder: t.TempDir(), Cores: 2, Cluster: &cluster.View{Node: "a"}, Logger: hclog.NewNullLogger(),
		Given: func(spec.App) int { return 1 }, Holds: func(spec.App) bool { return true }, Running: func(string) []uint64 { return nil },
		Config: func() *spec.Cluster { return &spec.Cluster{} }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = d.Close() })
	return d
}

func write(t *testing.T, path, text string) {
	t.Helper()
	err := os.MkdirAll(filepath.Dir(path), 0o755)
	if err == nil {
		err = os.WriteFile(path, []byte(text), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func deployed(b spec.Bundle) spec.App { return spec.App{Name: "shop", Care: spec.Care{Bundle: b}} }

// packed brings a folder into the depot, as a deploy does.
func packed(t *testing.T, d *Delivery, files map[string]string) bundle.Name {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		write(t, filepath.Join(dir, name), text)
	}
	codec, err := bundle.NewCodec(1)
	if err != nil {
		t.Fatal(err)
	}
	r, err := bundle.Pack(t.Context(), bundle.Source{Dir: dir, Keep: func(_ context.Context, chunks []bundle.Chunk) error {
		var b []byte
		for _, c := range chunks {
			b = bundle.AppendFrame(b, codec.Pack(c))
		}
		return d.keep(b)
	}})
	if err != nil {
		t.Fatal(err)
	}
	return r.Name
}

// TestNeededReleases keeps what runs, what is gone back to, and a few more, and removes the folders and pieces of all others.
func TestNeededReleases(t *testing.T) {
	d := opened(t)
	d.o.Running = func(string) []uint64 { return []uint64{3} } // it drains
	name := func(i uint64) string { return fmt.Sprintf("%02d%062d", i, 0) }
	app := func(i uint64) spec.App {
		a := deployed(spec.Bundle{Name: name(i), Project: "shop", Bytes: 1 << 30})
		a.Release = i
		return a
	}
	c := &spec.Cluster{ID: "c", Apps: spec.NewApps(map[string]spec.App{"shop": app(11)}), History: map[string][]spec.Past{}}
	for i := uint64(1); i < 11; i++ {
		past := spec.Past{App: app(i)}
		if i == 10 {
			past.Refused = "it fell"
		}
		c.History["shop"] = append(c.History["shop"], past)
	}
	folders, bundles := d.needed(c)
	var kept []string
	for _, b := range bundles {
		kept = append(kept, b.String()[:2])
	}
	slices.Sort(kept)
	if got := fmt.Sprint(kept); len(folders) != 3 || got != "[03 04 05 06 07 08 09 11]" {
		t.Errorf("%d folders, bundles %s", len(folders), got)
	}
	for _, i := range []uint64{2, 9, 11} {
		write(t, filepath.Join(d.folder(app(i)), "server.js"), "x")
	}
	d.collector.collect(c)
	if exists(d.folder(app(2))) || !exists(d.folder(app(9))) || !exists(d.folder(app(11))) {
		t.Error("the folders are not those that are needed")
	}
}

// TestFolders keeps apart what is not the same, and nothing else.
func TestFolders(t *testing.T) {
	d := opened(t)
	base := deployed(spec.Bundle{Name: strings.Repeat("a", 64), Project: "shop"})
	same, shared, user, project := base.Clone(), base.Clone(), base.Clone(), base.Clone()
	same.Bundle.By, same.Env = "alice", map[string]string{"A": "b"}
	shared.Bundle.SharedPaths = []string{"uploads"}
	user.Process.User = "www-data"
	project.Bundle.Project = "../shop"
	if d.folder(same) != d.folder(base) {
		t.Error("two releases of the same files do not share them")
	}
	seen := map[string]bool{d.folder(base): true}
	for _, a := range []spec.App{shared, user, project} {
		dir := d.folder(a)
		if seen[dir] || !strings.HasPrefix(dir, filepath.Join(d.o.Folder, releasesFolder)+"/") {
			t.Errorf("%s", dir)
		}
		seen[dir] = true
	}
	located := d.Located(base, "--config=/@release/x.json:/@shared/y /@released")
	if want := fmt.Sprintf("--config=%s/x.json:%s/y /@released", d.folder(base), d.shared(base)); located != want {
		t.Errorf("%s, want %s", located, want)
	}
}

// TestWantedChunks has no chunk asked for twice at a time, and none given up while somebody may have it.
func TestWantedChunks(t *testing.T) {
	names := []bundle.Name{{1}, {2}, {3}}
	w := &wanted{left: slices.Clone(names), last: time.Now()}
	first, over := w.take(map[bundle.Name]bool{{2}: true})
	if len(first) != 2 || over {
		t.Errorf("%v, %v", first, over)
	}
	if some, over := w.take(map[bundle.Name]bool{{2}: true}); len(some) != 0 || over {
		t.Errorf("%v, %v while others are asked for", some, over)
	}
	w.back(first, first[:1], nil)
	if some, _ := w.take(nil); len(some) != 2 {
		t.Errorf("%v", some)
	} else {
		w.back(some, nil, nil)
	}
	if _, over := w.take(nil); !over {
		t.Error("all have come, and somebody waits")
	}
}

// TestDamagedChunk has a server find out what its disk has damaged when another one asks for it: it is lacking from then on, and the next deploy brings it.
func TestDamagedChunk(t *testing.T) {
	d := opened(t)
	r := packed(t, d, map[string]string{"app.js": "serve()"})
	_, index, err := d.depot.Open(r)
	if err != nil {
		t.Fatal(err)
	}
	all := api.ChunkNames{Names: texts(index.Names())}
	text := all.Names[0]
	if err := os.Truncate(filepath.Join(d.o.Folder, chunksFolder, text[:2], text[2:]), 0); err != nil { // as a power cut may leave it
		t.Fatal(err)
	}
	if given := d.framed(index.Names()); len(given) > 0 {
		t.Errorf("%d bytes are given", len(given))
	}
	if lacking, err := d.missing(t.Context(), api.Request{}, all); err != nil || !slices.Equal(lacking.Names, all.Names[:1]) {
		t.Errorf("lacking are %v of %v, %v", lacking.Names, all.Names, err)
	}
}

func TestPathsOfADeployedApp(t *testing.T) {
	d, app := opened(t), deployed(spec.Bundle{Name: strings.Repeat("a", 64), Project: "shop"})
	app.Dir, app.Command = spec.InRelease+"/apps/api", []string{spec.InShared + "/run"}
	if got, _ := d.Prepared(app); got.Command[0] != d.shared(app)+"/run" || d.Files(app).AppDir != "apps/api" {
		t.Errorf("got the command %q and the files %+v", got.Command, d.Files(app))
	}
	grouped := app.Clone()
	if grouped.Process.Group = "www"; d.folder(grouped) == d.folder(app) {
		t.Error("apps of different groups share a folder")
	}
	if got := formerName("old", "api", "api2/db"); got != "api2/db" {
		t.Errorf("got %q for a path beside the app, want it unchanged", got)
	}
	if got := d.handOvers.filesOfWorker(supervisor.Spec{Dir: d.folder(app) + "/apps/api"}); got.AppDir != "apps/api" {
		t.Errorf("got %+v for a worker in apps/api", got)
	}
}

func TestLostFilesBesideSharedPaths(t *testing.T) {
	d := withoutMirror(t)
	r := unpacked(t, d, nil)
	for _, name := range []string{"app.db", "app.db-wal", "uploads/1", "uploads2/1"} {
		write(t, r.path(name), "x")
	}
	if got := d.lost(r.worker.Account.Files, []string{"app.db", "uploads"}); !slices.Equal(got, []string{"uploads2/"}) {
		t.Errorf("got %q, want only uploads2/", got)
	}
}

func TestSourcesAreNeeded(t *testing.T) {
	d := opened(t)
	d.o.Sources = func() []bundle.Name { return []bundle.Name{{1}} }
	if _, got := d.needed(&spec.Cluster{}); !slices.Equal(got, d.o.Sources()) {
		t.Errorf("got %v, want the sources of the last build", got)
	}
}
