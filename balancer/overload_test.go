package balancer

import (
	"testing"
)

// TestOverload gives workers no more than they take once too many wait until they accept, and lets them accept by themselves again afterwards.
func TestOverload(t *testing.T) {
	r := newRig(t, Worker{ID: "a", Window: 1}, Worker{ID: "b", Window: 1})
	report := func(taken uint64, waits int) {
		for _, w := range []string{"a", "b"} {
			r.p.SetDirect(w, Direct{Taken: taken}, r.n)
			r.p.SetComing(w, 0, waits, r.n)
		}
		r.n = r.n.Add(100 * ms)
	}
	for i := range uint64(30) { // 1,000 a second
		report(100*i, 250)
	}
	r.p.SetComing("a", 0, 400, r.n)
	if got := r.p.Room(r.n); got != Unbounded {
		t.Fatalf("room for %d while what waits for one of them is accepted soon", got)
	}
	report(3100, 400)
	if got := r.p.Room(r.n); got != Overloaded {
		t.Errorf("room for %d, though 400 wait for each", got)
	}
	first := r.must(PickInfo{}, "a")
	second := r.must(PickInfo{}, "b")
	r.refused(PickInfo{}, ErrFull) // it waits in the queue, and not at the door
	r.refused(PickInfo{LocalOnly: true}, ErrBusy)
	w, err := r.wait(false)
	if err != nil {
		t.Fatal(err)
	}
	if got := r.p.Local(r.n).Outstanding; got < 3 {
		t.Errorf("%d reported, of which one waits", got)
	}
	signalled(w)
	first.Taken()
	if !signalled(w) {
		t.Error("a worker has taken what it was given, and who waits is not called")
	}
	r.refused(PickInfo{}, ErrFull) // nobody overtakes
	r.n = r.n.Add(2 * calmBefore)
	if got := r.p.Room(r.n); got != Overloaded {
		t.Errorf("room for %d while somebody waits", got)
	}
	third := r.gets(w, "a")
	third.Taken()
	r.n = r.n.Add(calmBefore)
	if got := r.p.Room(r.n); got != Unbounded {
		t.Errorf("room for %d, and nobody waits", got)
	}
	for _, c := range []PickResult{first, second, third} {
		c.Done(DoneInfo{Now: r.n})
	}
	r.settled()
}
