package drain

import (
	"context"
	"errors"
	"slices"
	"time"

	"meshnode/balancer/web"
)

const (
	// LingerLimit is how long a replaced worker may take for answers that still flow.
	LingerLimit = 10 * time.Minute
	// LateSpread is the longest time for streams that have stayed until their app's own drain_timeout.
	LateSpread = 15 * time.Second
	// lookInterval is how often the open answers are listed while nobody waits for them.
	lookInterval = 200 * time.Millisecond
)

// Open is what a worker still has.
type Open struct {
	Answers     []web.Answer
	Connections int // those whose bytes the node does not understand
	Streams     int
	Staying     int // streams that are not ending yet
}

// Clients are those of one worker.
type Clients interface {
	ListOpen() Open
	// EndStreams makes the clients of its streams reconnect between start and deadline.
	EndStreams(start, deadline time.Time)
	// Cut gives its successor what can be repeated, and returns how many other requests it has ended.
	Cut() int
	// Drained blocks until none is left, or ctx ends.
	Drained(ctx context.Context) error
}

// Drain is the end of one worker's clients.
type Drain struct {
	Clients
	Start, Deadline time.Time
	// Grace is added for answers. They are cut before the stop signal, and would otherwise have had that long after it.
	Grace time.Duration
	// IsOwnTime is set if the app has chosen its drain time. Its streams then stay that long, and nothing stays longer.
	IsOwnTime bool
}

// Finish waits for the clients of a worker that gets no new ones, and returns how many it has cut. Answers that still flow may outlast
// the deadline, until linger ends. If ctx ends early, all are left as they are, unless the cause is a deadline.
func (d Drain) Finish(ctx, linger context.Context) (cut int) {
	if !d.IsOwnTime {
		d.EndStreams(time.Now(), d.Deadline)
	}
	if d.await(ctx, time.Until(d.Deadline)) {
		return 0
	}
	if ctx.Err() == nil && d.IsOwnTime {
		d.endLateStreams(ctx)
	}
	for ctx.Err() == nil && d.mayLinger(linger.Err() == nil) {
		d.await(ctx, lookInterval)
	}
	if isCalledOff(ctx) {
		return 0
	}
	return d.ListOpen().Connections + d.Cut() // the connections end with the worker
}

func (d Drain) endLateStreams(ctx context.Context) {
	if d.ListOpen().Staying == 0 {
		return
	}
	now, spread := time.Now(), min(d.Deadline.Sub(d.Start)/2, LateSpread)
	d.EndStreams(now, now.Add(spread))
	d.await(ctx, spread)
}

func (d Drain) mayLinger(hasSuccessor bool) bool {
	if d.IsOwnTime || time.Since(d.Start) >= LingerLimit {
		return false
	}
	isInGrace := time.Since(d.Deadline) < d.Grace
	return slices.ContainsFunc(d.ListOpen().Answers, func(a web.Answer) bool {
		if a.MayResume || a.IsQuiet {
			return false
		}
		return isInGrace || (hasSuccessor && a.IsFlowing)
	})
}

func isCalledOff(ctx context.Context) bool {
	return ctx.Err() != nil && !errors.Is(context.Cause(ctx), context.DeadlineExceeded)
}

// await reports whether the last client has left within the limit.
func (d Drain) await(ctx context.Context, limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return d.Drained(ctx) == nil
}
