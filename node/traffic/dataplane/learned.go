package dataplane

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/armon/go-metrics"
	"github.com/hashicorp/go-hclog"

	"meshnode/node/cluster"
	"meshnode/store/fsm"
)

// learnQueueSize bounds the pending changes. A dropped address is requested again by the next worker.
const learnQueueSize = 64

// addrChange adds or removes a learned address: an unconfigured address that a worker listens on.
type addrChange struct {
	app, addr  string
	remove     bool
	isBorrowed bool
	key        string // listener key, to check that a worker still listens; "" if unknown
	queuedAt   time.Time
}

// minListenTime is how long a worker must listen before its address is recorded. Programs that search for a free port open many briefly.
const minListenTime = 250 * time.Millisecond

// learner records learned addresses in the cluster configuration, so that every server opens them even without a ready worker. It also
// removes the addresses that have become unused.
type learner struct {
	cluster            *cluster.View
	log                hclog.Logger
	metrics            *metrics.Metrics
	isListenerUnused   func(ctx context.Context, app, key string) bool
	queue              chan addrChange
	hasListeningWorker func(listenKey) bool

	mu      sync.Mutex
	pending map[string]int // number of addresses not yet recorded, by app
}

func newLearner(opts Options) *learner {
	return &learner{cluster: opts.Cluster, log: opts.Logger, metrics: opts.Metrics, isListenerUnused: opts.IsListenerUnused,
		queue: make(chan addrChange, learnQueueSize), pending: make(map[string]int)}
}

func (l *learner) learnAddr(app, addr, key string) {
	a, ok := l.cluster.State().Apps.Lookup(app)
	if !ok ||
		a.IsPreview() ||
		slices.Contains(a.Listen, addr) ||
		slices.Contains(a.Learned, addr) {
		return
	}
	l.enqueueChange(addrChange{app: app, addr: addr, key: key, queuedAt: time.Now()})
}

func (l *learner) enqueueChange(change addrChange) {
	if change.isBorrowed && len(l.queue) > learnQueueSize/2 { // each plan asks again
		return
	}
	l.addPending(change, 1)
	select {
	case l.queue <- change:
	default:
		l.addPending(change, -1)
		l.metrics.IncrCounter(metricLearnedDropped, 1)
	}
}

func (l *learner) addPending(change addrChange, n int) {
	if change.remove || change.isBorrowed {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.pending[change.app] += n; l.pending[change.app] == 0 {
		delete(l.pending, change.app)
	}
}

func (l *learner) hasRecordedAll(app string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.pending[app] == 0
}

func (l *learner) run(ctx context.Context) {
	for {
		select {
		case change := <-l.queue:
			switch {
			case change.isBorrowed:
				l.recordBorrowed(ctx, change)
			case change.remove:
				l.removeAddr(ctx, change)
			default:
				l.recordAddr(ctx, change)
			}
			l.addPending(change, -1)
		case <-ctx.Done():
			return
		}
	}
}

func (l *learner) isStillListening(ctx context.Context, change addrChange) bool {
	if change.key == "" {
		return true
	}
	t := time.NewTimer(time.Until(change.queuedAt.Add(minListenTime)))
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
	return l.hasListeningWorker(listenKey{change.app, change.key})
}

func (l *learner) recordAddr(ctx context.Context, change addrChange) {
	if a := l.cluster.State().Apps.Get(change.app); slices.Contains(a.Learned, change.addr) || !l.isStillListening(ctx, change) {
		return
	}
	if _, err := l.cluster.Propose(ctx, fsm.Command{Learn: &fsm.Learn{App: change.app, Listen: []string{change.addr}}}); err != nil &&
		ctx.Err() == nil {
		l.log.Warn("cannot record a client address; other servers open it when a worker of theirs asks for it", "app", change.app, "addr",
			change.addr, "err", err)
	}
}

func (l *learner) removeAddr(ctx context.Context, change addrChange) {
	key, _, _, ok := parseListenAddr(change.addr)
	if !ok || !l.isListenerUnused(ctx, change.app, key) {
		return
	}
	if _, err := l.cluster.Propose(ctx, fsm.Command{Learn: &fsm.Learn{App: change.app, Gone: []string{change.addr}}}); err != nil &&
		ctx.Err() == nil {
		l.log.Debug("cannot remove an unused address from the configuration", "app", change.app, "addr", change.addr, "err", err)
	}
}

// recordBorrowed tells the servers without the site's workers that its project's calls to the port are not for the owner.
func (l *learner) recordBorrowed(ctx context.Context, change addrChange) {
	command := fsm.Learn{App: change.app, Listen: []string{change.addr}, Borrowed: true}
	if change.remove {
		command.Listen, command.Gone = nil, command.Listen
	}
	isRecorded := slices.Contains(l.cluster.State().Apps.Get(change.app).Borrowed, change.addr)
	if isRecorded != change.remove || (!change.remove && !l.isStillListening(ctx, change)) {
		return
	}
	_, err := l.cluster.Propose(ctx, fsm.Command{Learn: &command})
	if err != nil {
		l.log.Debug("cannot record a shared port yet", "app", change.app, "addr", change.addr, "err", err)
	}
}
