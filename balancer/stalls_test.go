package balancer

import (
	"testing"
	"time"
)

func TestClientWaitsOutAStallOfItsOnlyServer(t *testing.T) {
	const forever = time.Hour
	refused, missed := DoneInfo{Refused: true}, DoneInfo{Failed: true}
	for name, c := range map[string]struct {
		ready      int           // workers of the peer
		outcome    DoneInfo      // of every offer
		silentTill time.Duration // no load record comes before
		want       time.Duration
	}{
		"the peer refuses":              {1, refused, 0, ReadyTimeout},
		"it misses every time limit":    {1, missed, 0, ReadyTimeout + stallTimeout},
		"it refuses after a stall":      {1, refused, 4 * time.Second, 2 * ReadyTimeout},
		"it stays silent":               {1, missed, forever, stallTimeout},
		"it is silent, without workers": {0, missed, forever, ReadyTimeout},
	} {
		r := newRig(t)
		r.b.SetLink("b", true)
		r.b.MarkPeerSeen("b", r.n)
		r.p.SetReport("b", Report{Ready: c.ready}, r.n)
		w := r.newWaiter(PickInfo{})
		for step := r.next(w); step.Err == nil || step.ShouldWait(); step = r.next(w) {
			if step.Err == nil {
				c.outcome.Now = r.n
				step.Claim.Done(c.outcome)
				w.Tried = append(w.Tried, "b")
				continue
			}
			r.n = step.Until
			if r.n.Sub(start) >= c.silentTill {
				r.b.MarkPeerSeen("b", r.n)
			}
		}
		if took := r.n.Sub(start); took != c.want {
			t.Errorf("%s: refused after %v, want %v", name, took, c.want)
		}
		r.settled()
	}
}

// When this node wakes up, the timer of an offer may fire before it has read the peer's answer or the next load record.
func TestClientIsOfferedAgainAfterThisNodeStoodStill(t *testing.T) {
	for _, isHeardFirst := range []bool{false, true} {
		r := newRig(t)
		r.peer("b")
		r.b.MarkPeerSeen("b", r.n)
		w := r.newWaiter(PickInfo{})
		offer := r.gets(w, "b")
		r.n = r.n.Add(8 * time.Second)
		if isHeardFirst {
			r.b.MarkPeerSeen("b", r.n)
		}
		offer.Done(DoneInfo{Now: r.n, Refused: true})
		w.Tried = []string{"b"}
		r.waitsOn(w, ErrNoTarget)
		r.gets(w, "b")
	}
}

// An offer is withdrawn at the client's deadline, so a worker that needs a moment would never get a client that has waited longer.
func TestOfferAfterALongWaitHasItsFullTime(t *testing.T) {
	for _, isWorkerComing := range []bool{false, true} {
		r := newRig(t)
		r.b.SetLink("b", true)
		if !isWorkerComing {
			r.b.MarkPeerSeen("b", r.n)
		}
		w := r.newWaiter(PickInfo{})
		w.comes = isWorkerComing
		r.waitsOn(w, ErrNoTarget)
		r.n = r.n.Add(8 * time.Second)
		r.p.SetReport("b", Report{Ready: 1}, r.n)
		r.gets(w, "b")
		if left := w.Deadline.Sub(r.n); left != ReadyTimeout {
			t.Errorf("worker coming %v: the offer has %v, want %v", isWorkerComing, left, ReadyTimeout)
		}
	}
}

func TestWhoDoesNotWaitOutAStall(t *testing.T) {
	for name, prepare := range map[string]func(*waiter){
		"a client of the queue has its timeout": func(w *waiter) { w.Queued = true },
		"a client that cannot leave":            func(w *waiter) { w.info.LocalOnly = true },
	} {
		r := newRig(t)
		r.peer("b")
		r.b.MarkPeerSeen("b", r.n)
		w := r.newWaiter(PickInfo{})
		w.Tried = []string{"b"}
		prepare(w)
		r.n = w.Deadline
		if step := r.next(w); step.Err == nil || step.ShouldWait() {
			t.Errorf("%s: got %+v, want a refusal", name, step)
		}
	}
}

// Under overload, longer waits would only add to the load.
func TestPeerThatAnswersOthersHasNotStalled(t *testing.T) {
	r := newRig(t)
	r.peer("b")
	r.b.MarkPeerSeen("b", r.n)
	late, answered := r.must(PickInfo{}, "b"), r.must(PickInfo{}, "b")
	answered.Taken()
	late.Done(DoneInfo{Now: r.n, Failed: true})
	if r.b.links.isStalled("b", r.n) {
		t.Error("the peer counts as stalled")
	}
}
