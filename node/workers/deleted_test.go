package workers

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/cluster"
	"meshnode/node/cluster/clustertest"
	"meshnode/node/traffic/dataplane"
	"meshnode/node/workers/appdata"
	"meshnode/node/workers/delivery"
	"meshnode/node/workers/reconcile"
	"meshnode/node/workers/supervisor"
	"meshnode/node/workers/supervisor/keeper"
	"meshnode/store"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// storeAfter applies commands to a new store and returns it closed but readable. Only this part uses synctest: an election takes seconds in
// real time, and the keeper's socket rules out synctest for the whole test.
func storeAfter(t *testing.T, commands ...fsm.Command) (st *store.Store) {
	synctest.Test(t, func(t *testing.T) {
		var err error
		if st, err = clustertest.Open(t.Context(), t.TempDir(), "h1-1"); err != nil {
			t.Fatal(err)
		}
		defer st.Close()
		for _, c := range commands {
			if _, err := st.Apply(t.Context(), c); err != nil {
				t.Fatal(err)
			}
		}
	})
	return st
}

// An app that is deleted and recreated does not inherit the old slots. The job is marked as finished, so no process is started.
func TestSlotsFollowAnAppAndNotItsNamesake(t *testing.T) {
	k, run, stop, err := keeper.Local(hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	wg.Go(run)
	defer wg.Wait()
	defer k.Close()
	defer stop()
	app := spec.App{Name: "job", Command: []string{"x"}, Dir: "/", Workers: 2}
	app.Restart.Off = true
	put := fsm.Command{Put: &fsm.Put{App: app.WithDefaults(), PrevModified: fsm.Any}}
	st := storeAfter(t, put)
	view, log := &cluster.View{Node: "h1", ID: "h1-1", Store: st}, hclog.NewNullLogger()
	plane := &dataplane.Plane{Supervisor: supervisor.New(supervisor.Options{Dir: t.TempDir(), Keeper: k, Logger: log})}
	defer plane.Supervisor.Close(context.Background())
	data := appdata.NewStore(appdata.Options{Logger: log})
	w := New(Options{Cluster: view, Plane: plane, Files: &delivery.Delivery{}, Data: data, Logger: log, Cores: 8,
		Secrets: func(spec.App) ([]string, error) { return nil, nil }})
	w.dirty.apps, w.dirty.config = map[string]bool{}, new(spec.Cluster)
	app = st.State().Apps.Get("job")
	w.completed[slotID{"job", 0}], w.completed[slotID{"job", 1}] = app.Release, app.Release
	// applyPlan executes one plan and waits until done returns true for the slots.
	applyPlan := func(done func([]reconcile.Have) bool) []reconcile.Want {
		t.Helper()
		want, have, _ := w.State()
		for _, step := range reconcile.Plan(want, have) {
			w.Do(step)
		}
		for limit := time.After(time.Minute); ; {
			if want, have, _ = w.State(); done(have) {
				return want
			}
			select {
			case <-plane.Supervisor.Changed():
			case <-limit:
				t.Fatalf("got %+v for %+v", have, want)
			}
		}
	}
	got := applyPlan(func(have []reconcile.Have) bool {
		return len(have) == 2 &&
			have[0].Ready &&
			have[1].Ready &&
			!have[0].Ending
	})
	if want := []reconcile.Want{{App: "job", Workers: 2, Wave: app.WaveSize(2), Release: 1}}; !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if s := plane.Supervisor.StatusOf("job")[0]; !s.Asleep {
		t.Errorf("a program that has run is started again: %+v", s)
	}
	view.Store = storeAfter(t, put, fsm.Command{Delete: &fsm.Delete{Name: "job", PrevModified: fsm.Any}}, put)
	if want, _, _ := w.State(); len(want) != 1 || !want[0].Stopped {
		t.Fatalf("with the slots of the deleted app: got %+v, want a stop", want)
	}
	applyPlan(func(have []reconcile.Have) bool { return len(have) == 0 })
	if want, have, _ := w.State(); len(want) != 1 || want[0].Stopped || len(have) > 0 {
		t.Errorf("after their end: got %+v, %+v; want a start in empty slots", want, have)
	}
	view.Draining.Store(true)
	if _, _, ok := w.State(); ok {
		t.Error("a server that stops still plans")
	}
}
