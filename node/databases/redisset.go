package databases

import (
	"context"

	"meshnode/node/databases/sentinel"
	"meshnode/node/portable/api"
)

// Each Redis has its replica set in its own record.

// getRedisSet returns the whole database, because the members' files need its password.
func (m *replicator) getRedisSet(ctx context.Context, j job) (api.DatabaseResult, error) {
	r, err := m.fetchRecord(ctx, j.DatabaseID)
	r.Replicas = m.findSetOf(r)
	return r.DatabaseResult, err
}

// saveRedisSet fails if an operator has changed the set, or moved the database, since the request's set was read.
func (m *replicator) saveRedisSet(ctx context.Context, j job) (api.DatabaseResult, error) {
	r, err := m.fetchRecord(ctx, j.DatabaseID)
	if err != nil {
		return api.DatabaseResult{}, err
	}
	next := j.Replicas
	r, err = m.updateRecord(ctx, r, func(current *record) error {
		known := m.findSetOf(*current)
		hasMoved := next.Name != known.Name && next.Primary != current.Node
		if next.Revision != known.Revision || hasMoved {
			return api.Errorf(api.CodeConflict, "repeat the command", "the replicas have changed meanwhile")
		}
		current.Node, current.Replicas = next.Primary, next
		current.Replicas.Revision++
		if len(next.Members) == 0 {
			current.Replicas = api.ReplicaSet{}
		}
		return nil
	})
	if err != nil {
		return api.DatabaseResult{}, err
	}
	_ = m.syncService(ctx, r) // or its server does it
	return r.DatabaseResult, nil
}

// adoptRedisSet takes over the set of a restored snapshot if its Sentinels still run, and returns the record as it is then.
func (m *replicator) adoptRedisSet(ctx context.Context, j job, r record) record {
	if r.Replicas.Cluster == m.config.State().ID {
		return r
	}
	for _, node := range r.Replicas.ListNodes() {
		if m.servers.isUp(node) && m.runAt(ctx, node, peerAdoptRedis, j) == nil {
			adopted, err := m.fetchRecord(ctx, r.DatabaseID)
			if err == nil {
				return adopted
			}
		}
	}
	return r
}

func (m *replicator) adoptRedisHere(ctx context.Context, _ job, r record) error {
	client, err := sentinel.NewClient(r.DatabaseResult, m.self)
	if err != nil {
		return err
	}
	defer client.Close()
	primary, epoch := sentinel.Facts{Views: client.AskSentinels(ctx)}.FindPrimary()
	if primary == "" {
		return api.Errorf(api.CodeUnavailable, "", "the Sentinels of %s do not answer", r.App)
	}
	_, err = m.updateRecord(ctx, r, func(current *record) error {
		set := &current.Replicas
		current.Node, set.Primary, set.Timeline, set.Cluster = primary, primary, epoch, m.config.State().ID
		return nil
	})
	return err
}

// describeRedis returns the state of each replicated Redis.
func (m *replicator) describeRedis(reports map[string]api.LocalStatus) (all []*api.Replication) {
	for _, r := range m.listReplicatedRedis() {
		all = append(all, m.describeSet(r.Replicas, r.App, reports))
	}
	return all
}

// reportRedis returns what this server's members have last seen, by app.
func (m *replicator) reportRedis() map[string]api.LocalReplica {
	reports := make(map[string]api.LocalReplica)
	for _, member := range m.listRedisMembers() {
		reports[member.database.App] = *member.report.Load()
	}
	return reports
}
