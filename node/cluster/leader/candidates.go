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
	// maxLag is how many log entries a server may lack and still count as caught up. Its reported index is up to 50 ms old.
	maxLag = 64
	// maxRecordAge is how long a gossiped load record (a peer's status report) is trusted. With a live stream (Link) it is always current.
	maxRecordAge = 3 * time.Second
)

func setLogProgress(m *quorum.Member, status mesh.Status, l mesh.PeerLoad, index uint64) {
	recent := l.Link || time.Since(l.ReceivedAt) < maxRecordAge
	withinLag := l.AppliedIndex > 0 && l.AppliedIndex+maxLag >= index
	m.CaughtUp = l.Link && recent && withinLag
	m.Behind = status == mesh.Suspect || (recent && !withinLag)
}

// manageVoters is the leader task that keeps the Raft voters in line with the gossip members.
func (l *Leader) manageVoters(ctx context.Context, s *store.Store) {
	wake := make(chan struct{}, 1)
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { l.wakeOnMemberChange(ctx, wake) })
	raft := &holdingRaft{Store: s, leader: l, postponed: make(map[string]time.Time)}
	loop := &quorum.Loop{Raft: raft, LeaderID: l.cluster.ID, Members: raft.listMembers,
		IsTemporary: mesh.IsTemporary, Wake: wake, Logger: l.log.Named("quorum"), Metrics: l.opts.Metrics}
	loop.Run(ctx)
}

func (l *Leader) wakeOnMemberChange(ctx context.Context, wake chan<- struct{}) {
	if l.cluster.Members() == nil {
		return // gossip has not started; the quorum loop falls back on its timer
	}
	l.cluster.Gossip.StayAlert() // a new leader reassigns votes, so it must detect failures quickly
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

func (l *Leader) listCandidates(s *store.Store) []quorum.Member {
	members := l.cluster.Members()
	if len(members) == 0 {
		return nil // gossip is not open yet
	}
	loads := l.cluster.Gossip.Loads()
	if l.cluster.Gossip.GossipsChanges() {
		markGossipedFresh(loads)
	}
	return eligibleMembers(members, loads, s.State())
}

// markGossipedFresh treats records without a stream as current: an idle server gossips its record rarely, unless it changes.
func markGossipedFresh(loads map[string]mesh.PeerLoad) {
	for name, l := range loads {
		if !l.Link {
			l.ReceivedAt = time.Now()
			loads[name] = l
		}
	}
}

// eligibleMembers omits members of other clusters and removed servers that have returned.
func eligibleMembers(members map[string]mesh.Member, loads map[string]mesh.PeerLoad, state *spec.Cluster) []quorum.Member {
	var out []quorum.Member
	for _, m := range members {
		if (m.Cluster != "" && m.Cluster != state.ID) ||
			(state.GaveUp(m.ID) && m.Status != mesh.Left) {
			continue
		}
		q := quorum.Member{ID: m.ID, Name: m.Name, Addr: m.Addr, Zone: m.Zone, Since: m.Since, Alive: m.Status.Up(),
			Left: m.Status == mesh.Left}
		setLogProgress(&q, m.Status, loads[m.Name], state.Index)
		out = append(out, q)
	}
	return out
}
