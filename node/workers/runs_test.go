package workers

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/cluster"
	"meshnode/node/cluster/clustertest"
	"meshnode/node/dataplane"
	"meshnode/node/reconcile"
	"meshnode/node/supervisor"
	"meshnode/node/supervisor/keeper"
	"meshnode/node/workers/delivery"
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
func setUpJob(t *testing.T) (*Workers, *keeper.Client, spec.App) {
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
	return w, k, view.State().Apps.Get("job")
}

// setUpFinishedJob is like setUpJob, with one slot that sleeps because the job finished under the previous node process.
func setUpFinishedJob(t *testing.T) (*Workers, spec.App) {
	t.Helper()
	w, _, app := setUpJob(t)
	w.dirty.apps, w.dirty.config = map[string]bool{}, new(spec.Cluster)
	w.startup.completed = map[string]releaseID{"job": {app.Created, app.Release}}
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

func TestFirstProcessOfANodeHasNoFormerRun(t *testing.T) {
	w, k, app := setUpJob(t)
	w.RecordStartupState(k)
	if w.startup.completedEarlier(app) || w.startup.appIDs["job"] != app.Created {
		t.Errorf("got %+v, want the identity %d and no ended program", w.startup, app.Created)
	}
	if noted, err := k.Holds(recordsExitsKey); err != nil || !noted {
		t.Errorf("the keeper holds the mark for the next process: got %v, %v; want true", noted, err)
	}
}

func TestRunOfTheFormerProcessIsNotedOnce(t *testing.T) {
	w, _ := setUpFinishedJob(t)
	synctest.Test(t, func(t *testing.T) {
		st, err := clustertest.Open(t.Context(), t.TempDir(), "h1-1")
		if err != nil {
			t.Fatal(err)
		}
		defer st.Close()
		if _, err := st.Apply(t.Context(), putJob(1)); err != nil {
			t.Fatal(err)
		}
		w.cluster.Store = st
		for _, ended := range []bool{false, true} {
			w.startup.completed = nil
			var want spec.Ran
			if app := st.State().Apps.Get("job"); ended {
				w.startup.completed, want = map[string]releaseID{"job": {app.Created, app.Release}}, spec.Ran{Release: 1, Time: 1000}
			}
			w.recordRuns(t.Context())
			if got := st.State().Apps.Get("job").Ran; got != want {
				t.Errorf("ended under the former process: %v; got %+v, want %+v", ended, got, want)
			}
		}
		noted := st.State().Index
		if w.recordRuns(t.Context()); st.State().Index != noted {
			t.Error("the same run is proposed again")
		}
	})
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
