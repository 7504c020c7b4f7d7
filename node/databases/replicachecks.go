package databases

import (
	"cmp"
	"context"
	"maps"
	"sync"
	"time"

	"meshnode/node/databases/engine"
	"meshnode/node/databases/replicas"
	"meshnode/node/portable/api"
	"meshnode/store/tick"
)

// This file has the checks that find a member which fails by halves.

const (
	// A primary cannot commit if it has not flushed one byte between slowCommit and commitTimeout. A busy one always does.
	slowCommit, commitTimeout = 2 * time.Second, 14 * time.Second
	diskTimeout               = 10 * time.Second
	// demoteTimeout is how long Patroni may take to stop a primary whose data disk works.
	demoteTimeout = 25 * time.Second
)

// checkDisk may never return.
func (m *replicator) checkDisk(context.Context, api.ReplicaSet, *replicas.Client) {
	m.writeBegun.Store(new(time.Now()))
	err := engine.WriteProbe()
	if !engine.IsDiskError(err) {
		m.writeBegun.Store(nil)
		return
	}
	m.writeBegun.Store(new(time.Time))
}

func (m *replicator) isDiskHanging() bool {
	begun := m.writeBegun.Load()
	return begun != nil && time.Since(*begun) > diskTimeout
}

// checkCommits makes a commit that needs neither a lock nor a standby.
func (m *replicator) checkCommits(ctx context.Context, set api.ReplicaSet, client *replicas.Client) {
	var isStuck bool
	var err error
	if set.Primary == m.self || cmp.Or(m.replica.Load(), &api.LocalReplica{}).IsPrimary {
		isStuck, err = tryCommit(ctx, engine.Commit, func(ctx context.Context) uint64 { return client.FindReceived(ctx, set.Members) })
	}
	// Once Patroni has begun to stop it, a commit fails at once.
	if !isStuck && err != nil && ctx.Err() == nil {
		isStuck = m.cannotCommit.Load() || m.isDiskHanging()
	}
	if !m.cannotCommit.Swap(isStuck) {
		m.stuckSince = time.Now()
	}
	if !isStuck {
		return
	}
	// Patroni can neither stop such a PostgreSQL, nor does it let go of its key meanwhile.
	mayStillDemote := !m.isDiskHanging() && time.Since(m.stuckSince) < demoteTimeout
	if mayStillDemote || !m.hasSuccessor(ctx, set) {
		return
	}
	if engine.KillMember() {
		m.opts.Record(api.Event{Kind: "service", Severity: api.SeverityWarning,
			Text: "PostgreSQL on " + m.self + " was ended, because it cannot commit and a standby can"})
	}
}

// tryCommit tells a primary that hangs from one that is slow, by what its standbys receive.
func tryCommit(ctx context.Context, commit func(context.Context) error, findReceived func(context.Context) uint64) (isStuck bool, _ error) {
	limited, cancel := context.WithTimeout(ctx, commitTimeout)
	var wg sync.WaitGroup
	var before uint64
	wg.Go(func() {
		if tick.Sleep(limited, slowCommit) {
			before = findReceived(limited)
		}
	})
	err := commit(limited)
	hasTimedOut := err != nil && limited.Err() != nil
	cancel()
	wg.Wait()
	if !hasTimedOut || ctx.Err() != nil {
		return false, err
	}
	return before > 0 && findReceived(ctx) == before, err
}

// hasSuccessor also needs the third member, without which etcd has no majority.
func (m *replicator) hasSuccessor(ctx context.Context, set api.ReplicaSet) bool {
	reports, isSynchronous := m.opts.Gather(ctx, api.Brief()), false
	for _, node := range set.ListNodes() {
		r := reports[node].Replica
		if node == m.self {
			continue
		}
		if r == nil || r.Problem != "" {
			return false
		}
		isSynchronous = isSynchronous || r.IsSynchronous
	}
	return isSynchronous
}

// pathChecks remembers the last round of checkPaths.
type pathChecks struct {
	at     time.Time
	failed map[string]uint16
}

// checkPaths tries the ways that only a failover uses. A way is blocked once it has failed twice in a row.
func (m *replicator) checkPaths(ctx context.Context, set api.ReplicaSet, client *replicas.Client) {
	if len(m.paths.failed) == 0 && time.Since(m.paths.at) < checkInterval {
		return
	}
	failed := make(map[string]uint16)
	for _, other := range set.Members {
		if other.Node != m.self && m.servers.isUp(other.Node) {
			failed[other.Node] = client.FindBlockedPort(ctx, other)
		}
	}
	maps.DeleteFunc(failed, func(_ string, port uint16) bool { return port == 0 })
	blocked := maps.Clone(failed)
	maps.DeleteFunc(blocked, func(node string, _ uint16) bool { return m.paths.failed[node] == 0 })
	m.paths = pathChecks{time.Now(), failed}
	m.blocked.Store(&blocked)
}
