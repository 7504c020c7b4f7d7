package monitor

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"meshnode/balancer/stats"
	"meshnode/node/api"
	"meshnode/node/monitor/slowness"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

func apply(t *testing.T, m *Monitor, c fsm.Command) {
	t.Helper()
	if _, err := m.o.Cluster.Store.Apply(t.Context(), c); err != nil {
		t.Fatal(err)
	}
}

// addApp configures an app, and returns the counter of its requests.
func addApp(t *testing.T, m *Monitor, name string) *stats.Counter {
	t.Helper()
	app := spec.App{Name: name, Command: []string{"x"}, Dir: "/"}.WithDefaults()
	apply(t, m, fsm.Command{Put: &fsm.Put{App: app, PrevModified: fsm.Any}})
	return m.o.Plane.Counters.Of(m.o.Cluster.State().Apps.Named(name))
}

// stepWith takes a step in which each app has had 100 like requests.
func stepWith(m *Monitor, status int, each time.Duration, apps ...*stats.Counter) map[string]slowness.Verdict {
	for _, c := range apps {
		for range 100 {
			c.Count(status, 0, each, 0)
		}
	}
	return m.takeStep()
}

func TestStepsTellWhenFailuresBeginAndEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, changes := newTestMonitor(t), ""
		web := addApp(t, m, "web")
		for _, status := range []int{200, 500, 500, 500, 500, 200, 200, 200, 200} {
			mark := "."
			m.o.Changed = func() { mark = "!" }
			stepWith(m, status, time.Millisecond, web)
			changes += mark
		}
		if want := "...!...!."; changes != want {
			t.Errorf("got changes %s, want %s", changes, want)
		}
		if got := m.Traffic(api.Scope{})["web"]; got.Recent.Total() != 600 || m.Unkept() != 0 {
			t.Errorf("got %d requests and %d unkept, want 600 and 0", got.Recent.Total(), m.Unkept())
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
		m.o.Changed = func() { changes++ }
		var apps []*stats.Counter
		for i := range maxInspections + 1 {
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
		if suspects != maxInspections || changes != len(apps) {
			t.Fatalf("got %d diagnoses and %d changes, want %d and %d", suspects, changes, maxInspections, len(apps))
		}
		if slow := m.Traffic(api.Scope{})["web0"].Slow; slow == nil || slow.Age != 25*time.Second || slow.Takes <= slow.Usual {
			t.Errorf("got %+v, want slower than usual for 25 s", slow)
		}

		m.diagnosing = 0
		for _, a := range m.apps {
			a.diagnosing = a != m.apps["web0"]
		}
		m.apps["web0"].takeCause(api.SlowCause{Kind: api.CauseCPU})
		for step := 1; step <= recheckSteps+1; step++ {
			if got := stepWith(m, 200, 2*time.Second, apps...); (len(got) > 0) != (step == recheckSteps) || len(got) > 1 {
				t.Errorf("%d steps after a cause was found: got suspects %v", step, got)
			}
		}
	})
}
