package mesh

import (
	"context"
	"net"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"
)

// While the mesh is idle, memberlist's loops wait for a multiple of these on the clock.
const (
	idleProbeInterval    = 5 * time.Second // in a small cluster
	idleGossipInterval   = restBeat        // in a small cluster, while there is nothing to gossip
	idleExchangeInterval = time.Minute
)

// What memberlist takes off a gossip packet before it asks for messages (state.go, security.go), in bytes.
const (
	compoundHeader     = 2
	encryptionOverhead = 29
)

// pauser slows memberlist's three loops, whose intervals are fixed at its start. Each loop calls out of memberlist without a lock, and
// waits there.
type pauser struct {
	memberlist.Delegate
	memberlist.NodeAwareTransport
	mesh        *Mesh
	ended       <-chan struct{}
	emptyPacket int                         // the room in a packet of the gossip loop that has no message yet
	paused      func(string, time.Duration) // may be nil
}

// slowWhileIdle puts a pauser between memberlist and what it calls.
func slowWhileIdle(c *memberlist.Config, m *Mesh, paused func(string, time.Duration)) {
	var pauses context.Context
	pauses, m.endPauses = context.WithCancel(m.ctx)
	p := &pauser{c.Delegate, m.transport, m, pauses.Done(), c.UDPBufferSize - compoundHeader, paused}
	if c.EncryptionEnabled() {
		p.emptyPacket -= encryptionOverhead
	}
	c.Ping, c.Delegate, c.Transport = p, p, p
}

// pause waits for the next multiple of an interval, as long as the mesh is idle.
func (p *pauser) pause(task string, interval time.Duration) {
	idle, changed := p.mesh.idle.get()
	if !idle {
		return
	}
	begun := time.Now()
	select {
	case <-changed:
	case <-time.After(untilTick(interval)):
	case <-p.ended:
	}
	if p.paused != nil {
		p.paused(task, time.Since(begun))
	}
}

// ifSmall returns an interval for a small cluster. A large one keeps probing at full speed, and only moves its timers together.
func (p *pauser) ifSmall(interval time.Duration) time.Duration {
	if p.mesh.isSmall() {
		return interval
	}
	return probeInterval
}

// AckPayload implements memberlist.PingDelegate.
func (*pauser) AckPayload() []byte { return nil }

// NotifyPingComplete implements memberlist.PingDelegate. Only a successful probe is reported.
func (p *pauser) NotifyPingComplete(*memberlist.Node, time.Duration, []byte) {
	p.pause("probeNode", p.ifSmall(idleProbeInterval))
}

// GetBroadcasts implements memberlist.Delegate. Probes ask too, and so does the gossip loop when memberlist has messages of its own.
// Both have less room than an empty packet, and do not wait.
func (p *pauser) GetBroadcasts(overhead, limit int) [][]byte {
	if limit == p.emptyPacket && p.mesh.queue.NumQueued() <= placeholders {
		interval := p.ifSmall(idleGossipInterval)
		if p.mesh.isAlert() { // a late refutation would reset its connections
			interval = probeInterval
		}
		p.pause("gossip", interval)
	}
	return p.Delegate.GetBroadcasts(overhead, limit)
}

// DialAddressTimeout implements memberlist.NodeAwareTransport. A probe by TCP has less time than an exchange of state.
func (p *pauser) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	if timeout == streamTimeout && !p.mesh.transport.isJoining(a.Addr) {
		p.pause("pushPullNode", idleExchangeInterval)
		if slices.ContainsFunc(p.mesh.Members(), func(m Member) bool { return m.Name == a.Name && !m.Status.Up() }) {
			return nil, context.Canceled // it has gone meanwhile, which is no error to log
		}
	}
	return p.NodeAwareTransport.DialAddressTimeout(a, timeout)
}
