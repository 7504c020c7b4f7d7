package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"meshnode/mesh"
	"meshnode/node/cluster"
	"meshnode/node/cluster/join"
	"meshnode/node/cluster/leader"
	"meshnode/node/control"
	"meshnode/node/databases"
	"meshnode/node/host/load"
	"meshnode/node/host/processes/cgroup"
	"meshnode/node/host/rights"
	"meshnode/node/monitor/events"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle"
	"meshnode/node/portable/config"
	"meshnode/node/telemetry"
	"meshnode/node/traffic/address"
	"meshnode/node/traffic/dataplane"
	"meshnode/node/traffic/dataplane/certs"
	"meshnode/node/traffic/dataplane/primaries"
	"meshnode/node/traffic/visitors"
	"meshnode/node/workers"
	"meshnode/node/workers/admission"
	"meshnode/node/workers/assets"
	"meshnode/node/workers/delivery"
	"meshnode/node/workers/supervisor"
	"meshnode/node/workers/supervisor/keeper"
	"meshnode/node/workers/tasks"
	"meshnode/store/spec"
)

// KeptApp is the name under which the keeper knows that the app of the verb run was put on the cluster. What became of it since is the
// configuration's: a node that is started again, or from another binary, does not put it once more.
const KeptApp = "app"

// RunOptions are what Run is told beside the settings.
type RunOptions struct {
	Out     io.Writer      // Out gets the few lines that greet an operator.
	Version string         // Version of the binary.
	App     *spec.App      // App is put on the cluster once it can be, and Keeper told so (KeptApp); nil = none.
	Keeper  *keeper.Client // Keeper forks the workers, and keeps what outlives this process.
	// IsService is true if systemd runs the keeper, and starts it again when it ends.
	IsService bool
}

// Node is one server of the cluster while it runs.
type Node struct {
	s          config.Settings
	o          RunOptions
	log        hclog.Logger
	tele       *telemetry.Metrics
	dir        *join.Folder
	cores      int
	joiner     *join.Joiner
	cluster    *cluster.View // the joiner's
	leader     *leader.Leader
	plane      *dataplane.Plane
	workers    *workers.Workers
	control    *control.Control
	hasControl chan struct{} // closed once control is set
	entrance
	reporting
	life lifecycle
}

// entrance is what a client meets before the data plane.
type entrance struct {
	addresses *address.Manager
	visitors  atomic.Pointer[visitors.Monitor] // nil at first, when a signal may already come
	certs     *certs.Terminator
}

// extraRoutes are the operations of the parts that the node needs for nothing else.
type extraRoutes struct{ operators, peers []api.Route }

func newExtraRoutes(board *primaries.Board, runner *tasks.Runner, kept *assets.Manager, plane *dataplane.Plane) extraRoutes {
	purgeRoutes, peerPurgeRoutes := plane.PurgeRoutes()
	return extraRoutes{operators: slices.Concat(runner.Routes(), kept.Routes(), purgeRoutes),
		peers: slices.Concat(board.PeerRoutes(), runner.PeerRoutes(), kept.PeerRoutes(), peerPurgeRoutes)}
}

// reporting is what keepReporting goes by.
type reporting struct {
	sampler   *load.Sampler
	insights  *control.Insights
	reports   chan struct{} // wakes it
	departs   atomic.Bool   // the doors are closed
	handsOver atomic.Bool   // a successor takes over

	reportOrder sync.Mutex // held while a record is made, so that one from before the departure cannot follow its announcement
}

// lifecycle ends what was started, in reverse.
type lifecycle struct {
	drain   sync.Once
	wg      sync.WaitGroup
	cancel  context.CancelFunc
	stop    chan error // why the node must end, first one wins
	closers []closer
	servers []*api.Server
	routes  extraRoutes // of parts that live only through them
}

// The parts that a node which is replaced by another binary does not close.
const (
	partData    = "data path"
	partWorkers = "workers"
	partShared  = "sockets of workers"
)

type closer struct {
	name  string
	close func() error
}

// Run runs the node until ctx ends, then drains and stops it. The error is for the operator.
func Run(ctx context.Context, s config.Settings, o RunOptions) error {
	// The loops that carry bytes keep their places in Go's scheduler while they sleep, and all else is to have as many as there are
	// processors (tcp.OpenRelay).
	places := runtime.GOMAXPROCS(0)
	runtime.GOMAXPROCS(places + max(1, places/4))
	log := telemetry.NewLogger(os.Stderr, s.LogLevel, s.LogJSON)
	dir, err := join.OpenFolder(s.DataDir)
	if err != nil {
		return err
	}
	defer dir.Close()
	if err := takeDataFolder(s); err != nil {
		return err
	}
	tele, err := telemetry.NewMetrics()
	if err == nil {
		tele.IgnorePeer = mesh.IsTemporary
		err = telemetry.BridgeLibraries(tele)
	}
	if err != nil {
		return err
	}
	if s.Insecure {
		log.Warn("running with -insecure: no key, no encryption; anyone who reaches the peer port can take the cluster over")
	}
	var after *join.YieldError
	for {
		n := &Node{s: s, o: o, log: log, tele: tele, dir: dir, cores: s.Cores, reporting: reporting{reports: make(chan struct{}, 1)}}
		if n.cores == 0 {
			n.cores = cgroup.UsableCores("/")
		}
		err := n.run(ctx, after)
		switch {
		case errors.As(err, &after):
			log.Warn("this server's empty cluster is given up", "reason", err)
			if err := dir.Reset(s.Node); err != nil {
				return err
			}
		case errors.Is(err, control.ErrLeft), errors.Is(err, control.ErrLeaveRequested):
			_ = os.Remove(dir.Path(events.FileName)) // they are not those of its next cluster; there may be none
			if err := dir.Reset(s.Node); err != nil {
				return err
			}
			if errors.Is(err, control.ErrLeaveRequested) && o.IsService {
				awaitServiceStop(ctx, log)
			}
			return nil
		default:
			return err
		}
	}
}

// run is one life of the node, from open to close.
func (n *Node) run(ctx context.Context, after *join.YieldError) (err error) {
	inner, cancel := context.WithCancel(context.WithoutCancel(ctx))
	n.addresses = n.newAddressManager()
	// The whole node keeps running until it is out of DNS and its floating addresses have moved: clients still arrive here.
	var isOpen atomic.Bool
	defer context.AfterFunc(ctx, func() {
		if isOpen.Load() {
			n.workers.FinishJobs()
		}
		n.sendVisitorsAway()
		cancel()
	})()
	n.life.cancel = cancel
	n.life.stop = make(chan error, 1)
	defer func() {
		n.life.cancel()
		n.close()
	}()
	switch err := n.open(inner, after); {
	case err != nil && ctx.Err() != nil: // it was to end while it waited
		return nil
	case err != nil:
		return err
	}
	isOpen.Store(true)
	n.greet()
	if err := n.o.Keeper.Ready(); err != nil {
		return fmt.Errorf("tell the keeper that the node serves: %w", err)
	}
	select {
	case <-inner.Done():
		err = nil
	case err = <-n.life.stop:
	case <-n.o.Keeper.Yield():
		return n.handOver(ctx)
	}
	n.drain()
	leaves := errors.Is(err, control.ErrLeaveRequested) || err == nil && n.cluster.IsTemporary() && !n.cluster.IsVoter()
	if leaves && !n.control.Depart(ctx) {
		return nil
	}
	return err
}

// end has the node stop for the given reason; the first reason counts.
func (n *Node) end(why error) {
	select {
	case n.life.stop <- why:
	default:
	}
}

// closeLater registers what ends a part that was opened; close runs them in reverse.
func (n *Node) closeLater(name string, f func() error) {
	n.life.closers = append(n.life.closers, closer{name, f})
}

func (n *Node) close() {
	for i := len(n.life.closers) - 1; i >= 0; i-- {
		c := n.life.closers[i]
		if err := c.close(); err != nil && !errors.Is(err, net.ErrClosed) {
			n.log.Warn("not closed cleanly", "what", c.name, "err", err)
		}
	}
	n.life.wg.Wait()
}

// open starts the parts in order; what was started when one fails is closed again by run.
func (n *Node) open(ctx context.Context, after *join.YieldError) error {
	var err error
	n.joiner, err = join.Open(ctx, join.Options{Settings: n.s, Version: n.o.Version, Folder: n.dir, Out: n.o.Out, OnWait: n.o.Keeper.Ready,
		IsService: n.o.IsService, Shutdown: n.end, Restart: n.o.restart, Logger: n.log, Metrics: n.tele.Metrics}, after)
	if err != nil {
		return err
	}
	n.cluster = n.joiner.Cluster
	n.closeLater("peer port", n.cluster.Mux.Close)
	n.insights = control.NewInsights(n.dir.Path(events.FileName), n.cluster, n.joiner.Keys, n.log)
	n.closeLater("events", n.insights.Events.Close)
	n.insights.Events.Record(api.Event{Kind: "server",
		Text: fmt.Sprintf("the node of %s has started, version %s", n.s.Node, api.ShortVersion(n.o.Version))})
	n.visitors.Store(n.newVisitorMonitor())
	for _, step := range []func(context.Context) error{n.openStore, n.openAddresses, n.openPlane, n.openGossip, n.openPeers, n.openLoops,
		n.openVisitors, n.openHTTP, n.openOperators} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// openPlane opens the data plane with the workers that are left from a former run, and what decides about them and answers for them.
func (n *Node) openPlane(ctx context.Context) error {
	files, err := n.openDelivery()
	if err != nil {
		return err
	}
	kept := assets.New(assets.Options{Folder: n.dir.Path("assets"), Cluster: n.cluster, Chunks: files.NewChunkReader(),
		AppVersion: func(app string) uint64 { return n.cluster.State().Apps.Get(app).Modified },
		Running:    func(app string) []uint64 { return n.plane.Supervisor.Releases(app) }, Logger: n.log.Named("assets")})
	n.closeLater("shared files", files.Data.Close)
	board := primaries.NewBoard(n.cluster)
	n.closeLater("claims of primaries", board.Close)
	plane, err := dataplane.Open(dataplane.Options{Settings: n.s, Folder: n.dir.Dir, Cluster: n.cluster, Keeper: n.o.Keeper,
		OnReadyChange: n.reportSoon, OnExit: n.insights.AddExit, OnSkip: n.insights.AddSkip, OnStandby: n.insights.AddStandby,
		IsServiceInUse:   func(ctx context.Context, app string) (bool, bool) { return n.control.IsServiceInUse(ctx, app) },
		IsListenerUnused: func(ctx context.Context, app, key string) bool { return n.control.IsListenerUnused(ctx, app, key) },
		CookieKeys:       n.joiner.Keys.CookieKeys,
		Deployed: dataplane.Deployed{ResolvePaths: files.ResolvePaths, LookupUser: files.Data.PrepareRights, Assets: kept,
			FindUser: func(app spec.App) (*rights.User, error) { return supervisor.LookupRights(files.Data.AccountOf(app)) }},
		Files:     files.Data,
		Gate:      &admission.Gate{Data: files.Data, Config: n.cluster.State, CountServers: n.cluster.CountHosts},
		Primaries: board,
		TLS: dataplane.TLS{Handshake: n.handshake, ServerName: certs.SniffServerName, HasCertificate: n.certs.HasCertificate,
			CanCertify: certs.CanCertify, Challenge: n.certs.Challenge, VerifyClientCert: certs.VerifyClientCert},
		Logger: n.log, Metrics: n.tele.Metrics})
	if err != nil {
		return err
	}
	n.plane = plane
	files.Data.Isolation().Init(plane.Supervisor.ControlGroups(), len(plane.Supervisor.Status()) > 0)
	n.closeLater("purges", plane.Purges.Close)
	n.closeLater(partData, plane.Close)
	n.closeLater("datagrams", plane.Datagrams.Close)
	n.closeLater(partShared, plane.CloseShared)
	n.closeLater(partWorkers, n.stopWorkers)
	n.sampler = load.NewSampler("/proc", plane.Supervisor.PIDs)
	n.workers = workers.New(workers.Options{Settings: n.s, Folder: n.dir.Dir, Cores: n.cores, Cluster: n.cluster, Plane: plane,
		Files: files, Data: files.Data, Assets: kept, Secrets: n.listSecrets, Renew: n.leader.RenewLease, GrantZero: n.leader.GrantZero,
		Logger: n.log})
	if plane.HasInherited() {
		n.workers.ResumeStatic()
	}
	n.control = control.New(control.Options{Settings: n.s, Cores: n.cores, Folder: n.dir, Joiner: n.joiner, Plane: plane,
		Workers: n.workers, Insights: n.insights, Sampler: n.sampler, CertWarnings: n.certs.Warnings, SplitSetting: n.certs.MaskSetting,
		DescribeHosts: n.certs.DescribeHosts,
		Visitors:      n.visitors.Load().Describe, DNSWarnings: n.visitors.Load().Warnings,
		Addresses: n.addresses.Status, Keeper: n.o.Keeper, Drain: n.drain, Shutdown: n.end, Logger: n.log, Metrics: n.tele.Metrics})
	close(n.hasControl)
	n.closeLater("audit log", n.control.Close)
	runner := n.newTaskRunner()
	n.life.wg.Go(func() { runner.Run(ctx) })
	n.life.wg.Go(func() { kept.Run(ctx) })
	n.life.wg.Go(func() { n.newPreviewSweeper(runner).Run(ctx) })
	n.life.routes = newExtraRoutes(board, runner, kept, plane)
	return nil
}

func (n *Node) newTaskRunner() *tasks.Runner {
	return tasks.New(tasks.Options{Folder: n.dir.Dir, NoWorkers: n.s.NoWorkers, Cluster: n.cluster, Workers: n.workers,
		Gather: n.control.Gather, Busy: n.sampler.Busy,
		Groups: n.plane.Supervisor.ControlGroups(), Logger: n.log.Named("tasks"), Metrics: n.tele.Metrics,
		OpenSecrets: n.control.OpenBuildSecrets, ConfineBuild: n.control.ConfineBuild, FindActionsKey: n.workers.Assets.FindActionsKey})
}

func (n *Node) listSecrets(app spec.App) ([]string, error) {
	return databases.ListSecrets(n.cluster.State(), n.joiner.Keys, app)
}

// openDelivery opens the files of what is deployed. Who runs what is the workers' to say, which need them first.
func (n *Node) openDelivery() (*delivery.Delivery, error) {
	return delivery.Open(delivery.Options{Folder: n.dir.Dir, Cores: n.cores, Cluster: n.cluster, Logger: n.log,
		Isolation:     n.newIsolationManager(),
		Config:        n.cluster.State,
		Sources:       func() []bundle.Name { return tasks.ListSources(n.dir.Dir) },
		Assets:        func() (bundles, chunks []bundle.Name) { return n.workers.Assets.ListNeeded() },
		AssignedCount: func(app spec.App) int { return n.workers.AssignedCount(app) },
		ShouldStore:   func(app spec.App) bool { return n.workers.ShouldStoreFiles(app) },
		Running:       func(app string) []uint64 { return n.plane.Supervisor.Releases(app) }})
}

// handshake speaks TLS with a client of a site.
func (n *Node) handshake(ctx context.Context, raw *net.TCPConn) (net.Conn, error) {
	c, err := n.certs.Handshake(ctx, raw)
	if err != nil {
		return nil, err
	}
	return c, nil
}
