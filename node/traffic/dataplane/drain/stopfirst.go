package drain

import (
	"context"
	"math"
	"meshnode/store/tick"
	"time"
)

const (
	// patience is how long visitors wait for requests of which none finishes.
	patience = time.Second
	// maxPause is how long they wait while requests finish, or for a worker that has a queue of messages.
	maxPause = 10 * time.Second
	// hurriedSpread is the time for all streams to end while visitors wait.
	hurriedSpread = 500 * time.Millisecond
	// hurriedLook is lookInterval while they wait.
	hurriedLook = 20 * time.Millisecond
)

// Door lets new clients through to the worker, or makes them wait.
type Door interface {
	Pause()
	Resume()
	// Close is a pause that never ends.
	Close()
}

// FinishFirst is Finish for a worker whose successor starts only after it, so that new clients wait. The worker goes on serving them for as
// long as single requests take.
func (d Drain) FinishFirst(ctx context.Context, door Door) (cut int) {
	idle := 0 // connections that have outlasted a pause
	for rest := patience; ctx.Err() == nil; rest *= 2 {
		door.Pause()
		pausedAt := time.Now()
		if d.awaitWhileFinishing(ctx) {
			break
		}
		if !time.Now().Before(d.Deadline) {
			d.awaitOverlapping(ctx, idle)
			break
		}
		idle = d.ListOpen().Connections
		door.Resume()
		d.serve(ctx, rest, pausedAt)
	}
	door.Close()
	connections := d.ListOpen().Connections // later, a stream that has just ended may look like one
	if ctx.Err() == nil {
		d.EndStreams(time.Now(), time.Now().Add(hurriedSpread))
	}
	if d.await(ctx, patience) {
		return 0
	}
	if isCalledOff(ctx) {
		return 0
	}
	cut = min(connections, d.ListOpen().Connections) + d.Cut()
	d.lookUntil(ctx, maxPause, func() bool { return d.ListOpen().Streams == 0 })
	return cut
}

// work counts the clients that would lose something if the worker stopped now.
type work struct {
	all        int
	older      int // known to be from before a given time
	repeatable int
}

func (d Drain) countWork(t time.Time) (w work) {
	open := d.ListOpen()
	if d.IsOwnTime {
		w.older = open.Staying
	}
	w.all = w.older + open.Connections
	for _, a := range open.Answers {
		if a.MayResume && a.Age < time.Since(d.Start) { // on a site whose pages subscribe, there is always a new one
			continue
		}
		w.all++
		if a.Age > time.Since(t) {
			w.older++
		}
		if a.MayRepeat {
			w.repeatable++
		}
	}
	return w
}

// awaitWhileFinishing reports whether all work has finished. It gives up when nothing has for a while. Long polls end all the time, so
// the end of what could be repeated does not count.
func (d Drain) awaitWhileFinishing(ctx context.Context) (isFinished bool) {
	fewest, progressAt := math.MaxInt, time.Now()
	d.lookUntil(ctx, maxPause, func() bool {
		left := d.countWork(d.Start)
		if left.all-left.repeatable < fewest {
			fewest, progressAt = left.all-left.repeatable, time.Now()
		}
		isFinished = left.all == 0
		return isFinished || time.Since(progressAt) >= patience
	})
	return isFinished
}

// awaitOverlapping waits if several new requests are open. They are the site's usual load then, and no pause would ever find none.
func (d Drain) awaitOverlapping(ctx context.Context, idle int) {
	countNew := func() int {
		open := d.ListOpen()
		count := max(open.Connections-idle, 0)
		for _, a := range open.Answers {
			if a.Age < time.Since(d.Start) &&
				!a.MayResume &&
				!a.IsQuiet &&
				!a.MayRepeat {
				count++
			}
		}
		return count
	}
	if countNew() > 1 {
		d.lookUntil(ctx, d.Deadline.Sub(d.Start), func() bool { return countNew() == 0 })
	}
}

// serve returns when another pause is worth trying: after the rest, once the work that has outlasted the last pause is done.
func (d Drain) serve(ctx context.Context, rest time.Duration, pausedAt time.Time) {
	restEnd := time.Now().Add(rest)
	for tick.Sleep(ctx, lookInterval) && time.Now().Before(d.Deadline) {
		left := d.countWork(pausedAt)
		if left.all == 0 || (left.older == 0 && time.Now().After(restEnd)) {
			return
		}
	}
}

func (d Drain) lookUntil(ctx context.Context, limit time.Duration, isDone func() bool) {
	end := time.Now().Add(limit)
	for !isDone() && time.Now().Before(end) {
		if !tick.Sleep(ctx, hurriedLook) {
			return
		}
	}
}
