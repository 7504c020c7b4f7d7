package databases

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"time"

	"github.com/armon/go-metrics"
	"github.com/hashicorp/go-hclog"
	"golang.org/x/sync/semaphore"

	"meshnode/node/api"
	"meshnode/node/api/feature"
	"meshnode/node/cluster"
	"meshnode/node/cluster/join"
	"meshnode/node/databases/engine"
)

const (
	maxOperations = 32
	// lockTimeout outlasts the clean-up after an interrupted command.
	lockTimeout = time.Minute
)

// Options configures New.
type Options struct {
	Folder  string // for backups and scratch instances
	Cluster *cluster.View
	Keys    *join.Keyring
	// WriteSnapshot writes the cluster's snapshot with the apps' files, and returns what it lacks.
	WriteSnapshot func(ctx context.Context, to io.Writer) (missing []string, err error)
	OnChange      func() // the findings may have changed
	Record        func(api.Event)
	Gather        func(context.Context, api.Scope) map[string]api.LocalStatus
	Logger        hclog.Logger
	Metrics       *metrics.Metrics
}

// Manager does this server's work for the cluster's databases.
type Manager struct {
	opts                      Options
	cluster                   *cluster.View
	operations                *semaphore.Weighted
	changing, trying, backsUp *semaphore.Weighted // locks
	findings                  atomic.Pointer[[]api.Warning]
	replica                   atomic.Pointer[api.LocalReplica]
	isHanging                 atomic.Bool // its member leaves new connections unanswered
	// stalledChecks counts the checks in a row with api.LocalReplica.IsStalled. Only checkReplica uses it.
	stalledChecks int
	started       time.Time
}

// New returns an idle Manager.
func New(opts Options) *Manager {
	m := &Manager{opts: opts, cluster: opts.Cluster, started: time.Now(), operations: semaphore.NewWeighted(maxOperations),
		changing: semaphore.NewWeighted(1), trying: semaphore.NewWeighted(1), backsUp: semaphore.NewWeighted(1)}
	m.findings.Store(new([]api.Warning))
	return m
}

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

type action func(context.Context, job) (api.DatabaseResult, error)

// Actions that only servers ask of each other.
const (
	actionInspect = "inspect"
	actionStore   = "store"
	actionRead    = "read"
	actionPrune   = "prune"
	actionLoad    = "load"
	actionRetire  = "retire"
	actionAdopt   = "adopt"
)

// withRecord adapts an action on an existing database. Without a majority it gets the last known record, so that dumps still work.
func (m *Manager) withRecord(do func(context.Context, job, record) error) action {
	return func(ctx context.Context, j job) (api.DatabaseResult, error) {
		_ = m.cluster.CatchUp(ctx) // a change fails later
		r, err := m.findRecord(j.DatabaseID)
		if err == nil {
			err = do(ctx, j, r)
		}
		return r.DatabaseResult, err
	}
}

// withLock is withRecord for a change of this server's instances.
func (m *Manager) withLock(do func(context.Context, job, record) error) action {
	return func(ctx context.Context, j job) (api.DatabaseResult, error) {
		waitCtx, cancel := context.WithTimeout(ctx, lockTimeout)
		defer cancel()
		if m.changing.Acquire(waitCtx, 1) != nil {
			return api.DatabaseResult{}, m.busyError()
		}
		defer m.changing.Release(1)
		r, err := m.fetchRecord(ctx, j.DatabaseID)
		if err == nil {
			err = cmp.Or(os.MkdirAll(m.opts.Folder, 0o711), os.Chmod(m.opts.Folder, 0o711))
		}
		if err == nil {
			err = do(ctx, j, r)
		}
		return r.DatabaseResult, err
	}
}

func (m *Manager) busyError() error {
	m.opts.Metrics.IncrCounter(metricRefused, 1)
	return api.Errorf(api.CodeUnavailable, "try again when it has ended", "%s is busy with another operation on databases", m.cluster.Node)
}

func (m *Manager) listActions() map[string]action {
	atDatabase := func(name string) action {
		return m.withRecord(func(ctx context.Context, j job, r record) error { return m.runAt(ctx, r.Node, name, j) })
	}
	return map[string]action{
		api.DatabasePrepare: m.prepare, api.DatabaseCreate: m.withRecord(m.create), api.DatabaseMove: atDatabase(api.DatabaseMove),
		api.DatabaseURL:  m.withRecord(func(context.Context, job, record) error { return nil }),
		api.DatabaseDump: m.withRecord(m.dump), api.DatabaseRestore: m.withRecord(m.restore), api.DatabaseDelete: m.withRecord(m.delete),
		api.DatabaseBackUp: m.backUpOnRequest, api.BucketSet: m.setBucket, api.BucketFetch: m.fetchSnapshot,
		api.ReplicasGet: m.getReplicaSet, api.ReplicasSet: m.saveReplicaSet,
	}
}

func (m *Manager) listLocalActions() map[string]action {
	return map[string]action{
		api.DatabaseCreate: m.withLock(m.createHere), api.DatabaseRestore: m.withLock(m.restoreHere),
		api.DatabaseMove: m.withLock(m.moveAway), api.DatabaseDelete: m.withLock(m.dropHere), actionLoad: m.withLock(m.loadHere),
		actionRetire: m.withLock(m.retireHere), api.DatabaseDump: m.withRecord(m.dumpHere), actionStore: m.withRecord(m.storeBackup),
		actionRead: m.withRecord(m.readBackup), actionPrune: m.withRecord(m.pruneBackup), actionInspect: m.inspectHere,
		actionAdopt: m.adoptHere,
	}
}

// Routes returns the API routes for operators.
func (m *Manager) Routes() []api.Route {
	return []api.Route{api.OpDatabases.Handle(m.list),
		api.OpDatabase.Handle(func(ctx context.Context, r api.Request, in api.DatabaseRequest) (api.Session[api.DatabaseResult], error) {
			api.Note(ctx, "project", in.Project)
			api.Note(ctx, "engine", string(in.Engine))
			api.Note(ctx, "copy", in.Copy)
			return m.accept(m.listActions()[r.Param("action")], in)
		})}
}

// PeerRoute returns the API route for peers.
func (m *Manager) PeerRoute() api.Route {
	return api.OpLocalDatabase.Handle(
		func(_ context.Context, r api.Request, in api.DatabaseRequest) (api.Session[api.DatabaseResult], error) {
			return m.accept(m.listLocalActions()[r.Param("action")], in)
		})
}

func (m *Manager) accept(do action, in api.DatabaseRequest) (api.Session[api.DatabaseResult], error) {
	if do == nil {
		return nil, api.Errorf(api.CodeOutdated, "upgrade it first", "%s does not know this operation on databases", m.cluster.Node)
	}
	if m.opts.Keys == nil {
		return nil, api.Errorf(api.CodeInvalid, "start the servers with a cluster key", "this node runs with -insecure")
	}
	return func(ctx context.Context, stdio api.Stdio) (api.DatabaseResult, error) {
		if !m.operations.TryAcquire(1) {
			return api.DatabaseResult{}, m.busyError()
		}
		defer m.operations.Release(1)
		return do(ctx, job{in, stdio})
	}, nil
}

func (m *Manager) requireSupport(ctx context.Context) error {
	return m.cluster.Require(ctx, feature.Databases, api.CodeOutdated, "manage databases and backups")
}

func (m *Manager) isUp(node string) bool {
	return node == m.cluster.Node || m.cluster.Members()[node].Status.Up()
}

// askAt runs a local action on a server. It gives up once gossip reports the server down, which is long before its stream would fail.
func (m *Manager) askAt(ctx context.Context, node, name string, j job) (result api.DatabaseResult, err error) {
	if node == m.cluster.Node {
		return m.listLocalActions()[name](ctx, j)
	}
	checkUp := func() error {
		if m.isUp(node) {
			return nil
		}
		return api.Errorf(api.CodeUnavailable, "see: meshnode status", "the server %s is down", node)
	}
	err = runGuarded(ctx, checkUp, func(ctx context.Context) (err error) {
		result, err = api.RunSession(ctx, m.cluster.Client(m.cluster.Members()[node]), api.OpLocalDatabase,
			api.SessionRequest[api.DatabaseRequest]{Params: []string{name}, Body: j.DatabaseRequest, Stdio: j.Stdio})
		return err
	})
	return result, err
}

func (m *Manager) runAt(ctx context.Context, node, name string, j job) error {
	_, err := m.askAt(ctx, node, name, j)
	return err
}

func (m *Manager) open(r record) engine.Database { return engine.New(r.DatabaseResult, m.opts.Folder) }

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
