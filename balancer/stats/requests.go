package stats

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// Phases say where requests have spent their time, in seconds.
type Phases struct {
	Queue  float64 `json:"queue"`  // until a worker was free
	Worker float64 `json:"worker"` // until its response began
	Client float64 `json:"client"` // while the client sent its body, or did not read
}

// Sum is the time of all phases.
func (p Phases) Sum() float64 { return p.Queue + p.Worker + p.Client }

// Plus returns p with other added so many times.
func (p Phases) Plus(other Phases, times float64) Phases {
	return Phases{p.Queue + other.Queue*times, p.Worker + other.Worker*times, p.Client + other.Client*times}
}

// OverdueTime is the bound of a bucket. count.cjs of the preload has it too.
const OverdueTime = 4096 * time.Millisecond

// Requests are the counts of some requests. Those that were refused at once have no duration.
type Requests struct {
	Classes   [5]uint64 `json:"classes"` // by status: 1xx to 5xx
	Durations Histogram `json:"durations"`
	Time      Phases    `json:"time"`
	// Overdue are those that have reached OverdueTime. They count at that moment, because a request that hangs may never end.
	Overdue uint64 `json:"overdue,omitempty"`
}

// Total is the number of requests.
func (r *Requests) Total() (n uint64) {
	for _, count := range r.Classes {
		n += count
	}
	return n
}

// Failed is the number of responses with a status of 500 or more.
func (r *Requests) Failed() uint64 { return r.Classes[4] }

// Mean is the time of an average request.
func (r *Requests) Mean() Phases {
	return Phases{}.Plus(r.Time, 1/float64(max(r.Durations.CountFrom(0), 1)))
}

// IsPlausible reports whether the counts can be one report of a worker. An app can write anything to its channel.
func (r *Requests) IsPlausible() bool {
	const most = 1 << 24
	return slices.Max(r.Classes[:]) < most && slices.Max(r.Durations[:]) < most && r.Overdue < most &&
		r.Time == Phases{Worker: r.Time.Worker} && r.Time.Worker >= 0 && r.Time.Worker < 1e9
}

// Known returns the durations as far as they are known at once: all overdue requests are in one bucket, whether or not they have ended.
func (r *Requests) Known() Histogram {
	h, late := r.Durations, BucketOf(OverdueTime)+1
	clear(h[late:])
	h[late] = r.Overdue
	return h
}

// Add adds other requests.
func (r *Requests) Add(other *Requests) {
	for i, count := range other.Classes {
		r.Classes[i] += count
	}
	for i, count := range other.Durations {
		r.Durations[i] += count
	}
	r.Time, r.Overdue = r.Time.Plus(other.Time, 1), r.Overdue+other.Overdue
}

// Counter counts the requests of one app on one server.
type Counter struct {
	Routes RouteTable

	mu     sync.Mutex // guards all below
	recent Requests   // since TakeRecent
	before Requests
	causes map[string]uint64
	served uint64
}

func classOf(status int) int { return min(max(status/100, 1), 5) - 1 }

// Count counts a request that has ended.
func (c *Counter) Count(status int, queue, worker, client time.Duration) {
	const second = float64(time.Second)
	c.mu.Lock()
	r := &c.recent
	r.Classes[classOf(status)]++
	r.Durations[BucketOf(queue+worker+client)]++
	r.Time = r.Time.Plus(Phases{float64(queue), float64(worker), float64(client)}, 1/second)
	c.mu.Unlock()
}

// CountOverdue notes that a request has reached OverdueTime.
func (c *Counter) CountOverdue() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.recent.Overdue++
}

// CountRefused counts a request for which no worker was asked.
func (c *Counter) CountRefused(status int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.recent.Classes[classOf(status)]++
}

// CountCause notes why meshnode has responded in an app's place. Causes are a fixed set of words.
func (c *Counter) CountCause(cause string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.causes == nil {
		c.causes = make(map[string]uint64)
	}
	c.causes[cause]++
}

// AddReport adds what a worker of this server has counted itself.
func (c *Counter) AddReport(r *Requests) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.recent.Add(r)
	c.served += r.Total()
}

// CountServed notes that a worker of this server has had a request, whichever server counts it.
func (c *Counter) CountServed() {
	c.mu.Lock()
	c.served++
	c.mu.Unlock()
}

// TakeRecent returns the requests since its last call.
func (c *Counter) TakeRecent() (r Requests) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r, c.recent = c.recent, Requests{}
	c.before.Add(&r)
	return r
}

// Totals is all that a Counter has counted.
type Totals struct {
	Requests
	Causes map[string]uint64
	Served uint64
}

// Totals returns the counts since the start.
func (c *Counter) Totals() Totals {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := Totals{c.before, maps.Clone(c.causes), c.served}
	all.Add(&c.recent)
	return all
}
