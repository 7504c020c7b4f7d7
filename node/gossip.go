package node

import (
	"context"
	"fmt"
	"net"
	"time"

	"meshnode/balancer"
	"meshnode/mesh"
	"meshnode/mesh/peerport"
	"meshnode/node/portable/api/feature"
	"meshnode/node/traffic/visitors"
)

// openGossip starts membership gossip and load reports. AlsoKey is a second key, accepted during a key rotation.
func (n *Node) openGossip(ctx context.Context) error {
	packets, err := net.ListenPacket("udp", n.cluster.Mux.Addr().String())
	if err != nil {
		return fmt.Errorf("the peer port %s (UDP) cannot be opened: %w; choose another with -bind", n.cluster.Mux.Addr(), err)
	}
	opts := mesh.Options{Packets: packets, Logger: n.log, Metrics: n.tele.Metrics,
		Self: mesh.Member{Name: n.s.Node, ID: n.cluster.ID, Addr: n.joiner.Addr, Cluster: n.cluster.State().ID, Version: n.o.Version,
			Zone: n.s.Zone, Weight: n.s.Weight,
			Tags: n.s.Tags, Cores: n.cores, NoWorkers: n.s.NoWorkers, StartedAt: n.joiner.Started, Level: int(feature.Current),
			PublicIPs: visitors.FindPublicIPs(n.s.AppBind)},
		GossipListener: n.cluster.Mux.Listen(peerport.Gossip), LoadListener: n.cluster.Mux.Listen(peerport.Load),
		DialGossip: func(ctx context.Context, addr string) (net.Conn, error) {
			return n.cluster.Mux.Dial(ctx, peerport.Gossip, addr)
		},
		DialLoad: func(ctx context.Context, addr string) (net.Conn, error) {
			return n.cluster.Mux.Dial(ctx, peerport.Load, addr)
		},
		OnLoad: n.onLoad, OnLink: n.onLink, OnReachable: n.onReachable,
		OnDistance: n.plane.Balancer.SetDistance, OnUnfollow: n.plane.Loads.Unfollow, SampleSize: n.s.SampleSize,
		OnFollowed: n.reportSoon, OnConflict: n.onConflict}
	opts.Key, opts.AlsoKey = n.joiner.Keys.Gossip()
	m, err := mesh.Open(opts)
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

func (n *Node) refreshMembers() {
	current := make(map[string]mesh.Member)
	for _, m := range n.cluster.Gossip.Members() {
		if m.Status.Up() && m.Name != n.s.Node && n.cluster.State().GaveUp(m.ID) { // it has yet to learn that it was removed
			m.Status = mesh.Left
		}
		current[m.Name] = m
		if m.Name != n.s.Node {
			n.plane.Balancer.SetNode(m.Name, balancer.Node{Zone: m.Zone, Weight: m.Weight})
		}
		if m.Status == mesh.Failed || m.Status == mesh.Left {
			n.plane.Loads.Forget(m.Name)
		}
		n.handleMemberChange(m)
	}
	for name, m := range n.cluster.Members() {
		if _, ok := current[name]; !ok {
			n.plane.Loads.Forget(name)
			n.plane.Loads.ClearDraining(name)
			n.cluster.Mux.ForgetPeer(m.Addr)
		}
	}
	n.insights.Events.RecordMembers(n.cluster.Members(), current)
	failed := hasNewPermanentFailure(n.cluster.Members(), current)
	n.cluster.SetMembers(current)
	n.plane.UpdateHosts()
	n.plane.Purges.Wake()
	if failed && n.control.IsNeededForMajority() {
		n.log.Warn("the cluster loses its majority if this server stops; see: meshnode status")
	}
	n.control.MembersChanged()
	// The leader picks voters by which peers it hears from, and MarkActive keeps their load reports fresh. Doing this on every server would
	// add load to an overloaded cluster each time a member is suspected.
	if n.cluster.Store.Status().LeaderID == n.cluster.ID {
		n.plane.Balancer.MarkActive(time.Now())
	}
}

func hasNewPermanentFailure(before, current map[string]mesh.Member) bool {
	for name, m := range current {
		if m.Status == mesh.Failed && !m.IsTemporary() && before[name].Status.Up() {
			return true
		}
	}
	return false
}

// handleMemberChange logs a member's status change and pauses the connections relayed to or from a failed member. It acts only once per
// change: after a partition heals, the peer may forward connections to us just before we see it as alive.
func (n *Node) handleMemberChange(m mesh.Member) {
	old, known := n.cluster.Members()[m.Name]
	switch {
	case m.Name == n.s.Node ||
		(known && old.Status == m.Status && old.ID == m.ID):
	case m.Status == mesh.Failed:
		n.log.Warn("member failed", "peer", m.Name, "addr", m.Addr)
		n.plane.Pauses.PeerLost(m.Name, false)
	case m.Status == mesh.Left:
		n.log.Info("member left", "peer", m.Name, "addr", m.Addr)
	case hasJoined(m, old, known):
		n.log.Info("member joined", "peer", m.Name, "addr", m.Addr)
		n.plane.Pauses.PeerRejoined(m.Name, known && !old.StartedAt.Equal(m.StartedAt))
		if known && old.Status == mesh.Failed && old.Addr != m.Addr { // outbound connections still use the old address
			n.plane.Pauses.ResetOutbound(m.Name)
		}
	}
}

// hasJoined reports whether m is newly up. On a busy server a member may already be suspect when first seen.
func hasJoined(m, old mesh.Member, known bool) bool {
	return m.Status.Up() &&
		!(known && old.Status.Up() && old.ID == m.ID)
}

// onLink is called when the stream of load reports from a peer goes up or down.
func (n *Node) onLink(peer string, up bool) {
	n.plane.Balancer.SetLink(peer, up)
	if !up {
		n.plane.Proxy.DropStreams(peer)
	}
}

// onReachable starts and ends the wait of the connections relayed to or from an unreachable peer.
func (n *Node) onReachable(peer string, reachable bool) {
	if reachable { // must precede onLink, or a returning service instance could be mistaken for its replacement
		n.plane.Pauses.PeerReturned(peer)
		return
	}
	n.log.Warn("nothing gets through to a peer, or back; open connections between the two wait for it", "peer", peer)
	n.plane.Pauses.PeerLost(peer, true)
}

func (n *Node) onConflict(existing, other mesh.Member) {
	if existing.ID == other.ID {
		n.log.Info("a server comes back with another address; it is a member there when its old one has failed", "peer", existing.Name,
			"addr", other.Addr)
		return
	}
	n.log.Error("two servers have the same name; start one of them with another -node", "node", existing.Name, "addr", existing.Addr,
		"peer", other.Addr)
}

// watchClusterConfig passes the cluster ID to gossip as soon as it is known, and saves the cluster key used to join.
func (n *Node) watchClusterConfig(ctx context.Context) {
	clusterID, reportedIndex := "", uint64(0)
	for c := range n.cluster.Store.Watch(ctx) {
		n.cluster.Gossip.SetHasApps(c.Apps.Len() > 0)
		if c.ID != clusterID || c.Index >= reportedIndex+reportAfter {
			reportedIndex = c.Index
			n.reportSoon() // the leader learns from load reports that this server has caught up
		}
		if c.ID != "" && c.ID != clusterID {
			clusterID = c.ID
			n.cluster.Gossip.SetCluster(clusterID)
			if err := n.joiner.KeepKey(); err != nil {
				n.log.Error("the cluster key is not kept; it must be given at every start", "err", err)
			}
			n.log.Info("part of the cluster", "what", clusterID)
		}
	}
}
