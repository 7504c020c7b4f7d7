package dataplane

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/armon/go-metrics"
	"github.com/hashicorp/go-hclog"

	"meshnode/balancer"
	"meshnode/balancer/relay"
	"meshnode/balancer/stats"
	"meshnode/balancer/tcp"
	"meshnode/balancer/udp"
	"meshnode/mesh/peerport"
	"meshnode/node/cluster"
	"meshnode/node/host/processes/procfs"
	"meshnode/node/host/rights"
	"meshnode/node/portable/config"
	"meshnode/node/traffic/dataplane/carried"
	"meshnode/node/traffic/dataplane/files"
	"meshnode/node/traffic/dataplane/primaries"
	"meshnode/node/traffic/dataplane/purges"
	"meshnode/node/workers/supervisor"
	"meshnode/node/workers/supervisor/keeper"
	"meshnode/node/workers/supervisor/nodeipc"
	"meshnode/store/spec"
)

// Options configures Open.
type Options struct {
	Settings config.Settings
	Folder   string         // the data folder
	Cluster  *cluster.View  // its configuration store must be open
	Keeper   *keeper.Client // the parent process: forks workers, holds sockets and sessions across restarts
	// OnReadyChange is called when an app's ready workers change, so that peers can be notified. It must not block.
	OnReadyChange func()
	// OnExit is called for every worker exit. It must not block.
	OnExit func(supervisor.Exit)
	// OnSkip is called when a job is due while its last run is still active. It must not block.
	OnSkip func(supervisor.Worker, time.Time)
	// OnStandby is called when a worker enters standby, or leaves it (empty reason). It must not block.
	OnStandby func(w supervisor.Worker, reason string)
	// IsListenerUnused reports whether no worker in the cluster listens on an app's listener key. It returns false if unsure.
	IsListenerUnused func(ctx context.Context, app, key string) bool
	// IsServiceInUse reports whether apps on some permanent server reach the service at its address.
	IsServiceInUse func(ctx context.Context, app string) (isInUse, isSure bool)
	Deployed       Deployed
	// Files passes an app's persistent files and folders, which outlast releases, from one worker to the next.
	Files supervisor.FileTracker
	// Gate may refuse a release that brings new state.
	Gate supervisor.Gate
	// Primaries ensures that at most one instance of a service acts as primary.
	Primaries *primaries.Board
	TLS       TLS
	// CookieKeys returns the keys for sticky-session cookies, current key first, or nil without a cluster key.
	CookieKeys func() [][]byte
	Logger     hclog.Logger
	Metrics    *metrics.Metrics
}

// Deployed gives access to the files of deployed apps.
type Deployed struct {
	// ResolvePaths rewrites text to use the paths of the app's files on this server.
	ResolvePaths func(app spec.App, text string) string
	// LookupUser returns the user that an app runs as. If unset, the node's user applies.
	LookupUser func(spec.App) (*rights.User, error)
	// FindUser is like LookupUser, but fails if the user does not exist yet.
	FindUser func(spec.App) (*rights.User, error)
	// Assets provides files of other releases that pages still open in browsers may request. It may be nil.
	Assets files.Assets
}

// Plane is a server's data plane: its proxies, its balancer and the workers behind them.
type Plane struct {
	Balancer   *balancer.Balancer
	Proxy      *tcp.Server
	Datagrams  *udp.Server
	Supervisor *supervisor.Supervisor
	Counters   Counters // requests per app
	Purges     *purges.Ledger
	routes     *routes
	requests   *httpProxy
	learner    *learner
	Loads      Loads  // load reports exchanged with peers
	Pauses     Pauses // connections waiting for silent peers
	hosts      hostTracker
	kept       [2]*keptSockets // held by the keeper: [0] proxy listeners, [1] sockets shared by workers
	inherited  bool            // the previous process left sockets or workers

	cluster   *cluster.View
	keeper    *keeper.Client
	primaries *primaries.Board
	callers   *callerRouter
	log       hclog.Logger
	folder    string // the data folder
	appBind   string

	onReadyChange     func()
	isServiceInUse    func(ctx context.Context, app string) (isInUse, isSure bool)
	clusterCookieKeys func() [][]byte

	lastConfig atomic.Pointer[spec.Cluster] // last seen by watchApps; nil forces a full update

	unusedServices []string // their address is taken on all servers; only updateShadowed uses it
}

// Open starts the data plane, adopting the sockets, sessions and workers of the node's previous process. The parts are shut down separately
// (see Close and CloseShared), because an upgrade hands some of them to the new process.
func Open(opts Options) (*Plane, error) {
	kept, err := opts.Keeper.Kept()
	if err != nil {
		return nil, fmt.Errorf("take over from the previous node process: %w", err)
	}
	runDir := filepath.Join(opts.Folder, "run")
	// Remove the lock files of previous node processes that were killed.
	carried.Sweep(opts.Folder)
	if len(kept) == 0 { // no surviving worker uses these files
		nodeipc.Sweep(runDir)
	}
	preload := ""
	if !opts.Settings.NoPreload {
		if preload, err = nodeipc.WritePreload(runDir); err != nil {
			return nil, err
		}
	}
	p := newPlane(opts)
	p.callers.adoption.Add(1)
	p.callers.isAdopting.Store(true)
	defer p.callers.adoption.Done()
	defer p.callers.isAdopting.Store(false)
	p.kept = [2]*keptSockets{newKeptSockets(opts.Keeper, keptListeners, kept, p.log), newKeptSockets(opts.Keeper, keptShared, kept, p.log)}
	relayEngine, err := tcp.OpenRelay()
	if err != nil {
		return nil, err
	}
	p.Purges = openPurges(opts)
	pages := newPageStores(p.Purges)
	p.Loads.plane = p
	p.Pauses = Pauses{plane: p, wake: make(chan struct{}, 1), peers: make(map[string]*pausedPeer),
		awaited: make(map[string]time.Time)}
	p.hosts = hostTracker{plane: p, changed: make(chan struct{}, 1)}
	p.requests = &httpProxy{}
	p.inherited = len(kept) > 0
	p.openEngines(opts.Settings, kept, relayEngine)
	p.learner = newLearner(opts)
	p.routes = newRoutes(p, opts, pages, p.kept[1])
	p.routes.inherited = p.kept[0]
	p.requests.startEngine(p, opts, pages, relayEngine)
	p.learner.hasListeningWorker = p.routes.hasListeningWorker
	p.Supervisor = supervisor.New(supervisor.Options{Dir: opts.Folder, Node: p.cluster.Node, NodeID: p.cluster.ID, Preload: preload,
		PreloadEnviron: p.Purges.Environ, Keeper: opts.Keeper, Cgroups: true,
		Router: p.routes, Traffic: appTraffic{p.Balancer}, Clients: p.tcpAddrs, Owner: p.routes.findPortOwner,
		Hooks: supervisor.Hooks{OnLoad: p.routes.load, OnLoop: p.noteLoop,
			OnRequests: func(app string, r *stats.Requests) { p.Counters.addReport(p.cluster.State().Apps.Get(app), r) },
			OnExit:     opts.OnExit, OnSkip: opts.OnSkip, Files: opts.Files, Gate: opts.Gate,
			OnRank: p.routes.publishRank, Others: p.findOtherWorkers,
			OnDraining: p.countConnections, OnCrash: p.noteCrash, HasClients: p.hasClients, OnStopped: p.probeWorker},
		Service: p.routes.serviceHooks(), Logger: p.log, Metrics: opts.Metrics})
	if killed := procfs.KillOrphans(p.cluster.ID, p.Supervisor.Adopt(kept)); killed > 0 {
		p.log.Warn("ended processes that a former run of this node left behind", "count", killed)
	}
	return p, nil
}

func newPlane(opts Options) *Plane {
	return &Plane{
		cluster:           opts.Cluster,
		keeper:            opts.Keeper,
		primaries:         opts.Primaries,
		callers:           &callerRouter{config: opts.Cluster.State, findUser: opts.Deployed.FindUser},
		log:               opts.Logger,
		folder:            opts.Folder,
		appBind:           opts.Settings.AppBind,
		onReadyChange:     opts.OnReadyChange,
		isServiceInUse:    opts.IsServiceInUse,
		clusterCookieKeys: opts.CookieKeys,
	}
}

// openEngines creates the balancer and the TCP and UDP proxies. Direct lets workers accept clients themselves, Coming and Runs report a
// starting and a running worker, and Passed holds the UDP sessions of the previous process.
func (p *Plane) openEngines(s config.Settings, kept []keeper.Kept, relayEngine *relay.Engine) {
	p.Balancer = balancer.New(p.cluster.Node)
	p.Balancer.SetNode("", balancer.Node{Zone: s.Zone, Weight: s.Weight})
	p.Proxy = tcp.New(tcp.Options{Balancer: p.Balancer, DialPeer: p.dialForward,
		PeerOf: peerport.NameOf, PeerPort: p.cluster.Mux.Addr().Port(), Keep: p.kept[0],
		Direct: s.Direct, Coming: func(app string) bool { return p.Supervisor.Coming(app) }, Stalled: p.Pauses.mayReturn,
		Runs: func(app string) bool {
			return p.Supervisor.Runs(app)
		}, Relay: relayEngine, Requests: p.requests, Callers: p.callers,
		Logger: p.log})
	p.Datagrams = udp.New(udp.Options{Picker: p.Balancer.Picker, DialPeer: p.dialDatagrams, Keep: p.kept[1], Direct: s.Direct,
		Logger:   p.log,
		Floating: p.floatingIPs, Passed: takeSessions(p.keeper, kept),
		Worker: func(worker, key string) (netip.AddrPort, bool) { return p.routes.datagramsAt(worker, key) }})
}

// Run applies configuration changes to listeners, limits and the balancer until ctx is done.
func (p *Plane) Run(ctx context.Context) {
	if !p.inherited { // with inherited sockets, clients are already waiting
		p.cluster.AwaitCurrent(ctx)
	}
	var wg sync.WaitGroup
	for _, task := range []func(context.Context){p.watchApps, p.watchSettings, p.maintainListeners, p.learner.run, p.Pauses.run,
		p.shareHarm, p.hosts.run} {
		wg.Go(func() { task(ctx) })
	}
	wg.Wait()
}

// watchApps applies each app's balancing settings, limits and HTTP routes. Changes take effect with the next connection.
func (p *Plane) watchApps(ctx context.Context) {
	for c := range p.cluster.Store.Watch(ctx) {
		previous := p.lastConfig.Swap(c)
		if previous != nil && changesRouting(previous, c) {
			p.closeFormerIdle()
		}
		if p.applyRollouts(previous, c) {
			continue
		}
		limits := make(map[string]tcp.Gate, c.Apps.Len()+1)
		limits[""] = sharedGate(c)
		p.Proxy.SetProxies(listProxies(c))
		for name, app := range c.Apps.All() {
			p.Balancer.Picker(name).Configure(balanceOf(app, p.cluster.Node))
			gate := appGate(app, p.log)
			gate.Version = app.Modified
			limits[name] = gate
		}
		p.Proxy.SetGates(limits)
		p.requests.rebuildRoutes()
	}
}

// applyRollouts updates only balancing and kernel socket steering if just rollouts changed. It returns false if a full update is needed.
func (p *Plane) applyRollouts(previous, c *spec.Cluster) bool {
	changed, onlyRollouts := c.OnlyRollouts(previous)
	if !onlyRollouts {
		return false
	}
	for _, name := range changed {
		p.Balancer.Picker(name).Configure(balanceOf(c.Apps.Get(name), p.cluster.Node))
		p.Proxy.Listeners.Steer(name)
	}
	return p.requests.tryReuseRoutes(previous, c, changed)
}

func (p *Plane) watchSettings(ctx context.Context) {
	addresses := ""
	for c := range p.cluster.Store.Watch(ctx) {
		p.Proxy.SetIdle(c.IdleTimeout())
		p.requests.engine.SetKeepAlive(c.KeepAlive())
		if a := c.Setting(spec.SettingAddress); a != addresses {
			addresses = a
			p.Datagrams.SyncFloating()
		}
	}
}

// HasInherited reports whether the node's previous process left sockets or workers.
func (p *Plane) HasInherited() bool { return p.inherited }

// StopDirectAccepts makes all workers close their own listening sockets, and waits for them. Afterwards only the node accepts connections.
func (p *Plane) StopDirectAccepts() { p.routes.shut() }

// CloseShared closes the sockets that workers share. Call it after the last worker has exited.
func (p *Plane) CloseShared() error { return p.routes.shared.closeAll() }

// PruneApps drops the state of apps for which alive is false and no worker is left.
func (p *Plane) PruneApps(alive func(app string) bool) {
	if p.routes.tidy(alive) {
		p.Loads.invalidatePickers() // the app may already have been recreated, with a new picker
		p.lastConfig.Store(nil)
		p.UpdateHosts()
	}
}

// HasApplied reports whether all of an app's addresses are recorded in the cluster and the local HTTP routes include its last change.
func (p *Plane) HasApplied(app spec.App) bool {
	return p.learner.hasRecordedAll(app.Name) && p.requests.sites.index.Load() >= app.Modified
}

func (p *Plane) dialForward(ctx context.Context, node string) (net.Conn, error) {
	m, ok := p.cluster.Members()[node]
	if !ok {
		return nil, fmt.Errorf("%s is no member", node)
	}
	return p.cluster.Mux.Dial(ctx, peerport.Forward, m.Addr)
}
