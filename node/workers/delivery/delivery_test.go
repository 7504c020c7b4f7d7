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

	"meshnode/node/cluster"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle"
	"meshnode/node/workers/appdata"
	"meshnode/store/spec"
)

func openDelivery(t *testing.T) *Delivery {
	t.Helper()
	d, err := Open(Options{Folder: t.TempDir(), Cores: 2, Cluster: &cluster.View{Node: "a"}, Logger: hclog.NewNullLogger(),
		AssignedCount: func(spec.App) int { return 1 }, ShouldStore: func(spec.App) bool { return true }, Running: func(string) []uint64 {
			return nil
		},
		Config: func() *spec.Cluster { return &spec.Cluster{} }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = d.Data.Close() })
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

func deployedApp(b spec.Bundle) spec.App { return spec.App{Name: "shop", Care: spec.Care{Bundle: b}} }

// packFiles adds a bundle of files to the chunk store, as a deploy does.
func packFiles(t *testing.T, d *Delivery, files map[string]string) bundle.Name {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		write(t, filepath.Join(dir, name), text)
	}
	codec, err := bundle.NewCodec(1)
	if err != nil {
		t.Fatal(err)
	}
	r, err := bundle.Pack(t.Context(), bundle.Source{Dir: dir, Store: func(_ context.Context, chunks []bundle.Chunk) error {
		var b []byte
		for _, c := range chunks {
			b = bundle.AppendFrame(b, codec.Pack(c))
		}
		return d.storeChunks(b)
	}})
	if err != nil {
		t.Fatal(err)
	}
	return r.Name
}

// Running releases, the rollback target and a few recent releases are kept; the folders and chunks of all others are removed.
func TestNeededReleases(t *testing.T) {
	d := openDelivery(t)
	d.opts.Running = func(string) []uint64 { return []uint64{3} } // release 3 is draining
	name := func(i uint64) string { return fmt.Sprintf("%02d%062d", i, 0) }
	app := func(i uint64) spec.App {
		a := deployedApp(spec.Bundle{Name: name(i), Project: "shop", Bytes: 1 << 30})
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
	folders, bundles := d.listNeeded(c)
	var kept []string
	for _, b := range bundles {
		kept = append(kept, b.String()[:2])
	}
	slices.Sort(kept)
	if got := fmt.Sprint(kept); len(folders) != 3 || got != "[03 04 05 06 07 08 09 11]" {
		t.Errorf("%d folders, bundles %s", len(folders), got)
	}
	for _, i := range []uint64{2, 9, 11} {
		write(t, filepath.Join(d.Data.ReleaseDir(app(i)), "server.js"), "x")
	}
	d.collector.collectGarbage(c)
	if pathExists(d.Data.ReleaseDir(app(2))) || !pathExists(d.Data.ReleaseDir(app(9))) || !pathExists(d.Data.ReleaseDir(app(11))) {
		t.Error("the folders are not those that are needed")
	}
}

// Releases of the same bundle share a folder unless their project, user or shared paths differ.
func TestFolders(t *testing.T) {
	d := openDelivery(t)
	base := deployedApp(spec.Bundle{Name: strings.Repeat("a", 64), Project: "shop"})
	same, shared, user, project := base.Clone(), base.Clone(), base.Clone(), base.Clone()
	same.Bundle.By, same.Env = "alice", map[string]string{"A": "b"}
	shared.Bundle.SharedPaths = []string{"uploads"}
	user.Process.User = "www-data"
	project.Bundle.Project = "../shop"
	if d.Data.ReleaseDir(same) != d.Data.ReleaseDir(base) {
		t.Error("two releases of the same files do not share them")
	}
	seen := map[string]bool{d.Data.ReleaseDir(base): true}
	for _, a := range []spec.App{shared, user, project} {
		dir := d.Data.ReleaseDir(a)
		if seen[dir] || !strings.HasPrefix(dir, filepath.Join(d.opts.Folder, appdata.ReleasesFolder)+"/") {
			t.Errorf("%s", dir)
		}
		seen[dir] = true
	}
	located := d.ResolvePaths(base, "--config=/@release/x.json:/@shared/y /@released")
	if want := fmt.Sprintf("--config=%s/x.json:%s/y /@released", d.Data.ReleaseDir(base), d.Data.SharedDir(base)); located != want {
		t.Errorf("%s, want %s", located, want)
	}
}

// No chunk is requested twice at a time, and none is given up while a peer may still have it.
func TestWantedChunks(t *testing.T) {
	names := []bundle.Name{{1}, {2}, {3}}
	w := &fetchQueue{pending: slices.Clone(names), lastArrival: time.Now()}
	first, done := w.takeBatch(map[bundle.Name]bool{{2}: true})
	if len(first) != 2 || done {
		t.Errorf("%v, %v", first, done)
	}
	if batch, done := w.takeBatch(map[bundle.Name]bool{{2}: true}); len(batch) != 0 || done {
		t.Errorf("%v, %v while others are asked for", batch, done)
	}
	w.finishBatch(first, first[:1], nil)
	if batch, _ := w.takeBatch(nil); len(batch) != 2 {
		t.Errorf("%v", batch)
	} else {
		w.finishBatch(batch, nil, nil)
	}
	if _, done := w.takeBatch(nil); !done {
		t.Error("all have come, and somebody waits")
	}
}

// A corrupt chunk is detected when a peer requests it. It then counts as missing, so the next deploy uploads it again.
func TestDamagedChunk(t *testing.T) {
	d := openDelivery(t)
	r := packFiles(t, d, map[string]string{"app.js": "serve()"})
	_, index, err := d.chunks.Open(r)
	if err != nil {
		t.Fatal(err)
	}
	all := api.ChunkNames{Names: formatNames(index.Names())}
	text := all.Names[0]
	if err := os.Truncate(filepath.Join(d.opts.Folder, chunksFolder, text[:2], text[2:]), 0); err != nil { // as a power cut may leave it
		t.Fatal(err)
	}
	if sent := d.encodeAvailableChunks(index.Names()); len(sent) > 0 {
		t.Errorf("%d bytes are given", len(sent))
	}
	if missing, err := d.handleMissingChunks(t.Context(), api.Request{}, all); err != nil || !slices.Equal(missing.Names, all.Names[:1]) {
		t.Errorf("lacking are %v of %v, %v", missing.Names, all.Names, err)
	}
}

func TestPathsOfADeployedApp(t *testing.T) {
	d, app := openDelivery(t), deployedApp(spec.Bundle{Name: strings.Repeat("a", 64), Project: "shop"})
	app.Dir, app.Command = spec.InRelease+"/apps/api", []string{spec.InShared + "/run"}
	if got, _ := d.ResolveApp(app); got.Command[0] != d.Data.SharedDir(app)+"/run" || d.Data.Files(app).AppDir != "apps/api" {
		t.Errorf("got the command %q and the files %+v", got.Command, d.Data.Files(app))
	}
	grouped := app.Clone()
	if grouped.Process.Group = "www"; d.Data.ReleaseDir(grouped) == d.Data.ReleaseDir(app) {
		t.Error("apps of different groups share a folder")
	}
}

func TestSourcesAreNeeded(t *testing.T) {
	d := openDelivery(t)
	d.opts.Sources = func() []bundle.Name { return []bundle.Name{{1}} }
	if _, got := d.listNeeded(&spec.Cluster{}); !slices.Equal(got, d.opts.Sources()) {
		t.Errorf("got %v, want the sources of the last build", got)
	}
}
