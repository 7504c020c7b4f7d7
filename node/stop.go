package node

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

func (n *Node) stopWorkers() error {
	n.plane.Supervisor.Close(context.Background())
	return nil
}

// forwardDrainTimeout gives connections forwarded to peers as long to finish as local ones: the longest drain timeout of any app.
func forwardDrainTimeout(apps spec.Apps) time.Duration {
	var longest float64
	for _, app := range apps.All() {
		longest = max(longest, app.DrainSeconds())
	}
	return min(time.Duration(longest*float64(time.Second)), supervisor.DrainLimit)
}

// drain begins a graceful shutdown while the rest of the node keeps running: it stops accepting, notifies the peers (depart), transfers
// leadership and lets the workers finish. It runs only once, because a server that leaves the cluster drains before it stops.
func (n *Node) drain() { n.life.drain.Do(n.runDrain) }

func (n *Node) runDrain() {
	n.workers.FinishJobs() // first, because jobs need the databases, and the lease
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { n.insights.Events.RecordStop(context.Background()) })
	if n.control.IsNeededForMajority() && !n.control.IsLeaving() {
		n.log.Warn("the cluster loses its majority with this stop: nothing can be changed, and apps with total: 1 on other servers stop, " +
			"until a voter is back")
	}
	n.control.HandOverDatabase()
	n.sendVisitorsAway()
	n.cluster.Draining.Store(true)
	apps := n.cluster.State().Apps
	inTier := func(tier spec.Tier) func(string) bool {
		return func(app string) bool { return apps.Get(app).Tier() == tier }
	}
	n.plane.StopDirectAccepts()
	n.plane.StopAccepting(inTier(spec.TierFront))
	n.depart()
	if err := n.cluster.Store.TransferLeadership(); err == nil {
		n.log.Info("leadership handed over")
	}
	start := time.Now()
	n.plane.EndForwardedStreams(inTier(spec.TierFront), start)
	// Stop tier by tier (public apps, internal apps, databases): workers use the later tiers even in their shutdown handlers. Peers get a
	// new load report after each tier.
	for tier := spec.TierFront; tier < spec.TierData; tier++ {
		n.plane.Supervisor.StopApps(inTier(tier))
		n.report()
		n.plane.StopAccepting(inTier(tier + 1))
		n.plane.EndForwardedStreams(inTier(tier+1), start)
	}
	_ = n.stopWorkers()
	// The remaining connections were accepted here and are served by peers.
	ctx, cancel := context.WithDeadline(context.Background(), start.Add(forwardDrainTimeout(n.cluster.State().Apps)))
	defer cancel()
	if n.plane.Proxy.Drained(ctx) != nil {
		n.log.Warn("connections that peers serve were cut", "count", n.plane.Proxy.Stats().Open)
	}
	if cut := n.plane.AwaitPeerStreams(ctx); cut > 0 {
		n.log.Warn("responses on their way to peers may have been cut", "count", cut)
	}
}

// awaitServiceStop blocks after this server was remotely told to leave. If the node exited, systemd would restart it and it would rejoin.
func awaitServiceStop(ctx context.Context, log hclog.Logger) {
	log.Info("this server has left the cluster, and stays out until its service is started again")
	<-ctx.Done()
}
