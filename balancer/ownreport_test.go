package balancer

import (
	"testing"
	"time"
)

// Two pickers see the same events. One is always asked, the other through an OwnReport.
func TestOwnReportSaysWhatThePickerWouldSay(t *testing.T) {
	asked, spared := newRig(t, Worker{ID: "w"}), newRig(t, Worker{ID: "w"})
	var own OwnReport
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
		event(asked)
		event(spared)
		for range 400 { // claims become long-lived, and service times stale
			asked.n, spared.n = asked.n.Add(50*time.Millisecond), spared.n.Add(50*time.Millisecond)
			got, work := own.Read(spared.p, spared.n)
			if want := asked.p.Local(asked.n); got != want || work != asked.p.Accepted() {
				t.Fatalf("after event %d: %+v and %v, want %+v and %v", i, got, work, want, asked.p.Accepted())
			}
		}
	}
	spared.p.mu.Mutex.Lock() // a Read that visits the idle picker now blocks
	defer spared.p.mu.Unlock()
	read := make(chan struct{})
	go func() {
		defer close(read)
		own.Read(spared.p, spared.n)
	}()
	select {
	case <-read:
	case <-time.After(30 * time.Second):
		t.Error("Read waits for the lock of an idle picker")
	}
}
