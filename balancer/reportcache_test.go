package balancer

import (
	"testing"
	"time"
)

// Two pickers see the same events. One is read directly and the other through the cached report; both must agree.
func TestOwnReportSaysWhatThePickerWouldSay(t *testing.T) {
	direct, cached := newRig(t, Worker{ID: "w"}), newRig(t, Worker{ID: "w"})
	var own LocalReportCache
	claims := make(map[*rig]PickResult)
	pick := func(r *rig) {
		claim, err := r.p.Pick(PickInfo{Now: r.n})
		if err != nil {
			t.Fatal(err)
		}
		claim.Taken()
		claims[r] = claim
	}
	done := func(r *rig) { claims[r].Done(DoneInfo{Now: r.n}) }
	for i, event := range []func(*rig){
		func(*rig) {},
		pick,
		done,
		func(r *rig) { pick(r); r.n = r.n.Add(time.Millisecond); done(r) },
		func(r *rig) { r.p.SetHung("w", true) },
		func(r *rig) { r.p.SetWorkers([]Worker{{ID: "w"}, {ID: "v"}}) },
		func(r *rig) { r.p.SetDirect("v", Direct{Open: 2, Taken: 2}, r.n) },
		func(r *rig) { r.p.SetDirect("v", Direct{Taken: 2}, r.n) },
		func(r *rig) { r.p.SetWorkers(nil) },
	} {
		event(direct)
		event(cached)
		for range 400 { // claims become long-lived, and service times stale
			direct.n, cached.n = direct.n.Add(50*time.Millisecond), cached.n.Add(50*time.Millisecond)
			got, work := own.Read(cached.p, cached.n)
			if want := direct.p.Local(direct.n); got != want || work != direct.p.Accepted() {
				t.Fatalf("after event %d: %+v and %v, want %+v and %v", i, got, work, want, direct.p.Accepted())
			}
		}
	}
	cached.p.mu.Mutex.Lock() // a Read that visits the idle picker now blocks
	defer cached.p.mu.Unlock()
	read := make(chan struct{})
	go func() {
		defer close(read)
		own.Read(cached.p, cached.n)
	}()
	select {
	case <-read:
	case <-time.After(30 * time.Second):
		t.Error("Read waits for the lock of an idle picker")
	}
}
