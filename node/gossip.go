package node

import (
	"context"
	"fmt"
	"net"
	"time"

	"meshnode/balancer"
	"meshnode/mesh"
	"meshnode/mesh/mux"
)

// openGossip opens gossip on the peer port and starts to follow it.
func (n *Node) openGossip(ctx context.Context) error {
	packets, err := net.ListenPacket("udp", n.cluster.Mux.Addr().String())
	if err != nil {
		return fmt.Errorf("the peer port %s (UDP) cannot be opened: %w; choose another with -bind", n.cluster.Mux.Addr(), err)
	}
	o := mesh.Options{Packets: packets, Logger: n.log, Metrics: n.tele.Metrics,
		Self: mesh.Member{Name: n.s.Node, ID: n.cluster.ID, Addr: n.joiner.Addr, Cluster: n.cluster.State().ID, Version: n.o.Version, Zone: n.s.Zone, Weight: n.s.Weight,
			Tags: n.s.Tags, Cores: n.cores, StartedAt: n.joiner.Started, Forwards: mesh.Level},
		GossipListener: n.cluster.Mux.Listen(mux.Gossip), LoadListener: n.cluster.Mux.Listen(mux.Load),
		DialGossip: func(ctx context.Context, addr string) (net.Conn, error) {
			return n.cluster.Mux.Dial(ctx, mux.Gossip, addr)
		},
		DialLoad: func(ctx context.Context, addr string) (net.Conn, error) {
			return n.cluster.Mux.Dial(ctx, mux.Load, addr)
		},
		OnLoad: n.onLoad, OnLink: n.onLink, OnReachable: n.onReachable,
		RestHooks: mesh.RestHooks{OnFollowed: n.reportSoon, OnPause: n.tele.DiscountGossipPause}, OnConflict: n.onConflict}
	o.Key, o.AlsoKey = n.joiner.Keys.Gossip()
	m, err := mesh.Open(o)
	if err != nil {
		packets.Close()
		return err
	}
	n.cluster.Gossip = m
	n.joiner.FollowKeys()
	n.closeLater("gossip", m.Close)
	n.refreshMembers()
	n.life.wg.Go(func() {
		changes := m.Watch(ctx)
		for {
			select {
			case <-changes:
				n.refreshMembers()
			case <-ctx.Done():
				return
			}
		}
	})
	return nil
}

// refreshMembers publishes the members for all that look them up, and forgets who is gone.
func (n *Node) refreshMembers() {
	now := make(map[string]mesh.Member)
	for _, m := range n.cluster.Gossip.Members() {
		now[m.Name] = m
		if m.Name != n.s.Node {
			n.plane.Balancer.SetNode(m.Name, balancer.Node{Zone: m.Zone, Weight: m.Weight})
		}
		if m.Status == mesh.Failed || m.Status == mesh.Left {
			n.plane.Loads.Forget(m.Name)
		}
		n.noteMember(m)
	}
	for name, m := range n.cluster.Members() {
		if _, ok := now[name]; !ok {
			n.plane.Loads.Forget(name)
			n.plane.Loads.Gone(name)
			n.cluster.Mux.ForgetPeer(m.Addr)
		}
	}
	n.insights.Events.RecordMembers(n.cluster.Members(), now)
	failed := hasNewFailure(n.cluster.Members(), now)
	n.cluster.SetMembers(now)
	if failed && n.control.IsNeededForMajority() {
		n.log.Warn("the cluster loses its majority if this server stops; see: meshnode status")
	}
	n.control.MembersChanged()
	// Who gets a vote depends on whom the leader hears at this moment. If all servers listened closely, a starved cluster would be busier
	// with each suspicion.
	if n.cluster.Store.Status().LeaderID == n.cluster.ID {
		n.plane.Balancer.Attend(time.Now())
	}
}

// hasNewFailure reports whether a permanent member has just failed.
func hasNewFailure(before, now map[string]mesh.Member) bool {
	for name, m := range now {
		if m.Status == mesh.Failed && !m.IsTemporary() && before[name].Status.Up() {
			return true
		}
	}
	return false
}

// noteMember says once what became of a member, and resets what was relayed to or from one that failed. Once and no more: where a partition has
// ended, the other may see us, and pass connections on, a moment before we see it.
func (n *Node) noteMember(m mesh.Member) {
	old, known := n.cluster.Members()[m.Name]
	switch {
	case m.Name == n.s.Node || known && old.Status == m.Status && old.ID == m.ID:
	case m.Status == mesh.Failed:
		n.log.Warn("member failed", "peer", m.Name, "addr", m.Addr)
		n.plane.Pauses.Lost(m.Name)
	case m.Status == mesh.Left:
		n.log.Info("member left", "peer", m.Name, "addr", m.Addr)
	case joined(m, old, known):
		n.log.Info("member joined", "peer", m.Name, "addr", m.Addr)
		n.plane.Pauses.Returned(m.Name)
		if known && old.Status == mesh.Failed && old.Addr != m.Addr { // they lead to the address at which it has failed
			n.plane.Pauses.ResetOutbound(m.Name)
		}
	}
}

// joined reports whether a member is there that was not before. On a busy server it may be suspected already when it is first seen.
func joined(m, old mesh.Member, known bool) bool {
	return m.Status.Up() && !(known && old.Status.Up() && old.ID == m.ID)
}

// onLink notes whether a peer is heard.
func (n *Node) onLink(peer string, up bool) {
	n.plane.Balancer.SetLink(peer, up)
	if !up {
		n.plane.Proxy.DropStreams(peer)
	}
}

// onReachable resets what is relayed to a lost peer or came from it, for its clients wait in vain.
func (n *Node) onReachable(peer string, reachable bool) {
	if reachable { // before onLink, or a returning instance could be taken for its own successor
		n.plane.Pauses.Returned(peer)
		return
	}
	n.log.Warn("nothing gets through to a peer, or back; what was relayed between the two is reset, except for services", "peer", peer)
	n.plane.Pauses.Lost(peer)
}

// onConflict says that a name is claimed twice, or that a server has moved.
func (n *Node) onConflict(existing, other mesh.Member) {
	if existing.ID == other.ID {
		n.log.Info("a server comes back with another address; it is a member there when its old one has failed", "peer", existing.Name, "addr", other.Addr)
		return
	}
	n.log.Error("two servers have the same name; start one of them with another -node", "node", existing.Name, "addr", existing.Addr, "peer", other.Addr)
}

// followCluster tells gossip the cluster's identity as soon as the configuration has it, and keeps the key that led there.
func (n *Node) followCluster(ctx context.Context) {
	known, reported := "", uint64(0)
	for c := range n.cluster.Store.Watch(ctx) {
		n.cluster.Gossip.SetHasApps(c.Apps.Len() > 0)
		if c.ID != known || c.Index >= reported+reportAfter {
			reported = c.Index
			n.reportSoon() // the leader waits for word that this server has the configuration
		}
		if c.ID != "" && c.ID != known {
			known = c.ID
			n.cluster.Gossip.SetCluster(known)
			if err := n.joiner.KeepKey(); err != nil {
				n.log.Error("the cluster key is not kept; it must be given at every start", "err", err)
			}
			n.log.Info("part of the cluster", "what", known)
		}
	}
}
