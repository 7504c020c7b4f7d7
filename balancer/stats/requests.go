package stats

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// Phases breaks down where requests spent their time, in seconds.
type Phases struct {
	Queue  float64 `json:"queue"`  // until a worker was free
	Worker float64 `json:"worker"` // until its response began
	Client float64 `json:"client"` // while the client sent its body, or did not read
}

// Sum returns the total time of all phases.
func (p Phases) Sum() float64 { return p.Queue + p.Worker + p.Client }

// Plus returns p + other*factor.
func (p Phases) Plus(other Phases, factor float64) Phases {
	return Phases{p.Queue + other.Queue*factor, p.Worker + other.Worker*factor, p.Client + other.Client*factor}
}

// OverdueTime is the age at which a request is overdue. It is a bucket bound, and must match count.cjs in the Node.js preload.
const OverdueTime = 4096 * time.Millisecond

// Requests holds aggregate request counts. Requests that were refused immediately have no duration.
type Requests struct {
	Classes   [5]uint64 `json:"classes"` // by status: 1xx to 5xx
	Durations Histogram `json:"durations"`
	Time      Phases    `json:"time"`
	// Overdue counts requests at the moment they reach OverdueTime, because a hung request may never end.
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

// Mean returns the average time per request.
func (r *Requests) Mean() Phases {
	return Phases{}.Plus(r.Time, 1/float64(max(r.Durations.CountFrom(0), 1)))
}

// IsPlausible checks a worker's report, which an app could forge: counts must be of a sane size, and only worker time may be set.
func (r *Requests) IsPlausible() bool {
	const limit = 1 << 24
	return slices.Max(r.Classes[:]) < limit && slices.Max(r.Durations[:]) < limit && r.Overdue < limit &&
		r.Time == Phases{Worker: r.Time.Worker} && r.Time.Worker >= 0 && r.Time.Worker < 1e9
}

// WithOverdue returns the durations with all overdue requests, finished or not, in a single bucket.
func (r *Requests) WithOverdue() Histogram {
	h, overdue := r.Durations, BucketOf(OverdueTime)+1
	clear(h[overdue:])
	h[overdue] = r.Overdue
	return h
}

// Add adds other to r.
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

	mu      sync.Mutex // guards all below
	recent  Requests   // since TakeRecent
	earlier Requests   // before the last TakeRecent
	causes  map[string]uint64
	served  uint64
}

func statusClass(status int) int { return min(max(status/100, 1), 5) - 1 }

// Count counts a request that has ended.
func (c *Counter) Count(status int, queue, worker, client time.Duration) {
	const second = float64(time.Second)
	c.mu.Lock()
	r := &c.recent
	r.Classes[statusClass(status)]++
	r.Durations[BucketOf(queue+worker+client)]++
	r.Time = r.Time.Plus(Phases{float64(queue), float64(worker), float64(client)}, 1/second)
	c.mu.Unlock()
}

// CountOverdue counts a request that has reached OverdueTime.
func (c *Counter) CountOverdue() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.recent.Overdue++
}

// CountRefused counts a request that was refused without trying a worker.
func (c *Counter) CountRefused(status int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.recent.Classes[statusClass(status)]++
}

// CountCause counts a reason why meshnode responded instead of the app. cause must come from a fixed set.
func (c *Counter) CountCause(cause string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.causes == nil {
		c.causes = make(map[string]uint64)
	}
	c.causes[cause]++
}

// AddReport adds requests that a local worker counted itself.
func (c *Counter) AddReport(r *Requests) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.recent.Add(r)
	c.served += r.Total()
}

// CountServed counts a request served by a local worker, regardless of which server records its status and duration.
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
	c.earlier.Add(&r)
	return r
}

// Totals holds a Counter's cumulative counts.
type Totals struct {
	Requests
	Causes map[string]uint64
	Served uint64
}

// Totals returns the counts since the start.
func (c *Counter) Totals() Totals {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := Totals{c.earlier, maps.Clone(c.causes), c.served}
	all.Add(&c.recent)
	return all
}
