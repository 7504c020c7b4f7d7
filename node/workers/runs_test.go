package workers

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/cluster"
	"meshnode/node/traffic/dataplane"
	"meshnode/node/workers/delivery"
	"meshnode/node/workers/reconcile"
	"meshnode/node/workers/supervisor"
	"meshnode/node/workers/supervisor/keeper"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// putJob returns a command that stores a run-once app for total servers; 0 means all.
func putJob(total int) fsm.Command {
	app := spec.App{Name: "job", Command: []string{"x"}, Dir: "/"}
	app.Restart.Off, app.Placement.Total = true, total
	return fsm.Command{Put: &fsm.Put{App: app.WithDefaults(), PrevModified: fsm.Any, Time: 1000}}
}

// setUpJob returns a server with a real keeper and the app from putJob.
func setUpJob(t *testing.T) (*Workers, spec.App) {
	t.Helper()
	log := hclog.NewNullLogger()
	k, run, stop, err := keeper.Local(log)
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	wg.Go(run)
	plane := &dataplane.Plane{Supervisor: supervisor.New(supervisor.Options{Dir: t.TempDir(), Keeper: k, Logger: log})}
	t.Cleanup(func() {
		plane.Supervisor.Close(context.Background())
		stop()
		k.Close()
		wg.Wait()
	})
	view := &cluster.View{Node: "h1", ID: "h1-1", Store: storeAfter(t, putJob(0))}
	files, err := delivery.Open(delivery.Options{Folder: t.TempDir(), Cluster: view, Logger: log, Config: view.State})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = files.Data.Close() })
	w := New(Options{Cluster: view, Plane: plane, Files: files, Data: files.Data, Logger: log, Cores: 1,
		Secrets: func(spec.App) ([]string, error) { return nil, nil }})
	return w, view.State().Apps.Get("job")
}

// setUpFinishedJob is like setUpJob, with one slot that sleeps because the job has finished.
func setUpFinishedJob(t *testing.T) (*Workers, spec.App) {
	t.Helper()
	w, app := setUpJob(t)
	w.dirty.apps, w.dirty.config = map[string]bool{}, new(spec.Cluster)
	w.completed[slotID{"job", 0}] = app.Release
	want, have, _ := w.State()
	for _, step := range reconcile.Plan(want, have) {
		w.Do(step)
	}
	for limit := time.After(time.Minute); ; {
		if slots := w.plane.Supervisor.StatusOf("job"); len(slots) == 1 && slots[0].Asleep && slots[0].Done {
			return w, app
		}
		select {
		case <-w.plane.Supervisor.Changed():
		case <-limit:
			t.Fatal("the slot does not sleep")
		}
	}
}

func TestSlotOfAFormerReleaseHoldsASharedFile(t *testing.T) {
	w, app := setUpFinishedJob(t)
	for _, tt := range []struct {
		name, shared string
		release      uint64
		except       int
		want         bool
	}{
		{"another slot of the former release", "data.json", 2, 1, true},
		{"only the slot that is replaced", "data.json", 2, 0, false},
		{"a slot of the same release", "data.json", 1, 1, false},
		{"a folder, which both may use", "uploads", 2, 1, false},
	} {
		app.Release, app.Bundle = tt.release, spec.Bundle{Name: strings.Repeat("a", 64), Project: "shop", SharedPaths: []string{tt.shared}}
		if got := w.isSharedFileInUse(app, tt.except); got != tt.want {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}
