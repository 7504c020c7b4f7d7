package events

import (
	"context"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/mesh"
	"meshnode/node/cluster"
	"meshnode/node/cluster/clustertest"
	"meshnode/node/portable/api"
)

func TestRunSavesEventsAndAStopIsRemembered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st, err := clustertest.Open(t.Context(), t.TempDir(), "a-1")
		if err != nil {
			t.Fatal(err)
		}
		defer st.Close()
		self := mesh.Member{Name: "a", ID: "a-1", Status: mesh.Alive, StartedAt: time.Now()}
		view, path := &cluster.View{Node: "a", ID: "a-1", Store: st}, filepath.Join(t.TempDir(), FileName)
		view.SetMembers(map[string]mesh.Member{"a": self})
		r := NewRecorder(path, view, hclog.NewNullLogger())
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { r.Run(ctx) })
		saved := func() int {
			synctest.Wait()
			return len(OpenLog(path).List(api.EventQuery{Lines: 10}))
		}
		r.Record(api.Event{Kind: "app", Text: "one"})
		first := saved()
		r.Record(api.Event{Kind: "app", Text: "two"})
		burst := saved()
		time.Sleep(batchDelay)
		if later := saved(); first != 1 || burst != 1 || later != 2 {
			t.Errorf("got %d, %d and %d saved events, want 1 at once, and 2 only after the pause", first, burst, later)
		}
		cancel()
		running.Wait()

		r.RecordStop(t.Context())
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
		if !OpenLog(path).hasAnnouncedStop(self) {
			t.Error("the stop is not in the file")
		}
		if got, err := r.Gather(t.Context(), api.Request{}, api.EventQuery{Lines: 10}); err != nil || len(got) != 3 {
			t.Errorf("got %+v, %v; want three events", got, err)
		}
	})
}
