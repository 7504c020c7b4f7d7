package databases

import (
	"context"
	"fmt"
	"slices"
	"time"

	"meshnode/node/databases/engine"
	"meshnode/node/databases/replicas"
	"meshnode/node/portable/api"
	"meshnode/store/tick"
)

// After an update of its package, a running PostgreSQL loads modules that no longer fit it. Debian does not know our units.

// standbyWait is how long a primary lets its standbys go first. Its triggers may fail meanwhile.
const standbyWait = 6 * time.Second

func (m *instances) restartUpdatedPostgres(ctx context.Context) {
	pid := engine.FindPostmaster()
	if !engine.IsReplaced(ctx, pid) {
		return
	}
	m.restarts.add(postgresInstance().Unit(), fmt.Sprint("process ", pid))
	set := m.findReplicaSet()
	var err error
	if set.Has(m.self) {
		err = m.replicator.restartMember(ctx, set)
	} else {
		err = engine.StopPostgres(ctx, pid)
	}
	m.recordRestart(ctx, "PostgreSQL", err)
}

// restartUpdatedRedis waits for a restore or a move, whose freeze a restart would end.
func (m *instances) restartUpdatedRedis(ctx context.Context, s share) {
	if !engine.IsReplaced(ctx, s.PID) || !m.changing.TryAcquire(1) {
		return
	}
	defer m.changing.Release(1)
	m.restarts.add(s.Unit(), fmt.Sprint("process ", s.PID))
	m.recordRestart(ctx, s.App, engine.Stop(ctx, s.PID))
}

func (m *records) recordRestart(ctx context.Context, what string, err error) {
	if err != nil {
		m.opts.Logger.Warn("cannot restart an updated database", "what", what, "err", err)
		tick.Sleep(ctx, checkInterval)
		return
	}
	m.opts.Record(api.Event{Kind: "service", Code: api.EventUpdated,
		Text: fmt.Sprintf("%s on %s was restarted, because its package was updated", what, m.self)})
}

// restartMember has Patroni restart this server's PostgreSQL, which keeps its role.
func (m *replicator) restartMember(ctx context.Context, set api.ReplicaSet) error {
	client, err := replicas.NewClient(set, m.self)
	if err != nil {
		return err
	}
	m.isRestarting.Store(true)
	defer m.isRestarting.Store(false)
	if set.Primary == m.self {
		m.awaitStandbys(ctx, set)
	}
	return client.Restart(ctx, set.Find(m.self))
}

func (m *replicator) awaitStandbys(ctx context.Context, set api.ReplicaSet) {
	ctx, cancel := context.WithTimeout(ctx, standbyWait)
	defer cancel()
	for tick.Sleep(ctx, time.Second/2) { // also at first, because they look at the same moment as this server
		reports := m.opts.Gather(ctx, api.Brief())
		if !slices.ContainsFunc(set.ListNodes(), func(node string) bool {
			return node != m.self && reports[node].Replica != nil && reports[node].Replica.IsOutdated
		}) {
			return
		}
	}
}
