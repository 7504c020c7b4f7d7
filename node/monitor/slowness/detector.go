package slowness

import (
	"math"
	"time"

	"meshnode/balancer/stats"
)

// MaxSteps is the maximum number of steps (5-second samples) that Detector.Evaluate examines.
const MaxSteps = 12

const stepDuration = 5 * time.Second

const (
	// Decay times of the two baselines: half an hour of traffic, and two minutes.
	usualSteps, recentSteps                                  = 360, 24
	minBaselineSteps, minBaselineRequests, minWindowRequests = 2.5, 30, 16
	// minSlowRequests prevents false alarms for apps with little traffic.
	minSlowRequests = 12
	// maxProbes is how many requests per step may come from an uptime probe.
	maxProbes = 2

	// A slow request exceeds the usual median by both slowFactor and minIncrease. The median of all slow ones must reach minSlowP50.
	slowFactor  = 3
	minIncrease = 10 * time.Millisecond
	minSlowP50  = 20 * time.Millisecond
	// The shares of slow requests needed to start a slowdown and to sustain it.
	beginShare, stayShare = 0.25, 0.15

	// A slowdown ends after recoverySteps normal steps. After relearnSteps (six hours) it becomes the new baseline.
	recoverySteps, relearnSteps = 3, 4320
	// An app that has never responded counts as slow after one minute, by which time most long polls have ended.
	firstResponseSteps = 12
)

// Verdict describes an app's recent slow requests. Once SlowP50 is known, 2/5 of it is the boundary between fast and slow.
type Verdict struct {
	Share      float64       // fraction of requests that are slow; 0 means all is normal
	SlowP50    time.Duration // median latency of the slow requests
	Longest    time.Duration // longer waits are unrelated to the slow requests
	Rate       float64       // all requests per second
	Usual      time.Duration // baseline median latency; 0 if the app has never responded
	Now, Base  stats.Phases  // current and baseline mean times of all requests
	NeedsCause bool          // could be long polls, so counts only if a cause is found
	Ongoing    bool          // the last step has slow requests, so the workers may still show why
	Unanswered uint64        // hung requests, if the app has never responded
}

// Detector detects slowdowns of one app on one server by comparing latencies with learned baselines. The zero value is ready to use.
type Detector struct {
	usual, recent baseline

	suspicious, normal int // consecutive steps with and without slow requests
	slowSteps          int // length of the current slowdown; 0 if none
	unlearned          int // number of newest steps not yet added to the baselines

	last    Verdict
	hanging uint64 // unfinished requests that are overdue: older than stats.OverdueTime (about 4 s)

	hasResponded bool
	// Before the first response: the overdue requests, and the consecutive steps with hung requests.
	unanswered      uint64
	unansweredSteps int
}

// SlowSteps returns the number of steps for which the app has been slow, or 0.
func (d *Detector) SlowSteps() int { return d.slowSteps }

// Evaluate returns the current verdict. Call it once per step, with steps newest first. hasCause is true if a cause has been found.
func (d *Detector) Evaluate(steps []stats.Requests, hasCause bool) Verdict {
	v := d.holdDuringHang(d.compareToBaseline(steps), &steps[0])
	if d.hasResponded = d.hasResponded || hasResponse(&steps[0]); !d.hasResponded {
		v = d.detectStartupHang(&steps[0])
	}
	if v.Share > 0 {
		d.suspicious, d.normal = d.suspicious+1, 0
	} else {
		d.suspicious, d.normal = 0, d.normal+1
	}
	switch {
	case d.slowSteps > relearnSteps:
		*d = Detector{}
		return Verdict{}
	case d.slowSteps > 0 && d.normal >= recoverySteps:
		d.slowSteps = 0
	case d.slowSteps > 0:
		d.slowSteps++
	case d.suspicious >= 2 && hasCause, d.suspicious >= 3 && !v.NeedsCause:
		d.slowSteps = d.suspicious
	}
	if d.unlearned = min(d.unlearned+1, len(steps)); !d.hasResponded ||
		d.slowSteps > 0 ||
		(v.Share > 0 && d.suspicious <= MaxSteps) {
		d.unlearned = 0
	}
	// Learn a step only once it has left the window. Otherwise the start of a slowdown would enter the baseline and mask the rest.
	for window := min(windowLength(steps), MaxSteps-1); d.unlearned > window; d.unlearned-- {
		d.learnStep(&steps[d.unlearned-1])
	}
	return v
}

// windowLength returns how many of the newest steps a verdict covers: two, or more if needed to reach minWindowRequests.
func windowLength(steps []stats.Requests) (length int) {
	for requests := uint64(0); length < min(len(steps), MaxSteps) && (length < 2 || requests < minWindowRequests); length++ {
		durations := steps[length].WithOverdue()
		requests += durations.CountFrom(0)
	}
	return length
}

// learnStep adds a step to the baselines, unless over a quarter of its requests failed: errors have atypical latencies.
func (d *Detector) learnStep(past *stats.Requests) {
	if 4*past.Failed() > past.Total() {
		return
	}
	if d.recent.addStep(past, recentSteps); past.Total()+past.Overdue > 0 { // a quiet night must not erase the baseline
		d.usual.addStep(past, usualSteps)
	}
}

// hasResponse reports whether the app served a request. Classes[0] to [4] count 1xx to 5xx. A 4xx may be a client giving up, and a 3xx
// counts only if it has a duration, which meshnode's own redirects lack.
func hasResponse(r *stats.Requests) bool {
	return r.Classes[0]+r.Classes[1] > 0 || r.Durations.CountFrom(0) > r.Classes[3]+r.Failed()
}

// detectStartupHang detects an app that has hung ever since it or this node started, and so has no baseline.
func (d *Detector) detectStartupHang(newest *stats.Requests) Verdict {
	if d.hanging+newest.Overdue == 0 {
		d.unanswered, d.unansweredSteps = 0, 0
		return Verdict{}
	}
	d.unanswered += newest.Overdue
	d.unansweredSteps++
	if d.unansweredSteps < firstResponseSteps || d.unanswered < minSlowRequests {
		return Verdict{}
	}
	waited := time.Duration(d.unansweredSteps+1) * stepDuration
	return Verdict{Share: 1, SlowP50: 2 * stats.OverdueTime, Longest: waited, Rate: float64(d.unanswered) / waited.Seconds(), Ongoing: true,
		Unanswered: d.unanswered}
}

// AllowEndlessCalls disables startup hang detection, for apps whose calls may all wait forever, such as gRPC watches.
func (d *Detector) AllowEndlessCalls() { d.hasResponded = true }

// ForgetHanging must be called when a worker that counts its own requests exits, because its hung requests will never be reported done.
func (d *Detector) ForgetHanging() { d.hanging = 0 }

// holdDuringHang repeats the last verdict while requests hang and none completes, because blocked clients send no new requests to count. A
// few uptime probes do not end a hang of many requests.
func (d *Detector) holdDuringHang(v Verdict, newest *stats.Requests) Verdict {
	d.hanging += newest.Overdue
	d.hanging -= min(d.hanging, countEndedHangs(newest))
	onlyProbes := newest.Total() <= maxProbes && d.hanging >= minSlowRequests && countEndedHangs(newest) == 0
	if v.Share == 0 &&
		d.slowSteps > 0 &&
		d.last.SlowP50 > stats.OverdueTime &&
		d.hanging > 0 &&
		(newest.Total() == 0 || onlyProbes) {
		v = d.last
		v.Longest, v.Ongoing = v.Longest+stepDuration, true
	}
	d.last = v
	return v
}

func countEndedHangs(r *stats.Requests) uint64 {
	return r.Durations.CountFrom(stats.BucketOf(stats.OverdueTime) + 1)
}

func (d *Detector) compareToBaseline(steps []stats.Requests) Verdict {
	var window stats.Requests
	length := windowLength(steps)
	for i := range length {
		window.Add(&steps[i])
	}
	durations := window.WithOverdue()
	count := float64(durations.CountFrom(0))
	if count < minWindowRequests || d.usual.steps < minBaselineSteps || d.usual.countAll() < minBaselineRequests {
		return Verdict{}
	}
	v := Verdict{Usual: d.usual.medianLatency(), Now: window.Mean(), Base: stats.Phases{}.Plus(d.usual.time, 1/max(d.usual.completed, 1)),
		Rate: count / float64(length) / stepDuration.Seconds()}
	var excess stats.Histogram // slow requests beyond twice the expected count
	for i := stats.BucketOf(max(slowFactor*v.Usual, v.Usual+minIncrease)) + 1; i < stats.Buckets; i++ {
		expected := 2 * max(d.usual.expectedPerStep(i), d.recent.expectedPerStep(i)) * float64(length)
		excess[i] = uint64(max(math.Round(float64(durations[i])-expected), 0))
	}
	slow := float64(excess.CountFrom(0))
	v.Share, v.SlowP50, v.Longest = slow/count, excess.Quantile(0.5), min(excess.Quantile(0.99), 4*excess.Quantile(0.5))
	newest := steps[0].WithOverdue()
	stillHangs := v.SlowP50 > stats.OverdueTime && float64(d.hanging) > float64(countEndedHangs(&steps[0]))+slow/2 // not a long poll
	v.Ongoing = stillHangs || newest.CountFrom(stats.BucketOf(v.SlowP50*2/5)) > 0
	if v.SlowP50 > stats.OverdueTime { // requests may have hung since the slowdown began
		v.Longest = time.Duration(max(d.suspicious, d.slowSteps)+length+2) * stepDuration
	}
	if v.Share < stayShare ||
		v.SlowP50 < minSlowP50 ||
		(length > 2 && !stillHangs && hasRecovered(steps[:length], v.SlowP50, slow, count)) {
		return Verdict{}
	} else if d.slowSteps > 0 {
		return v
	}
	// Inherently slow requests add to the fast ones, whereas in a slowdown fast ones go missing. Require a loss of over half of them, or a
	// loss that explains half of the slow requests and exceeds three standard deviations.
	slowBucket := stats.BucketOf(v.SlowP50 * 2 / 5)
	usualFast := d.recent.countRange(0, slowBucket) / d.recent.steps * float64(length)
	missing := usualFast - (count - float64(durations.CountFrom(slowBucket)))
	if v.Share < beginShare ||
		slow < minSlowRequests ||
		(missing <= usualFast/2 && (missing < slow/2 || missing < 3*math.Sqrt(usualFast))) {
		return Verdict{}
	}
	medianBucket := stats.BucketOf(v.SlowP50)
	allTurnedSlow := missing >= 0.9*usualFast &&
		usualFast >= minSlowRequests &&
		v.Share >= 0.75 &&
		slow <= 2*missing
	// A latency that at least 2% of the requests usually have may be normal for this app.
	v.NeedsCause = d.usual.countRange(medianBucket-2, medianBucket+3) >= d.usual.countAll()/50
	if v.SlowP50 > stats.OverdueTime {
		v.NeedsCause = !allTurnedSlow && !d.wereAbandoned(&window, length, slow)
	}
	return v
}

// wereAbandoned reports whether the slow requests ended in a timeout or client disconnect. Long polls end with a response.
func (d *Detector) wereAbandoned(window *stats.Requests, steps int, slow float64) bool {
	ended := float64(countEndedHangs(window))
	usualErrors := d.recent.errors / d.recent.steps * float64(steps)
	return ended >= slow/2 && countErrors(window)-usualErrors >= 0.75*ended
}

// hasRecovered reports whether the newest steps have more consecutive fast requests than chance explains (p < 0.005). This matters under
// low traffic, where the window reaches back up to a minute.
func hasRecovered(steps []stats.Requests, slowP50 time.Duration, slow, all float64) bool {
	fast := 0.0
	for i := range steps {
		durations := steps[i].WithOverdue()
		if durations.CountFrom(stats.BucketOf(slowP50*2/5)) > 0 {
			break
		}
		fast += float64(durations.CountFrom(0))
	}
	pFast := max(1-slow/(all-fast), 0.1)
	return math.Pow(pFast, fast) < 0.005
}
