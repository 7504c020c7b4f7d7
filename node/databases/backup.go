package databases

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"meshnode/node/databases/engine"
	"meshnode/node/host/pipe"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// This file has what a server does with the backups on its own disk.

const nameFormat = "2006-01-02T150405Z"

// withLock adapts an action that writes or tries a backup here.
func (m *backups) withLock(do func(context.Context, job, record) error) action {
	return func(ctx context.Context, j job) (api.DatabaseResult, error) {
		return m.runLocked(ctx, ctx, m.storing, j, do)
	}
}

func (m *backups) locateFile(r record, name string) string {
	return engine.CopyPath(m.opts.Folder, r.Database, name)
}

// runWithRoom cancels do before it fills the disk.
func (m *backups) runWithRoom(ctx context.Context, do func(context.Context) error) error {
	return runGuarded(ctx, func() error { return m.checkRoom(m.opts.Folder) }, do)
}

// storeBackup lists the dump before its test restore, so that nothing discards it afterwards.
func (m *backups) storeBackup(ctx context.Context, j job, r record) error {
	if !m.engines.IsInstalled(r.Engine) {
		return api.Errorf(api.CodeNotFound, "", "%v on %s", engine.ErrNotInstalled, m.self)
	}
	m.removeUnlisted(r)
	m.makeRoom(ctx, j, r)
	backup := api.DatabaseCopy{Time: nextTime(r.ListBackups(), m.now()), Node: m.self, Kind: j.Kind}
	backup.Name = backup.Time.Format(nameFormat)
	sum, counter := sha256.New(), j.newProgress("dumping "+r.App)
	err := m.runWithRoom(ctx, func(ctx context.Context) error {
		return engine.WriteFile(m.locateFile(r, backup.Name), func(file io.Writer) error {
			return m.sourceAt(r.Node, peerDump, j)(ctx, io.MultiWriter(file, sum, counter))
		})
	})
	if err != nil {
		return err
	}
	backup.Bytes, backup.SHA256 = counter.bytes, fmt.Sprintf("%x", sum.Sum(nil))
	r, err = m.updateRecord(ctx, r, func(current *record) error {
		current.addBackup(backup)
		return nil
	})
	if err != nil {
		return err
	}
	_ = m.proveBackup(ctx, j.withCopy(backup.Name), r) // after a failure, the backup stays listed as unproven
	return nil
}

// makeRoom keeps nights whose test restore fails from filling a disk. The newest of them stays.
func (m *backups) makeRoom(ctx context.Context, j job, r record) {
	free, total, _ := measureDisk(m.opts.Folder) // the dump reports an unusable folder
	if !isLowDisk(free, total) || len(r.Unproven) < 2 {
		return
	}
	var expired []api.DatabaseCopy
	_, err := m.updateRecord(ctx, r, func(current *record) error {
		expired = current.expireUnproven(m.self)
		return nil
	})
	if err == nil {
		m.pruneBackups(ctx, j, expired)
	}
}

// proveBackup tries a listed backup, records the result, and only then prunes others.
func (m *backups) proveBackup(ctx context.Context, j job, r record) error {
	if !m.engines.IsInstalled(r.Engine) {
		return engine.ErrNotInstalled
	}
	sources, err := m.listSources(j, r)
	if err != nil {
		return err
	}
	failure := m.tryDump(ctx, j, r, readFirst(sources))
	if failure != nil {
		failure = fmt.Errorf("its trial restore on %s: %w", m.self, failure)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute) // a test restore that was cut off has failed too
	defer cancel()
	var expired []api.DatabaseCopy
	r, err = m.updateRecord(ctx, r, func(current *record) error {
		current.recordProof(j.Copy, failure)
		expired = current.expireBackups(m.now())
		return nil
	})
	if err != nil {
		return cmp.Or(failure, err)
	}
	if failure == nil {
		backup, _ := findCopy(r.Backups, j.Copy)
		j.report("%s: the backup %s is on %s, and has passed a trial restore", r.App, backup.Name, backup.Node)
	}
	m.pruneBackups(ctx, j, expired)
	return failure
}

func (m *backups) tryDump(ctx context.Context, j job, r record, read source) error {
	return m.runWithRoom(ctx, func(ctx context.Context) error {
		return pipe.Run(ctx, read, func(ctx context.Context, dump io.Reader) error {
			return m.open(r).Try(ctx, j.newLoad(io.TeeReader(dump, j.newProgress("trying the dump of "+r.App)), j.isOwnDump()))
		})
	})
}

// tryHere is a restore that changes nothing. The database need not exist.
func (m *backups) tryHere(ctx context.Context, j job) (none api.DatabaseResult, _ error) {
	err := m.makeFolder()
	if err != nil {
		return none, err
	}
	err = m.storing.Acquire(ctx, 1)
	if err != nil {
		return none, err
	}
	defer m.storing.Release(1)
	r, err := m.findRecord(j.DatabaseID)
	if err != nil {
		r, err = newRecord(j.DatabaseID, nil, &spec.Cluster{}, m.now())
	}
	if err != nil {
		return none, err
	}
	sources, err := m.listSources(j, r)
	if err != nil {
		return none, err
	}
	return none, m.tryDump(ctx, j, r, readFirst(sources))
}

// copyBackup fetches a backup from another server, unless that would leave this disk nearly full.
func (m *backups) copyBackup(ctx context.Context, j job, r record) error {
	backup, _ := findCopy(r.ListBackups(), j.Copy)
	sources, err := m.listSources(j, r)
	if err != nil {
		return err
	}
	m.removeUnlisted(r)
	free, total, err := measureDisk(m.opts.Folder)
	if err == nil && backup.Bytes > diskReserve/16 && isLowDisk(free-min(backup.Bytes, free), total) {
		return fmt.Errorf("the disk of %s on %s is too full; free or add space there", m.opts.Folder, m.self)
	}
	err = m.runWithRoom(ctx, func(ctx context.Context) error {
		return engine.WriteFile(m.locateFile(r, backup.Name), func(file io.Writer) error { return readFirst(sources)(ctx, file) })
	})
	if err != nil {
		return err
	}
	_, err = m.updateRecord(ctx, r, func(current *record) error {
		current.editBackups(func(c *api.DatabaseCopy) {
			if c.Name == backup.Name && !slices.Contains(c.ListNodes(), m.self) {
				c.Others = append(slices.DeleteFunc(c.Others, func(node string) bool { return !m.isMember(node) }), m.self)
			}
		})
		return nil
	})
	return err
}

// removeUnlisted frees the files that were pruned while this server was down. A newer unlisted one may be the best that is left.
func (m *backups) removeUnlisted(r record) {
	all := r.ListBackups()
	paths, _ := filepath.Glob(m.locateFile(r, "????-??-??T??????Z")) // the pattern is valid
	unlisted := 0
	for _, path := range slices.Backward(paths) {
		name := strings.TrimSuffix(filepath.Base(path), filepath.Ext(path))
		_, isListed := findCopy(all, name)
		if isListed {
			continue
		}
		unlisted++
		newer := slices.DeleteFunc(slices.Clone(r.Backups), func(c api.DatabaseCopy) bool { return c.Name <= name })
		if unlisted > keptNewest || len(selectFirsts(newer, formatDay, keptDays)) == keptDays {
			_ = os.Remove(path) // tried again with the next backup
		}
	}
}

func (m *backups) hasFile(r record, c api.DatabaseCopy) bool {
	info, err := os.Stat(m.locateFile(r, c.Name))
	return err == nil && uint64(info.Size()) == c.Bytes
}

// listFiles returns, as Backups, those that are on this disk with their size.
func (m *backups) listFiles(ctx context.Context, j job) (result api.DatabaseResult, _ error) {
	limited, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_ = m.config.CatchUp(limited) // without a majority, the last known record will do
	r, err := m.findRecord(j.DatabaseID)
	result.Backups = slices.DeleteFunc(r.ListBackups(), func(c api.DatabaseCopy) bool { return !m.hasFile(r, c) })
	return result, err
}

func (m *backups) pruneBackups(ctx context.Context, j job, backups []api.DatabaseCopy) {
	for _, b := range backups {
		for _, node := range b.ListNodes() {
			if m.isMember(node) && m.runAt(ctx, node, peerPrune, j.withCopy(b.Name).withStreams(nil, io.Discard)) != nil {
				j.report("%s does not answer, and keeps the files of its backups", node)
			}
		}
	}
}

func (m *backups) readBackup(_ context.Context, j job, r record) error {
	backup, _ := findCopy(r.ListBackups(), j.Copy)
	if !m.hasFile(r, backup) {
		return fmt.Errorf("the backup %s is missing or damaged on %s; restore another backup, or a file", j.Copy, m.self)
	}
	return engine.ReadFile(m.locateFile(r, j.Copy), j.Out)
}

// pruneBackup removes one file, or without a name all that the database has here.
func (m *backups) pruneBackup(_ context.Context, j job, r record) error {
	path := m.locateFile(r, j.Copy)
	if j.Copy == "" {
		path = filepath.Dir(path)
	}
	return os.RemoveAll(path)
}
