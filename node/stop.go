package node

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/supervisor"
	"meshnode/store/spec"
)

// endWorkers drains and ends all workers. A second call finds none.
func (n *Node) endWorkers() error {
	n.plane.Supervisor.Close(context.Background())
	return nil
}

// forwardDrain is how long a stopping node waits for the connections that it passed on to peers, from the beginning of the drain.
// They get as long as those of its own workers: the longest drain time of the apps.
func forwardDrain(apps spec.Apps) time.Duration {
	var longest float64
	for _, app := range apps.All() {
		longest = max(longest, app.Timeouts.Drain)
	}
	return min(time.Duration(longest*float64(time.Second)), supervisor.DrainLimit)
}

// drain is the first part of an orderly stop, during which all else goes on: nothing new is accepted, the peers are told, the leadership
// goes to another server, and the workers finish what they have. It runs once, because a server that leaves has done it when it stops.
func (n *Node) drain() { n.life.drain.Do(n.finish) }

func (n *Node) finish() {
	var announcing sync.WaitGroup
	defer announcing.Wait()
	announcing.Go(func() { n.insights.Events.RecordStop(context.Background()) })
	if n.control.IsNeededForMajority() && !n.control.IsLeaving() {
		n.log.Warn("the cluster loses its majority with this stop: nothing can be changed, and apps with total: 1 on other servers stop, " +
			"until a voter is back")
	}
	n.addresses.Leave()
	n.cluster.Draining.Store(true)
	apps := n.cluster.State().Apps
	in := func(tier spec.Tier) func(string) bool {
		return func(app string) bool { return apps.Named(app).Tier() == tier }
	}
	n.plane.Shut()
	n.plane.StopAccepting(in(spec.TierFront))
	n.depart()
	if err := n.cluster.Store.TransferLeadership(); err == nil {
		n.log.Info("leadership handed over")
	}
	begun := time.Now()
	// Workers use the tiers behind them until they have ended, also in their shutdown handlers.
	for tier := spec.TierFront; tier < spec.TierData; tier++ {
		n.plane.Supervisor.StopApps(in(tier))
		n.report()
		n.plane.StopAccepting(in(tier + 1))
	}
	_ = n.endWorkers()
	// What is left came in here and is served by peers.
	ctx, cancel := context.WithDeadline(context.Background(), begun.Add(forwardDrain(n.cluster.State().Apps)))
	defer cancel()
	if n.plane.Proxy.Drained(ctx) != nil {
		n.log.Warn("connections that peers serve were cut", "count", n.plane.Proxy.Stats().Open)
	}
	if cut := n.plane.AwaitPeerStreams(ctx); cut > 0 {
		n.log.Warn("responses on their way to peers may have been cut", "count", cut)
	}
}

// awaitServiceStop keeps a server out that was told from elsewhere to leave. systemd would start a node that ends, and it would join again.
func awaitServiceStop(ctx context.Context, log hclog.Logger) {
	log.Info("this server has left the cluster, and stays out until its service is started again")
	<-ctx.Done()
}
