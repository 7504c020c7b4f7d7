package leader

import (
	"context"
	"sync/atomic"

	"github.com/armon/go-metrics"
	"github.com/hashicorp/go-hclog"

	"meshnode/node/cluster"
	"meshnode/node/portable/api"
	"meshnode/store"
)

// Options configures a Leader.
type Options struct {
	Cluster *cluster.View
	// GatherStatus returns the status of every responding server, by name. It is called only after gossip has started.
	GatherStatus func(ctx context.Context, scope api.Scope) map[string]api.LocalStatus
	// TryWorker asks a worker of an app for its front page.
	TryWorker func(ctx context.Context, app string, request api.WorkerTrial) (api.TrialResult, error)
	Logger    hclog.Logger
	Metrics   *metrics.Metrics
}

// Leader runs the Raft leader's tasks. They rely only on the configuration and the servers' reports, so the next leader can resume them.
type Leader struct {
	opts    Options
	cluster *cluster.View
	log     hclog.Logger
	leases  leaseTable                // time-limited permissions to run single-instance apps
	zero    atomic.Pointer[zeroTable] // nil unless this server is the leader
}

// New returns a Leader that is idle until its Tasks are run.
func New(opts Options) *Leader { return &Leader{opts: opts, cluster: opts.Cluster, log: opts.Logger} }

// Tasks returns the tasks to run while this server is the leader. They drive voter changes, rollouts, placement, deployments and drains.
func (l *Leader) Tasks() []store.LeaderTask {
	return []store.LeaderTask{l.manageVoters, l.keepRollouts, l.runPlacement, l.runDeployments, l.clearStaleDrains, l.keepZeroTable,
		l.watchFirstWorkers}
}

// PeerRoutes returns the API routes for peers.
func (l *Leader) PeerRoutes() []api.Route {
	return []api.Route{api.OpRenewLease.Handle(l.handleRenewLease), api.OpClaimZero.Handle(l.handleClaimZero)}
}
