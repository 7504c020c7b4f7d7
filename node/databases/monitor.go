package databases

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"time"

	"meshnode/node/databases/engine"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
	"meshnode/store/spec"
	"meshnode/store/tick"
)

const checkInterval = 10 * time.Second

// watch checks this server's databases and backups until ctx ends.
func (m *instances) watch(ctx context.Context) {
	for tick.Sleep(ctx, tick.Until(checkInterval)) {
		found := append(m.checkMemberDisk(), m.archiver.listFindings()...)
		shares := m.shareInstance(ctx)
		for _, r := range m.listRecords() {
			found = slices.Concat(found, m.checkDatabase(ctx, r, shares), m.backups.checkFile(r))
		}
		if len(*m.findings.Swap(&found)) != len(found) {
			m.opts.OnChange()
		}
	}
}

// pollPostgres calls check every second while this server has a PostgreSQL, until ctx ends.
func (m *instances) pollPostgres(ctx context.Context, check func(context.Context)) {
	for pause := time.Second; tick.Sleep(ctx, tick.Until(pause)); {
		pause = checkInterval
		if m.engines.HasFolder(postgresInstance()) {
			pause = time.Second
			check(ctx)
		}
	}
}

func postgresInstance() api.Database {
	return api.Database{DatabaseID: spec.DatabaseID{Engine: spec.Postgres}}
}

// removeLeftovers frees the space of the work that a killed node has left.
func (m *instances) removeLeftovers(ctx context.Context) {
	if m.changing.Acquire(ctx, 1) != nil {
		return
	}
	defer m.changing.Release(1)
	if m.backups.storing.Acquire(ctx, 1) != nil {
		return
	}
	defer m.backups.storing.Release(1)
	if m.backups.recovering.Acquire(ctx, 1) != nil {
		return
	}
	defer m.backups.recovering.Release(1)
	for _, pattern := range []string{engine.ScratchPattern, "*/.*.dump*"} {
		paths, _ := filepath.Glob(filepath.Join(m.opts.Folder, pattern))
		for _, path := range paths {
			_ = os.RemoveAll(path) // tried again at the next start
		}
	}
}

// repair finishes or undoes an interrupted operation. The caller holds m.changing.
func (m *instances) repair(ctx context.Context, id spec.DatabaseID) {
	ctx, cancel := context.WithTimeout(ctx, checkInterval)
	defer cancel()
	// A write, so that a commit which is still on its way fails.
	r, err := databaseRecord(m.store(), id).Update(ctx, func(*record) error { return nil })
	r.followPrimary(m.findReplicaSet())
	if err == nil && m.isHere(r) {
		err = m.syncService(ctx, r)
	}
	usage, _ := m.open(r).Inspect(ctx) // one that does not answer stays as it is
	if err == nil && m.isHere(r) && usage.IsFrozen {
		err = m.open(r).Thaw(ctx)
	}
	if err != nil {
		m.opts.Logger.Debug("cannot resume a database yet", "app", r.App, "err", err)
	}
}

func (m *instances) checkDatabase(ctx context.Context, r record, shares []share) []api.Warning {
	if !m.isHere(r) {
		err := m.retireLeftover(ctx, r)
		if err != nil {
			m.opts.Logger.Debug("cannot retire the previous data yet", "app", r.App, "err", err)
		}
		return nil
	}
	if len(m.listServers(r)) == 1 && !m.hasFolder(r) {
		restore := api.FormatDatabaseCommand("restore", r.DatabaseID)
		return []api.Warning{findings.DatabaseFolder.New(findings.App(r.App, r.Node), r.Folder(), restore)}
	}
	own := share{record: r}
	if r.Engine == spec.Redis {
		own.Usage = m.inspect(ctx, r)
		shares = []share{own}
	}
	if r.Engine == spec.Redis && !m.hasSentinels(r) && !r.isPreviewRedis() {
		m.restartUpdatedRedis(ctx, own)
	}
	for _, s := range shares {
		if s.Name == r.Name {
			own = s
		}
	}
	if (own.IsFrozen || !m.hasService(r)) && m.changing.TryAcquire(1) {
		m.repair(ctx, r.DatabaseID)
		m.changing.Release(1)
	}
	if r.Preview != "" { // the findings of production's database say what concerns the instance
		return nil
	}
	free, total, err := measureDisk(r.Folder())
	if err != nil || (r.Engine == spec.Postgres && len(m.listServers(r)) > 1) {
		free = total // the checks of the folder and of each member's disk report that
	}
	return judgeShare(own, append(shares, own), free, total)
}

// inspect returns the zero value for a database that is down, which its service's check reports.
func (m *instances) inspect(ctx context.Context, r record) engine.Usage {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	usage, _ := m.open(r).Inspect(ctx)
	return usage
}
