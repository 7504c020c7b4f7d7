package traffic

import (
	"cmp"
	"container/heap"
	"math/rand/v2"
	"time"

	"meshnode/balancer"
)

// Run holds the parameters of one simulation.
type Run struct {
	Length     time.Duration
	Seed       uint64
	AllServers bool // clients connect to all servers, not only the first
	NoRetries  bool // requests cannot be retried, like POSTs
	Workers    int  // in all; 0 for Workers on each server
	NoConfine  bool
	Lag        time.Duration // mean extra delay per message, as on a CPU-starved machine
	// Distances are the round trips from the first server. The others are as far from each other as the farther one is from it.
	Distances [Servers]time.Duration
}

// sim is a discrete-event simulation with a virtual clock.
type sim struct {
	Run
	scenario  Scenario
	now       time.Duration
	events    eventHeap
	lastSeq   int
	rng       *rand.Rand
	workers   []*worker
	perServer int // workers
	requests  []Request
	succeeded []bool // by the index in requests
	results   Results
	leakAfter int // requests after which a worker runs out of memory; 0 for never
	isSticky  bool
	homes     [Clients + 1]*worker // as in the cookie of each client
	pending   int                  // requests that have not ended
	// send passes a request to the balancer under test, which calls c.done once unless the client has given up.
	send func(c *call)
	// These may be nil.
	onReport func(*worker, balancer.LoopTimes)
	onExit   func(w *worker, hasCrashed bool)
}

// call is a request in flight.
type call struct {
	Request
	home  *worker                  // as in its cookie
	ended bool                     // the client got a response or gave up
	done  func(status, server int) // status 0 means that the client timed out
}

type event struct {
	at  time.Duration
	seq int // orders events with the same time
	do  func()
}

type eventHeap []event

func (h eventHeap) Len() int { return len(h) }
func (h eventHeap) Less(i, j int) bool {
	return h[i].at < h[j].at || (h[i].at == h[j].at && h[i].seq < h[j].seq)
}
func (h eventHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *eventHeap) Push(e any)   { *h = append(*h, e.(event)) }
func (h *eventHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}

func newSim(scenario Scenario, run Run) *sim {
	s := &sim{Run: run, scenario: scenario, rng: rand.New(rand.NewPCG(run.Seed, 2)), results: Results{{Length: run.Length}}}
	if scenario.rate != nil {
		s.requests = scenario.Requests(run.Length, run.Seed)
	}
	s.perServer = max(Workers, (run.Workers+Servers-1)/Servers)
	for i := range cmp.Or(run.Workers, Servers*Workers) {
		s.workers = append(s.workers, newWorker(s, i))
	}
	return s
}

func (s *sim) runAfter(d time.Duration, do func()) {
	s.lastSeq++
	heap.Push(&s.events, event{s.now + d, s.lastSeq, do})
}

func (s *sim) runEvery(d time.Duration, do func()) {
	s.runAfter(d, func() {
		do()
		s.runEvery(d, do)
	})
}

// One-way message latencies.
const (
	workerHop = 100 * time.Microsecond
	peerHop   = 300 * time.Microsecond
)

func (s *sim) sendAfter(d time.Duration, do func()) { s.runAfter(d+randExp(s.Lag, s.rng), do) }

func (s *sim) findDistance(a, b int) time.Duration { return max(s.Distances[a], s.Distances[b]) }

func (s *sim) wallTime() time.Time { return time.Unix(1000, 0).Add(s.now) }

func (s *sim) runRequests() *Results {
	s.succeeded = make([]bool, len(s.requests))
	for i, request := range s.requests {
		if !s.AllServers {
			request.Ingress = 0
		}
		c := &call{Request: request}
		c.done = func(status, server int) {
			if !c.ended {
				c.ended = true
				s.pending--
				s.succeeded[i] = status == 200
				s.results[request.Group].Add(request, status, server, s.now)
			}
		}
		s.pending++
		s.runAfter(request.At, func() {
			patience := cmp.Or(s.scenario.Timeout, request.Group.Patience()-request.Wait)
			s.runAfter(patience+request.Wait+request.Upload, func() { c.done(0, 0) })
			s.send(c)
		})
	}
	for s.pending > 0 {
		e := heap.Pop(&s.events).(event)
		s.now = e.at
		e.do()
	}
	return &s.results
}
