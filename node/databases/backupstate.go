package databases

import (
	"cmp"
	"context"
	"io"
	"slices"
	"sync"
	"time"

	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
)

// shrunkNights is for how long a dump that has shrunk is a finding.
const shrunkNights = 3

// describeBackups returns a database with the copies that its servers confirm now.
func (m *backups) describeBackups(ctx context.Context, r record) api.Database {
	files := m.askForFiles(ctx, r)
	site, _ := m.loadOffSite()                                      // status reports an unreadable one
	hasBucket := site.URL != "" || r.Cluster != m.config.State().ID // the restore of a snapshot names one
	describe := func(copies []api.DatabaseCopy) []api.DatabaseCopy {
		shown := []api.DatabaseCopy{}
		for _, c := range copies {
			if !hasBucket {
				c.OffSite = ""
			}
			holders, mayReturn := findHolders(c, files, m.isMember)
			c.IsAway, c.Others = len(holders) == 0 && c.OffSite == "", nil
			if len(holders) > 0 {
				c.Node, c.Others = holders[0], holders[1:]
			} else if !mayReturn {
				c.Node = ""
			}
			if !c.IsAway || mayReturn {
				shown = append(shown, c)
			}
		}
		return shown
	}
	d := r.Database
	d.Backups, d.Unproven = describe(d.Backups), describe(d.Unproven)
	return d
}

// findHolders returns the servers that have confirmed a backup, and whether one that has not answered may have it.
func findHolders(c api.DatabaseCopy, files map[string][]api.DatabaseCopy, isMember func(string) bool) (holders []string, mayReturn bool) {
	for _, node := range c.ListNodes() {
		present, hasAnswered := files[node]
		_, hasFile := findCopy(present, c.Name)
		if hasFile {
			holders = append(holders, node)
		}
		if !mayReturn && !hasAnswered {
			mayReturn = isMember(node)
		}
	}
	return holders, mayReturn
}

// askForFiles returns the backups of each server that answers. An older one is believed to have them all.
func (m *backups) askForFiles(ctx context.Context, r record) map[string][]api.DatabaseCopy {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	var nodes []string
	for _, c := range r.ListBackups() {
		nodes = append(nodes, c.ListNodes()...)
	}
	files := make(map[string][]api.DatabaseCopy)
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, node := range slices.Compact(slices.Sorted(slices.Values(nodes))) {
		if !m.canReach(node) {
			continue
		}
		wg.Go(func() {
			found, err := m.servers.ask(ctx, node, peerListFiles, newJob(r.DatabaseID, io.Discard))
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				files[node] = found.Backups
			}
		})
	}
	wg.Wait()
	return files
}

// checkFile reports this server's copy of the last backup, if it is missing.
func (m *backups) checkFile(r record) []api.Warning {
	last := r.findLastBackup()
	if !m.hasServer(r) || !slices.Contains(last.ListNodes(), m.self) || m.hasFile(r, last) {
		return nil
	}
	return []api.Warning{findings.BackupDamaged.New(findings.App(r.App, m.self))}
}

func (m *backups) listFindings(now time.Time) (found []api.Warning) {
	all := slices.DeleteFunc(m.listBackedUp(), record.isIncomplete)
	for _, r := range all {
		found = slices.Concat(found, m.judgeLastBackup(r, now), judgeSize(r))
		if r.Proof.Problem != "" && m.hasServer(r) {
			found = append(found, findings.ArchiveUnproven.New(findings.App(r.App), r.Proof.Problem))
		}
	}
	site, err := m.loadOffSite()
	switch {
	case err != nil || site.Problem != "":
		found = append(found, findings.OffSiteFailed.New(findings.About{}, site.Problem+summarize(err)))
	case site.URL == "" && len(all) > 0:
		found = append(found, findings.NoOffSite.New(findings.About{}))
	case site.URL != "" && now.Sub(site.Uploaded) > maxBackupAge+backupTimeout && m.config.State().Apps.Len() > 0:
		found = append(found, findings.OffSiteFailed.New(findings.About{}, "there was none since "+site.Uploaded.Format(time.DateOnly)))
	}
	return found
}

func (m *backups) judgeLastBackup(r record, now time.Time) []api.Warning {
	about := findings.App(r.App)
	last := r.findLastBackup()
	holders := m.listHolders(last)
	since := cmp.Or(last.Time, r.Created)
	var found api.Warning
	switch {
	case !m.hasServer(r):
		found = findings.DatabaseLost.New(about, r.Node, api.FormatDatabaseCommand("restore", r.DatabaseID))
	case r.Problem != "":
		found = findings.BackupFailed.New(about, r.Problem)
	case now.Sub(since) > maxBackupAge:
		found = findings.BackupOld.New(about, since.Format(time.DateOnly))
	case last.Name == "", last.Reason == proofIsOpen && now.Sub(last.Time) < backupTimeout:
		return nil
	case len(holders) == 0:
		found = findings.BackupDamaged.New(findings.App(r.App, last.Node))
	case last.Reason != "":
		found = findings.BackupUnproven.New(about, last.Reason)
	case m.isOnlyBeside(r, holders) && now.Sub(since) > time.Minute:
		found = findings.BackupBeside.New(about)
	default:
		return nil
	}
	return []api.Warning{found}
}

// isOnlyBeside reports whether the database's one server alone holds a backup, although the cluster has others.
func (m *backups) isOnlyBeside(r record, holders []string) bool {
	return slices.Equal(m.listServers(r), holders) && len(holders) == 1 && len(m.servers.listNames()) > 1
}

// judgeSize reports a dump that has shrunk, until the data is back or an operator has taken another backup.
func judgeSize(r record) []api.Warning {
	all := r.ListBackups()
	for _, c := range all {
		before, isKept := findCopy(all, c.ShrunkFrom)
		switch {
		case isKept && before.HeldNights > heldNights-shrunkNights && all[0].Bytes <= before.Bytes/2:
			return []api.Warning{findings.BackupShrunk.New(findings.App(r.App), formatBytes(before.Bytes), formatBytes(all[0].Bytes),
				api.FormatDatabaseCommand("restore", r.DatabaseID), before.Name)}
		case c.Kind == api.BackupManual:
			return nil
		}
	}
	return nil
}

func (m *backups) listOnlyCopies() map[string]string {
	servers := make(map[string]string)
	for _, r := range m.listBackedUp() {
		last := r.findLastBackup()
		holders := m.listHolders(last)
		if len(holders) == 1 && last.OffSite == "" {
			servers[r.App] = holders[0]
		}
	}
	return servers
}

// listHolders returns the servers with a backup that are still in the cluster, up or down.
func (m *backups) listHolders(c api.DatabaseCopy) []string {
	return slices.DeleteFunc(c.ListNodes(), func(node string) bool { return !m.isMember(node) })
}
