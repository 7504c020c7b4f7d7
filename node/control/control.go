package control

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/armon/go-metrics"
	"github.com/hashicorp/go-hclog"

	"meshnode/node/cluster"
	"meshnode/node/cluster/join"
	"meshnode/node/control/audit"
	"meshnode/node/copies"
	"meshnode/node/copies/hourly"
	"meshnode/node/databases"
	"meshnode/node/databases/engine"
	"meshnode/node/host/load"
	"meshnode/node/portable/api"
	"meshnode/node/portable/config"
	"meshnode/node/previews"
	"meshnode/node/traffic/dataplane"
	"meshnode/node/workers"
	"meshnode/node/workers/supervisor/keeper"
	"meshnode/store/spec"
)

// Options configures New.
type Options struct {
	Settings config.Settings
	Cores    int              // CPU cores available to workers
	Folder   *join.Folder     // the node's data folder
	Joiner   *join.Joiner     // provides the cluster view and keys
	Plane    *dataplane.Plane // proxy, load balancer and supervisor
	Workers  *workers.Workers
	Metrics  *metrics.Metrics
	Insights *Insights // events, monitoring and notifications
	Sampler  *load.Sampler
	Keeper   *keeper.Client // talks to the parent process, which performs upgrades
	// CertWarnings reports the sites that lack a certificate.
	CertWarnings func() []api.Warning
	// DescribeHosts says what each of some hosts of a site lacks.
	DescribeHosts func(c *spec.Cluster, site spec.Site, hosts []string) []api.Host
	// Visitors says whether this server should get visitors, and DNSWarnings reports what keeps servers out of DNS.
	Visitors    func() api.Visitors
	DNSWarnings func() []api.Warning
	// Addresses returns the status of the floating IP addresses.
	Addresses func() []api.LocalAddress
	// SplitSetting stores the secret part of a setting separately and returns the public part.
	SplitSetting func(ctx context.Context, key, value string) (string, error)
	Drain        func()            // stops accepting new work and waits for the workers to exit
	Shutdown     func(cause error) // starts the node's shutdown without waiting
	Logger       hclog.Logger
}

// Control serves the API for operators and peers by delegating to one controller per area.
type Control struct {
	cluster   *cluster.View
	keys      *join.Keyring
	joiner    *join.Joiner
	keeper    *keeper.Client
	insights  *Insights
	databases *databases.Manager
	previews  *previews.Manager
	dataDir   string
	log       hclog.Logger

	view     *overview // cluster-wide status and membership
	apps     *appController
	hosts    hostController
	logs     *output // worker logs
	access   *accessController
	recovery *recoveryController
	trail    *audit.Trail
	disk     copies.Disk // has the copies of other servers

	capacity capacityCache
}

// ErrLeft is the shutdown cause of a node that has left its cluster.
var ErrLeft = errors.New("left the cluster")

// New returns a Control that is ready to serve. Close it after all of its users have stopped.
func New(o Options) *Control {
	view := o.Joiner.Cluster
	keys := o.Joiner.Keys
	c := &Control{
		cluster:  view,
		keys:     keys,
		joiner:   o.Joiner,
		keeper:   o.Keeper,
		insights: o.Insights,
		dataDir:  o.Folder.Dir,
		log:      o.Logger,
		view:     newOverview(o),
		hosts:    hostController{cluster: view, describeHosts: o.DescribeHosts},
		logs:     &output{cluster: view, keys: keys, plane: o.Plane, sup: o.Plane.Supervisor, log: o.Logger},
		access:   &accessController{cluster: view, keys: keys},
		recovery: newRecoveryController(o),
	}
	credentials := &credentialChecker{cluster: view, keys: keys, files: o.Workers.Files}
	c.disk = copies.Disk{Folder: o.Folder.Path("copies"), Node: view.Node, Metrics: o.Metrics,
		Passing: filepath.Join(o.Folder.Path("databases"), engine.ScratchPattern)}
	c.databases = databases.New(databases.Options{Folder: o.Folder.Path("databases"), Cluster: view, Keys: keys, Copies: c.disk,
		WriteSnapshot: c.recovery.writeSnapshot, OnChange: o.Insights.Events.Alert, Record: o.Insights.Events.Record, Gather: c.view.gather,
		FindOwnURL: credentials.findOwnURL, Logger: o.Logger, Metrics: o.Metrics})
	c.previews = previews.New(previews.Options{Cluster: view, Keys: keys, Databases: c.databases, MeasureDisk: c.MeasureDisk,
		MatchProduction: credentials.matchProduction, Record: o.Insights.Events.Record, Logger: o.Logger, Metrics: o.Metrics})
	copier := hourly.New(hourly.Options{Node: view.Node, Folder: o.Folder.Path("copying"), Data: o.Workers.Data,
		OpenPlaces: c.databases.OpenPlaces, HasBucket: c.databases.HasBucket, Config: view.State, Now: time.Now, Logger: o.Logger})
	err := errors.Join(c.disk.RemoveDrafts(), copier.RemoveLeftovers())
	if err != nil {
		o.Logger.Warn("cannot remove unfinished copies", "err", err)
	}
	c.trail = audit.NewTrail(view, o.Logger, o.Folder.Path)
	c.apps = &appController{cluster: view, keys: keys, sup: o.Plane.Supervisor, workers: o.Workers, previews: c.previews,
		credentials: credentials, log: o.Logger, view: c.view}

	// The databases call back into these two, which therefore had to exist first.
	c.recovery.copier = copier
	c.view.databases = c.databases
	c.view.self = newLocalController(o, c.databases, copier, c.trail)

	o.Insights.initMonitoring(o.Plane, o.Sampler, o.Cores, c.view)
	return c
}

func newOverview(o Options) *overview {
	return &overview{
		cluster:      o.Joiner.Cluster,
		keys:         o.Joiner.Keys,
		plane:        o.Plane,
		sup:          o.Plane.Supervisor,
		files:        o.Workers.Files,
		insights:     o.Insights,
		log:          o.Logger,
		appBind:      o.Settings.AppBind,
		started:      o.Joiner.Started,
		splitSetting: o.SplitSetting,
		drain:        o.Drain,
		shutdown:     o.Shutdown,
	}
}

func newRecoveryController(o Options) *recoveryController {
	return &recoveryController{
		cluster: o.Joiner.Cluster,
		keys:    o.Joiner.Keys,
		files:   o.Workers.Files,
		data:    o.Workers.Data,
		keeper:  o.Keeper,
		raftDir: o.Folder.Path("raft"),
		log:     o.Logger,
		wake:    make(chan struct{}, 1),
	}
}

func newLocalController(o Options, dbs *databases.Manager, copier *hourly.Copier, trail *audit.Trail) *localController {
	return &localController{
		cluster:      o.Joiner.Cluster,
		keys:         o.Joiner.Keys,
		joiner:       o.Joiner,
		plane:        o.Plane,
		sup:          o.Plane.Supervisor,
		workers:      o.Workers,
		databases:    dbs,
		insights:     o.Insights,
		sampler:      o.Sampler,
		copier:       copier,
		trail:        trail,
		dataDir:      o.Folder.Dir,
		appBind:      o.Settings.AppBind,
		zone:         o.Settings.Zone,
		tags:         o.Settings.Tags,
		cores:        o.Cores,
		noWorkers:    o.Settings.NoWorkers,
		addresses:    o.Addresses,
		visitors:     o.Visitors,
		certWarnings: o.CertWarnings,
		dnsWarnings:  o.DNSWarnings,
	}
}

// RunBackups takes the nightly backups and removes expired copies and previews until ctx ends. Only the leader calls it.
func (c *Control) RunBackups(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { c.recovery.copier.RunPruning(ctx) })
	wg.Go(func() { c.previews.Lead(ctx) })
	c.databases.RunBackups(ctx)
}

// HandOverDatabase moves the primary of a replicated PostgreSQL off this server.
func (c *Control) HandOverDatabase() { c.databases.HandOver() }

// Close closes the audit log.
func (c *Control) Close() error { return c.trail.Close() }

// LostAuditEntries returns the number of changes that could not be written to the audit log.
func (c *Control) LostAuditEntries() uint64 { return c.trail.CountLost() }

// MembersChanged signals that a server has joined or left. It does not block.
func (c *Control) MembersChanged() {
	c.insights.Events.MembersChanged()
	c.trail.MembersChanged()
}

// Access returns the hooks that verify operator certificates and write the audit log. The caller adds the hook that identifies clients.
func (c *Control) Access() api.Access {
	return api.Access{Known: c.access.checkOperator, Record: c.trail.Record, PreviewFilters: c.previews.Filters()}
}

// Run runs the background tasks until ctx ends.
func (c *Control) Run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { c.logs.keepLogs(ctx) })
	wg.Go(func() { c.recovery.watchRecovery(ctx) })
	wg.Go(func() { c.trail.SyncCopies(ctx) })
	wg.Go(func() { c.apps.syncDataMap(ctx) })
	wg.Go(func() { c.insights.run(ctx) })
	wg.Go(func() { c.databases.Run(ctx) })
	wg.Go(func() { c.recovery.copier.Run(ctx) })
	wg.Wait()
}

// ConfineBuild turns an operator's request into what its preview may build.
func (c *Control) ConfineBuild(ctx context.Context, in *api.BuildRequest) error {
	return c.previews.ConfineBuild(ctx, in)
}

// Start creates or replaces an app.
func (c *Control) Start(ctx context.Context, r api.StartRequest) (api.Change, error) {
	return c.apps.createOrReplace(ctx, r)
}

// Gather returns the local status of every server that responds, by server name.
func (c *Control) Gather(ctx context.Context, scope api.Scope) map[string]api.LocalStatus {
	return c.view.gather(ctx, scope)
}

// Status returns the cluster status as seen from this node, which "meshnode status" shows.
func (c *Control) Status(ctx context.Context) api.Status {
	return c.view.seen(c.view.gather(ctx, api.Scope{}))
}

// IsListenerUnused reports whether no worker in the cluster uses the app's listener with that key. If in doubt, it returns false.
func (c *Control) IsListenerUnused(ctx context.Context, app, key string) bool {
	return c.apps.isListenerUnused(ctx, app, key)
}

// Routes returns the API routes for operators.
func (c *Control) Routes() []api.Route {
	return slices.Concat(c.view.routes(), c.apps.routes(), c.logs.routes(), c.access.routes(), c.recovery.routes(),
		c.insights.routes(), c.databases.Routes(), c.previews.Routes(), c.hosts.routes(),
		[]api.Route{c.trail.Route(), api.OpUpgrade.Handle(c.handleUpgrade), api.OpUpgradeStatus.Handle(c.handleUpgradeStatus)})
}

func appNotFoundError(state *spec.Cluster, name string) error {
	names := slices.Collect(state.Apps.Names())
	remedy := "see: meshnode list"
	if suggestion := config.Nearest(name, names); suggestion != "" {
		remedy = fmt.Sprintf("did you mean %q?", suggestion)
	}
	return api.Errorf(api.CodeNotFound, remedy, "there is no app %q", name)
}

func checkAppExists(state *spec.Cluster, app string) error {
	if app != "" && !state.Apps.Has(app) {
		return appNotFoundError(state, app)
	}
	return nil
}

// watchConfig wraps Store.Watch. Routes are built before the store is open, so they cannot bind that method directly.
func watchConfig(view *cluster.View) func(context.Context) <-chan *spec.Cluster {
	return func(ctx context.Context) <-chan *spec.Cluster { return view.Store.Watch(ctx) }
}

// raftState returns this server's Raft position.
func raftState(view *cluster.View) *api.ServerState {
	st := view.Store.Status()
	s := &api.ServerState{ID: view.ID, Leader: st.LeaderID, Quorum: st.Quorum}
	s.LastIndex, s.LastTerm, s.Term = view.Store.Last()
	return s
}
