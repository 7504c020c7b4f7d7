package cluster

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"meshnode/mesh"
	"meshnode/node/portable/api"
)

const (
	// logReplicas is how many servers, the replicas, store the events and the audit entries of all.
	logReplicas    = 3
	copyRetryDelay = 5 * time.Second // gossip can announce a peer before its API is up
)

// PickLogReplicas returns the peers among the replicas, and whether this server is one.
func (v *View) PickLogReplicas() (peers []mesh.Member, self bool) {
	return v.PickDutyServers(logReplicas)
}

// SendToLogReplicas tries once. A replica that misses the entry gets it from a Copier.
func SendToLogReplicas[In any](ctx context.Context, v *View, op api.Operation[In, api.None], in In) {
	replicas, _ := v.PickLogReplicas()
	FanOut(ctx, v, replicas, func(context.Context) (api.None, error) { return api.None{}, nil },
		func(ctx context.Context, peer *api.Client) (api.None, error) { return api.Ask(ctx, peer, op, in) })
}

// Copier keeps a log complete on the replicas, while servers come and go.
type Copier struct {
	view     *View
	wake     chan struct{}
	progress map[string]copyProgress // by peer ID; used only within Run
}

type copyProgress struct {
	upSince  time.Time // a peer that has been away begins again, because it may have lost or gained entries
	position uint64
}

// CopyFunc continues the copying with one peer from a position, which is 0 at first, and returns the next position.
type CopyFunc func(ctx context.Context, peer *api.Client, position uint64) (uint64, error)

// NewCopier returns a Copier that does nothing until Run.
func NewCopier(v *View) *Copier { return &Copier{view: v, wake: make(chan struct{}, 1)} }

// Wake asks for a round, after a new entry or a change of members. It does not block.
func (c *Copier) Wake() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// Run calls round after each Wake, and again while it returns false, until ctx ends.
func (c *Copier) Run(ctx context.Context, round func(context.Context) (isDone bool)) {
	var retry <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-retry:
		case <-c.wake:
		}
		retry = nil
		if !round(ctx) {
			retry = time.After(copyRetryDelay)
		}
	}
}

// CopyWith is for the rounds of Run. It copies with all peers at once, forgets any others, and reports whether all have succeeded.
func (c *Copier) CopyWith(ctx context.Context, peers []mesh.Member, copyFrom CopyFunc) bool {
	var wg sync.WaitGroup
	var hasFailed atomic.Bool
	next := make([]copyProgress, len(peers))
	for i, m := range peers {
		next[i] = c.progress[m.ID]
		if !next[i].upSince.Equal(m.Since) {
			next[i] = copyProgress{upSince: m.Since}
		}
		wg.Go(func() {
			position, err := copyFrom(ctx, c.view.Client(m), next[i].position)
			if err == nil {
				next[i].position = position
			} else {
				hasFailed.Store(true)
			}
		})
	}
	wg.Wait()
	c.progress = make(map[string]copyProgress, len(peers))
	for i, m := range peers {
		c.progress[m.ID] = next[i]
	}
	return !hasFailed.Load()
}
