package databases

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"meshnode/node/api"
	"meshnode/node/databases/engine"
	"meshnode/store/spec"
)

const maxFormer = 50

// source writes one dump.
type source = func(context.Context, io.Writer) error

func findCopy(copies []api.DatabaseCopy, name string) (api.DatabaseCopy, bool) {
	for _, c := range copies {
		if c.Name == name {
			return c, true
		}
	}
	return api.DatabaseCopy{}, false
}

func (m *Manager) sourceAt(node, action string, j job) source {
	return func(ctx context.Context, to io.Writer) error {
		return m.runAt(ctx, node, action, j.withStreams(nil, to))
	}
}

func withChecksum(backup api.DatabaseCopy, read source) source {
	return func(ctx context.Context, to io.Writer) error {
		sum := sha256.New()
		err := read(ctx, io.MultiWriter(to, sum))
		if err == nil && fmt.Sprintf("%x", sum.Sum(nil)) != backup.SHA256 {
			return fmt.Errorf("the backup %s is damaged; for an earlier one, see: meshnode db list", backup.Name)
		}
		return err
	}
}

// listSources returns the places that have j.Copy, nearest first.
func (m *Manager) listSources(j job, r record) (sources []source, _ error) {
	former, isFormer := findCopy(r.Former, j.Copy)
	if isFormer {
		return []source{m.sourceAt(former.Node, api.DatabaseDump, j)}, nil
	}
	backup, isBackup := findCopy(r.Backups, j.Copy)
	if !isBackup {
		return nil, api.Errorf(api.CodeNotFound, "see: meshnode db list", "%s has no backup %q", r.App, j.Copy)
	}
	if m.isUp(backup.Node) {
		sources = append(sources, withChecksum(backup, m.sourceAt(backup.Node, actionRead, j)))
	}
	b, err := m.openBucket(j)
	if err == nil && backup.OffSite != "" {
		sources = append(sources, withChecksum(backup, func(ctx context.Context, to io.Writer) error {
			return b.Get(ctx, backup.OffSite, to)
		}))
	}
	if len(sources) == 0 {
		return nil, api.Errorf(api.CodeUnavailable, "start that server, or restore another backup or a file",
			"the backup %s is on %s, which is down", backup.Name, backup.Node)
	}
	return sources, nil
}

func (m *Manager) dump(ctx context.Context, j job, r record) error {
	to := io.MultiWriter(j.Out, j.newProgress("dumping "+r.App))
	if j.Copy == "" {
		return m.sourceAt(r.Node, api.DatabaseDump, j)(ctx, to)
	}
	sources, err := m.listSources(j, r)
	if err != nil {
		return err
	}
	return sources[0](ctx, to)
}

func (m *Manager) dumpHere(ctx context.Context, j job, r record) error {
	if j.Copy == "" && !m.isHere(r) { // what is here may be empty, or outdated
		return api.Errorf(api.CodeConflict, "see: meshnode db list", "%s has no data on %s", r.App, m.cluster.Node)
	}
	return m.open(r).Dump(ctx, j.Copy, j.Out)
}

func (m *Manager) restore(ctx context.Context, j job, r record) error {
	err := m.runAt(ctx, j.Node, api.DatabaseRestore, j)
	if err == nil && m.hasServer(r) && r.Node != j.Node && m.runAt(ctx, r.Node, actionRetire, j.withStreams(nil, j.Out)) != nil {
		j.report("the previous data stays on %s, in %s", r.Node, r.Folder())
	}
	return err
}

func (m *Manager) restoreHere(ctx context.Context, j job, r record) error {
	err := m.loadHere(ctx, j, r)
	if err != nil {
		m.repair(context.WithoutCancel(ctx), r.DatabaseID)
		return err
	}
	return m.commitServer(ctx, r, m.cluster.Node)
}

func (m *Manager) loadHere(ctx context.Context, j job, r record) (err error) {
	sources := []source{j.copyInput}
	if j.Copy != "" {
		sources, err = m.listSources(j, r)
	}
	checkRoom := func() error {
		if r.Engine == spec.Redis { // for its scratch instance, and the former data
			return cmp.Or(m.checkRoom(r.Folder()), m.checkRoom(m.opts.Folder))
		}
		return m.checkRoom(r.Folder())
	}
	former := ""
	nameFormer := func() (_ string, err error) {
		former, err = m.recordFormer(ctx, j, r)
		return former, err
	}
	for _, read := range sources {
		err = runGuarded(ctx, checkRoom, func(ctx context.Context) error {
			return engine.Pipe(ctx, read, func(ctx context.Context, dump io.Reader) error {
				dump = io.TeeReader(dump, j.newProgress("loading "+r.App))
				return m.open(r).Replace(ctx, dump, nameFormer)
			})
		})
		if err == nil {
			return nil
		}
		if former != "" {
			return fmt.Errorf("the switch of %s was interrupted; no data is lost, but repeat the command: %w", r.App, err)
		}
	}
	return fmt.Errorf("%s keeps its data, because the restore has failed: %w", r.App, err)
}

// recordFormer comes before the switch, so that no database is ever unlisted.
func (m *Manager) recordFormer(ctx context.Context, j job, r record) (name string, err error) {
	_, err = m.updateRecord(ctx, r, func(current *record) error {
		if len(current.Former) >= maxFormer {
			return errors.New("it has too many former databases; delete some: meshnode db list")
		}
		at := nextTime(current.Former)
		name = r.Name + at.Format("_until_20060102_150405")
		current.Former = slices.Insert(current.Former, 0, api.DatabaseCopy{Name: name, Time: at, Node: m.cluster.Node})
		return nil
	})
	if err == nil {
		j.report("the previous data stays on %s; to return to it: %s %s", m.cluster.Node,
			api.FormatDatabaseCommand("restore", r.DatabaseID), name)
	}
	return name, err
}

// nextTime returns the present second, or the first later one that names none of the copies.
func nextTime(copies []api.DatabaseCopy) time.Time {
	at := time.Now().UTC().Truncate(time.Second)
	for slices.ContainsFunc(copies, func(c api.DatabaseCopy) bool { return c.Time.Equal(at) }) {
		at = at.Add(time.Second)
	}
	return at
}

// moveAway commits from the old server, whose lock keeps the database frozen until then.
func (m *Manager) moveAway(ctx context.Context, j job, r record) error {
	if !m.isHere(r) || slices.Contains(m.listServers(r), j.Node) {
		return movedError(r)
	}
	defer m.repair(context.WithoutCancel(ctx), r.DatabaseID)
	j.report("moving %s to %s; it takes no writes meanwhile", r.App, j.Node)
	database := m.open(r)
	err := database.Freeze(ctx)
	if err == nil {
		err = engine.Pipe(ctx, func(ctx context.Context, to io.Writer) error { return database.Dump(ctx, "", to) },
			func(ctx context.Context, dump io.Reader) error {
				return m.runAt(ctx, j.Node, actionLoad, j.withCopy("").withStreams(dump, io.Discard))
			})
	}
	if err != nil {
		return fmt.Errorf("%s stays on %s: %w", r.App, r.Node, err)
	}
	usage, err := database.Inspect(ctx)
	if !usage.IsFrozen { // Redis forgets it at a restart
		return cmp.Or(err, fmt.Errorf("%s stays on %s, because it has restarted; repeat the command", r.App, r.Node))
	}
	err = m.commitServer(ctx, r, j.Node)
	if err != nil {
		return err
	}
	r.Node = j.Node
	return m.retireHere(ctx, j, r)
}

func (m *Manager) retireHere(ctx context.Context, j job, r record) error {
	if slices.Contains(m.listServers(r), m.cluster.Node) {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Minute)
	defer cancel()
	_, err := m.open(r).Inspect(ctx)
	if err == nil {
		err = m.open(r).Freeze(ctx)
	}
	if err != nil {
		return err
	}
	name, err := m.recordFormer(ctx, j, r)
	if err != nil {
		return err
	}
	return m.open(r).Retire(ctx, name)
}
