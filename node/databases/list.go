package databases

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func (m *instances) describe(ctx context.Context, r record) api.Database {
	d := m.backups.describeBackups(ctx, r)
	d.Stage = m.findStage(r)
	d.Former = append([]api.DatabaseCopy{}, d.Former...)
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	switch {
	case r.isIncomplete():
		d.State = api.DatabaseIncomplete
	case !m.hasServer(r):
		d.State, d.IsForeign = api.DatabaseLost, r.Cluster != m.config.State().ID
	default:
		found, err := m.servers.ask(ctx, r.Node, peerInspect, newJob(r.DatabaseID, io.Discard))
		d.State, d.Bytes = api.DatabaseUp, found.Bytes
		if err != nil {
			d.State = api.DatabaseDown
		}
	}
	return d
}

func (m *instances) list(ctx context.Context, _ api.Request, _ api.None) ([]api.Database, error) {
	ctx, cancel := context.WithTimeout(ctx, 4*inspectTimeout)
	defer cancel()
	records := m.listRecords()
	all := make([]api.Database, len(records))
	gather := sync.OnceValue(func() map[string]api.LocalStatus { return m.opts.Gather(ctx, api.Brief()) })
	var group errgroup.Group
	group.SetLimit(maxOperations / 4)
	for i, r := range records {
		group.Go(func() error {
			all[i] = m.describe(ctx, r)
			set := m.findSetOf(r)
			if set.Name != "" && m.hasServer(r) {
				all[i].Replication = m.replicator.describeSet(set, r.ReplicationName(), gather())
			}
			return nil
		})
	}
	err := group.Wait()
	slices.SortFunc(all, func(a, b api.Database) int { return cmp.Compare(a.App, b.App) })
	return all, err
}

func (m *instances) inspectHere(ctx context.Context, j job) (result api.DatabaseResult, err error) {
	r, err := m.findRecord(j.DatabaseID)
	if err != nil {
		return result, err
	}
	if !m.hasFolder(r) { // an instance may go on answering from its memory
		return result, fmt.Errorf("the data folder %s is missing", r.Folder())
	}
	if r.Engine == spec.Postgres && m.replicator.cannotCommit.Load() {
		return result, fmt.Errorf("PostgreSQL on %s cannot commit", m.self)
	}
	usage, err := m.open(r).Inspect(ctx)
	if usage.IsStandby {
		return result, fmt.Errorf("%s has only a standby of %s", m.self, r.App)
	}
	result.Bytes = usage.Bytes
	return result, err
}
