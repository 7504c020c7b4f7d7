package databases

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"meshnode/node/cluster"
	"meshnode/node/databases/engine"
	"meshnode/node/databases/replicas"
	"meshnode/node/portable/api"
	"meshnode/store/tick"
)

const (
	replicaInterval = 2 * time.Second
	// hangTimeout is how long a primary may leave a new connection unanswered.
	hangTimeout = 12 * time.Second
	// stallChecks in a row give Patroni several rounds to release a standby that is gone.
	stallChecks = 5
)

// replicator keeps the records of the replica sets, and watches this server's members.
type replicator struct {
	*records
	cluster      *cluster.View
	started      time.Time
	redisMembers sync.Map // of *redisMember, by app

	// The fields below are about PostgreSQL.
	replica      atomic.Pointer[api.LocalReplica]
	isHanging    atomic.Bool                       // its member leaves new connections unanswered
	isRestarting atomic.Bool                       // after an update
	cannotCommit atomic.Bool                       // its primary has stopped flushing the WAL
	writeBegun   atomic.Pointer[time.Time]         // of the disk's check, while that runs
	blocked      atomic.Pointer[map[string]uint16] // see api.LocalReplica
	paths        pathChecks                        // only checkPaths uses it
	stuckSince   time.Time                         // only checkCommits uses it
	// stalledChecks counts the checks in a row with api.LocalReplica.IsStalled. Only checkReplica uses it.
	stalledChecks int
}

// pollAsMember calls do while this server is in a replica set, until ctx ends.
func (m *replicator) pollAsMember(ctx context.Context, do func(context.Context, api.ReplicaSet, *replicas.Client)) {
	for pause := replicaInterval; tick.Sleep(ctx, tick.Until(pause)); {
		set := m.findReplicaSet()
		pause = checkInterval
		if !set.Has(m.self) {
			m.replica.Store(nil)
			m.cannotCommit.Store(false)
			continue
		}
		pause = replicaInterval
		client, err := replicas.NewClient(set, m.self)
		if err == nil {
			do(ctx, set, client)
		}
	}
}

// report returns nil if this server is no member.
func (m *replicator) report() *api.LocalReplica {
	r := m.replica.Load()
	if r == nil && m.findReplicaSet().Has(m.self) {
		return &api.LocalReplica{Problem: "the first check is running"}
	}
	if r != nil && m.isRestarting.Load() {
		r = new(*r)
		r.IsOutdated = true
	}
	return r
}

func (m *replicator) checkReplica(ctx context.Context, set api.ReplicaSet, client *replicas.Client) {
	self := set.Find(m.self)
	var in replicas.Instance
	var patroniErr, etcdErr error
	var wg sync.WaitGroup
	wg.Go(func() { in, patroniErr = client.Inspect(ctx, self) })
	wg.Go(func() { etcdErr = client.CheckEtcd(ctx, self) })
	limited, cancel := context.WithTimeout(ctx, hangTimeout)
	defer cancel()
	r, err := engine.InspectReplica(limited)
	m.stalledChecks++
	if !r.IsStalled {
		m.stalledChecks = 0
	}
	hasTimedOut := err != nil && limited.Err() != nil
	m.isHanging.Store(hasTimedOut || m.stalledChecks >= stallChecks)
	wg.Wait()
	r.IsRunning = err == nil
	r.IsSynchronous = in.IsSynchronous
	r.Blocked = *cmp.Or(m.blocked.Load(), new(map[string]uint16))
	r.Problem = m.describeProblem(in, etcdErr, patroniErr, err)
	if isDiskFull() && !m.isDiskHanging() {
		r.IsFull = r.Problem == ""
		r.Problem = "the disk is full"
	}
	before := cmp.Or(m.replica.Load(), &r)
	if err != nil && in.IsPrimary() && in.State == replicas.Running { // the sessions that are open still work
		r.IsPrimary = true
		r.Timeline = in.Timeline
		r.Lags = before.Lags
	}
	m.replica.Store(&r)
	if before.Problem != r.Problem || before.IsSynchronous != r.IsSynchronous || len(before.Blocked) != len(r.Blocked) {
		m.opts.OnChange()
	}
	isUnrecorded := r.Timeline > set.Timeline || (r.Timeline == set.Timeline && set.Primary != self.Node)
	if r.IsPrimary && in.IsPrimary() && isUnrecorded {
		m.recordPrimary(limited, set, r.Timeline)
	}
}

// describeProblem names a cause before its effects.
func (m *replicator) describeProblem(in replicas.Instance, etcdErr, patroniErr, postgresErr error) string {
	switch {
	case m.isDiskHanging():
		return "the disk takes no writes"
	case etcdErr != nil:
		return "etcd is down or has no majority"
	case patroniErr != nil:
		return "Patroni does not answer"
	case in.IsPaused:
		return "Patroni is paused"
	case in.State == replicas.Copying:
		return "the data is being copied"
	case postgresErr != nil:
		return "PostgreSQL does not answer"
	case m.cannotCommit.Load():
		return "PostgreSQL cannot commit"
	case m.stalledChecks >= stallChecks:
		return "commits wait for a standby that is gone"
	}
	return ""
}

// recordPrimary is repeated at the next check if it fails.
func (m *replicator) recordPrimary(ctx context.Context, known api.ReplicaSet, timeline int) {
	var former string
	set, err := m.updateReplicaSet(ctx, known, func(set *api.ReplicaSet) {
		former = set.Primary
		if timeline >= set.Timeline {
			set.Primary, set.Timeline = m.self, timeline
		}
	})
	if err == nil && former != set.Primary {
		m.recordFailover("PostgreSQL", former)
	}
}
