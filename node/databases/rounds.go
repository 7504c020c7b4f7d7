package databases

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"meshnode/node/copies"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
	"meshnode/store/tick"
)

const (
	backupHour    = 3 // by the leader's clock and time zone
	retryInterval = time.Hour
	backupTimeout = 6 * time.Hour
	maxBackupAge  = 25*time.Hour + backupTimeout
)

var errBackupTimeout = errors.New("it has taken more than six hours")

// backups takes, tries, copies and prunes backups, on the servers and in the bucket.
type backups struct {
	*records
	storing    *semaphore.Weighted // held while this server writes or tries a backup
	round      *semaphore.Weighted // held while this server leads the backups of several databases
	recovering *semaphore.Weighted // held while this server has a scratch instance with an archive
	places     copies.Places
}

func findLastNight(now time.Time) time.Time {
	night := time.Date(now.Year(), now.Month(), now.Day(), backupHour, 0, 0, 0, now.Location())
	if night.After(now) {
		return night.AddDate(0, 0, -1)
	}
	return night
}

// isBeforeNight also holds for a time in the future, because a wrong clock must not end the backups.
func isBeforeNight(t, now time.Time) bool { return t.Before(findLastNight(now)) || isInFuture(t, now) }

// lead keeps the archive's hourly work apart from the nights, which may take hours.
func (m *backups) lead(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { m.runNightly(ctx) })
	for pause := time.Minute; tick.Sleep(ctx, pause); pause = time.Hour {
		err := m.tendArchive(ctx)
		if err != nil && ctx.Err() == nil {
			m.opts.Logger.Warn("the upkeep of the archive has failed", "err", err)
		}
	}
}

func (m *backups) runNightly(ctx context.Context) {
	var pausedAt time.Time
	for tick.Sleep(ctx, tick.Until(time.Minute)) {
		now := m.now()
		if now.Sub(pausedAt).Abs() < retryInterval && !pausedAt.Before(findLastNight(now)) {
			continue
		}
		err := m.takeDueBackups(ctx)
		if err != nil && ctx.Err() == nil {
			m.opts.Logger.Warn("a nightly backup has failed", "err", err)
			pausedAt = m.now()
		}
	}
}

// takeDueBackups also replaces the copies that a lost server has taken with it.
func (m *backups) takeDueBackups(ctx context.Context) error {
	j := newJob(spec.DatabaseID{}, io.Discard)
	j.Kind = api.BackupNightly
	err := m.backUpAll(ctx, j, func(r record) bool {
		last := r.findLastBackup()
		if r.Problem != "" || isBeforeNight(cmp.Or(last.Time, r.Created), m.now()) {
			return true
		}
		return last.Name != "" && len(m.listHolders(last)) == 0
	})
	for _, r := range m.listBackedUp() {
		for i, c := range r.ListBackups() {
			isNewest := i == 0 || c.Name == findFirst(r.Backups).Name
			isHeld := c.HeldNights > 0 || c.Kind == api.BackupManual
			if m.hasServer(r) && (isNewest || isHeld) {
				err = errors.Join(err, m.addSecondCopy(ctx, r, c))
			}
		}
	}
	return err
}

// backUpOnRequest backs up one database after a change of it. Without a project, it does all that a night does.
func (m *backups) backUpOnRequest(ctx context.Context, j job) (api.DatabaseResult, error) {
	if j.Project == "" {
		return m.backUpProject(ctx, j)
	}
	j.Kind = api.BackupRepair
	return m.withRecord(m.backUp)(ctx, j)
}

// backUpProject takes an operator's backup of the databases that match the request.
func (m *backups) backUpProject(ctx context.Context, j job) (api.DatabaseResult, error) {
	_ = m.config.CatchUp(ctx) // the backup fails without a majority
	j.Kind = api.BackupManual
	matches := func(r record) bool {
		return cmp.Or(j.Project, r.Project) == r.Project && cmp.Or(j.Engine, r.Engine) == r.Engine
	}
	err := m.backUpAll(ctx, j, matches)
	proofErr := m.tryArchives(ctx, j.Err, func(r record) bool { return matches(r) && (r.Proof.Time.IsZero() || r.Proof.Problem != "") })
	if proofErr != nil { // the backups that were asked for are not in doubt
		j.report("warning: a trial could not restore a moment: %s", summarize(proofErr))
	}
	return api.DatabaseResult{}, err
}

// backUpAll takes the backups that are due, and then the off-site one.
func (m *backups) backUpAll(ctx context.Context, j job, isDue func(record) bool) error {
	err := m.round.Acquire(ctx, 1)
	if err != nil {
		return err
	}
	defer m.round.Release(1)
	hasNew := j.Kind == api.BackupManual
	for _, r := range m.listBackedUp() {
		if r.isIncomplete() || !isDue(r) {
			continue
		}
		failure := m.backUp(ctx, j, r)
		err = errors.Join(err, failure)
		if failure == nil || errors.Is(failure, errUnproven) {
			hasNew = true
		}
	}
	site, loadErr := m.loadOffSite()
	mayBeComplete := !slices.ContainsFunc(m.servers.listNames(), func(node string) bool { return !m.servers.isUp(node) }) &&
		!slices.ContainsFunc(m.listBackedUp(), func(r record) bool { return !r.isIncomplete() && r.isOutdated(m.now()) })
	isRetryDue := site.Problem != "" && mayBeComplete
	isSetDue := hasNew || isRetryDue ||
		isBeforeNight(site.Uploaded, m.now()) || site.KeyHash != m.hashKey()
	if site.URL != "" && (isSetDue || m.isMissingOffSite(site)) {
		err = errors.Join(err, m.backUpOffSite(ctx, j, site))
	}
	return errors.Join(err, loadErr)
}

// isMissingOffSite reports whether no set has one of production's databases. Without its record, the bucket's archive of it is of no use.
func (m *backups) isMissingOffSite(site offSite) bool {
	return site.Problem == "" && m.config.State().Apps.Len() > 0 && slices.ContainsFunc(m.listBackedUp(), func(r record) bool {
		all := r.ListBackups()
		isStage := m.config.State().Sources[r.Project].Stage != ""
		isOffSite := slices.ContainsFunc(all, func(c api.DatabaseCopy) bool { return c.OffSite != "" })
		isOnlyOnSite := len(all) > 0 && !isOffSite
		return m.hasServer(r) && !isStage && isOnlyOnSite
	})
}

// isOutdated reports whether the last backup is not what the last night, or a later attempt, should have made.
func (r record) isOutdated(now time.Time) bool {
	return r.Problem != "" || isBeforeNight(r.findLastBackup().Time, now)
}

var errUnproven = errors.New("it is kept, but unproven")

// backUp leaves a dump on two servers. A test restore that fails is repeated on the other servers, which may have more room or
// newer programs.
func (m *backups) backUp(ctx context.Context, j job, r record) error {
	limited, cancel := context.WithTimeoutCause(ctx, backupTimeout, errBackupTimeout)
	defer cancel()
	kind := j.Kind
	j = newJob(r.DatabaseID, j.Err)
	j.Kind = kind
	err := m.storeOnAnyServer(limited, j, r)
	if err != nil {
		_, _ = m.updateRecord(ctx, r, func(current *record) error { // otherwise its age is reported
			current.Problem = summarize(err)
			return nil
		})
		return fmt.Errorf("the backup of %s has failed: %s", r.App, summarize(err))
	}
	r, err = m.fetchRecord(ctx, r.DatabaseID)
	if err != nil {
		return err
	}
	taken := r.findLastBackup()
	err = m.addSecondCopy(limited, r, taken)
	if err != nil {
		j.report("warning: %s", summarize(err))
	}
	for _, node := range m.rankServers(r) {
		if taken.Reason == "" {
			return m.config.CatchUp(ctx)
		}
		if node != taken.Node && m.runAt(limited, node, peerProve, j.withCopy(taken.Name)) == nil {
			return m.config.CatchUp(ctx)
		}
	}
	return errors.Join(fmt.Errorf("the backup %s of %s: %w: %s", taken.Name, r.App, errUnproven, taken.Reason), m.config.CatchUp(ctx))
}

// rankServers returns the servers that are up, the database's own last.
func (m *backups) rankServers(r record) []string {
	others := slices.DeleteFunc(m.servers.listNames(), func(node string) bool { return node == r.Node || !m.servers.isUp(node) })
	slices.Sort(others)
	return append(others, r.Node)
}

// storeOnAnyServer asks one server after the other, because one may be full or lack the programs.
func (m *backups) storeOnAnyServer(ctx context.Context, j job, r record) (err error) {
	var first error
	for _, node := range m.rankServers(r) {
		err = m.runAt(ctx, node, peerStore, j)
		switch {
		case err == nil && first != nil:
			j.report("warning: the usual server has not taken it: %s", summarize(first))
			return nil
		case err == nil:
			return nil
		case api.CodeOf(err) != api.CodeNotFound:
			first = cmp.Or(first, err)
		}
	}
	return cmp.Or(first, err)
}

// addSecondCopy does nothing unless exactly one server of the cluster has the backup, and is up.
func (m *backups) addSecondCopy(ctx context.Context, r record, c api.DatabaseCopy) (err error) {
	holders := m.listHolders(c)
	if len(holders) != 1 || !m.servers.isUp(holders[0]) {
		return nil
	}
	for _, node := range m.rankServers(r) {
		if node == holders[0] || !m.canReach(node) {
			continue
		}
		err = m.runAt(ctx, node, peerCopy, newJob(r.DatabaseID, io.Discard).withCopy(c.Name))
		if err == nil {
			return nil
		}
	}
	if err != nil {
		return fmt.Errorf("only %s has the backup %s of %s: %s", holders[0], c.Name, r.App, summarize(err))
	}
	return nil
}
