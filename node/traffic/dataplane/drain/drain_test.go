package drain

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"meshnode/balancer/web"
	"meshnode/store/tick"
)

const (
	drainTime = 30 * time.Second
	grace     = 10 * time.Second
	forever   = 24 * time.Hour
)

// request is open from its start for its length. One that finds the door shut goes to the successor.
type request struct {
	start, length                 time.Duration
	isSilent, isConnection        bool
	mayResume, mayRepeat, isQuiet bool
}

// worker implements Clients and Door. Times count from the drain's start.
type worker struct {
	began    time.Time
	requests []request
	pauses   [][2]time.Duration
	streams  int
	endedAt  time.Duration // of its streams
}

func (w *worker) now() time.Duration { return time.Since(w.began) }
func (w *worker) isPaused() bool     { return len(w.pauses) > 0 && w.pauses[len(w.pauses)-1][1] == forever }
func (w *worker) Resume()            { w.pauses[len(w.pauses)-1][1] = w.now() }
func (w *worker) Close()             { w.Pause() }

func (w *worker) Pause() {
	if !w.isPaused() {
		w.pauses = append(w.pauses, [2]time.Duration{w.now(), forever})
	}
}

func (w *worker) ListOpen() Open {
	open := Open{Streams: w.streams, Staying: w.streams}
	for _, r := range w.requests {
		age := w.now() - r.start
		hasWaited := slices.ContainsFunc(w.pauses, func(p [2]time.Duration) bool { return p[0] <= r.start && p[1] == forever })
		switch {
		case age < 0 || age >= r.length || hasWaited:
		case r.isConnection:
			open.Connections++
		case r.isSilent:
			open.Answers = append(open.Answers, web.Answer{Age: age, MayRepeat: r.mayRepeat})
		default:
			open.Answers = append(open.Answers, web.Answer{Age: age, IsFlowing: !r.isQuiet, IsQuiet: r.isQuiet, MayResume: r.mayResume})
		}
	}
	return open
}

func (w *worker) EndStreams(time.Time, time.Time) { w.streams, w.endedAt = 0, w.now() }

func (w *worker) Cut() int {
	return len(slices.DeleteFunc(w.ListOpen().Answers, func(a web.Answer) bool { return a.MayResume || a.MayRepeat }))
}

func (w *worker) Drained(ctx context.Context) error {
	for open := w.ListOpen(); len(open.Answers)+open.Connections+open.Streams > 0; open = w.ListOpen() {
		if !tick.Sleep(ctx, hurriedLook) {
			return ctx.Err()
		}
	}
	return nil
}

func (w *worker) findLongestPause() (longest time.Duration) {
	for _, p := range w.pauses {
		longest = max(longest, min(p[1], w.now())-p[0])
	}
	return longest
}

func newDrain(requests []request, isOwnTime bool) (Drain, *worker) {
	w := &worker{began: time.Now(), requests: requests, streams: 1}
	return Drain{Clients: w, Start: w.began, Deadline: w.began.Add(drainTime), Grace: grace, IsOwnTime: isOwnTime}, w
}

// repeat returns the request at this interval, for a minute before and after the drain's start.
func repeat(r request, interval time.Duration) (all []request) {
	for r.start = -time.Minute - time.Millisecond; r.start < time.Minute; r.start += interval {
		all = append(all, r)
	}
	return all
}

func isNear(got, want time.Duration) bool { return (got - want).Abs() <= time.Second/2 }

func TestOnlyFlowingAnswersOutlastTheDrainTime(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		request   request
		isOwnTime bool
		linger    time.Duration
		took      time.Duration
		cut       int
	}{
		"a short answer":       {request{length: 5 * s}, false, forever, 5 * s, 0},
		"a long answer":        {request{length: 9 * time.Minute}, false, forever, 9 * time.Minute, 0},
		"an endless answer":    {request{length: forever}, false, forever, LingerLimit, 1},
		"a silent request":     {request{length: forever, isSilent: true}, false, forever, drainTime + grace, 1},
		"a heartbeat":          {request{length: forever, isQuiet: true}, false, forever, drainTime, 1},
		"a connection":         {request{length: forever, isConnection: true}, false, forever, drainTime, 1},
		"without a successor":  {request{length: forever}, false, 0, drainTime + grace, 1},
		"it gets in the way":   {request{length: forever}, false, time.Minute, time.Minute, 1},
		"the app has its time": {request{length: forever}, true, forever, drainTime + LateSpread, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			d, w := newDrain([]request{c.request}, c.isOwnTime)
			linger, cancel := context.WithTimeout(t.Context(), c.linger)
			defer cancel()
			cut := d.Finish(t.Context(), linger)
			if cut != c.cut || !isNear(w.now(), c.took) || c.isOwnTime != (w.endedAt > 0) {
				t.Errorf("%s: %d cut after %v; streams end after %v", name, cut, w.now(), w.endedAt)
			}
		})
	}
}

func TestNoSingleClientHoldsUpTheVisitorsOfAWorkerThatStopsFirst(t *testing.T) {
	const s = time.Second
	connection := request{start: -s, length: forever, isConnection: true}
	for name, c := range map[string]struct {
		requests    []request
		isOwnTime   bool
		pause, took time.Duration // at most
		cut         int
	}{
		"only a stream":            {nil, false, 0, 0, 0},
		"a stream that may stay":   {nil, true, 2 * s, 32 * s, 0},
		"a long answer":            {[]request{{start: -s, length: 20 * s}}, false, s, 20 * s, 0},
		"a request that waits":     {[]request{{start: -s, length: forever, isSilent: true}}, false, 2 * s, 33 * s, 1},
		"two requests that wait":   {slices.Repeat([]request{{start: -s, length: forever}}, 2), false, 2 * s, 33 * s, 2},
		"two connections":          {[]request{connection, connection}, false, 2 * s, 33 * s, 2},
		"one poll after the other": {repeat(request{length: 25 * s}, 25*s), false, 2 * s, 33 * s, 1},
		"answers that overlap":     {repeat(request{length: 4 * s}, s/2), false, 4 * s, 4 * s, 0},
		"a few that overlap":       {repeat(request{length: 9 * s}, 3*s), false, 10 * s, 41 * s, 0},
		"long ones that overlap":   {repeat(request{length: 20 * s}, 3*s), false, 20 * s, 52 * s, 0},
		"a slow GET":               {[]request{{start: -s, length: 5 * s, isSilent: true, mayRepeat: true}}, false, s, 5 * s, 0},
		"many long polls":          {repeat(request{length: 10 * s, isSilent: true, mayRepeat: true}, s/4), false, 2 * s, 33 * s, 0},
		"pages that subscribe":     {repeat(request{length: 30 * s, mayResume: true}, 2*s), false, 2 * s, 33 * s, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			d, w := newDrain(c.requests, c.isOwnTime)
			cut := d.FinishFirst(t.Context(), w)
			const slack = time.Second / 10
			if cut != c.cut ||
				w.findLongestPause() > c.pause+slack ||
				w.now() > c.took+slack ||
				w.streams > 0 {
				t.Errorf("%s: %d cut after %v; the pauses: %v", name, cut, w.now(), w.pauses)
			}
			if c.isOwnTime && w.endedAt < drainTime {
				t.Errorf("%s: it ends after %v", name, w.endedAt)
			}
		})
	}
}

// The node's next process takes the drain over.
func TestDrainThatIsCalledOffCutsNothing(t *testing.T) {
	for cause, want := range map[error]int{context.Canceled: 0, context.DeadlineExceeded: 2} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancelCause(t.Context())
			time.AfterFunc(5*time.Second, func() { cancel(cause) })
			d, w := newDrain([]request{{start: -time.Second, length: forever}}, false)
			cut := d.FinishFirst(ctx, w) + d.Finish(ctx, t.Context())
			if cut != want || !isNear(w.now(), 5*time.Second) {
				t.Errorf("%v: %d cut after %v", cause, cut, w.now())
			}
		})
	}
}
