package node

import (
	"context"
	"sync"

	"meshnode/node/portable/api"
	"meshnode/node/traffic/visitors"
)

func (n *Node) newVisitorMonitor() *visitors.Monitor {
	return visitors.New(visitors.Options{Cluster: n.cluster, MeasureReach: n.measureReach, ListStopped: n.insights.Events.ListStopped,
		IsFull: func() bool { return n.plane.IsFull() }, Keys: n.joiner.Keys.CookieKeys,
		RecordEvent: func(text string) { n.insights.Events.Record(api.Event{Kind: "server", Text: text}) }})
}

// openVisitors starts the verdict and the name server. They outlive ctx, because a node that stops leaves DNS first, and then still
// answers.
func (n *Node) openVisitors(ctx context.Context) error {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var wg sync.WaitGroup
	wg.Go(func() { n.visitors.Load().Run(ctx, n.plane.HasInherited()) })
	n.closeLater("name server", func() error {
		cancel()
		wg.Wait()
		return nil
	})
	return nil
}

// sendVisitorsAway returns once clients no longer come to this server by DNS or a floating address.
func (n *Node) sendVisitorsAway() {
	n.addresses.Leave()
	monitor := n.visitors.Load()
	if monitor == nil {
		return
	}
	if monitor.Describe().InDNS {
		n.log.Info("leaving DNS; if another server takes the visitors, the stop waits about a minute for their browsers")
	}
	monitor.LeaveDNS()
}

// healthy is false while the node should get no visitors: a health check then sends new connections elsewhere.
func (n *Node) healthy() (bool, string) {
	reason := n.visitors.Load().Describe().NoVisitors
	switch {
	case n.cluster.Draining.Load() || reason == api.VisitorsStopping:
		return false, "draining"
	case n.cluster.State().ID == "":
		return false, "joining"
	case reason != "":
		return false, reason
	}
	return true, "ok"
}
