package traffic

import (
	"container/heap"
	"math/rand/v2"
	"time"
)

// Run says how a scenario is simulated.
type Run struct {
	Length     time.Duration
	Seed       uint64
	AllEntries bool          // clients come to all servers, not only to the first
	Posts      bool          // no request may be repeated
	Lag        time.Duration // mean further delay of each message, as on a machine that is short of CPU
}

// world is the clock and the workers of a run.
type world struct {
	Run
	scenario Scenario
	now      time.Duration
	events   eventHeap
	planned  int
	random   *rand.Rand
	workers  []*worker
	result   Result
	open     int
	// send passes a request to the contender, which calls done once, unless the client has left by then.
	send func(c *call)
}

// call is a request on its way.
type call struct {
	Request
	left bool // its client has given up
	done func(status, server int)
}

type event struct {
	at    time.Duration
	order int
	do    func()
}

type eventHeap []event

func (h eventHeap) Len() int { return len(h) }
func (h eventHeap) Less(i, j int) bool {
	return h[i].at < h[j].at || h[i].at == h[j].at && h[i].order < h[j].order
}
func (h eventHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *eventHeap) Push(e any)   { *h = append(*h, e.(event)) }
func (h *eventHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}

func newWorld(s Scenario, run Run) *world {
	w := &world{Run: run, scenario: s, random: rand.New(rand.NewPCG(run.Seed, 2)), result: Result{Length: run.Length}}
	for i := range Servers * Workers {
		w.workers = append(w.workers, newWorker(w, i))
	}
	return w
}

func (w *world) after(d time.Duration, do func()) {
	w.planned++
	heap.Push(&w.events, event{w.now + d, w.planned, do})
}

func (w *world) every(d time.Duration, do func()) {
	w.after(d, func() {
		do()
		w.every(d, do)
	})
}

// One way of a message.
const (
	toWorker = 100 * time.Microsecond
	toPeer   = 300 * time.Microsecond
)

func (w *world) transmit(way time.Duration, do func()) { w.after(way+exponential(w.Lag, w.random), do) }

func (w *world) clock() time.Time { return time.Unix(1000, 0).Add(w.now) }

// play sends all requests, and returns when each has ended.
func (w *world) play() *Result {
	for _, request := range w.scenario.Requests(w.Length, w.Seed) {
		if !w.AllEntries {
			request.Entrance = 0
		}
		c := &call{Request: request}
		c.done = func(status, server int) {
			if !c.left {
				c.left = true
				w.open--
				w.result.Add(request, status, server, w.now)
			}
		}
		w.open++
		w.after(request.At, func() {
			w.after(w.scenario.Patience+request.Wait, func() { c.done(0, 0) })
			w.send(c)
		})
	}
	for w.open > 0 {
		e := heap.Pop(&w.events).(event)
		w.now = e.at
		e.do()
	}
	return &w.result
}
