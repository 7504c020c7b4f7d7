package tasks

import (
	"context"
	"crypto/rand"
	"time"

	"meshnode/node/cluster"
	"meshnode/node/host/processes/cgroup"
	"meshnode/node/portable/api"
	"meshnode/node/workers"
	"meshnode/store/spec"

	"github.com/armon/go-metrics"
	"github.com/hashicorp/go-hclog"
)

const (
	maxCommands = 32
	maxBuilds   = 4 // one runs, and the others wait
	// maxPreviewBuilds is larger, because one push may renew many pull requests.
	maxPreviewBuilds = 32
)

// Options configures New.
type Options struct {
	Folder    string // the data folder
	NoWorkers bool   // this server is configured to run no workers
	Cluster   *cluster.View
	Workers   *workers.Workers
	Groups    *cgroup.Groups
	Busy      func() float64 // the share of this server's cores that is in use
	// Gather returns the status of each reachable server.
	Gather func(context.Context, api.Scope) map[string]api.LocalStatus
	// OpenSecrets returns an app's secret variables as "NAME=value". checkStage rejects the credentials of production.
	OpenSecrets func(ctx context.Context, app spec.App, checkStage bool) ([]string, error)
	// ConfineBuild turns an operator's request into what its preview may build.
	ConfineBuild func(context.Context, *api.BuildRequest) error
	// FindActionsKey, if set, returns the key of the server actions that a project's Next.js app runs with, or "".
	FindActionsKey func(ctx context.Context, project, app string) string
	Logger         hclog.Logger
	Metrics        *metrics.Metrics
}

// Runner runs commands and builds for operators.
type Runner struct {
	opts       Options
	commandSem chan struct{}
	// Previews have a queue of their own, so that production never waits for them.
	buildQueue, previewQueue queue
}

// queue runs builds one at a time.
type queue struct {
	sem  chan struct{} // counts running and waiting builds
	lock chan struct{} // held while a workspace (a project's build folder) is in use
}

func newQueue(size int) queue {
	return queue{sem: make(chan struct{}, size), lock: make(chan struct{}, 1)}
}

func (r *Runner) queueOf(app spec.App) queue {
	if app.IsPreview() {
		return r.previewQueue
	}
	return r.buildQueue
}

// New returns an idle Runner.
func New(opts Options) *Runner {
	return &Runner{opts: opts, commandSem: make(chan struct{}, maxCommands), buildQueue: newQueue(maxBuilds),
		previewQueue: newQueue(maxPreviewBuilds)}
}

// Routes returns the API routes for operators.
func (r *Runner) Routes() []api.Route {
	return []api.Route{api.OpExec.Handle(r.acceptExec), api.OpBuilder.Handle(r.describeBuilder), api.OpBuild.Handle(r.acceptBuild),
		api.OpChooseNode.Handle(r.chooseNode)}
}

// PeerRoutes returns the API routes for peers.
func (r *Runner) PeerRoutes() []api.Route {
	return []api.Route{api.OpLocalExec.Handle(r.acceptLocalExec), api.OpBuildOffer.Handle(r.makeOffer),
		api.OpLocalBuild.Handle(r.acceptLocalBuild)}
}

// Run removes old workspaces until ctx ends.
func (r *Runner) Run(ctx context.Context) {
	tick := time.NewTicker(time.Hour)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		select {
		case r.buildQueue.lock <- struct{}{}:
			if err := removeOldWorkspaces(r.opts.Folder, r.opts.Cluster.State(), time.Now()); err != nil {
				r.opts.Logger.Warn("cannot remove a previous build's folder", "err", err)
			}
			<-r.buildQueue.lock
		default:
		}
	}
}

func (r *Runner) tryAcquire(sem chan struct{}, kind string) (free func(), err error) {
	select {
	case sem <- struct{}{}:
		return func() { <-sem }, nil
	default:
		r.opts.Metrics.IncrCounter(metricRefused, 1)
		return nil, api.Errorf(api.CodeUnavailable, "try again when one has ended", "%s has %d %s already", r.opts.Cluster.Node,
			cap(sem), kind)
	}
}

// newRunID returns an ID that marks a task's processes in their environment, so that the next node process can kill them after a crash.
func (r *Runner) newRunID() string { return r.opts.Cluster.ID + "/task-" + rand.Text() }
