package node

import (
	"context"
	"fmt"
	"os"
	"sync"
	"time"

	"meshnode/mesh/peerport"
	"meshnode/node/cluster/join"
	"meshnode/node/portable/api"
	"meshnode/node/portable/config"
)

// lingerLimit is how long a node that was replaced by another binary carries the connections that cross it to their end.
const lingerLimit = time.Hour

// restart has the keeper replace this process by one of the same binary, even if its file is gone.
func (o RunOptions) restart() error {
	return o.Keeper.Upgrade(fmt.Sprintf("/proc/%d/exe", os.Getpid()))
}

// handOver lets go of everything for a successor, and then carries what crosses this process to its end. Workers and listening sockets
// live on with the keeper; the successor takes them over. When ctx ends or lingerLimit is over, what crosses ends as in any stop.
func (n *Node) handOver(ctx context.Context) error {
	n.log.Info("a new binary takes over")
	endSessions(n.life.servers) // while clients are still accepted, because a command may take seconds to end
	n.addresses.KeepForSuccessor()
	n.cluster.Draining.Store(true)
	if n.joiner.LacksAddress() { // nothing that this process has sent to a peer can be answered
		n.plane.Pauses.ResetAll()
	}
	n.plane.HandOver()
	n.handsOver.Store(true)
	n.depart()
	n.plane.PassSessions()
	marks := n.plane.Mark()
	_ = n.plane.Datagrams.Close()            // the successor reads the same sockets
	_ = n.cluster.Store.TransferLeadership() // one that does not lead has none
	n.life.cancel()
	n.plane.Supervisor.HandOver()
	n.drainPeerPort()
	for i := len(n.life.closers) - 1; i >= 0; i-- {
		c := n.life.closers[i]
		if c.name == partData || c.name == partWorkers || c.name == partShared { // the one carries what is left, the others go over
			continue
		}
		if err := c.close(); err != nil {
			n.log.Warn("not closed cleanly", "what", c.name, "err", err)
		}
	}
	n.life.closers = nil
	n.dir.Close()
	if err := n.o.Keeper.Yielded(); err != nil {
		return fmt.Errorf("hand over to the new binary: %w", err)
	}
	staying, leave := context.WithTimeout(ctx, lingerLimit)
	defer leave()
	limit, cancel := context.WithCancel(context.Background())
	defer cancel()
	stop := context.AfterFunc(staying, func() {
		now, drainTime := time.Now(), forwardDrainTimeout(n.cluster.State().Apps)
		n.plane.StopAccepting(func(string) bool { return true }) // that is a successor's by now, but clients are to leave
		n.plane.Balancer.DrainAllStreams(now, now.Add(drainTime))
		time.AfterFunc(drainTime, cancel)
	})
	defer stop()
	if marks.Carried(limit) != nil {
		n.log.Warn("connections that crossed the former binary were cut", "count", n.plane.Proxy.Crossing())
	}
	return nil
}

// peerPortDrainLimit bounds the wait for unfinished handshakes, during which this server's new clients wait too.
const peerPortDrainLimit = time.Second

// drainPeerPort takes the streams that peers have just opened. Each may carry a request that its sender must not repeat, such as a POST.
func (n *Node) drainPeerPort() {
	ctx, cancel := context.WithTimeout(context.Background(), peerPortDrainLimit)
	defer cancel()
	n.cluster.Mux.Drain(ctx, peerport.Forward)
}

func endSessions(servers []*api.Server) {
	var ending sync.WaitGroup
	for _, server := range servers {
		ending.Go(server.EndSessions)
	}
	ending.Wait()
}

// CheckSettings refuses settings that contradict the data folder.
func CheckSettings(s config.Settings) error { return join.CheckTemporary(s) }
