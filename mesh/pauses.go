package mesh

import (
	"context"
	"net"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"
)

// While no traffic needs fast failure detection, memberlist's loops pause until the next wall-clock multiple of these intervals.
const (
	idleProbeInterval    = 5 * time.Second // in a small cluster
	idleGossipInterval   = restBeat        // 500 ms; in a small cluster, while there is nothing to gossip
	idleExchangeInterval = time.Minute
)

// Bytes that memberlist reserves in a gossip packet before requesting messages (see its state.go and security.go).
const (
	compoundHeader     = 2
	encryptionOverhead = 29
)

// pauser slows down memberlist's probe, gossip and push/pull loops, whose intervals are fixed at startup. It blocks in a callback that each
// loop calls without holding a lock.
type pauser struct {
	memberlist.Delegate
	memberlist.NodeAwareTransport
	mesh       *Mesh
	done       <-chan struct{}
	maxPayload int                         // free bytes in an empty gossip packet
	onPause    func(string, time.Duration) // may be nil
}

func installPauser(c *memberlist.Config, m *Mesh, onPause func(string, time.Duration)) {
	var ctx context.Context
	ctx, m.endPauses = context.WithCancel(m.ctx)
	p := &pauser{c.Delegate, m.transport, m, ctx.Done(), c.UDPBufferSize - compoundHeader, onPause}
	if c.EncryptionEnabled() {
		p.maxPayload -= encryptionOverhead
	}
	c.Ping, c.Delegate, c.Transport = p, p, p
}

func (p *pauser) pauseIfIdle(task string, interval time.Duration) {
	idle, changed := p.mesh.idle.get()
	if !idle {
		return
	}
	start := time.Now()
	select {
	case <-changed:
	case <-time.After(untilTick(interval)):
	case <-p.done:
	}
	if p.onPause != nil {
		p.onPause(task, time.Since(start))
	}
}

// intervalIfSmall returns interval in a small cluster. A large cluster keeps probing at full speed and only aligns its timers.
func (p *pauser) intervalIfSmall(interval time.Duration) time.Duration {
	if p.mesh.isSmall() {
		return interval
	}
	return probeInterval
}

func (*pauser) AckPayload() []byte { return nil }

// NotifyPingComplete implements memberlist.PingDelegate. Only a successful probe is reported.
func (p *pauser) NotifyPingComplete(*memberlist.Node, time.Duration, []byte) {
	p.pauseIfIdle("probeNode", p.intervalIfSmall(idleProbeInterval))
}

// GetBroadcasts implements memberlist.Delegate. It pauses only if there is nothing to send: the queue holds just its permanent
// placeholders, and the packet is empty. A limit below maxPayload means that it already holds a probe or memberlist's own messages.
func (p *pauser) GetBroadcasts(overhead, limit int) [][]byte {
	if limit == p.maxPayload && p.mesh.queue.NumQueued() <= placeholders {
		interval := p.intervalIfSmall(idleGossipInterval)
		if p.mesh.isAlert() { // recent traffic: if this node refuted a suspicion late, peers would take it for dead
			interval = probeInterval
		}
		p.pauseIfIdle("gossip", interval)
	}
	return p.Delegate.GetBroadcasts(overhead, limit)
}

// DialAddressTimeout implements memberlist.NodeAwareTransport. It delays state exchanges but not TCP probes, whose timeout is shorter.
func (p *pauser) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	if timeout == streamTimeout && !p.mesh.transport.isJoining(a.Addr) {
		p.pauseIfIdle("pushPullNode", idleExchangeInterval)
		if slices.ContainsFunc(p.mesh.Members(), func(m Member) bool { return m.Name == a.Name && !m.Status.Up() }) {
			return nil, context.Canceled // the peer went away during the pause; not worth logging
		}
	}
	return p.NodeAwareTransport.DialAddressTimeout(a, timeout)
}
