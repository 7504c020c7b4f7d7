package slowness

import (
	"math"
	"time"

	"meshnode/balancer/stats"
)

// Steps is how many steps Detector.Judge looks back at most.
const Steps = 12

const step = 5 * time.Second

const (
	// Memories of the baselines, in steps: half an hour with requests, and two minutes.
	usualSteps, recentSteps = 360, 24
	// A baseline needs so many steps and requests, and a verdict so many requests.
	minSteps, minUsual, minRequests = 2.5, 30, 16
	// minSlowRequests keeps chance from making an app with few requests slow.
	minSlowRequests = 12
	// maxProbes is how many requests of a step may come from an uptime probe.
	maxProbes = 2

	// A slow request takes slowFactor times the usual median and minIncrease more, and half of them take minSlow.
	slowFactor  = 3
	minIncrease = 10 * time.Millisecond
	minSlow     = 20 * time.Millisecond
	// A slow time begins and lasts with these shares of slow requests.
	beginShare, stayShare = 0.25, 0.15

	// calmSteps end a slow time. After relearnSteps, six hours, it counts as usual.
	calmSteps, relearnSteps = 3, 4320
	// An app that has never responded is slow after so many steps. Most long polls end within that minute.
	firstResponseSteps = 12
)

// Verdict describes the last seconds of an app, if they are suspicious.
type Verdict struct {
	Share      float64       // of the requests that are slow; 0 = nothing is suspicious
	Takes      time.Duration // their median
	Longest    time.Duration // a longer wait belongs to none of them
	Rate       float64       // of all requests in a second
	Usual      time.Duration // the usual median of all; 0 = the app has never responded
	Now, Was   stats.Phases  // means of all requests
	NeedsCause bool          // long polls look like this too
	Ongoing    bool          // the last step has slow requests, so the workers may still show why
	Unanswered uint64        // the requests that have hung, if the app has never responded
}

// Detector follows one app on one server. The zero value knows nothing yet.
type Detector struct {
	usual, recent baseline

	suspicious, calm int // steps in a row
	slow             int // steps since it has become slow; 0 = it is not
	unlearned        int // the newest steps, which are yet to enter the baselines

	last    Verdict
	hanging uint64 // overdue requests that have not ended

	hasResponded bool
	// Until it has, these count the overdue requests, and the steps in a row in which some have hung.
	unanswered      uint64
	unansweredSteps int
}

// SlowSteps is for how many steps the app has been slow, or 0.
func (d *Detector) SlowSteps() int { return d.slow }

// Judge is called once for each step, with the last steps, the newest first. hasCause says whether the last verdict has found a cause.
func (d *Detector) Judge(steps []stats.Requests, hasCause bool) Verdict {
	v := d.holdDuringHang(d.compare(steps), &steps[0])
	if d.hasResponded = d.hasResponded || hasResponse(&steps[0]); !d.hasResponded {
		v = d.judgeFirstRequests(&steps[0])
	}
	if v.Share > 0 {
		d.suspicious, d.calm = d.suspicious+1, 0
	} else {
		d.suspicious, d.calm = 0, d.calm+1
	}
	switch {
	case d.slow > relearnSteps:
		*d = Detector{}
		return Verdict{}
	case d.slow > 0 && d.calm >= calmSteps:
		d.slow = 0
	case d.slow > 0:
		d.slow++
	case d.suspicious >= 2 && hasCause, d.suspicious >= 3 && !v.NeedsCause:
		d.slow = d.suspicious
	}
	if d.unlearned = min(d.unlearned+1, len(steps)); !d.hasResponded || d.slow > 0 || v.Share > 0 && d.suspicious <= Steps {
		d.unlearned = 0
	}
	// A step is learned when no verdict looks at it any more. Else the beginning of a slow time would become usual, and hide the rest.
	for judged := min(countJudged(steps), Steps-1); d.unlearned > judged; d.unlearned-- {
		d.learn(&steps[d.unlearned-1])
	}
	return v
}

// countJudged returns how many of the newest steps a verdict looks at: two, or more until they have enough requests.
func countJudged(steps []stats.Requests) (length int) {
	for requests := uint64(0); length < min(len(steps), Steps) && (length < 2 || requests < minRequests); length++ {
		known := steps[length].Known()
		requests += known.CountFrom(0)
	}
	return length
}

// learn adds a step to the baselines, unless many of its requests have failed: errors come much sooner or later than responses.
func (d *Detector) learn(past *stats.Requests) {
	if 4*past.Failed() > past.Total() {
		return
	}
	if d.recent.absorb(past, recentSteps); past.Total()+past.Overdue > 0 { // a quiet night must not erase what is usual
		d.usual.absorb(past, usualSteps)
	}
}

// hasResponse reports whether the app has served a request. A 4xx may be a client that gave up, and a 3xx without a duration is a redirect
// of meshnode's own.
func hasResponse(r *stats.Requests) bool {
	return r.Classes[0]+r.Classes[1] > 0 || r.Durations.CountFrom(0) > r.Classes[3]+r.Failed()
}

// judgeFirstRequests finds an app that has hung since its start, or since that of this node. It has no usual time to compare with.
func (d *Detector) judgeFirstRequests(newest *stats.Requests) Verdict {
	if d.hanging+newest.Overdue == 0 {
		d.unanswered, d.unansweredSteps = 0, 0
		return Verdict{}
	}
	d.unanswered += newest.Overdue
	d.unansweredSteps++
	if d.unansweredSteps < firstResponseSteps || d.unanswered < minSlowRequests {
		return Verdict{}
	}
	waited := time.Duration(d.unansweredSteps+1) * step
	return Verdict{Share: 1, Takes: 2 * stats.OverdueTime, Longest: waited, Rate: float64(d.unanswered) / waited.Seconds(), Ongoing: true,
		Unanswered: d.unanswered}
}

// AllowEndlessCalls is for an app whose calls may all wait for ever, as gRPC's watches do.
func (d *Detector) AllowEndlessCalls() { d.hasResponded = true }

// ForgetHanging is called when a worker has ended that counts its own requests. They are never reported as finished.
func (d *Detector) ForgetHanging() { d.hanging = 0 }

// holdDuringHang repeats the last verdict while requests hang and none ends. Callers that wait send nothing that could be counted.
// The few requests of an uptime probe do not end the hang of many.
func (d *Detector) holdDuringHang(v Verdict, newest *stats.Requests) Verdict {
	d.hanging += newest.Overdue
	d.hanging -= min(d.hanging, countEndedHangs(newest))
	onlyProbes := newest.Total() <= maxProbes && d.hanging >= minSlowRequests && countEndedHangs(newest) == 0
	if v.Share == 0 && d.slow > 0 && d.last.Takes > stats.OverdueTime && d.hanging > 0 && (newest.Total() == 0 || onlyProbes) {
		v = d.last
		v.Longest, v.Ongoing = v.Longest+step, true
	}
	d.last = v
	return v
}

func countEndedHangs(r *stats.Requests) uint64 {
	return r.Durations.CountFrom(stats.BucketOf(stats.OverdueTime) + 1)
}

// compare looks for requests that have moved from their usual times to much longer ones.
func (d *Detector) compare(steps []stats.Requests) Verdict {
	var window stats.Requests
	length := countJudged(steps)
	for i := range length {
		window.Add(&steps[i])
	}
	known := window.Known()
	count := float64(known.CountFrom(0))
	if count < minRequests || d.usual.steps < minSteps || d.usual.total() < minUsual {
		return Verdict{}
	}
	v := Verdict{Usual: d.usual.median(), Now: window.Mean(), Was: stats.Phases{}.Plus(d.usual.time, 1/max(d.usual.ended, 1)),
		Rate: count / float64(length) / step.Seconds()}
	var excess stats.Histogram // more than twice as many as ever
	for i := stats.BucketOf(max(slowFactor*v.Usual, v.Usual+minIncrease)) + 1; i < stats.Buckets; i++ {
		expected := 2 * max(d.usual.perStep(i), d.recent.perStep(i)) * float64(length)
		excess[i] = uint64(max(math.Round(float64(known[i])-expected), 0))
	}
	slow := float64(excess.CountFrom(0))
	v.Share, v.Takes, v.Longest = slow/count, excess.Quantile(0.5), min(excess.Quantile(0.99), 4*excess.Quantile(0.5))
	newest := steps[0].Known()
	stillHangs := v.Takes > stats.OverdueTime && float64(d.hanging) > float64(countEndedHangs(&steps[0]))+slow/2 // not just a long poll
	v.Ongoing = stillHangs || newest.CountFrom(stats.BucketOf(v.Takes*2/5)) > 0
	if v.Takes > stats.OverdueTime { // they may hang since the beginning
		v.Longest = time.Duration(max(d.suspicious, d.slow)+length+2) * step
	}
	if v.Share < stayShare || v.Takes < minSlow || length > 2 && !stillHangs && hasRecovered(steps[:length], v.Takes, slow, count) {
		return Verdict{}
	} else if d.slow > 0 {
		return v
	}
	// Requests that are slow by nature come on top of the quick ones. Those that have become slow are missing among them.
	quick := stats.BucketOf(v.Takes * 2 / 5)
	before := d.recent.count(0, quick) / d.recent.steps * float64(length)
	missing := before - (count - float64(known.CountFrom(quick)))
	if v.Share < beginShare || slow < minSlowRequests || missing <= before/2 && (missing < slow/2 || missing < 3*math.Sqrt(before)) {
		return Verdict{}
	}
	at := stats.BucketOf(v.Takes)
	allHaveMoved := missing >= 0.9*before && before >= minSlowRequests && v.Share >= 0.75 && slow <= 2*missing
	v.NeedsCause = d.usual.count(at-2, at+3) >= d.usual.total()/50
	if v.Takes > stats.OverdueTime {
		v.NeedsCause = !allHaveMoved && !d.wereGivenUp(&window, length, slow)
	}
	return v
}

// wereGivenUp reports whether the slow requests end with a timeout or a client that leaves. Long polls end with a response.
func (d *Detector) wereGivenUp(window *stats.Requests, steps int, slow float64) bool {
	ended := float64(countEndedHangs(window))
	usualErrors := d.recent.errors / d.recent.steps * float64(steps)
	return ended >= slow/2 && countErrors(window)-usualErrors >= 0.75*ended
}

// hasRecovered reports whether the newest steps have more quick requests in a row than chance explains. With few requests, the
// steps of a verdict reach back for up to a minute.
func hasRecovered(steps []stats.Requests, takes time.Duration, slow, all float64) bool {
	quick := 0.0
	for i := range steps {
		known := steps[i].Known()
		if known.CountFrom(stats.BucketOf(takes*2/5)) > 0 {
			break
		}
		quick += float64(known.CountFrom(0))
	}
	chanceOfQuick := max(1-slow/(all-quick), 0.1)
	return math.Pow(chanceOfQuick, quick) < 0.005
}
