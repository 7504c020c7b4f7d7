package node

import (
	"context"
	"sync"
	"time"

	"meshnode/node/address"
	"meshnode/node/api"
	"meshnode/node/host/privilege"
)

// reachEvery is the time between two measurements of what this server can serve.
const reachEvery = 250 * time.Millisecond

func (n *Node) newAddresses() *address.Manager {
	return address.New(address.Options{AppBind: n.s.AppBind, Privileged: privilege.CheckNetwork,
		Alone: func() bool { return len(n.cluster.PermanentOthers()) == 0 }, Logger: n.log,
		Taken: func(ip string) {
			n.insights.Events.Record(api.Event{Kind: "address", Text: "the address " + ip + " has moved to " + n.s.Node})
		}})
}

// openAddresses starts to hold floating addresses. It comes early, because an address of the previous node process is
// about to expire. The manager outlives ctx, because connections need their address while the node drains.
func (n *Node) openAddresses(ctx context.Context) error {
	if n.cluster.IsTemporary() {
		return nil
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var running sync.WaitGroup
	running.Go(func() { n.addresses.Run(ctx, n.cluster.Store.Watch(ctx)) })
	n.closeLater("floating addresses", func() error {
		cancel()
		running.Wait()
		return nil
	})
	return nil
}

// serveAddresses lets this server take addresses from the moment at which it opens its listeners, and keeps
// its reach up to date while the cluster has an address.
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
			n.addresses.Serve(address.Reach{})
		} else {
			reach := n.measureReach()
			reach.Unserved += n.plane.CountClosedPorts()
			n.addresses.Serve(reach)
			next, changed = time.After(reachEvery), nil
		}
		select {
		case <-next:
		case <-changed:
		case <-ctx.Done():
		}
	}
}
