package databases

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"meshnode/node/api"
	"meshnode/node/api/findings"
	"meshnode/node/databases/engine"
	"meshnode/node/host/stat"
	"meshnode/store/spec"
	"meshnode/store/tick"
)

const (
	checkInterval = 10 * time.Second
	backupHour    = 3 // by the leader's clock and time zone
	retryInterval = time.Hour
	maxBackupAge  = 25*time.Hour + backupTimeout
	// A disk counts as nearly full below a tenth of its size, within these limits.
	minLowDisk, maxLowDisk = 2 * diskReserve, 10 << 30
)

// Run watches this server's databases, and takes the nightly backups while it leads, until ctx ends.
func (m *Manager) Run(ctx context.Context) {
	m.removeLeftovers(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { m.backUpNightly(ctx) })
	wg.Go(func() { m.pollAsMember(ctx, m.checkReplica) })
	wg.Go(func() { m.pollAsMember(ctx, m.keepPrimaryReachable) })
	for sleep(ctx, tick.Until(checkInterval)) {
		var found []api.Warning
		records := m.listRecords()
		for _, r := range records {
			found = slices.Concat(found, m.checkDatabase(ctx, r), m.checkBackupFile(r))
		}
		if len(*m.findings.Swap(&found)) != len(found) {
			m.opts.OnChange()
		}
	}
}

// removeLeftovers frees the space of the work that a killed node has left.
func (m *Manager) removeLeftovers(ctx context.Context) {
	if m.changing.Acquire(ctx, 1) != nil {
		return
	}
	defer m.changing.Release(1)
	if m.trying.Acquire(ctx, 1) != nil {
		return
	}
	defer m.trying.Release(1)
	for _, pattern := range []string{engine.ScratchPattern, "*/.*.dump*"} {
		paths, _ := filepath.Glob(filepath.Join(m.opts.Folder, pattern))
		for _, path := range paths {
			_ = os.RemoveAll(path) // tried again at the next start
		}
	}
}

func findLastNight(now time.Time) time.Time {
	night := time.Date(now.Year(), now.Month(), now.Day(), backupHour, 0, 0, 0, now.Location())
	if night.After(now) {
		return night.AddDate(0, 0, -1)
	}
	return night
}

func (m *Manager) backUpNightly(ctx context.Context) {
	for pause := time.Minute; sleep(ctx, tick.Until(pause)); {
		pause = time.Minute
		if m.cluster.Store.Status().LeaderID != m.cluster.ID {
			continue
		}
		now := time.Now()
		err := m.backUpAll(ctx, newJob(spec.DatabaseID{}, io.Discard), func(last time.Time) bool {
			return last.Before(findLastNight(now)) || last.After(now.Add(maxBackupAge)) // a wrong clock must not end the backups
		})
		if err != nil {
			m.opts.Logger.Warn("a nightly backup has failed", "err", err)
			pause = retryInterval
		}
	}
}

// repair finishes or undoes an interrupted operation. The caller holds m.changing.
func (m *Manager) repair(ctx context.Context, id spec.DatabaseID) {
	ctx, cancel := context.WithTimeout(ctx, checkInterval)
	defer cancel()
	// A write, so that a commit which is still on its way fails.
	r, err := update(ctx, m, id.Secret(), func(*record) error { return nil })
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

func (m *Manager) checkDatabase(ctx context.Context, r record) (found []api.Warning) {
	if !m.isHere(r) {
		return nil
	}
	about, restore := findings.App(r.App, r.Node), api.FormatDatabaseCommand("restore", r.DatabaseID)
	if len(m.listServers(r)) == 1 && !stat.MayExist(r.SettingsFile()) {
		return []api.Warning{findings.DatabaseFolder.New(about, r.Folder(), restore)}
	}
	limited, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	u, _ := m.open(r).Inspect(limited) // the service's check reports a database that is down
	if (u.IsFrozen || !m.hasService(r)) && m.changing.TryAcquire(1) {
		m.repair(ctx, r.DatabaseID)
		m.changing.Release(1)
	}
	free, total, err := measureDisk(r.Folder())
	if err == nil && free < min(max(total/10, minLowDisk), maxLowDisk) {
		found = append(found, findings.DatabaseDisk.New(about, formatBytes(free), restore))
	}
	if isNearLimit(u.Connections, u.MaxConnections) {
		found = append(found, findings.DatabaseConnections.New(about, u.Connections, u.MaxConnections,
			api.FormatDatabaseCommand("create", r.DatabaseID), 2*u.MaxConnections))
	}
	if isNearLimit(u.Bytes, u.MaxBytes) {
		found = append(found, findings.DatabaseMemory.New(about, formatBytes(u.Bytes), formatBytes(u.MaxBytes), r.Folder(), r.Unit()))
	}
	return found
}

func isNearLimit(used, limit uint64) bool { return limit > 0 && used >= limit/5*4 }

func (m *Manager) checkBackupFile(r record) []api.Warning {
	if !m.hasServer(r) || len(r.Backups) == 0 || r.Backups[0].Node != m.cluster.Node {
		return nil
	}
	info, err := os.Stat(engine.CopyPath(m.opts.Folder, r.Database, r.Backups[0].Name))
	if err != nil || uint64(info.Size()) != r.Backups[0].Bytes {
		return []api.Warning{findings.BackupDamaged.New(findings.App(r.App, m.cluster.Node))}
	}
	return nil
}

// ListLocalFindings returns what this server has found on its disks and instances.
func (m *Manager) ListLocalFindings() []api.Warning { return *m.findings.Load() }

// ListFindings returns what the records show. Every server finds the same.
func (m *Manager) ListFindings(now time.Time) (found []api.Warning) {
	records := slices.DeleteFunc(m.listRecords(), record.isIncomplete)
	for _, r := range records {
		about := findings.App(r.App)
		switch {
		case !m.hasServer(r):
			found = append(found, findings.DatabaseLost.New(about, r.Node, api.FormatDatabaseCommand("restore", r.DatabaseID)))
		case r.Problem != "":
			found = append(found, findings.BackupFailed.New(about, r.Problem))
		case now.Sub(r.lastBackup()) > maxBackupAge:
			found = append(found, findings.BackupOld.New(about, r.lastBackup().Format(time.DateOnly)))
		case len(r.Backups) == 0:
		case !m.isMember(r.Backups[0].Node):
			found = append(found, findings.BackupDamaged.New(findings.App(r.App, r.Backups[0].Node)))
		case slices.Equal(m.listServers(r), []string{r.Backups[0].Node}) && len(m.cluster.PermanentNames()) > 1:
			found = append(found, findings.BackupBeside.New(about, api.FormatDatabaseCommand("create", r.DatabaseID)))
		}
	}
	site, err := m.loadOffSite()
	switch {
	case err != nil || site.Problem != "":
		found = append(found, findings.OffSiteFailed.New(findings.About{}, site.Problem+summarize(err)))
	case site.URL == "" && len(records) > 0:
		found = append(found, findings.NoOffSite.New(findings.About{}))
	case site.URL != "" && now.Sub(site.Uploaded) > maxBackupAge+backupTimeout && m.cluster.State().Apps.Len() > 0:
		found = append(found, findings.OffSiteFailed.New(findings.About{}, "there was none since "+site.Uploaded.Format(time.DateOnly)))
	}
	return found
}
