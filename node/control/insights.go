package control

import (
	"context"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/cluster"
	"meshnode/node/cluster/join"
	"meshnode/node/databases"
	"meshnode/node/host/load"
	"meshnode/node/monitor"
	"meshnode/node/monitor/events"
	"meshnode/node/monitor/notify"
	"meshnode/node/portable/api"
	"meshnode/node/portable/secrets"
	"meshnode/node/traffic/dataplane"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// Insights groups the event log, monitoring and notifications. It is separate from Control because events occur before Control exists.
type Insights struct {
	Events  *events.Recorder
	Monitor *monitor.Monitor // Monitor and Watcher are nil until initMonitoring
	Watcher *notify.Watcher  // sends notifications about warnings
	exits   Exits            // recent worker exits
	folder  string
	cluster *cluster.View
	keys    *join.Keyring
}

// NewInsights returns an Insights that loads its events from file.
func NewInsights(file string, view *cluster.View, keys *join.Keyring, log hclog.Logger) *Insights {
	return &Insights{Events: events.NewRecorder(file, view, log.Named("events")), cluster: view, keys: keys, folder: filepath.Dir(file)}
}

// AddExit records a worker's exit. It does not block.
func (i *Insights) AddExit(exit supervisor.Exit) {
	exit.Reason = i.redactSecrets(i.cluster.State().Apps.Get(exit.App), exit.Reason)
	i.exits.Add(exit)
	if app := i.cluster.State().Apps.Get(exit.App); app.IsPreview() && !app.Job() { // its crashes would crowd out production's events
		return
	}
	i.Events.Record(events.DescribeCut(exit, i.cluster.Node))
	if app := i.cluster.State().Apps.Get(exit.App); app.Job() {
		i.Events.Record(events.DescribeRun(app, exit, i.cluster.Node))
	} else {
		i.Events.Record(events.DescribeExit(exit, i.cluster.Node))
	}
}

// AddSkip records that a scheduled job was skipped because its previous run was still going. It does not block.
func (i *Insights) AddSkip(w supervisor.Worker, started time.Time) {
	i.Events.Record(events.DescribeSkip(i.cluster.State().Apps.Get(w.App), w, started, i.cluster.Node))
}

// redactSecrets masks secrets in an app's output before it goes into events, warnings or failure reasons, which other servers store.
func (i *Insights) redactSecrets(app spec.App, text string) string {
	values, _ := databases.ListSecrets(i.cluster.State(), i.keys, app) // a secret that cannot be decrypted never reached a worker
	return secrets.Hide(text, values)
}

// AddStandby records that a worker has entered or left standby, in which it gets no connections. It does not block.
func (i *Insights) AddStandby(w supervisor.Worker, reason string) {
	reason = i.redactSecrets(i.cluster.State().Apps.Get(w.App), reason)
	i.Events.Record(events.DescribeStandby(w, reason, i.cluster.Node))
}

func (i *Insights) initMonitoring(plane *dataplane.Plane, sampler *load.Sampler, cores int, view *overview) {
	i.Monitor = monitor.New(monitor.Options{Cluster: i.cluster, Plane: plane, Sampler: sampler, Cores: cores,
		Folder: i.folder, OnChange: i.Events.Alert})
	i.Watcher = notify.New(notify.Options{Cluster: i.cluster, Events: i.Events, OpenSecret: i.keys.OpenShared, AppSecrets: i.keys.Secrets,
		ClusterStatus: func(ctx context.Context) api.Status { return view.seen(view.gather(ctx, api.Scope{})) }})
}

func (i *Insights) run(ctx context.Context) {
	var wg sync.WaitGroup
	for _, run := range []func(context.Context){i.Events.Run, i.Monitor.Run, i.Watcher.Run} {
		wg.Go(func() { run(ctx) })
	}
	wg.Wait()
}

func (i *Insights) routes() []api.Route {
	return append(slices.Concat(i.Events.Routes(), i.Monitor.Routes()), api.OpTestNotify.Handle(i.Watcher.SendTest))
}

// PeerRoutes returns the event and monitoring routes for peers.
func (i *Insights) PeerRoutes() []api.Route {
	return slices.Concat(i.Events.PeerRoutes(), i.Monitor.PeerRoutes())
}
