package control

import (
	"context"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/api"
	"meshnode/node/cluster"
	"meshnode/node/cluster/join"
	"meshnode/node/monitor"
	"meshnode/node/monitor/events"
	"meshnode/node/monitor/notify"
	"meshnode/node/secrets"
	"meshnode/node/supervisor"
	"meshnode/store/spec"
)

// Insights are the parts that tell how the cluster is doing and what has happened. Events come before Control exists.
type Insights struct {
	Events  *events.Recorder
	Monitor *monitor.Monitor // this and Watcher are set by New
	Watcher *notify.Watcher
	exits   Exits
	folder  string
	cluster *cluster.View
	keys    *join.Keyring
}

// NewInsights reads the events of a file.
func NewInsights(file string, view *cluster.View, keys *join.Keyring, log hclog.Logger) *Insights {
	return &Insights{Events: events.NewRecorder(file, view, log.Named("events")), cluster: view, keys: keys, folder: filepath.Dir(file)}
}

// AddExit takes the end of a worker. It does not block.
func (i *Insights) AddExit(x supervisor.Exit) {
	x.Reason = i.hideSecrets(i.cluster.State().Apps.Named(x.App), x.Reason)
	i.exits.Add(x)
	if app := i.cluster.State().Apps.Named(x.App); app.Job() {
		i.Events.Record(events.DescribeRun(app, x, i.cluster.Node))
	} else {
		i.Events.Record(events.DescribeExit(x, i.cluster.Node))
	}
}

// AddSkip takes a time of a job at which its last run had not ended. It does not block.
func (i *Insights) AddSkip(w supervisor.Worker, started time.Time) {
	i.Events.Record(events.DescribeSkip(i.cluster.State().Apps.Named(w.App), w, started, i.cluster.Node))
}

// hideSecrets prepares an app's output for events, findings and refusals, which other servers store.
func (i *Insights) hideSecrets(app spec.App, text string) string {
	values, _ := i.keys.Secrets(app) // one that cannot be opened has reached no worker
	return secrets.Hide(text, values)
}

// AddStandby takes a change of whether a worker serves. It does not block.
func (i *Insights) AddStandby(w supervisor.Worker, reason string) {
	reason = i.hideSecrets(i.cluster.State().Apps.Named(w.App), reason)
	i.Events.Record(events.DescribeStandby(w, reason, i.cluster.Node))
}

func (i *Insights) connect(b base, all *overview) {
	i.Monitor = monitor.New(monitor.Options{Cluster: b.cluster, Plane: b.plane, Sampler: b.o.Sampler, Cores: b.o.Cores,
		Folder: i.folder, Changed: i.Events.Alert})
	i.Watcher = notify.New(notify.Options{Cluster: b.cluster, Events: i.Events, OpenSecret: b.keys.OpenShared, AppSecrets: b.keys.Secrets,
		Look: func(ctx context.Context) api.Status { return all.seen(all.gather(ctx, api.Scope{})) }})
}

func (i *Insights) run(ctx context.Context) {
	var parts sync.WaitGroup
	for _, run := range []func(context.Context){i.Events.Run, i.Monitor.Run, i.Watcher.Run} {
		parts.Go(func() { run(ctx) })
	}
	parts.Wait()
}

func (i *Insights) routes() []api.Route {
	return append(slices.Concat(i.Events.Routes(), i.Monitor.Routes()), api.OpTestNotify.By(i.Watcher.SendTest))
}

// PeerRoutes are the operations of these parts for other servers.
func (i *Insights) PeerRoutes() []api.Route {
	return slices.Concat(i.Events.PeerRoutes(), i.Monitor.PeerRoutes())
}
