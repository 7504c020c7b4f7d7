package workers

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/go-hclog"

	"meshnode/node/cluster"
	"meshnode/node/cluster/clustertest"
	"meshnode/node/portable/evidence"
	"meshnode/node/workers/appdata"
	"meshnode/node/workers/delivery"
	"meshnode/node/workers/logs"
	"meshnode/node/workers/reconcile"
	"meshnode/node/workers/supervisor"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

func TestWorkerSpec(t *testing.T) {
	app := spec.App{Name: "web", Command: []string{"node", "/a.js"}, Dir: "/", Env: map[string]string{"B": "2", "A": "1"}, Listen: []string{":8080"},
		Standing: spec.Standing{Release: 3}, Timeouts: spec.Timeouts{Listen: 1, Drain: 2, Kill: 0.5}}
	got := toWorkerSpec(app)
	want := supervisor.Spec{App: "web", Release: 3, Command: app.Command, Dir: "/", Env: []string{"A=1", "B=2"}, Mode: supervisor.ModeCluster, Port: 8080,
		Times:   supervisor.Times{Listen: time.Second, Watch: time.Second, Drain: 2 * time.Second, Kill: 500 * time.Millisecond},
		Restart: supervisor.Restart{MinUptime: time.Second, Max: 16, Backoff: 100 * time.Millisecond, WatchDelay: time.Second},
		Health:  supervisor.Health{Interval: 2 * time.Second, Timeout: time.Second, Fall: 3, Rise: 2, Hang: 10 * time.Second},
		Logs:    logs.Policy{FileBytes: 50 << 20, Keep: 9, CapBytes: 1 << 30}, Guess: supervisor.Guess{Clients: []string{":8080"}}}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("a Node app (-want +got):\n%s", d)
	}
	app.Mode, app.Listen = spec.ModeAuto, nil
	if got := toWorkerSpec(app); !got.Undecided {
		t.Errorf("a Node app that nobody knows to listen: %+v", got)
	}
	app.Learned = []string{":3000"}
	if got := toWorkerSpec(app); got.Undecided {
		t.Errorf("a Node app that has listened before: %+v", got)
	}
	app.Listen, app.Learned = []string{":8080"}, nil
	app.Command = []string{"python3", "/a.py"}
	if got := toWorkerSpec(app); got.Mode != supervisor.ModePort || !got.Serves || got.Port != 0 {
		t.Errorf("another program: %+v", got)
	}
	for _, pm2 := range []bool{true, false} { // PM2's templates have unrealistically short timeouts
		app.Process.PM2 = pm2
		if got := toWorkerSpec(app).Times.Listen; pm2 != (got == supervisor.Quiet) {
			t.Errorf("listen_timeout of 1 s, in a file of PM2's: %v: %s", pm2, got)
		}
	}
	app.Listen = nil
	if got := toWorkerSpec(app); got.Serves {
		t.Errorf("a program without a client address is made to listen: %+v", got)
	}
}

func TestRestartLeavesNoServerWithoutAWorker(t *testing.T) {
	ready := func(app string, slot int) supervisor.Status {
		return supervisor.Status{App: app, Slot: slot, State: supervisor.StateReady}
	}
	for _, c := range []struct {
		name  string
		order spec.Order
		all   []supervisor.Status
		want  supervisor.Order
	}{
		{"another serves", spec.OrderRestart, []supervisor.Status{ready("web", 0), ready("web", 1)}, supervisor.StopFirst},
		{"it is the only one", spec.OrderRestart, []supervisor.Status{ready("web", 0), ready("other", 1)}, supervisor.StartFirst},
		{"the other is not ready", spec.OrderRestart, []supervisor.Status{ready("web", 0), {App: "web", Slot: 1, State: supervisor.StateBackoff}}, supervisor.StartFirst},
		{"it cannot run twice", spec.OrderStopFirst, []supervisor.Status{ready("web", 0)}, supervisor.StopFirst},
		{"a reload", spec.OrderStartFirst, []supervisor.Status{ready("web", 0), ready("web", 1)}, supervisor.StartFirst},
	} {
		if got := replacementOrder(spec.App{Name: "web", Order: c.order}, 0, c.all); got != c.want {
			t.Errorf("%s: %d, want %d", c.name, got, c.want)
		}
	}
}

func TestNobodyStartsBesideAProgramThatRunsAlone(t *testing.T) {
	past := func(release uint64, order spec.Order) spec.Past {
		return spec.Past{App: spec.App{Name: "web", Order: order, Standing: spec.Standing{Release: release}}}
	}
	c := &spec.Cluster{History: map[string][]spec.Past{"web": {past(1, spec.OrderStartFirst), past(2, spec.OrderStopFirst)}}}
	for _, x := range []struct {
		name string
		have supervisor.Status
		want bool
	}{
		{"the program of before", supervisor.Status{App: "web", Release: 2}, true},
		{"a worker of before", supervisor.Status{App: "web", Release: 1}, false},
		{"one of the same release", supervisor.Status{App: "web", Release: 3}, false},
		{"another app", supervisor.Status{App: "other", Release: 2}, false},
	} {
		if got := hasExclusivePredecessor(c, spec.App{Name: "web", Standing: spec.Standing{Release: 3}},
			[]supervisor.Status{x.have}); got != x.want {
			t.Errorf("%s: %v, want %v", x.name, got, x.want)
		}
	}
}

// No worker starts if its secrets cannot be decrypted. The supervisor is nil, so an attempt would panic.
func TestNoWorkerWithoutItsSecrets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st, err := clustertest.Open(t.Context(), t.TempDir(), "h1-1")
		if err != nil {
			t.Fatal(err)
		}
		defer st.Close()
		app := spec.App{Name: "web", Command: []string{"x"}, Dir: "/"}.WithDefaults()
		if _, err := st.Apply(t.Context(), fsm.Command{Put: &fsm.Put{App: app, PrevModified: fsm.Any}}); err != nil {
			t.Fatal(err)
		}
		calls, data := 0, appdata.NewStore(appdata.Options{Logger: hclog.NewNullLogger()})
		w := New(Options{Cluster: &cluster.View{Node: "h1", Store: st}, Logger: hclog.NewNullLogger(),
			Files: &delivery.Delivery{Data: data}, Data: data,
			Secrets: func(spec.App) ([]string, error) { calls++; return nil, errors.New("sealed") }})
		w.Do(reconcile.Step{App: "web"})
		if calls != 1 {
			t.Errorf("its secrets were asked for %d times", calls)
		}
	})
}

// Without a lease a single-instance worker may not run, but it still counts as assigned so that status shows it as missing.
func TestWhatRunsOnceIsMissedWithoutALease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st, err := clustertest.Open(t.Context(), t.TempDir(), "h1-1")
		if err != nil {
			t.Fatal(err)
		}
		defer st.Close()
		w := New(Options{Cluster: &cluster.View{Node: "h1", Store: st}, Logger: hclog.NewNullLogger()})
		app := spec.App{Name: "bot", Standing: spec.Standing{Placed: map[string]int{"h1": 1}}}
		app.Placement.Total = 1
		if given, wanted := w.AssignedCount(app), w.WantedCount(app); given != 1 || wanted != 0 {
			t.Errorf("given %d, wanted %d; want 1 and 0", given, wanted)
		}
		for name, want := range map[string]int{"ws": 1, "node-cron": 0} {
			clues := evidence.Project{Packages: []string{name}}.ListClues()
			saved := spec.Saved{Defaults: []string{}, Scaling: spec.Scaling{Clues: clues}}
			limited := evidence.Choose(spec.App{Name: "chat"}.WithDefaults().WithSaved(saved))
			limited.Placed = app.Placed
			if got := w.WantedCount(limited); got != want || !limited.IsLimited() {
				t.Errorf("with %s, meshnode's one worker: wanted %d; want %d", name, got, want)
			}
		}
	})
}
