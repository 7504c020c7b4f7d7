package databases

import (
	"context"
	"slices"

	"meshnode/node/databases/replicas"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func (m *replicator) getReplicaSet(ctx context.Context, _ job) (api.DatabaseResult, error) {
	err := m.config.CatchUp(ctx)
	return api.DatabaseResult{Replicas: m.findReplicaSet()}, err
}

// saveReplicaSet first points all records at the primary, so that none names a server that is no member afterwards.
func (m *replicator) saveReplicaSet(ctx context.Context, j job) (result api.DatabaseResult, _ error) {
	next := j.Replicas
	_, err := m.updateReplicaSet(ctx, next, func(set *api.ReplicaSet) {
		if set.Name != "" && len(next.Members) > 0 && !next.Has(set.Primary) {
			set.Primary, set.Timeline = next.Primary, 0
		}
	})
	for _, r := range m.listRecords() {
		if err == nil && r.Engine == spec.Postgres {
			_, err = m.updateRecord(ctx, r, func(*record) error { return nil })
		}
	}
	if err != nil {
		return result, err
	}
	result.Replicas, err = m.updateReplicaSet(ctx, next, func(set *api.ReplicaSet) {
		if set.Name == "" {
			*set = next
		}
		set.Members, set.Revision = next.Members, set.Revision+1
		if len(set.Members) == 0 {
			*set = api.ReplicaSet{}
		}
	})
	for _, r := range m.listRecords() {
		if m.hasServer(r) {
			_ = m.syncService(ctx, r) // or its server does it
		}
	}
	return result, err
}

// updateReplicaSet fails if an operator has changed the set since known was read.
func (m *replicator) updateReplicaSet(ctx context.Context, known api.ReplicaSet, edit func(*api.ReplicaSet)) (api.ReplicaSet, error) {
	return m.replicaSetRecord().Update(ctx, func(set *api.ReplicaSet) error {
		if set.Cluster != m.config.State().ID {
			*set = api.ReplicaSet{}
		}
		isSame := set.Revision == known.Revision && (set.Name == known.Name || set.Name == "")
		edit(set)
		lacksPrimary := set.Name != "" && !set.Has(set.Primary)
		if !isSame || lacksPrimary {
			return api.Errorf(api.CodeConflict, "repeat the command", "the replicas have changed meanwhile")
		}
		return nil
	})
}

// adoptReplicaSet takes over the set of a restored snapshot, if node was a member and any member still runs.
func (m *replicator) adoptReplicaSet(ctx context.Context, j job, node string) bool {
	set, _ := m.replicaSetRecord().Load(m.config.State()) // the database's record has just been read
	if !set.Has(node) || set.Cluster == m.config.State().ID {
		return false
	}
	for _, member := range set.ListNodes() {
		if m.servers.isUp(member) && m.runAt(ctx, member, peerAdopt, j) == nil {
			return m.config.CatchUp(ctx) == nil
		}
	}
	return false
}

// adoptHere fails unless the recorded member runs on this server, which may only have the same name.
func (m *replicator) adoptHere(ctx context.Context, _ job) (none api.DatabaseResult, _ error) {
	_, err := m.replicaSetRecord().Update(ctx, func(set *api.ReplicaSet) error {
		client, err := replicas.NewClient(*set, m.self)
		if err != nil {
			return err
		}
		_, err = client.Inspect(ctx, set.Find(m.self))
		set.Cluster, set.Primary = m.config.State().ID, m.self // until a primary reports
		for _, member := range set.Members {
			if err == nil && m.servers.isUp(member.Node) && client.RunsPrimary(ctx, member) {
				set.Primary = member.Node
			}
		}
		return err
	})
	return none, err
}

// describe returns nil if there is no replica set.
func (m *replicator) describe(reports map[string]api.LocalStatus) *api.Replication {
	return m.describeSet(m.findReplicaSet(), "", reports)
}

func (m *replicator) describeSet(set api.ReplicaSet, app string, reports map[string]api.LocalStatus) *api.Replication {
	state := replicas.Summarize(set, app, reports)
	if state == nil || state.Survives {
		return state
	}
	for i, member := range state.Members {
		if !slices.Contains(m.servers.listNames(), member.Node) {
			state.Members[i].Problem = "the node has left the cluster"
		}
	}
	return state
}
