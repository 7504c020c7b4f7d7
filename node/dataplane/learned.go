package dataplane

import (
	"context"
	"slices"
	"sync"
	"time"

	"meshnode/store/fsm"
)

// learnedQueue is how many addresses may wait to be recorded (count); further ones are asked for again by the next worker.
const learnedQueue = 64

// learnt is an address that an app's worker asked for by itself, or that none listens on any more.
type learnt struct {
	app, addr string
	gone      bool
	key       string    // a worker listens on it, or only tries whether the port is free; "" = it is not known
	at        time.Time // since when
}

// settles is how long a worker must listen on an address for others to hear of it: programs that look for a free port open many for a moment.
const settles = 250 * time.Millisecond

// learner has the addresses that workers ask for by themselves recorded in the configuration, so that every server opens them at once, also one that has no
// worker ready, and those taken out of it that no worker listens on any more.
type learner struct {
	base
	queue   chan learnt
	listens func(listenKey) bool // whether a worker here does

	mu     sync.Mutex
	untold map[string]int // addresses of each app that the other servers are still to hear of (count)
}

func newLearner(b base) *learner {
	return &learner{base: b, queue: make(chan learnt, learnedQueue), untold: make(map[string]int)}
}

// learned leaves an address to run, unless the configuration has it.
func (l *learner) learned(app, addr, key string) {
	a, ok := l.cluster.State().Apps.Lookup(app)
	if !ok || slices.Contains(a.Listen, addr) || slices.Contains(a.Learned, addr) {
		return
	}
	l.note(learnt{app: app, addr: addr, key: key, at: time.Now()})
}

func (l *learner) note(x learnt) {
	l.add(x, 1)
	select {
	case l.queue <- x:
	default:
		l.add(x, -1)
		l.o.Metrics.IncrCounter(metricLearnedDropped, 1)
	}
}

func (l *learner) add(x learnt, n int) {
	if x.gone {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.untold[x.app] += n; l.untold[x.app] == 0 {
		delete(l.untold, x.app)
	}
}

// done reports whether the other servers have heard of all addresses of an app.
func (l *learner) done(app string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.untold[app] == 0
}

// run records addresses until ctx ends.
func (l *learner) run(ctx context.Context) {
	for {
		select {
		case x := <-l.queue:
			if x.gone {
				l.forget(ctx, x)
			} else {
				l.record(ctx, x)
			}
			l.add(x, -1)
		case <-ctx.Done():
			return
		}
	}
}

// stays waits until a worker would have closed an address that it only tried, and reports whether it listens there.
func (l *learner) stays(ctx context.Context, x learnt) bool {
	if x.key == "" {
		return true
	}
	t := time.NewTimer(time.Until(x.at.Add(settles)))
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
	return l.listens(listenKey{x.app, x.key})
}

func (l *learner) record(ctx context.Context, x learnt) {
	if a := l.cluster.State().Apps.Named(x.app); slices.Contains(a.Learned, x.addr) || !l.stays(ctx, x) {
		return
	}
	if _, err := l.cluster.Propose(ctx, fsm.Command{Learn: &fsm.Learn{App: x.app, Listen: []string{x.addr}}}); err != nil && ctx.Err() == nil {
		l.log.Warn("cannot record a client address; other servers open it when a worker of theirs asks for it", "app", x.app, "addr", x.addr, "err", err)
	}
}

// forget takes an address out of the configuration that no worker of the cluster listens on.
func (l *learner) forget(ctx context.Context, x learnt) {
	key, _, _, ok := keyOf(x.addr)
	if !ok || !l.o.Vacant(ctx, x.app, key) {
		return
	}
	if _, err := l.cluster.Propose(ctx, fsm.Command{Learn: &fsm.Learn{App: x.app, Gone: []string{x.addr}}}); err != nil && ctx.Err() == nil {
		l.log.Debug("an address that nobody listens on stays in the configuration", "app", x.app, "addr", x.addr, "err", err)
	}
}
