package leader

import (
	"context"
	"sync"
	"time"

	"meshnode/mesh"
	"meshnode/store"
	"meshnode/store/quorum"
	"meshnode/store/spec"
)

const (
	// lagLimit is how many changes of the configuration a server may lack and still have caught up: what it says of itself is up to 50 ms old.
	lagLimit = 64
	// recordLimit is how old a load record without a stream may be to say anything about that. A stream brings each change at once.
	recordLimit = 3 * time.Second
)

// follows says how far a member is with the log, by its last load record; index is how far this node is.
func follows(m *quorum.Member, status mesh.Status, l mesh.PeerLoad, index uint64) {
	recent := l.Link || time.Since(l.ReceivedAt) < recordLimit
	has := l.AppliedIndex > 0 && l.AppliedIndex+lagLimit >= index
	m.CaughtUp = l.Link && recent && has
	m.Behind = status == mesh.Suspect || recent && !has
}

// keepVoters is the leader's task: voters follow the members.
func (l *Leader) keepVoters(ctx context.Context, s *store.Store) {
	wake := make(chan struct{}, 1)
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() { l.eachChange(ctx, wake) })
	loop := &quorum.Loop{Raft: s, LeaderID: l.cluster.ID, Members: func() []quorum.Member { return l.candidates(s) },
		IsTemporary: mesh.IsTemporary, Wake: wake, Logger: l.log.Named("quorum"), Metrics: l.o.Metrics}
	loop.Run(ctx)
}

// eachChange wakes the loop at every change of the members until the context ends.
func (l *Leader) eachChange(ctx context.Context, wake chan<- struct{}) {
	if l.cluster.Members() == nil {
		return // gossip is not open yet: the loop looks again by the clock
	}
	l.cluster.Gossip.StayAlert() // a new leader gives votes away, and must know who is silent
	changes := l.cluster.Gossip.Watch(ctx)
	for {
		select {
		case <-changes:
			select {
			case wake <- struct{}{}:
			default:
			}
		case <-ctx.Done():
			return
		}
	}
}

func (l *Leader) candidates(s *store.Store) []quorum.Member {
	members := l.cluster.Members()
	if len(members) == 0 {
		return nil // gossip is not open yet
	}
	loads := l.cluster.Gossip.Loads()
	if l.cluster.Gossip.GossipsChanges() {
		renewGossiped(loads)
	}
	return electable(members, loads, s.State())
}

// renewGossiped treats records without a stream as current: an idle server gossips its record rarely, unless it changes.
func renewGossiped(loads map[string]mesh.PeerLoad) {
	for name, l := range loads {
		if !l.Link {
			l.ReceivedAt = time.Now()
			loads[name] = l
		}
	}
}

// electable are the members that may be servers of the configuration.
func electable(members map[string]mesh.Member, loads map[string]mesh.PeerLoad, state *spec.Cluster) []quorum.Member {
	var out []quorum.Member
	for _, m := range members {
		if m.Cluster != "" && m.Cluster != state.ID || state.GaveUp(m.ID) {
			continue
		}
		q := quorum.Member{ID: m.ID, Name: m.Name, Addr: m.Addr, Zone: m.Zone, Since: m.Since, Alive: m.Status.Up(), Left: m.Status == mesh.Left}
		follows(&q, m.Status, loads[m.Name], state.Index)
		out = append(out, q)
	}
	return out
}
