package monitor

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"meshnode/balancer/stats"
	"meshnode/node/monitor/slowness"
	"meshnode/node/portable/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

func apply(t *testing.T, m *Monitor, c fsm.Command) {
	t.Helper()
	if _, err := m.opts.Cluster.Store.Apply(t.Context(), c); err != nil {
		t.Fatal(err)
	}
}

// addApp configures an app, and returns the counter of its requests.
func addApp(t *testing.T, m *Monitor, name string) *stats.Counter {
	t.Helper()
	app := spec.App{Name: name, Command: []string{"x"}, Dir: "/"}.WithDefaults()
	apply(t, m, fsm.Command{Put: &fsm.Put{App: app, PrevModified: fsm.Any}})
	return m.opts.Plane.Counters.ForApp(m.opts.Cluster.State().Apps.Get(name))
}

// stepWith completes one step (sampling interval) in which each app served 100 identical requests.
func stepWith(m *Monitor, status int, latency time.Duration, apps ...*stats.Counter) map[string]slowness.Verdict {
	for _, c := range apps {
		for range 100 {
			c.Count(status, 0, latency, 0)
		}
	}
	return m.recordStep()
}

func TestStepsTellWhenFailuresBeginAndEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, changes := newTestMonitor(t), ""
		web := addApp(t, m, "web")
		for _, status := range []int{200, 500, 500, 500, 500, 200, 200, 200, 200} {
			mark := "."
			m.opts.OnChange = func() { mark = "!" }
			stepWith(m, status, time.Millisecond, web)
			changes += mark
		}
		if want := "...!...!."; changes != want {
			t.Errorf("got changes %s, want %s", changes, want)
		}
		if got := m.Traffic(api.Scope{})["web"]; got.Recent.Total() != 600 || m.Unrecorded() != 0 {
			t.Errorf("got %d requests and %d unkept, want 600 and 0", got.Recent.Total(), m.Unrecorded())
		}
		apply(t, m, fsm.Command{Delete: &fsm.Delete{Name: "web", PrevModified: fsm.Any}})
		stepWith(m, 200, time.Millisecond, addApp(t, m, "web"))
		if got := m.Traffic(api.Scope{})["web"]; got.Recent.Total() != 100 {
			t.Errorf("a new app of the same name has %d requests, want only its own 100", got.Recent.Total())
		}
	})
}

func TestSlowAppsAreDiagnosedAFewAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, changes := newTestMonitor(t), 0
		m.opts.OnChange = func() { changes++ }
		var apps []*stats.Counter
		for i := range maxInspectedApps + 1 {
			apps = append(apps, addApp(t, m, fmt.Sprint("web", i)))
		}
		for range 60 {
			if got := stepWith(m, 200, 10*time.Millisecond, apps...); len(got) > 0 {
				t.Fatalf("got suspects %v while all is well", got)
			}
		}
		suspects := 0
		for range 5 {
			suspects += len(stepWith(m, 200, 2*time.Second, apps...))
		}
		if suspects != maxInspectedApps || changes != len(apps) {
			t.Fatalf("got %d diagnoses and %d changes, want %d and %d", suspects, changes, maxInspectedApps, len(apps))
		}
		if slow := m.Traffic(api.Scope{})["web0"].Slow; slow == nil || slow.Age != 25*time.Second || slow.Median <= slow.Usual {
			t.Errorf("got %+v, want slower than usual for 25 s", slow)
		}

		m.diagnosing = 0
		for _, a := range m.apps {
			a.diagnosing = a != m.apps["web0"]
		}
		m.apps["web0"].updateCause(api.SlowCause{Kind: api.CauseCPU})
		for step := 1; step <= recheckSteps+1; step++ {
			if got := stepWith(m, 200, 2*time.Second, apps...); (len(got) > 0) != (step == recheckSteps) || len(got) > 1 {
				t.Errorf("%d steps after a cause was found: got suspects %v", step, got)
			}
		}
	})
}
