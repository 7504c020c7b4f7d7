package control

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/api"
	"meshnode/node/cluster"
	"meshnode/node/cluster/join"
	"meshnode/node/config"
	"meshnode/node/dataplane"
	"meshnode/node/host/load"
	"meshnode/node/supervisor"
	"meshnode/node/supervisor/keeper"
	"meshnode/node/workers"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// Options are what New needs.
type Options struct {
	Settings config.Settings
	Cores    int // Cores of this server that the workers may use (count).
	Folder   *join.Folder
	Joiner   *join.Joiner
	Plane    *dataplane.Plane
	Workers  *workers.Workers
	Insights *Insights
	Sampler  *load.Sampler
	Keeper   *keeper.Client
	// Certificates warns of sites that have none.
	Certificates func() []api.Warning
	// Addresses reports on the floating addresses.
	Addresses func() []api.LocalAddress
	// Setting keeps the secret part of a setting apart, and returns the rest.
	Setting func(ctx context.Context, key, value string) (string, error)
	Drain   func()          // Drain has this node take nothing new, and returns when its workers have ended.
	End     func(why error) // End has the node end; it does not wait for that.
	Logger  hclog.Logger
}

// base is what every subject works with.
type base struct {
	o       Options
	cluster *cluster.View
	plane   *dataplane.Plane
	sup     *supervisor.Supervisor
	keys    *join.Keyring
	log     hclog.Logger
}

// Control answers operators and peers, each subject by a part of its own.
type Control struct {
	base
	all     *overview
	apps    *apps
	output  *output
	records *records
	rescue  *rescue

	capacity capacityCache
}

// ErrLeft ends a node that has left its cluster.
var ErrLeft = errors.New("left the cluster")

// Names of the audit log in the data folder: changes, and changes that the caller's role forbade.
const (
	auditFile   = "audit.log"
	refusedFile = "refused.log"
)

// New returns what answers from now on. The caller closes it, after everything that asks.
func New(o Options) *Control {
	b := base{o: o, cluster: o.Joiner.Cluster, plane: o.Plane, sup: o.Plane.Supervisor, keys: o.Joiner.Keys, log: o.Logger}
	r := newRecords(b, o.Folder.Path)
	all := &overview{base: b, self: &local{base: b, records: r}}
	o.Insights.connect(b, all)
	return &Control{base: b, all: all, apps: &apps{base: b, all: all}, output: &output{b}, records: r, rescue: &rescue{base: b, follow: make(chan struct{}, 1)}}
}

// Close closes the audit log.
func (c *Control) Close() error { return c.records.Close() }

// AuditFailed is how many changes are not in the audit log (count).
func (c *Control) AuditFailed() uint64 {
	lost, _ := c.records.audit.Failed()
	return lost
}

// Access says which operators from elsewhere count, and what is kept of changes; who they are is the caller's to say.
func (c *Control) Access() api.Access {
	return api.Access{Known: c.records.knows, Record: c.records.record}
}

// Run does what goes on without being asked for, until ctx ends.
func (c *Control) Run(ctx context.Context) {
	var wait sync.WaitGroup
	wait.Go(func() { c.output.keepLogs(ctx) })
	wait.Go(func() { c.rescue.followRecovery(ctx) })
	wait.Go(func() { c.records.keepCopies(ctx) })
	wait.Go(func() { c.apps.recordData(ctx) })
	wait.Go(func() { c.o.Insights.run(ctx) })
	wait.Wait()
}

// Start creates or replaces an app.
func (c *Control) Start(ctx context.Context, r api.StartRequest) (api.Change, error) {
	return c.apps.start(ctx, r)
}

// Gather is what every server that answers knows of itself, by name.
func (c *Control) Gather(ctx context.Context, scope api.Scope) map[string]api.LocalStatus {
	return c.all.gather(ctx, scope)
}

// Look is what the verb status shows.
func (c *Control) Look(ctx context.Context) api.Status {
	return c.all.seen(c.all.gather(ctx, api.Scope{}))
}

// Older names the living servers that are not known to read what the configuration holds of sites, sorted.
func (c *Control) Older(ctx context.Context) []string { return c.apps.older(ctx, fsm.VersionOfSites) }

// Vacant reports whether no worker of any server listens on a key of an app; false as well where that cannot be told.
func (c *Control) Vacant(ctx context.Context, app, key string) bool {
	return c.apps.vacant(ctx, app, key)
}

// Routes are the operations that this package answers for operators.
func (c *Control) Routes() []api.Route {
	return slices.Concat(c.all.routes(), c.apps.routes(), c.output.routes(), c.records.routes(), c.rescue.routes(), c.o.Insights.routes(),
		[]api.Route{api.OpUpgrade.By(c.upgrade), api.OpUpgraded.By(c.upgraded)})
}

// notFound names the app that is nearest to a mistyped name.
func (c base) notFound(name string) error {
	names := slices.Collect(c.cluster.State().Apps.Names())
	remedy := "see: meshnode list"
	if near := config.Nearest(name, names); near != "" {
		remedy = fmt.Sprintf("did you mean %q?", near)
	}
	return api.Errorf(api.CodeNotFound, remedy, "there is no app %q", name)
}

// known returns an error that names the nearest app if there is none of that name; "" stands for all.
func (c base) known(app string) error {
	if app != "" && !c.cluster.State().Apps.Has(app) {
		return c.notFound(app)
	}
	return nil
}

// watchConfig signals each change of the configuration. Routes are made before the store is open, so they cannot hold its method.
func (c base) watchConfig(ctx context.Context) <-chan *spec.Cluster {
	return c.cluster.Store.Watch(ctx)
}

// serverState is what this node knows as a server of the configuration.
func (c base) serverState() *api.ServerState {
	st := c.cluster.Store.Status()
	s := &api.ServerState{ID: c.cluster.ID, Leader: st.LeaderID, Quorum: st.Quorum, Frames: fsm.Version}
	s.LastIndex, s.LastTerm, s.Term = c.cluster.Store.Last()
	return s
}
