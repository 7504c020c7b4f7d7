package stats

import (
	"math"
	"slices"
	"time"
)

// Names of the routes that stand for no pattern.
const (
	OtherRoute = "(other)"
	// WholeSite has only a Comparison.
	WholeSite = "(all)"
)

const (
	// RouteStep is the time between two calls of RouteTable.Advance.
	RouteStep = 30 * time.Second
	// KeptFailures is how many failures of a route one server keeps.
	KeptFailures = 5

	// UnknownRelease is that of a worker on another server, or of one that has ended.
	UnknownRelease = math.MaxUint64

	slots, stepsInSlot = 7, 10 // half an hour, and the slot that has begun
	// After its rollout, a release is watched for so many requests of a route, and at most a day.
	watchedRequests, watchedSteps = 200, int(24 * time.Hour / RouteStep)
)

// Outcomes counts requests, and those among them with a status of 500 or more.
type Outcomes struct {
	Requests uint64 `json:"requests"` // all of them
	Failed   uint64 `json:"failed"`   // those with a status of 500 or more
}

// Plus returns the sum.
func (o Outcomes) Plus(other Outcomes) Outcomes {
	return Outcomes{o.Requests + other.Requests, o.Failed + other.Failed}
}

// FailedShare is 0 without requests.
func (o Outcomes) FailedShare() float64 { return float64(o.Failed) / float64(max(o.Requests, 1)) }

// Timed are requests with their times.
type Timed struct {
	Outcomes
	Time      time.Duration `json:"time"`
	Durations Histogram     `json:"durations"`
}

// Add adds other requests.
func (t *Timed) Add(other *Timed) {
	t.Outcomes, t.Time = t.Plus(other.Outcomes), t.Time+other.Time
	for i, count := range other.Durations {
		t.Durations[i] += count
	}
}

// Comparison has a route's requests with the present release, and before it.
type Comparison struct {
	Now      Outcomes `json:"now"`
	HalfHour Outcomes `json:"half_hour"`
	Lately   Outcomes `json:"lately"` // the last minute before the release
	// Beside is what former workers have answered since. They share an outage that begins during the rollout.
	Beside Outcomes `json:"beside"`
}

// Plus returns the sum.
func (c Comparison) Plus(other Comparison) Comparison {
	return Comparison{c.Now.Plus(other.Now), c.HalfHour.Plus(other.HalfHour), c.Lately.Plus(other.Lately), c.Beside.Plus(other.Beside)}
}

// Before returns what the release has to match: the worst of the periods.
func (c Comparison) Before() Outcomes {
	worst := c.HalfHour.Plus(c.Beside)
	for _, period := range []Outcomes{c.Lately.Plus(c.Beside), c.Beside} {
		if period.Failed >= 2 && period.FailedShare() > worst.FailedShare() {
			worst = period
		}
	}
	return worst
}

// HasRecovered reports whether so many requests in a row have succeeded that the release's rate of failures would hardly allow it.
func (c Comparison) HasRecovered(successStreak uint64) bool {
	return float64(successStreak)*c.Now.FailedShare() >= 7
}

// Failure is a request that has failed.
type Failure struct {
	Time      time.Time `json:"time"`             // of its end, by its server's clock
	Seconds   float64   `json:"seconds"`          // how long it took
	Status    int       `json:"status"`           // of the response
	Cause     string    `json:"cause,omitempty"`  // if meshnode has responded in the app's place
	Node      string    `json:"node"`             // the server of its worker
	Worker    string    `json:"worker,omitempty"` // missing if none had it, or it is not known
	RequestID string    `json:"request_id"`       // its X-Request-Id
}

// Route is what one server knows of a route.
type Route struct {
	Name       string     `json:"name"`
	HalfHour   Timed      `json:"half_hour"`
	Recent     Timed      `json:"recent"` // the last 30 to 60 s
	Release    uint64     `json:"release"`
	Comparison Comparison `json:"comparison"`
	Failures   []Failure  `json:"failures,omitempty"` // the newest first
	// Time is the server's clock. LastSuccess may be up to a step too late.
	Time        time.Time `json:"time"`
	LastSuccess time.Time `json:"last_success"`
	// The last requests have all failed, or all succeeded.
	FailureStreak uint64 `json:"failure_streak"`
	SuccessStreak uint64 `json:"success_streak"`
}

// routeCounts are those of one route in a table.
type routeCounts struct {
	current, previous            Timed
	slots                        [slots]Timed
	comparison                   Comparison
	failures                     []Failure
	failureStreak, successStreak uint64
	lastSuccess                  time.Time
	hasSucceeded                 bool   // since lastSuccess was set
	ofRefused                    uint64 // failures of refused releases
	refusedStep                  int    // of the last refusal
}

func (c *routeCounts) count(r *Request) {
	c.current.Requests++
	c.current.Time += r.Took
	c.current.Durations[BucketOf(r.Took)]++
	switch {
	case r.Status >= 500:
		c.current.Failed++
		c.noteFailure(r)
	case r.Status < 400 || r.Status == 404: // the other refusals come before the route's own code
		c.failureStreak, c.successStreak, c.hasSucceeded = 0, c.successStreak+1, true
	}
}

func (c *routeCounts) noteFailure(r *Request) {
	now := time.Now()
	if c.noteSuccess(now.Add(-1)); r.HadWorker {
		c.failureStreak, c.successStreak = c.failureStreak+1, 0
	}
	c.failures = slices.Insert(c.failures[:min(len(c.failures), KeptFailures-1)], 0,
		Failure{Time: now, Seconds: r.Took.Seconds(), Status: r.Status, Cause: r.Cause, Node: r.Node, Worker: r.Worker,
			RequestID: string(r.ID)})
}

func (c *routeCounts) noteSuccess(now time.Time) {
	if c.hasSucceeded {
		c.lastSuccess, c.hasSucceeded = now, false
	}
}

func (c *routeCounts) sumHalfHour() (sum Outcomes) {
	for i := range c.slots {
		sum = sum.Plus(c.slots[i].Outcomes)
	}
	return sum.Plus(c.current.Outcomes)
}

func (c *routeCounts) findBaseline(step int) Comparison {
	before := Comparison{HalfHour: c.sumHalfHour(), Lately: c.current.Plus(c.previous.Outcomes)}
	if step-c.refusedStep <= 1 {
		before.Lately.Failed -= min(before.Lately.Failed, c.ofRefused)
	}
	before.HalfHour.Failed -= min(before.HalfHour.Failed, c.ofRefused)
	return before
}

// advance begins a step.
func (c *routeCounts) advance(step int) {
	c.slots[(step-1)/stepsInSlot%slots].Add(&c.current)
	if c.previous, c.current = c.current, (Timed{}); step%stepsInSlot == 0 {
		c.slots[step/stepsInSlot%slots] = Timed{}
	}
	if step-c.refusedStep > slots*stepsInSlot {
		c.ofRefused = 0
	}
	c.noteSuccess(time.Now())
}

// absorb adds the counts of a route that has turned out to be the same.
func (c *routeCounts) absorb(other *routeCounts) {
	c.current.Add(&other.current)
	c.previous.Add(&other.previous)
	for i := range c.slots {
		c.slots[i].Add(&other.slots[i])
	}
	c.comparison, c.failures = c.comparison.Plus(other.comparison), KeepNewest(slices.Concat(c.failures, other.failures))
	c.hasSucceeded = c.hasSucceeded || other.successStreak > 0
}

// KeepNewest sorts failures, and returns the last KeptFailures, the newest first.
func KeepNewest(all []Failure) []Failure {
	slices.SortFunc(all, func(a, b Failure) int { return b.Time.Compare(a.Time) })
	return slices.Clone(all[:min(len(all), KeptFailures)])
}

func (c *routeCounts) report(name string, release uint64, now time.Time) Route {
	c.noteSuccess(now)
	r := Route{Name: name, HalfHour: c.current, Recent: c.current, Release: release, Comparison: c.comparison, Time: now,
		Failures: slices.Clone(c.failures), LastSuccess: c.lastSuccess, FailureStreak: c.failureStreak, SuccessStreak: c.successStreak}
	r.Recent.Add(&c.previous)
	for i := range c.slots {
		r.HalfHour.Add(&c.slots[i])
	}
	return r
}
