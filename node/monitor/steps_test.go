package monitor

import (
	"testing"
	"testing/synctest"
	"time"

	"meshnode/node/cluster"
	"meshnode/node/cluster/clustertest"
	"meshnode/node/host/load"
	"meshnode/node/monitor/capacity"
	"meshnode/node/monitor/history"
	"meshnode/node/monitor/slowness"
	"meshnode/node/portable/api"
	"meshnode/node/traffic/dataplane"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// newTestMonitor returns the monitor of a server without workers. Call it inside a synctest bubble.
func newTestMonitor(t *testing.T) *Monitor {
	t.Helper()
	st, err := clustertest.Open(t.Context(), t.TempDir(), "a-1")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() })
	return New(Options{Cluster: &cluster.View{Node: "a", Store: st},
		Plane: &dataplane.Plane{Supervisor: &supervisor.Supervisor{}},
		Cores: 1, Sampler: load.NewSampler(t.TempDir(), nil)})
}

func TestUsageKeepsTheLastStepsNewestFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestMonitor(t)
		for i := range capacity.Steps + 2 {
			m.meter.recordStep(nil)
			if got, want := len(m.Usage().Steps), min(i, capacity.Steps); got != want {
				t.Fatalf("got %d steps, want %d", got, want)
			}
			time.Sleep(history.Step)
		}
		m.apps = map[string]*appState{"web": {cause: api.SlowCause{Kind: api.CauseQueue}},
			"api": {cause: api.SlowCause{Kind: api.CauseDependency}}}
		m.meter.recordStep(m.listSlowCauses())
		if got := m.Usage().Steps[0]; got.BusyApp != "web" || got.WaitingApp != "api" {
			t.Errorf("got %+v, want web busy and api waiting", got)
		}
	})
}

func TestTrafficShowsTheLastSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestMonitor(t)
		a := &appState{counter: m.opts.Plane.Counters.ForApp(spec.App{Name: "web"}), failing: &api.Failures{Cause: "no_worker"}}
		m.apps["web"] = a
		for range windowSteps + 2 {
			m.history.Advance(func(string) bool { return true })
			m.history.AddRequests("web", new(trafficOf(9, 1, time.Millisecond).Recent), 0)
		}
		got := m.Traffic(api.Scope{})["web"]
		if got.Recent.Total() != 60 ||
			got.Seconds != 30 ||
			got.FailedSteps != 0b111111 ||
			got.Slow != nil {
			t.Errorf("got %+v, want 60 requests in 30 s, with failures in each step", got)
		}
		if got.Failing == nil || got.Failing == a.failing || got.Failing.Cause != "no_worker" {
			t.Errorf("got failures %+v, want a copy of %+v", got.Failing, a.failing)
		}
		if got := m.Traffic(api.Only("other")); len(got) != 0 {
			t.Errorf("got %+v for another app", got)
		}
		if m.recordStep(); len(m.Traffic(api.Scope{})) != 0 {
			t.Error("an app that is not configured is kept")
		}
	})
}

func TestDiagnosisGivesBackItsPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestMonitor(t)
		m.diagnosing, m.apps["web"] = 2, &appState{diagnosing: true}
		m.diagnoseApp(t.Context(), "web", slowness.Verdict{})
		m.diagnoseApp(t.Context(), "deleted", slowness.Verdict{})
		if m.diagnosing != 0 || m.apps["web"].diagnosing {
			t.Errorf("got %d diagnoses, that of web running: %v; want none", m.diagnosing, m.apps["web"].diagnosing)
		}
	})
}
