package balancer

import (
	"testing"
	"time"
)

// serve sends n requests in sequence. It returns how many went to a failing target, and how many of these failures reached the client.
func (r *rig) serve(n int, gap time.Duration, info PickInfo, fails func(id string) bool) (failed, seen int) {
	r.t.Helper()
	info.Request = true
	for range n {
		r.n = r.n.Add(gap)
		c, err := r.pick(info)
		if err != nil {
			r.t.Fatal(err)
		}
		outcome := Succeeded
		if fails(c.Target.ID) {
			if outcome, failed = Failed, failed+1; !c.HideFailure {
				seen++
			}
		}
		c.RecordResponse(r.n, outcome)
		c.Done(DoneInfo{Now: r.n})
	}
	return failed, seen
}

func only(bad string) func(string) bool { return func(id string) bool { return id == bad } }

func TestQuietSiteAvoidsAFailingWorker(t *testing.T) {
	for _, c := range []struct {
		repeatable, noRetry bool
		seen                int
	}{{true, false, 4}, {false, false, 4 + 200/riskyProbeGap}, {true, true, 4 + 200/riskyProbeGap}} {
		r, set := newRig(t, Worker{ID: "a"}, Worker{ID: "b"}), DefaultSettings()
		set.NoRetry = c.noRetry
		r.p.Configure(set)
		if _, seen := r.serve(200, 2*time.Second, PickInfo{Repeatable: c.repeatable}, only("a")); seen < 4 || seen > c.seen {
			t.Errorf("%+v: clients saw %d failures", c, seen)
		}
		if got := r.p.Suspects(r.n); len(got) != 1 ||
			got[0].Target.ID != "a" ||
			got[0].FailureRate != 1 ||
			got[0].BaselineRate > 0 {
			t.Errorf("%+v: suspects %+v", c, got)
		}
	}
}

func TestSuspectHasItsShareBackWithinFiveSeconds(t *testing.T) {
	for _, repeatable := range []bool{true, false} {
		r, info := newRig(t, Worker{ID: "a"}, Worker{ID: "b"}), PickInfo{Repeatable: repeatable}
		if failed, _ := r.serve(6000, 10*ms, info, only("a")); failed > 60 {
			t.Errorf("the suspect got %d of 6,000 requests", failed)
		}
		r.serve(500, 10*ms, info, only(""))
		got := 0
		if r.serve(100, 10*ms, info, func(id string) bool { got += map[string]int{"a": 1}[id]; return false }); got != 50 {
			t.Errorf("it got %d of 100 requests", got)
		}
		if suspects := r.p.Suspects(r.n); suspects != nil {
			t.Errorf("suspects: %+v", suspects)
		}
	}
}

func TestFailuresEverywhereEjectNoTarget(t *testing.T) {
	r := newRig(t, Worker{ID: "a"}, Worker{ID: "b"})
	r.peer("c")
	r.peer("d")
	for range 300 {
		r.serve(1, 100*ms, PickInfo{Repeatable: true}, func(string) bool { return true })
		if suspects := r.p.Suspects(r.n); suspects != nil {
			t.Fatalf("suspects after %v: %+v", r.n.Sub(start), suspects)
		}
	}
	if failed, seen := r.serve(100, 10*ms, PickInfo{Repeatable: true}, func(string) bool { return true }); failed != seen {
		t.Errorf("%d requests were repeated", failed-seen)
	}
}

func TestExplicitPolicyAndRolloutSeeAllFailures(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Settings)
		seen   int
	}{
		"round robin": {func(s *Settings) { s.Policy = PolicyRoundRobin }, 50},
		"rollout":     {func(s *Settings) { s.Rolling = true }, 4},
	} {
		r, set := newRig(t, Worker{ID: "a"}, Worker{ID: "b"}), DefaultSettings()
		c.change(&set)
		r.p.Configure(set)
		if failed, seen := r.serve(100, ms, PickInfo{Repeatable: true}, only("a")); failed != 50 || seen != c.seen {
			t.Errorf("%s: %d failed, of which clients saw %d", name, failed, seen)
		}
	}
}

func TestExplainAvoidsASuspectAsRequestsDo(t *testing.T) {
	r := newRig(t, Worker{ID: "a"}, Worker{ID: "b"})
	r.serve(100, 10*ms, PickInfo{}, only("a"))
	if next := r.p.Explain(PickInfo{Now: r.n}, 0).Next; next.Target.ID != "b" {
		t.Errorf("the next one goes to %+v", next.Target)
	}
}
