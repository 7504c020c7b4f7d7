package delivery

import (
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"

	"meshnode/node/cluster/clustertest"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle"
	"meshnode/node/workers/appdata"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

func TestLimitsOfAnswers(t *testing.T) {
	for text, want := range map[string]rate.Limit{"3": 3 << 20, "0": rate.Inf} {
		if got := uploadLimit(&spec.Cluster{Settings: map[string]string{spec.SettingDeployRate: text}}); got != want {
			t.Errorf("rate %s: got %v, want %v", text, got, want)
		}
	}
	for _, count := range []int{maxRequestNames, maxRequestNames + 1} {
		if _, err := parseNames(api.ChunkNames{Names: formatNames(make([]bundle.Name, count))}); (err != nil) != (count > maxRequestNames) {
			t.Errorf("%d names: got %v", count, err)
		}
	}
}

func TestCompleteNeedsEveryChunk(t *testing.T) {
	d := openDelivery(t)
	name := packFiles(t, d, map[string]string{"app.js": "serve()"})
	b := spec.Bundle{Name: name.String()}
	if err := d.CheckAvailable(t.Context(), b); err != nil || !d.HasBundle(b.Name) || d.FetchRoot(t.Context(), b).Bytes != 7 {
		t.Errorf("a whole bundle is not found (%v)", err)
	}
	_, index, err := d.NewChunkReader().Open(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	text := index.Names()[0].String()
	if err := os.Remove(filepath.Join(d.opts.Folder, chunksFolder, text[:2], text[2:])); err != nil {
		t.Fatal(err)
	}
	if err := d.CheckAvailable(t.Context(), b); api.CodeOf(err) != api.CodeNotFound || d.HasBundle(b.Name) {
		t.Errorf("without a chunk: got %v, want not found", err)
	}
}

func TestOnlyWhatIsToRunIsUnpacked(t *testing.T) { synctest.Test(t, testOnlyWhatIsToRunIsUnpacked) }

func testOnlyWhatIsToRunIsUnpacked(t *testing.T) {
	for _, tt := range []struct {
		given          int
		stopped, holds bool
		downloads      int
	}{{1, false, true, 1}, {0, false, true, 1}, {1, true, true, 1}, {0, false, false, 0}} {
		d, runs := openDelivery(t), tt.given > 0 && !tt.stopped
		addStore(t, d)
		d.opts.AssignedCount, d.opts.ShouldStore = func(spec.App) int { return tt.given }, func(spec.App) bool { return tt.holds }
		app := deployedApp(spec.Bundle{Name: packFiles(t, d, map[string]string{"a/app.js": "x"}).String(), Project: "shop"})
		app.Dir, app.Stopped = spec.InRelease+"/a", tt.stopped
		var work sync.WaitGroup
		d.syncDownloads(t.Context(), &spec.Cluster{Index: 1, Apps: spec.NewApps(map[string]spec.App{"shop": app})}, &work)
		work.Wait()
		located, ok := d.ResolveApp(app)
		if ok != runs ||
			pathExists(located.Dir+"/app.js") != runs ||
			(len(d.Arrived()) > 0) != runs ||
			len(d.downloads) != tt.downloads {
			t.Errorf("%+v: prepared %v in %s, %d parcels", tt, ok, located.Dir, len(d.downloads))
		}
		if s := d.State(app); (s != nil) != runs || (runs &&
			(!s.Ready || s.Folder != d.Data.ReleaseDir(app) || s.Shared != d.Data.SharedDir(app))) {
			t.Errorf("%+v: got state %+v", tt, s)
		}
		_, release, held := d.Data.HoldRelease(app)
		if held {
			release()
		}
		used := make(map[string]bool)
		d.Data.AddUsedFolders(&spec.Cluster{}, used)
		if held != runs || len(used) > 0 {
			t.Errorf("%+v: a command holds it: %v; afterwards: %v", tt, held, used)
		}
		if d.syncDownloads(t.Context(), &spec.Cluster{Index: 2}, &work); len(d.downloads)+len(d.inFlight) > 0 {
			t.Errorf("%+v: a deleted app is still followed", tt)
		}
	}
}

func addStore(t *testing.T, d *Delivery) {
	t.Helper()
	st, err := clustertest.Open(t.Context(), t.TempDir(), "a-1")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() })
	d.opts.Cluster.Store, d.opts.Config = st, st.State
}

func TestAnswersArePaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := openDelivery(t)
		addStore(t, d)
		set := fsm.Set{Values: map[string]string{spec.SettingDeployRate: "4"}}
		if _, err := d.opts.Cluster.Store.Apply(t.Context(), fsm.Command{Set: &set}); err != nil {
			t.Fatal(err)
		}
		begun := time.Now()
		for left := 1 << 20; left > 0; {
			n, err := d.waitForBurst(t.Context(), left)
			if err != nil || n > min(left, 9<<10) || n < min(left, 8<<10) {
				t.Fatalf("got a piece of %d, %v; want the bytes of 2 ms", n, err)
			}
			left -= n
		}
		if got := time.Since(begun).Round(10 * time.Millisecond); got != time.Second/4 {
			t.Errorf("1 MiB takes %v, want 250ms", got)
		}
	})
}

func TestFormerFoldersGoOnceNothingNeedsThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, running := openDelivery(t), []uint64{1}
		addStore(t, d)
		d.opts.Running = func(string) []uint64 { return running }
		var folders []string
		for _, text := range []string{"1", "2", "3"} {
			app := deployedApp(spec.Bundle{Name: packFiles(t, d, map[string]string{"app.js": text}).String(), Project: "shop"})
			app.Dir, app.Command = spec.InRelease, []string{"x"}
			put := fsm.Put{App: app.WithDefaults(), PrevModified: fsm.Any, Time: 1, Serves: true}
			if _, err := d.opts.Cluster.Store.Apply(t.Context(), fsm.Command{Put: &put}); err != nil {
				t.Fatal(err)
			}
			if a := d.opts.Config().Apps.Get("shop"); a.Rollout.Open() {
				done := fsm.Advance{App: "shop", Release: a.Release, Done: true}
				if _, err := d.opts.Cluster.Store.Apply(t.Context(), fsm.Command{Advance: &done}); err != nil {
					t.Fatal(err)
				}
			}
			var work sync.WaitGroup
			d.syncDownloads(t.Context(), d.opts.Config(), &work)
			work.Wait()
			folders = append(folders, d.Data.ReleaseDir(app))
		}
		if d.collector.removeUnneeded() || !pathExists(folders[0]) {
			t.Error("while a former worker drains, want its folder to stay, and another look")
		}
		running = []uint64{3}
		if !d.collector.removeUnneeded() || pathExists(folders[0]) || pathExists(folders[0]+appdata.RetiredSuffix) ||
			pathExists(d.Data.ParallelPath(folders[0], appdata.ManifestsFolder)) {
			t.Error("the oldest folder is not removed")
		}
		if !pathExists(folders[1]) || !pathExists(folders[2]) {
			t.Error("the present folder, or that of a rollback, is gone")
		}
	})
}

func TestExportCarriesABundleOnce(t *testing.T) {
	from, to := openDelivery(t), openDelivery(t)
	b, export := spec.Bundle{Name: packFiles(t, from, map[string]string{"app.js": "x"}).String()}, from.NewExport()
	if err := export.Add(t.Context(), b, func(body []byte) error { return to.storeChunks(body) }); err != nil || !to.HasBundle(b.Name) {
		t.Errorf("the bundle has not arrived (%v)", err)
	}
	if err := export.Add(t.Context(), b, func([]byte) error { return os.ErrExist }); err != nil {
		t.Errorf("the second time: %v", err)
	}
}
