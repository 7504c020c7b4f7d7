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
// Clients that have sent a complete request alternate with silent clients, which may be waiting for the server to send first. A few idle
// streams are reserved for clients with a request, because silent clients may hold their streams indefinitely.
type waiters struct {
	withRequest, silent []chan *stream // each in order of arrival
	silentNext          bool
	lastRequest         time.Time
}

func (w *waiters) isEmpty() bool { return len(w.withRequest)+len(w.silent) == 0 }

func (w *waiters) add(ch chan *stream, hasRequest bool) {
	if hasRequest {
		w.withRequest, w.lastRequest = append(w.withRequest, ch), time.Now()
	} else {
		w.silent = append(w.silent, ch)
	}
}

// remove returns false if the waiter has already been served.
func (w *waiters) remove(ch chan *stream) bool {
	for _, list := range []*[]chan *stream{&w.withRequest, &w.silent} {
		if i := slices.Index(*list, ch); i >= 0 {
			*list = slices.Delete(*list, i, i+1)
			return true
		}
	}
	return false
}

func (w *waiters) canTakeStream(idleCount int) bool {
	return (idleCount > 0 && len(w.withRequest) > 0) || idleCount > w.reserveSize()
}

func (w *waiters) reserveSize() int {
	if time.Since(w.lastRequest) < reserveTime {
		return reservedStreams
	}
	return 0
}

// hasOnlySilent reports whether only clients without a request are waiting, while clients with one are being served.
func (w *waiters) hasOnlySilent() bool {
	return len(w.withRequest) == 0 && len(w.silent) > 0 && w.reserveSize() > 0
}

// popForStream dequeues the waiter that gets an idle stream. canTakeStream must have returned true.
func (w *waiters) popForStream(idle int) chan *stream {
	if idle > w.reserveSize() {
		return w.popNext()
	}
	return popFront(&w.withRequest)
}

// popNext dequeues a waiter, alternating between the two lists. There must be at least one.
func (w *waiters) popNext() chan *stream {
	list := &w.withRequest
	if len(w.withRequest) == 0 || (w.silentNext && len(w.silent) > 0) {
		list = &w.silent
	}
	w.silentNext = list == &w.withRequest
	return popFront(list)
}

func popFront(list *[]chan *stream) chan *stream {
	ch := (*list)[0]
	*list = (*list)[1:]
	return ch
}
