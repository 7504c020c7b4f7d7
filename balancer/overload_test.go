package balancer

import (
	"testing"
)

// When the accept backlogs grow too long, the node queues connections and hands them out at the workers' pace. Once the queue has emptied,
// workers accept directly again.
func TestOverload(t *testing.T) {
	r := newRig(t, Worker{ID: "a", Window: 1}, Worker{ID: "b", Window: 1})
	report := func(taken uint64, backlog int) {
		for _, w := range []string{"a", "b"} {
			r.p.SetDirect(w, Direct{Taken: taken}, r.n)
			r.p.SetComing(w, 0, backlog, r.n)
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
	r.refused(PickInfo{}, ErrFull) // the client must join the queue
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
	r.refused(PickInfo{}, ErrFull) // a new client cannot overtake the queue
	r.n = r.n.Add(2 * overloadGrace)
	if got := r.p.Room(r.n); got != Overloaded {
		t.Errorf("room for %d while somebody waits", got)
	}
	third := r.gets(w, "a")
	third.Taken()
	r.n = r.n.Add(overloadGrace)
	if got := r.p.Room(r.n); got != Unbounded {
		t.Errorf("room for %d, and nobody waits", got)
	}
	for _, c := range []PickResult{first, second, third} {
		c.Done(DoneInfo{Now: r.n})
	}
	r.settled()
}
