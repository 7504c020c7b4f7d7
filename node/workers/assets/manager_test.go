package assets

import (
	"io"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/store/spec"
)

func neverModified(string) uint64 { return 0 }

func TestManagerServesAFormerReleaseUntilItsTimeIsOver(t *testing.T) {
	const old, current = "/old-0a1b2c3d.js", "/new-0a1b2c3d.js"
	chunks := newChunks(t)
	bundles := []string{chunks.pack(t, "public"+old+"=former"), chunks.pack(t, "public"+current)}
	synctest.Test(t, func(t *testing.T) {
		o := Options{Folder: t.TempDir(), Chunks: chunks, Running: func(string) []uint64 { return nil }, AppVersion: neverModified,
			Logger: hclog.NewNullLogger()}
		k, app := New(o), siteApp("web", "node")
		app.Web.Root = spec.InRelease + "/public"
		idle, c := k.SingleRelease("web"), clusterOf()
		follow := func(next *spec.Cluster) {
			k.applyConfig(t.Context(), c, next, true)
			k.work.Wait()
			c = next
		}
		for i, name := range bundles {
			app.Release, app.Modified, app.Bundle.Name = uint64(i+1), uint64(i+1), name
			if follow(clusterOf(app)); idle.Load() != (i == 0) {
				t.Errorf("with %d releases: idle = %v", i+1, idle.Load())
			}
		}
		if !k.MayServe("web", "", []byte(old)) || !k.Find("web", "", old) ||
			k.MayServe("web", "", []byte(current)) || k.Find("web", "", current) {
			t.Error("want an answer for the former release's script only")
		}
		asset, err := k.Open(t.Context(), "web", old)
		if err != nil {
			t.Fatal(err)
		}
		if text, err := io.ReadAll(asset.Content); err != nil || string(text) != "former" {
			t.Errorf("got %q, %v; want the former text", text, err)
		}
		if whole, single := k.ListNeeded(); len(whole) > 0 || len(single) == 0 {
			t.Errorf("needs %d bundles and %d chunks, want only chunks", len(whole), len(single))
		}

		restarted, begun := New(o), time.Now()
		if whole, _ := restarted.ListNeeded(); len(whole) != 1 || whole[0].String() != bundles[0] {
			t.Errorf("after a restart it needs %v, want %s", whole, bundles[0])
		}
		if restarted.Find("web", "", old) || time.Since(begun) != maxWait || restarted.waiting.Load() != 0 {
			t.Errorf("waited %v for the first table, want %v; %d still wait", time.Since(begun), maxWait, restarted.waiting.Load())
		}

		<-k.wake
		if got, want := time.Since(begun), app.Web.Assets.KeepTime(); got != want {
			t.Errorf("checked after %v, want %v", got, want)
		}
		if follow(c); k.Find("web", "", old) || !idle.Load() {
			t.Error("the former release outlives its time")
		}
		follow(clusterOf())
		if left, err := os.ReadDir(o.Folder); err != nil || len(left)+len(k.sites) > 0 || k.tableOf("web") != nil {
			t.Errorf("a deleted app leaves %v, %v, %v", left, k.sites, err)
		}
	})
}
