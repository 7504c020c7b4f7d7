package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"syscall"

	"meshnode/mesh/peerport"
	"meshnode/node/control/doctor"
	"meshnode/node/portable/api"
	"meshnode/node/portable/config"
	"meshnode/node/telemetry"
	"meshnode/store/spec"
)

// openPeers answers the peers: their forwards, their questions, and servers that ask to be let in.
func (n *Node) openPeers(ctx context.Context) error {
	n.closeLater("forwards", n.joiner.Forwards.Close)
	n.life.wg.Go(func() { _ = n.plane.Proxy.ServeForwards(n.joiner.Forwards) })
	datagrams := n.cluster.Mux.Listen(peerport.Datagram)
	n.closeLater("peers' datagrams", datagrams.Close)
	n.life.wg.Go(func() { _ = n.plane.Datagrams.ServePeers(datagrams) })
	if n.joiner.Keys != nil { // without a key there is none to be given
		admissions := n.cluster.Mux.Listen(peerport.Admit)
		n.closeLater("admissions", admissions.Close)
		n.life.wg.Go(func() { n.joiner.Admissions.Serve(ctx, admissions) })
	}
	n.serveAPI(ctx, "peer api", n.cluster.Mux.Listen(peerport.API), n.peerRoutes(), api.Access{Caller: n.callerVia(api.ViaPeer)})
	n.closeLater("peer clients", n.cluster.Close)
	return nil
}

// openOperators answers operators: on a Unix socket that only the owner of the node may use, and those who come from elsewhere with a certificate. Without a
// cluster key there are none of these: a certificate would mean nothing.
func (n *Node) openOperators(ctx context.Context) error {
	access := n.control.Access()
	access.Caller = api.SocketCaller
	if n.joiner.Keys != nil {
		remote := access
		remote.Caller = n.callerVia(api.ViaRemote)
		n.serveAPI(ctx, "operators", n.cluster.Mux.Listen(peerport.Operator), n.operatorRoutes(), remote)
	}
	l, err := listenControl(n.dir.Path(config.SocketName))
	if err != nil {
		return err
	}
	n.serveAPI(ctx, "control socket", l, n.operatorRoutes(), access)
	return nil
}

// operatorRoutes are all operations that a node answers for operators, and peerRoutes those for peers.
func (n *Node) operatorRoutes() []api.Route {
	return slices.Concat(n.control.Routes(), n.joiner.Routes(), n.certs.Routes(), n.workers.Files.Routes(), n.doctor().Routes(),
		n.life.routes.operators)
}

func (n *Node) peerRoutes() []api.Route {
	return slices.Concat(n.control.PeerRoutes(), n.joiner.PeerRoutes(), n.leader.PeerRoutes(), n.workers.Files.PeerRoutes(),
		n.doctor().PeerRoutes(), n.insights.PeerRoutes(), n.plane.PeerRoutes(), n.visitors.Load().PeerRoutes(), n.life.routes.peers)
}

func (n *Node) doctor() *doctor.Doctor {
	return doctor.New(doctor.Options{Settings: n.s, Folder: n.dir, Joiner: n.joiner, Plane: n.plane, Control: n.control,
		AssignedCount: n.workers.AssignedCount, ResolveApp: n.workers.Files.ResolveApp,
		Files: n.workers.Files})
}

// serveAPI answers on l until the node ends, which it does where that fails.
func (n *Node) serveAPI(ctx context.Context, what string, l net.Listener, routes []api.Route, access api.Access) {
	srv := api.NewServer(api.Options{Routes: routes, Access: access, Logger: n.log, Metrics: n.tele.Metrics})
	n.closeLater(what, srv.Close)
	n.life.servers = append(n.life.servers, srv)
	n.life.wg.Go(func() {
		if err := srv.Serve(l); err != nil && ctx.Err() == nil {
			n.end(fmt.Errorf("%s: %w", what, err))
		}
	})
}

// callerVia tells who is at the other end of a stream of the peer port.
func (n *Node) callerVia(via string) func(net.Conn) api.Caller {
	return func(c net.Conn) api.Caller {
		who, ok := peerport.PeerOf(c)
		if !ok {
			return api.Caller{UID: -1}
		}
		caller := api.Caller{Via: via, UID: -1, Certificate: who.Name, Role: who.Role, Serial: who.ID, From: c.RemoteAddr().String()}
		if via == api.ViaRemote {
			caller.Project = n.cluster.State().Operators[who.Name].Project
		}
		return caller
	}
}

// openLoops starts everything that goes on by itself.
func (n *Node) openLoops(ctx context.Context) error {
	for _, run := range []func(context.Context){n.sampler.Run, n.watchClusterConfig, n.joiner.Run,
		n.plane.Run, n.plane.Purges.Run, n.certs.Run,
		n.control.Run, n.serveAddresses} {
		n.life.wg.Go(func() { run(ctx) })
	}
	// ctx ends with the signal to stop, and leased only after the drain.
	leased, endLease := context.WithCancel(context.WithoutCancel(ctx))
	cancel := n.life.cancel
	n.life.cancel = func() {
		cancel()
		endLease()
	}
	n.life.wg.Go(func() { n.workers.Run(ctx, leased) })
	n.life.wg.Go(func() { n.plane.TendStreams(leased) })
	n.life.wg.Go(func() { n.keepReporting(leased) })
	if n.o.App != nil {
		n.life.wg.Go(func() { n.putApp(ctx, *n.o.App) })
	}
	return nil
}

// putApp puts the app of the verb run on the cluster as soon as it can be.
func (n *Node) putApp(ctx context.Context, app spec.App) {
	for c := range n.cluster.Store.Watch(ctx) {
		if c.ID == "" {
			continue
		}
		if _, err := n.control.Start(ctx, api.StartRequest{App: app, Replace: true}); err != nil && ctx.Err() == nil {
			if code := api.CodeOf(err); code == api.CodeNoQuorum || code == api.CodeConflict {
				continue // the next change of the configuration comes with a leader, or ends the rollout of another release
			}
			n.end(fmt.Errorf("start %s: %w", app.Name, err))
			return
		}
		if err := n.o.Keeper.Hold(KeptApp, nil); err != nil {
			n.log.Warn("the app of this command line would be put on the cluster again", "app", app.Name, "err", err)
		}
		return
	}
}

// openHTTP serves metrics and health on the address of -http.
func (n *Node) openHTTP(ctx context.Context) error {
	if n.s.HTTP == "" {
		return nil
	}
	var lc net.ListenConfig
	lc.SetMultipathTCP(false)
	l, err := lc.Listen(ctx, "tcp", n.s.HTTP)
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("the address %s for metrics and health is in use by another program; choose another with -http, or turn it off with -http ''", n.s.HTTP)
	}
	if err != nil {
		return fmt.Errorf("-http %s: %w", n.s.HTTP, err)
	}
	n.closeLater("http", l.Close)
	if err := n.collect(); err != nil {
		return err
	}
	n.life.wg.Go(func() {
		if err := telemetry.Serve(l, n.tele, n.healthy); err != nil {
			n.log.Error("metrics and health are not served any more", "err", err)
		}
	})
	return nil
}
