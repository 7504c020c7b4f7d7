package databases

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/sync/semaphore"

	"meshnode/node/databases/engine"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// job is one call of an action.
type job struct {
	api.DatabaseRequest
	api.Stdio
}

func (j job) report(format string, args ...any) { fmt.Fprintf(j.Err, format+"\n", args...) }

func (j job) withCopy(name string) job {
	j.Copy = name
	return j
}

func (j job) withStreams(in io.Reader, out io.Writer) job {
	j.In, j.Out = in, out
	return j
}

// isOwnDump reports whether meshnode has kept the dump, and it is of the database that gets it.
func (j job) isOwnDump() bool { return j.Copy != "" && cmp.Or(j.Of, j.Project) == j.Project }

func (j job) newLoad(dump io.Reader, isOwn bool) engine.Load {
	return engine.Load{Dump: dump, IsOwn: isOwn, Report: func(note string) { j.report("%s", note) }}
}

type action func(context.Context, job) (api.DatabaseResult, error)

func newJob(id spec.DatabaseID, progress io.Writer) job {
	return job{api.DatabaseRequest{DatabaseID: id}, api.Stdio{Out: io.Discard, Err: progress}}
}

// withRecord adapts an action on an existing database. Without a majority it gets the last known record, so that dumps still work.
func (m *records) withRecord(do func(context.Context, job, record) error) action {
	return func(ctx context.Context, j job) (api.DatabaseResult, error) {
		_ = m.config.CatchUp(ctx) // a change fails later
		r, err := m.findRecord(j.DatabaseID)
		if err == nil {
			err = do(ctx, j, r)
		}
		return r.DatabaseResult, err
	}
}

// summarize returns one line of limited length, for a record or a finding.
func summarize(err error) string {
	if err == nil {
		return ""
	}
	known, isKnown := errors.AsType[*api.Error](err)
	if isKnown {
		return fmt.Sprintf("%.600s", known.Message)
	}
	return fmt.Sprintf("%.600s", err)
}

// atDatabase passes an action on to the database's server.
func (m *records) atDatabase(name peerAction) action {
	return m.withRecord(func(ctx context.Context, j job, r record) error { return m.runAt(ctx, r.Node, name, j) })
}

// runLocked is withRecord for an action that needs a current record, and the folder. It waits for the lock until waitCtx ends.
func (m *records) runLocked(ctx, waitCtx context.Context, lock *semaphore.Weighted, j job,
	do func(context.Context, job, record) error) (api.DatabaseResult, error) {
	if lock.Acquire(waitCtx, 1) != nil {
		return api.DatabaseResult{}, m.explainWait(ctx)
	}
	defer lock.Release(1)
	r, err := m.fetchRecord(ctx, j.DatabaseID)
	if err != nil {
		return api.DatabaseResult{}, err
	}
	err = m.makeFolder()
	if err != nil {
		return api.DatabaseResult{}, err
	}
	return r.DatabaseResult, do(ctx, j, r)
}

func (m *records) makeFolder() error {
	return cmp.Or(os.MkdirAll(m.opts.Folder, 0o711), os.Chmod(m.opts.Folder, 0o711))
}

// explainWait does not count a canceled request as a refused one.
func (m *records) explainWait(ctx context.Context) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return m.busyError()
}

func (m *records) busyError() error {
	m.opts.Metrics.IncrCounter(metricRefused, 1)
	return api.Errorf(api.CodeUnavailable, "try again when it has ended", "%s is busy with another operation on databases", m.self)
}

func (m *records) runAt(ctx context.Context, node string, name peerAction, j job) error {
	_, err := m.servers.ask(ctx, node, name, j)
	return err
}
