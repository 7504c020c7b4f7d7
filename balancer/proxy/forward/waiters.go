package forward

import (
	"slices"
	"time"
)

const (
	reservedStreams = 8           // idle streams kept for clients that have sent a request
	reserveTime     = time.Second // how long the reserve lasts after the last such client
)

// waiters queues the connections that need a stream to one peer. Each receives a stream, or nil as permission to dial.
//
// Clients that have sent a complete request alternate with the others, so a client that expects its server to send first never starves.
// They also get a reserve of idle streams, because half-open clients never return theirs and could block them.
type waiters struct {
	requested, others []chan *stream // each in order of arrival
	othersNext        bool
	lastRequest       time.Time
}

func (w *waiters) isEmpty() bool { return len(w.requested)+len(w.others) == 0 }

func (w *waiters) add(ch chan *stream, requested bool) {
	if requested {
		w.requested, w.lastRequest = append(w.requested, ch), time.Now()
	} else {
		w.others = append(w.others, ch)
	}
}

// remove returns false if the waiter has already been served.
func (w *waiters) remove(ch chan *stream) bool {
	for _, list := range []*[]chan *stream{&w.requested, &w.others} {
		if i := slices.Index(*list, ch); i >= 0 {
			*list = slices.Delete(*list, i, i+1)
			return true
		}
	}
	return false
}

func (w *waiters) canTakeStream(idleCount int) bool {
	return idleCount > 0 && len(w.requested) > 0 || idleCount > w.reserveSize()
}

func (w *waiters) reserveSize() int {
	if time.Since(w.lastRequest) < reserveTime {
		return reservedStreams
	}
	return 0
}

// hasOnlySilent reports whether only clients without a request are waiting, while clients with one are being served.
func (w *waiters) hasOnlySilent() bool {
	return len(w.requested) == 0 && len(w.others) > 0 && w.reserveSize() > 0
}

// popForStream dequeues the waiter that gets an idle stream. canTakeStream must have returned true.
func (w *waiters) popForStream(idle int) chan *stream {
	if idle > w.reserveSize() {
		return w.popNext()
	}
	return popFront(&w.requested)
}

// popNext dequeues a waiter, alternating between the two lists. There must be at least one.
func (w *waiters) popNext() chan *stream {
	list := &w.requested
	if len(w.requested) == 0 || w.othersNext && len(w.others) > 0 {
		list = &w.others
	}
	w.othersNext = list == &w.requested
	return popFront(list)
}

func popFront(list *[]chan *stream) chan *stream {
	ch := (*list)[0]
	*list = (*list)[1:]
	return ch
}
