package dataplane

import (
	"context"
	"errors"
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
	"meshnode/balancer/datagram"
	"meshnode/balancer/proxy"
	"meshnode/balancer/proxy/relay"
	"meshnode/balancer/stats"
	"meshnode/mesh/mux"
	"meshnode/node/cluster"
	"meshnode/node/config"
	"meshnode/node/dataplane/carried"
	"meshnode/node/dataplane/files"
	"meshnode/node/dataplane/primaries"
	"meshnode/node/host/procfs"
	"meshnode/node/host/rights"
	"meshnode/node/supervisor"
	"meshnode/node/supervisor/keeper"
	"meshnode/node/supervisor/nodeipc"
	"meshnode/store/spec"
)

// Options are what Open needs.
type Options struct {
	Settings config.Settings
	Folder   string         // Folder is the data folder.
	Cluster  *cluster.View  // Cluster has its configuration open.
	Keeper   *keeper.Client // Keeper forks the workers, and keeps sockets and sessions from one process of the node to the next.
	// Changed is called when the ready workers of an app have changed: the peers are to hear of it soon. It does not block.
	Changed func()
	// OnExit is told of every end of a worker. It does not block.
	OnExit func(supervisor.Exit)
	// OnSkip is that of supervisor.Hooks.
	OnSkip func(supervisor.Worker, time.Time)
	// OnStandby is supervisor.ServiceHooks.OnStandby.
	OnStandby func(w supervisor.Worker, reason string)
	// Vacant reports whether no worker of any server listens on a key of an app; false as well where that cannot be told.
	Vacant   func(ctx context.Context, app, key string) bool
	Deployed Deployed
	// Files hands shared paths from worker to worker.
	Files supervisor.FileKeeper
	// Primaries tells the instances of a service about those on other servers.
	Primaries *primaries.Board
	// TLS speaks with the clients of sites.
	TLS TLS
	// Cookies are the keys of the cookies that lead clients to their workers, the one that makes them first; none where there is no cluster key.
	Cookies func() [][]byte
	Logger  hclog.Logger
	Metrics *metrics.Metrics
}

// Deployed leads to the files of deployed apps.
type Deployed struct {
	// Located is a text of an app with the paths of its files on this server.
	Located func(app spec.App, text string) string
	// Rights are those of an app's user. If it is nil, the node's count.
	Rights func(spec.App) (*rights.User, error)
	// Assets are the files of other releases that open pages may ask for; nil = there are none.
	Assets files.Assets
}

// base is what all parts of the data plane work with.
type base struct {
	Balancer  *balancer.Balancer // Balancer decides where connections and datagrams go.
	Proxy     *proxy.Server      // Proxy carries connections.
	Datagrams *datagram.Server   // Datagrams carries datagrams.
	cluster   *cluster.View
	log       hclog.Logger
	o         Options
}

// Plane is what clients' connections and datagrams cross, and the workers that serve them.
type Plane struct {
	base
	Supervisor *supervisor.Supervisor // Supervisor runs the workers.
	Counters   Counters               // Counters have the requests of each app.
	routes     *routes
	requests   *requests
	learner    *learner
	Loads      Loads           // Loads are what the servers tell each other of their workers.
	Pauses     Pauses          // Pauses is told when a peer is lost, and when it returns.
	kept       [2]*keptSockets // listeners of the data path, and sockets that workers share
	inherits   bool            // a former process has left something

	awaitsProgram bool // an external program must start before a client address can be opened; keepListeners owns it

	followed atomic.Pointer[spec.Cluster] // what followApps saw last; nil = it has to look at all apps
}

// Open opens the data plane with the listening sockets, sessions and workers that a former process of this node has left. To end it, see the methods of its parts
// and CloseShared: a node that is replaced by another binary leaves some of them to that one.
func Open(o Options) (*Plane, error) {
	kept, err := o.Keeper.Kept()
	if err != nil {
		return nil, fmt.Errorf("take over from the former run: %w", err)
	}
	run := filepath.Join(o.Folder, "run")
	carried.Sweep(o.Folder)
	if len(kept) == 0 { // nobody waits there
		nodeipc.Sweep(run)
	}
	preload := ""
	if !o.Settings.NoPreload {
		if preload, err = nodeipc.WritePreload(run); err != nil {
			return nil, err
		}
	}
	p := &Plane{base: base{cluster: o.Cluster, log: o.Logger, o: o}}
	p.kept = [2]*keptSockets{newKeptSockets(o.Keeper, keptListeners, kept, p.log), newKeptSockets(o.Keeper, keptShared, kept, p.log)}
	carrier, err := proxy.OpenRelay()
	if err != nil {
		return nil, err
	}
	p.Loads.plane = p
	p.Pauses = Pauses{plane: p, begun: make(chan struct{}, 1), peers: make(map[string]pausedPeer)}
	p.requests = &requests{}
	p.inherits = len(kept) > 0
	p.openEngines(kept, carrier)
	p.learner = newLearner(p.base)
	p.routes = newRoutes(p.base, p.learner, p.kept[1])
	p.requests.begin(p, carrier)
	p.learner.listens = p.routes.listened
	p.Supervisor = supervisor.New(supervisor.Options{Dir: o.Folder, Node: p.cluster.Node, NodeID: p.cluster.ID, Preload: preload, Keeper: o.Keeper, Cgroups: true,
		Router: p.routes, Traffic: appTraffic{p.Balancer}, Clients: p.clientsOf, Owner: p.routes.owner,
		Hooks: supervisor.Hooks{OnLoad: p.routes.load, OnLoop: p.noteLoop,
			OnRequests: func(app string, r *stats.Requests) { p.Counters.addReport(p.cluster.State().Apps.Named(app), r) },
			OnExit:     o.OnExit, OnSkip: o.OnSkip, Files: o.Files,
			OnRank: p.routes.rankWorker, Others: p.others,
			OnDraining: p.countConnections},
		Service: p.routes.serviceHooks(), Logger: p.log, Metrics: o.Metrics})
	if k := procfs.KillOrphans(p.cluster.ID, p.Supervisor.Adopt(kept)); k > 0 {
		p.log.Warn("ended processes that a former run of this node left behind", "count", k)
	}
	return p, nil
}

// openEngines opens what decides and what carries, with no worker yet.
func (p *Plane) openEngines(kept []keeper.Kept, carrier *relay.Engine) {
	s := p.o.Settings
	p.Balancer = balancer.New(p.cluster.Node)
	p.Balancer.SetNode("", balancer.Node{Zone: s.Zone, Weight: s.Weight})
	p.Proxy = proxy.New(proxy.Options{Balancer: p.Balancer, DialPeer: p.dialForward, Reuses: p.reuses, Eager: eager(p.cluster), PeerOf: mux.NameOf, PeerPort: p.cluster.Mux.Addr().Port(), Keep: p.kept[0],
		Direct: s.Direct, Coming: func(app string) bool { return p.Supervisor.Coming(app) }, Runs: func(app string) bool { return p.Supervisor.Runs(app) }, Relay: carrier, Requests: p.requests,
		Logger: p.log})
	p.Datagrams = datagram.New(datagram.Options{Picker: p.Balancer.Picker, DialPeer: p.dialDatagrams, Keep: p.kept[1], Direct: s.Direct, Logger: p.log,
		Floating: p.floatingIPs, Passed: takeSessions(p.o.Keeper, kept),
		Worker: func(worker, key string) (netip.AddrPort, bool) { return p.routes.datagramsAt(worker, key) }})
}

// Run follows the configuration until ctx ends: client addresses, limits, settings of the pickers.
func (p *Plane) Run(ctx context.Context) {
	if !p.inherits { // else clients wait at the sockets of the former process
		p.cluster.AwaitCurrent(ctx)
	}
	var wait sync.WaitGroup
	for _, run := range []func(context.Context){p.followApps, p.followSettings, p.keepListeners, p.learner.run, p.Pauses.run} {
		wait.Go(func() { run(ctx) })
	}
	wait.Wait()
}

// followApps has the pickers and the limits follow what the apps say: it holds from the next connection on.
func (p *Plane) followApps(ctx context.Context) {
	for c := range p.cluster.Store.Watch(ctx) {
		if p.followRollouts(p.followed.Swap(c), c) {
			continue
		}
		limits := make(map[string]proxy.Gate, c.Apps.Len()+1)
		limits[""] = p.sharedGate(c)
		for name, app := range c.Apps.All() {
			p.Balancer.Picker(name).Configure(balanceOf(app, p.cluster.Node))
			gate := p.limitsOf(app)
			gate.Version = app.Modified
			limits[name] = gate
		}
		p.Proxy.SetGates(limits)
		p.requests.follow()
	}
}

// followRollouts follows a change without looking at the other apps, and reports whether that was enough.
func (p *Plane) followRollouts(before, c *spec.Cluster) bool {
	changed, only := c.OnlyRollouts(before)
	if !only {
		return false
	}
	for _, name := range changed {
		p.Balancer.Picker(name).Configure(balanceOf(c.Apps.Named(name), p.cluster.Node))
		p.Proxy.Listeners.Steer(name)
	}
	return p.requests.keep(before, c, changed)
}

// followSettings has the data path follow the settings of the cluster.
func (p *Plane) followSettings(ctx context.Context) {
	forward, addresses := "", ""
	for c := range p.cluster.Store.Watch(ctx) {
		p.Proxy.SetIdle(c.IdleTimeout())
		p.requests.engine.SetKeepAlive(c.KeepAlive())
		if a := c.Setting(spec.SettingAddress); a != addresses {
			addresses = a
			p.Datagrams.FollowFloating()
		}
		if f := c.Setting(spec.SettingForward); f != forward {
			forward = f
			p.Proxy.DropStreams("") // those that wait for use are of the other kind
		}
	}
}

// Inherits reports whether a former process of this node has left sockets or workers.
func (p *Plane) Inherits() bool { return p.inherits }

// Shut has all workers close the listening sockets of their own, and returns when they have: from then on everything comes in by the node's.
func (p *Plane) Shut() { p.routes.shut() }

// CloseShared closes the sockets that workers have in common, when no worker is left.
func (p *Plane) CloseShared() error { return p.routes.shared.closeAll() }

// Tidy forgets apps that are not alive and have no process left.
func (p *Plane) Tidy(alive func(app string) bool) {
	if p.routes.tidy(alive) {
		p.Loads.forget() // an app of the same name may be back already, with another picker
		p.followed.Store(nil)
	}
}

// Follows reports whether clients find an app as it is configured: the other servers have heard of all its addresses, and the sites here follow its last change.
func (p *Plane) Follows(app spec.App) bool {
	return p.learner.done(app.Name) && p.requests.sites.index.Load() >= app.Modified
}

// reuses reports whether a node knows streams that carry one connection after the other.
func (p *Plane) reuses(node string) bool { return p.cluster.Members()[node].Forwards >= 1 }

// dialForward opens a forward stream to a node.
func (p *Plane) dialForward(ctx context.Context, node string) (net.Conn, error) {
	m, ok := p.cluster.Members()[node]
	if !ok {
		return nil, fmt.Errorf("%s is no member", node)
	}
	if p.cluster.State().Setting(spec.SettingForward) == spec.ForwardPlain {
		c, err := p.cluster.Mux.DialSigned(ctx, m.Addr)
		if !errors.Is(err, mux.ErrPeerSecure) {
			return c, err
		}
		p.log.Debug("a peer of an older version takes forwards over TLS only", "peer", node)
	}
	return p.cluster.Mux.Dial(ctx, mux.Forward, m.Addr)
}

// eagerSince is the least of what a node understands of crossing connections (mesh.Member.Forwards) that takes the first words of one with the question for it.
const eagerSince = 3

// eager reports whether a node does.
func eager(v *cluster.View) func(node string) bool {
	return func(node string) bool { return v.Members()[node].Forwards >= eagerSince }
}
