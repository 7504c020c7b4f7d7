package databases

import (
	"context"
	"io"
	"sync"
	"time"

	"github.com/armon/go-metrics"
	"github.com/hashicorp/go-hclog"
	"golang.org/x/sync/semaphore"

	"meshnode/node/cluster"
	"meshnode/node/cluster/join"
	"meshnode/node/copies"
	"meshnode/node/databases/bucket"
	"meshnode/node/databases/engine"
	"meshnode/node/portable/api"
)

const maxOperations = 32

// Options configures New.
type Options struct {
	Folder  string // for backups and scratch instances
	Cluster *cluster.View
	Keys    *join.Keyring
	Copies  copies.Disk // this server's
	// WriteSnapshot writes the cluster's snapshot with the apps' files, and returns what it lacks.
	WriteSnapshot func(ctx context.Context, to io.Writer) (missing []string, err error)
	// FindOwnURL returns the file from which an app of a project takes a database's variable, or "".
	FindOwnURL func(ctx context.Context, project, variable string) (string, error)
	OnChange   func() // the findings may have changed
	Record     func(api.Event)
	Gather     func(context.Context, api.Scope) map[string]api.LocalStatus
	Logger     hclog.Logger
	Metrics    *metrics.Metrics
}

// Manager passes requests to the parts that do this server's work for the cluster's databases.
type Manager struct {
	records    *records
	instances  *instances
	backups    *backups
	replicator *replicator
	operations *semaphore.Weighted
}

// New returns an idle Manager.
func New(opts Options) *Manager {
	servers := &clusterServers{view: opts.Cluster}
	m := newManager(opts, opts.Cluster.Node, surroundings{config: opts.Cluster, servers: servers, now: time.Now,
		openServer: func(node string) copies.Store { return opts.Copies.OpenServer(opts.Cluster, node) },
		engines:    engine.Local{Folder: opts.Folder},
		newBucket:  func(address string, keys ...string) (objectStore, error) { return bucket.New(address, keys...) }})
	servers.findAction = m.findPeerAction
	return m
}

func newManager(opts Options, self string, s surroundings) *Manager {
	r := &records{surroundings: s, opts: opts, self: self}
	b := &backups{records: r, storing: semaphore.NewWeighted(1), round: semaphore.NewWeighted(1), recovering: semaphore.NewWeighted(1)}
	b.places = copies.Places{ListServers: s.servers.listNames, OpenServer: s.openServer, OpenBucket: b.openOwnFolder}
	a := newArchiver(b)
	rep := &replicator{records: r, cluster: opts.Cluster, started: time.Now()}
	in := &instances{records: r, backups: b, replicator: rep, archiver: a, changing: semaphore.NewWeighted(1)}
	in.findings.Store(new([]api.Warning))
	return &Manager{records: r, instances: in, backups: b, replicator: rep, operations: semaphore.NewWeighted(maxOperations)}
}

// Run watches this server's databases until ctx ends.
func (m *Manager) Run(ctx context.Context) {
	m.instances.removeLeftovers(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { m.replicator.pollAsMember(ctx, m.replicator.checkReplica) })
	wg.Go(func() { m.replicator.pollAsMember(ctx, m.replicator.keepPrimaryReachable) })
	wg.Go(func() { m.replicator.pollAsMember(ctx, m.replicator.checkCommits) })
	wg.Go(func() { m.replicator.pollAsMember(ctx, m.replicator.checkPaths) })
	wg.Go(func() { m.replicator.watchRedis(ctx) })
	go m.replicator.pollAsMember(ctx, m.replicator.checkDisk) // a disk that hangs must not hold up the node's stop
	wg.Go(func() { m.instances.pollPostgres(ctx, m.instances.guardDisk) })
	wg.Go(func() { m.instances.pollPostgres(ctx, m.instances.restartUpdatedPostgres) })
	wg.Go(func() { m.instances.archiver.run(ctx) })
	m.instances.watch(ctx)
}

// RunBackups takes the nightly backups and tends the archive until ctx ends. Only the leader calls it.
func (m *Manager) RunBackups(ctx context.Context) { m.backups.lead(ctx) }

// OpenPlaces returns the servers' disks and the bucket, for other copies than those of databases.
func (m *Manager) OpenPlaces(access api.BucketAccess) copies.Places {
	return m.backups.openPlaces(access)
}

// HasBucket reports whether the cluster has one.
func (m *Manager) HasBucket() bool { return m.backups.hasBucket() }

// ListLocalFindings returns what this server has found on its disks and instances.
func (m *Manager) ListLocalFindings() []api.Warning { return *m.instances.findings.Load() }

// ListFindings returns what the records show. Every server finds the same.
func (m *Manager) ListFindings(now time.Time) []api.Warning { return m.backups.listFindings(now) }

// ReportReplica returns nil if this server is no member of a replica set.
func (m *Manager) ReportReplica() *api.LocalReplica { return m.replicator.report() }

// DescribeReplication returns nil if there is no replica set.
func (m *Manager) DescribeReplication(reports map[string]api.LocalStatus) *api.Replication {
	return m.replicator.describe(reports)
}

// ReportRedisReplicas returns what this server's members of Redis have last seen, by app.
func (m *Manager) ReportRedisReplicas() map[string]api.LocalReplica {
	return m.replicator.reportRedis()
}

// DescribeRedisReplication returns the state of each replicated Redis.
func (m *Manager) DescribeRedisReplication(reports map[string]api.LocalStatus) []*api.Replication {
	return m.replicator.describeRedis(reports)
}

// ListLost returns, by project, the databases whose data no server of the cluster has.
func (m *Manager) ListLost() map[string][]string {
	lost := make(map[string][]string)
	for _, r := range m.records.listBackedUp() {
		if !r.isIncomplete() && !m.records.hasServer(r) {
			lost[r.Project] = append(lost[r.Project], r.App)
		}
	}
	return lost
}

// ListOnlyBackups returns, by database, the server without which its last backup would be gone.
func (m *Manager) ListOnlyBackups() map[string]string { return m.backups.listOnlyCopies() }

// ListRestarting returns the units on this server whose planned restart has just begun.
func (m *Manager) ListRestarting() []string { return m.records.restarts.listUnits() }

// HandOver moves the primaries off this server before its node stops.
func (m *Manager) HandOver() { m.replicator.handOver() }

// Routes returns the API routes for operators.
func (m *Manager) Routes() []api.Route {
	return []api.Route{api.OpDatabases.Handle(m.instances.list), api.OpArchives.Handle(m.backups.listArchives),
		api.OpDatabase.Handle(func(ctx context.Context, r api.Request, in api.DatabaseRequest) (api.Session[api.DatabaseResult], error) {
			api.Note(ctx, "project", in.Project)
			api.Note(ctx, "engine", string(in.Engine))
			api.Note(ctx, "copy", in.Copy)
			return m.accept(m.findAction(api.DatabaseAction(r.Param("action"))), in)
		})}
}

// PeerRoute returns the API route for peers.
func (m *Manager) PeerRoute() api.Route {
	return api.OpLocalDatabase.Handle(
		func(_ context.Context, r api.Request, in api.DatabaseRequest) (api.Session[api.DatabaseResult], error) {
			return m.accept(m.findPeerAction(peerAction(r.Param("action"))), in)
		})
}

func (m *Manager) accept(do action, in api.DatabaseRequest) (api.Session[api.DatabaseResult], error) {
	if do == nil {
		return nil, api.Errorf(api.CodeOutdated, "upgrade it first", "%s does not know this operation on databases", m.records.self)
	}
	if m.records.opts.Keys == nil {
		return nil, api.Errorf(api.CodeInvalid, "start the servers with a cluster key", "this node runs with -insecure")
	}
	return func(ctx context.Context, stdio api.Stdio) (api.DatabaseResult, error) {
		if !m.operations.TryAcquire(1) {
			return api.DatabaseResult{}, m.records.busyError()
		}
		defer m.operations.Release(1)
		return do(ctx, job{in, stdio})
	}, nil
}
