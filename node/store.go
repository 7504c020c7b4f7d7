package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"syscall"

	"meshnode/node/host/dns"

	"meshnode/mesh/peerport"
	"meshnode/node/cluster/join"
	"meshnode/node/cluster/leader"
	"meshnode/node/portable/api"
	"meshnode/node/traffic/dataplane/certs"
	"meshnode/node/workers/supervisor"
	"meshnode/store"
	"meshnode/store/quorum"
)

// openStore opens the Raft store that holds the cluster configuration. On a founding server, the option Found creates the cluster; May
// authorizes peers. Foreign is the environment without the node's own variables, such as the cluster key.
func (n *Node) openStore(context.Context) error {
	newClusterID := ""
	if n.joiner.Founder {
		id, err := join.NewClusterID()
		if err != nil {
			return err
		}
		newClusterID = id
	}
	n.hasControl = make(chan struct{})
	gather := func(ctx context.Context, scope api.Scope) map[string]api.LocalStatus {
		return n.control.Gather(ctx, scope)
	}
	tryWorker := func(ctx context.Context, app string, request api.WorkerTrial) (api.TrialResult, error) {
		return n.control.TryWorker(ctx, app, request)
	}
	n.leader = leader.New(leader.Options{Cluster: n.cluster, GatherStatus: gather, TryWorker: tryWorker,
		Logger: n.log, Metrics: n.tele.Metrics})
	n.certs = certs.New(certs.Options{Cluster: n.cluster, Keys: n.joiner.Keys, Environ: supervisor.Foreign(), FindAddresses: dns.FindAll,
		Logger: n.log})
	raft := &guardedListener{Listener: n.cluster.Mux.Listen(peerport.Raft), allow: func(peer peerport.Identity) bool {
		return n.isRaftPeerAllowed(peer.ID)
	}, ready: make(chan struct{})}
	st, err := store.Open(store.Options{ID: n.cluster.ID, Addr: n.joiner.Addr, Dir: n.dir.Path("raft"), Listener: raft,
		Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			return n.cluster.Mux.Dial(ctx, peerport.Raft, addr)
		},
		PeerOf: func(c net.Conn) string { peer, _ := peerport.PeerOf(c); return peer.ID }, May: n.isRaftPeerAllowed,
		AddrOf: n.cluster.MemberAddr, Found: newClusterID, FirstSettings: n.initialSettings(),
		LeaderTasks: slices.Concat(n.leader.Tasks(), n.certs.Tasks(), []store.LeaderTask{n.runBackups}),
		Logger:      n.log, Metrics: n.tele.Metrics})
	if err != nil {
		return explainStoreError(n.dir, err)
	}
	n.cluster.Store = st
	n.certs.Load()
	raft.markReady()
	n.closeLater("configuration", st.Close)
	return nil
}

func explainStoreError(folder *join.Folder, err error) error {
	dir := folder.Path("raft")
	switch {
	case store.Newer(err):
		return fmt.Errorf("%w; nothing is wrong with the data folder, and nothing was changed in it: "+
			"start this server with the meshnode that it had before, or a newer one", err)
	case store.Unusable(err):
		backup := dir + ".damaged"
		return fmt.Errorf("%w; this server must not go on with it: mv %s %s && rm %s, then start it with -join <another server>, "+
			"and it joins as a new one; "+
			"where there is no other, start it without -join and give it what is left: meshnode snapshot restore %s/configuration.bin", err,
			dir, backup, folder.Path(join.IdentityFile), backup)
	case errors.Is(err, syscall.ENOSPC):
		return fmt.Errorf("%w; free some space on the disk of %s, then start it again", err, dir)
	}
	return err
}

// isRaftPeerAllowed admits Raft servers, live members (the local configuration may be stale) and, while this server has no configuration,
// any peer with the cluster key. It always rejects servers removed by `meshnode recover`.
func (n *Node) isRaftPeerAllowed(id string) bool {
	if n.cluster.IsGivenUp(id) {
		return false
	}
	if len(n.cluster.Store.Servers()) == 0 || n.cluster.Store.IsServer(id) {
		return true
	}
	m, ok := n.cluster.MemberByID(id)
	return ok && m.Status.Up()
}

type guardedListener struct {
	net.Listener
	allow func(peerport.Identity) bool
	ready chan struct{} // closed once allow is safe to call
	once  sync.Once
}

func (g *guardedListener) markReady() { g.once.Do(func() { close(g.ready) }) }

// Close implements net.Listener.
func (g *guardedListener) Close() error {
	g.markReady()
	return g.Listener.Close()
}

// Accept implements net.Listener.
func (g *guardedListener) Accept() (net.Conn, error) {
	<-g.ready
	for {
		c, err := g.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if peer, ok := peerport.PeerOf(c); ok && g.allow(peer) {
			return c, nil
		}
		c.Close()
	}
}

var (
	_ quorum.Raft  = (*store.Store)(nil)
	_ net.Listener = (*guardedListener)(nil)
)

// runBackups waits for the rest of the node, because a server may lead as soon as its store is open.
func (n *Node) runBackups(ctx context.Context, _ *store.Store) {
	select {
	case <-n.hasControl:
		n.control.RunBackups(ctx)
	case <-ctx.Done():
	}
}
