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

	"meshnode/mesh/mux"
	"meshnode/node/api"
	"meshnode/node/cluster/join"
	"meshnode/node/cluster/leader"
	"meshnode/node/dataplane/certs"
	"meshnode/node/supervisor"
	"meshnode/store"
	"meshnode/store/quorum"
)

// openStore opens the configuration, founding a cluster if this server may.
func (n *Node) openStore(context.Context) error {
	found := ""
	if n.joiner.Founder {
		id, err := join.NewClusterID()
		if err != nil {
			return err
		}
		found = id
	}
	gather := func(ctx context.Context, scope api.Scope) map[string]api.LocalStatus {
		return n.control.Gather(ctx, scope)
	}
	n.leader = leader.New(leader.Options{Cluster: n.cluster, All: gather, Logger: n.log, Metrics: n.tele.Metrics})
	n.certs = certs.New(certs.Options{Cluster: n.cluster, Keys: n.joiner.Keys, Environ: supervisor.Foreign(), FindAddresses: dns.FindAll,
		Older: func(ctx context.Context) []string { return n.control.Older(ctx) }, Logger: n.log})
	raft := &guarded{Listener: n.cluster.Mux.Listen(mux.Raft), allow: func(who mux.Identity) bool { return n.mayRaft(who.ID) }, ready: make(chan struct{})}
	st, err := store.Open(store.Options{ID: n.cluster.ID, Addr: n.joiner.Addr, Dir: n.dir.Path("raft"), Listener: raft,
		Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			return n.cluster.Mux.Dial(ctx, mux.Raft, addr)
		},
		PeerOf: func(c net.Conn) string { who, _ := mux.PeerOf(c); return who.ID }, May: n.mayRaft,
		AddrOf: n.cluster.AddrOf, Found: found, FirstSettings: n.listFirstSettings(),
		LeaderTasks: slices.Concat(n.leader.Tasks(), n.certs.Tasks()),
		Logger:      n.log, Metrics: n.tele.Metrics, OnHeartbeatPause: n.tele.DiscountHeartbeatPause})
	if err != nil {
		return openError(n.dir, err)
	}
	n.cluster.Store = st
	n.certs.Load()
	raft.open()
	n.closeLater("configuration", st.Close)
	return nil
}

// openError says what to do about a configuration that cannot be opened.
func openError(folder *join.Folder, err error) error {
	dir := folder.Path("raft")
	switch {
	case store.Newer(err):
		return fmt.Errorf("%w; nothing is wrong with the data folder, and nothing was changed in it: start this server with the meshnode that it had before, or a newer one", err)
	case store.Unusable(err):
		kept := dir + ".damaged"
		return fmt.Errorf("%w; this server must not go on with it: mv %s %s && rm %s, then start it with -join <another server>, and it joins as a new one; "+
			"where there is no other, start it without -join and give it what is left: meshnode snapshot restore %s/configuration.bin", err, dir, kept, folder.Path(join.IdentityFile), kept)
	case errors.Is(err, syscall.ENOSPC):
		return fmt.Errorf("%w; free some space on the disk of %s, then start it again", err, dir)
	}
	return err
}

// mayRaft reports whether a peer may speak Raft to this server: the servers of the configuration, members of the cluster that are up (the
// configuration here may be old), and anyone who holds the key while this server has no configuration yet; but none that was given up.
func (n *Node) mayRaft(id string) bool {
	if n.cluster.GaveUp(id) {
		return false
	}
	if len(n.cluster.Store.Servers()) == 0 || n.cluster.Store.IsServer(id) {
		return true
	}
	m, ok := n.cluster.ByID(id)
	return ok && m.Status.Up()
}

// guarded passes on only the streams of peers that may use it.
type guarded struct {
	net.Listener
	allow func(mux.Identity) bool
	ready chan struct{} // closed when allow may be asked
	once  sync.Once
}

func (g *guarded) open() { g.once.Do(func() { close(g.ready) }) }

// Close implements net.Listener.
func (g *guarded) Close() error {
	g.open()
	return g.Listener.Close()
}

// Accept implements net.Listener.
func (g *guarded) Accept() (net.Conn, error) {
	<-g.ready
	for {
		c, err := g.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if who, ok := mux.PeerOf(c); ok && g.allow(who) {
			return c, nil
		}
		c.Close()
	}
}

// compile-time: what the pillars need of each other fits.
var (
	_ quorum.Raft  = (*store.Store)(nil)
	_ net.Listener = (*guarded)(nil)
)
