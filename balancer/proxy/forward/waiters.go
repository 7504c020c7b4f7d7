package forward

import (
	"slices"
	"time"
)

const (
	reservedStreams = 8           // idle ones, for clients with a request
	reserveTime     = time.Second // after the last such client
)

// waiters are the connections that wait for a stream to one peer. Each gets a stream, or nil as the permission to dial.
//
// Clients that have sent a whole request take turns with the others. A few idle streams are kept for them, because a half-open client
// would not give one back. So half-open clients cannot hold them up, and a client that waits for its server to speak is never starved.
type waiters struct {
	requested, others []chan *stream // each in order of arrival
	othersNext        bool
	lastRequest       time.Time
}

func (w *waiters) isEmpty() bool { return len(w.requested)+len(w.others) == 0 }

func (w *waiters) add(turn chan *stream, requested bool) {
	if requested {
		w.requested, w.lastRequest = append(w.requested, turn), time.Now()
	} else {
		w.others = append(w.others, turn)
	}
}

// remove reports false if the waiter has had its turn.
func (w *waiters) remove(turn chan *stream) bool {
	for _, list := range []*[]chan *stream{&w.requested, &w.others} {
		if i := slices.Index(*list, turn); i >= 0 {
			*list = slices.Delete(*list, i, i+1)
			return true
		}
	}
	return false
}

// takesOneOf reports whether a waiter may have one of so many idle streams.
func (w *waiters) takesOneOf(idle int) bool {
	return idle > 0 && len(w.requested) > 0 || idle > w.reserve()
}

func (w *waiters) reserve() int {
	if time.Since(w.lastRequest) < reserveTime {
		return reservedStreams
	}
	return 0
}

// areInTheWay reports whether only clients without a request wait, while others are being served.
func (w *waiters) areInTheWay() bool {
	return len(w.requested) == 0 && len(w.others) > 0 && w.reserve() > 0
}

// nextForStream is next for one of so many idle streams, after takesOneOf.
func (w *waiters) nextForStream(idle int) chan *stream {
	if idle > w.reserve() {
		return w.next()
	}
	return pop(&w.requested)
}

// next removes and returns the waiter whose turn it is. There must be one.
func (w *waiters) next() chan *stream {
	list := &w.requested
	if len(w.requested) == 0 || w.othersNext && len(w.others) > 0 {
		list = &w.others
	}
	w.othersNext = list == &w.requested
	return pop(list)
}

func pop(list *[]chan *stream) chan *stream {
	turn := (*list)[0]
	*list = (*list)[1:]
	return turn
}
