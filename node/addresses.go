package node

import (
	"context"
	"sync"
	"time"

	"meshnode/node/host/processes/privilege"
	"meshnode/node/portable/api"
	"meshnode/node/traffic/address"
)

// reachInterval is how often this server measures its reach: which apps it can serve, locally or through a peer.
const reachInterval = 250 * time.Millisecond

func (n *Node) newAddressManager() *address.Manager {
	return address.New(address.Options{AppBind: n.s.AppBind, CheckPrivileges: privilege.CheckNetwork,
		IsAlone: func() bool { return len(n.cluster.PermanentPeers()) == 0 }, Logger: n.log,
		OnTakeover: func(ip string) {
			n.insights.Events.Record(api.Event{Kind: "address", Text: "the address " + ip + " has moved to " + n.s.Node})
		}})
}

// openAddresses starts the manager of floating IP addresses. It runs early, because an address left by the previous node process is about
// to expire. The manager outlives ctx, because connections need their address while the node drains.
func (n *Node) openAddresses(ctx context.Context) error {
	if n.cluster.IsTemporary() {
		return nil
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var wg sync.WaitGroup
	wg.Go(func() { n.addresses.Run(ctx, n.cluster.Store.Watch(ctx)) })
	n.closeLater("floating addresses", func() error {
		cancel()
		wg.Wait()
		return nil
	})
	return nil
}

// serveAddresses lets this server acquire floating addresses once it listens, and keeps reporting its reach while any is configured.
func (n *Node) serveAddresses(ctx context.Context) {
	if n.cluster.IsTemporary() {
		return
	}
	n.cluster.AwaitCurrent(ctx)
	changes := n.cluster.Store.Watch(ctx)
	for ctx.Err() == nil {
		var next <-chan time.Time
		changed := changes
		if len(n.cluster.State().FloatingAddresses()) == 0 {
			n.addresses.SetReach(address.Reach{})
		} else {
			reach := n.measureReach()
			reach.Unserved += n.plane.CountClosedAppPorts() // not part of the verdict: such a port may be at one server's own address
			reach.IsDrained = n.cluster.State().IsDrained(n.s.Node)
			reach.HasLostLink = n.visitors.Load().HasLostLink()
			n.addresses.SetReach(reach)
			next, changed = time.After(reachInterval), nil
		}
		select {
		case <-next:
		case <-changed:
		case <-ctx.Done():
		}
	}
}
