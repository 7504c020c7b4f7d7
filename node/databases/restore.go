package databases

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"meshnode/node/host/pipe"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

const maxFormer = 50

func (m *instances) restore(ctx context.Context, j job, r record) error {
	err := m.runAt(ctx, j.Node, peerRestore, j)
	if err != nil {
		return err
	}
	hasMoved := m.hasServer(r) && r.Node != j.Node
	if hasMoved && m.runAt(ctx, r.Node, peerRetire, j.withStreams(nil, j.Out)) != nil {
		j.report("the previous data stays on %s, in %s", r.Node, r.Folder())
	}
	return nil
}

func (m *instances) restoreHere(ctx context.Context, j job, r record) error {
	isArrival := !m.isHere(r) || m.inspect(ctx, r).MaxConnections == 0
	err := m.loadHere(ctx, j, r)
	if err != nil {
		m.repair(context.WithoutCancel(ctx), r.DatabaseID)
		return err
	}
	defer m.shareInstance(ctx)
	return m.commitServer(ctx, r, m.self, isArrival)
}

// loadMoved loads what the database's server sends.
func (m *instances) loadMoved(ctx context.Context, j job, r record) error {
	return m.loadFrom(ctx, j, r, []source{j.copyInput}, true)
}

func (m *instances) loadHere(ctx context.Context, j job, r record) error {
	sources, err := m.backups.listSources(j, r)
	if err != nil {
		return err
	}
	return m.loadFrom(ctx, j, r, sources, j.isOwnDump())
}

// loadFrom tries each source of one dump. isOwn means that meshnode has made it of this database.
func (m *instances) loadFrom(ctx context.Context, j job, r record, sources []source, isOwn bool) (err error) {
	checkRoom := func() error {
		if r.Engine == spec.Redis { // for its scratch instance, and the former data
			return cmp.Or(m.checkRoom(r.Folder()), m.checkRoom(m.opts.Folder))
		}
		return cmp.Or(m.checkRoom(r.Folder()), m.checkStandbysRoom(ctx))
	}
	if slices.Contains(r.LeftOn, m.self) { // or what is loaded could be retired before the commit
		err = m.forgetLeftover(ctx, r)
	}
	if err != nil {
		return err
	}
	former := ""
	nameFormer := func() (_ string, err error) {
		former, err = m.recordFormer(ctx, j, r)
		return former, err
	}
	for _, read := range sources {
		err = runGuarded(ctx, checkRoom, func(ctx context.Context) error {
			return pipe.Run(ctx, read, func(ctx context.Context, dump io.Reader) error {
				dump = io.TeeReader(dump, j.newProgress("loading "+r.App))
				return m.open(r).Replace(ctx, j.newLoad(dump, isOwn), nameFormer)
			})
		})
		if err == nil {
			m.readmitReader(ctx, j, r)
			return nil
		}
		if former != "" {
			return fmt.Errorf("the switch of %s was interrupted; no data is lost, but repeat the command: %w", r.App, err)
		}
	}
	return fmt.Errorf("%s keeps its data, because the restore has failed: %w", r.App, err)
}

// readmitReader is needed because the dump may be older than the login, or this server may never have had it.
func (m *instances) readmitReader(ctx context.Context, j job, r record) {
	if !r.HasReader {
		return
	}
	err := m.open(r).AdmitReader(ctx)
	if err != nil {
		j.report("warning: the read-only URL may not work (%s); run: %s -read-only", summarize(err),
			api.FormatDatabaseCommand("url", r.DatabaseID))
	}
}

// tryAtServer loads a dump into a scratch instance on the server that would get it.
func (m *instances) tryAtServer(ctx context.Context, j job) (api.DatabaseResult, error) {
	return m.servers.ask(ctx, j.Node, peerTry, j)
}

// recordFormer comes before the switch, so that no database is ever unlisted.
func (m *instances) recordFormer(ctx context.Context, j job, r record) (name string, err error) {
	_, err = m.updateRecord(ctx, r, func(current *record) error {
		if len(current.Former) >= maxFormer {
			return errors.New("it has too many former databases; delete some: meshnode db list")
		}
		at := nextTime(current.Former, m.now())
		name = r.Name + at.Format("_until_20060102_150405")
		current.Former = slices.Insert(current.Former, 0, api.DatabaseCopy{Name: name, Time: at, Node: m.self})
		return nil
	})
	if err == nil {
		j.report("the previous data stays on %s; to return to it: %s %s", m.self,
			api.FormatDatabaseCommand("restore", r.DatabaseID), name)
	}
	return name, err
}

// nextTime returns the present second, or the first later one that names none of the copies.
func nextTime(copies []api.DatabaseCopy, now time.Time) time.Time {
	at := now.UTC().Truncate(time.Second)
	for slices.ContainsFunc(copies, func(c api.DatabaseCopy) bool { return c.Time.Equal(at) }) {
		at = at.Add(time.Second)
	}
	return at
}

// moveAway commits from the old server, whose lock keeps the database frozen until then.
func (m *instances) moveAway(ctx context.Context, j job, r record) error {
	if !m.isHere(r) || slices.Contains(m.listServers(r), j.Node) {
		return movedError(r)
	}
	defer m.repair(context.WithoutCancel(ctx), r.DatabaseID)
	j.report("moving %s to %s; it takes no writes meanwhile", r.App, j.Node)
	database := m.open(r)
	err := database.Freeze(ctx)
	if err == nil {
		err = pipe.Run(ctx, func(ctx context.Context, to io.Writer) error { return database.Dump(ctx, "", to) },
			func(ctx context.Context, dump io.Reader) error {
				return m.runAt(ctx, j.Node, peerLoad, j.withCopy("").withStreams(dump, io.Discard))
			})
	}
	if err != nil {
		return fmt.Errorf("%s stays on %s: %w", r.App, r.Node, err)
	}
	usage, err := database.Inspect(ctx)
	if !usage.IsFrozen { // Redis forgets it at a restart
		return cmp.Or(err, fmt.Errorf("%s stays on %s, because it has restarted; repeat the command", r.App, r.Node))
	}
	err = m.commitServer(ctx, r, j.Node, true)
	if err != nil {
		return err
	}
	r.Node = j.Node
	return m.retireHere(ctx, j, r)
}

func (m *instances) retireHere(ctx context.Context, j job, r record) error {
	if slices.Contains(m.listServers(r), m.self) {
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
	err = m.open(r).Retire(ctx, name)
	if err == nil {
		_ = m.forgetLeftover(ctx, r) // retireLeftover finds no database
	}
	return err
}

// retireLeftover finishes a move or a restore that was interrupted after its commit. It tries once, since each try lists a former database.
func (m *instances) retireLeftover(ctx context.Context, r record) error {
	if !slices.Contains(r.LeftOn, m.self) || !m.changing.TryAcquire(1) {
		return nil
	}
	defer m.changing.Release(1)
	ctx, cancel := context.WithTimeout(ctx, checkInterval)
	defer cancel()
	_, err := m.open(r).Inspect(ctx)
	if err != nil {
		return err
	}
	r, err = m.fetchRecord(ctx, r.DatabaseID)
	if err != nil || !slices.Contains(r.LeftOn, m.self) || !m.hasServer(r) {
		return err
	}
	err = m.forgetLeftover(ctx, r)
	if err != nil {
		return err
	}
	return m.retireHere(ctx, newJob(r.DatabaseID, io.Discard), r)
}

func (m *instances) forgetLeftover(ctx context.Context, r record) error {
	_, err := m.updateRecord(ctx, r, func(current *record) error {
		current.LeftOn = slices.DeleteFunc(current.LeftOn, func(node string) bool { return node == m.self })
		return nil
	})
	return err
}
