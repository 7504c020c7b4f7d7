package dataplane

import (
	"context"
	"maps"
	"sync"
	"time"

	"meshnode/mesh/peerport"
	"meshnode/node/cluster"
)

const (
	// lastCallTime is the end of cluster.StallTimeout, from which on the peer is dialed. Gossip may need seconds to notice that it is back.
	lastCallTime = time.Second
	// rejoinTime is how long a peer that is back may take until its workers are known again.
	rejoinTime = 3 * time.Second
	// pauseTimeout is how long a service's sessions wait for an unreachable peer.
	pauseTimeout = 30 * time.Second
	// poolPauseTimeout is the wait before sessions fail over within a pool: a service that already had other healthy instances.
	poolPauseTimeout     = cluster.StallTimeout
	failoverPollInterval = 50 * time.Millisecond
)

// Pauses lets the connections to and from a silent peer wait, as they would on a direct path, and resets them if it stays away. Sessions of
// services, such as databases, wait longer, unless another instance can take over.
type Pauses struct {
	plane *Plane
	wake  chan struct{}

	mu      sync.Mutex // guards peers, their fields, and awaited
	peers   map[string]*pausedPeer
	awaited map[string]time.Time // by peer: until when new clients that have no other server wait for it
}

type pausedPeer struct {
	since      time.Time
	services   map[string]bool      // immutable, because the relay's event loops read it
	failoverAt map[string]time.Time // by service: earliest reset if another instance is available

	isUnreachable bool // its kernel was silent too
	calledAt      time.Time
	isReset       bool // only sessions of services still wait
}

// PeerLost sends a silent peer's safe requests elsewhere, and starts the wait of its other connections.
func (p *Pauses) PeerLost(peer string, isUnreachable bool) {
	p.plane.tell(order{Kind: avoidPeer, Peer: peer})
	p.plane.closeFormerIdle()
	p.mu.Lock()
	defer p.mu.Unlock()
	paused := p.peers[peer]
	if paused == nil {
		paused = p.startPause(time.Now())
		maps.DeleteFunc(p.awaited, func(_ string, until time.Time) bool { return paused.since.After(until) })
		p.peers[peer], p.awaited[peer] = paused, paused.since.Add(cluster.StallTimeout)
	}
	paused.isUnreachable = paused.isUnreachable || isUnreachable
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

func (p *Pauses) startPause(now time.Time) *pausedPeer {
	paused := &pausedPeer{since: now, services: make(map[string]bool), failoverAt: make(map[string]time.Time)}
	for name, app := range p.plane.cluster.State().Apps.All() {
		if !app.IsService() {
			continue
		}
		paused.services[name], paused.failoverAt[name] = true, now
		// A service with a single primary or a built-in database check is not a pool: it fails over as soon as it can.
		if !app.Service.OnePrimary && !app.Service.IsBuiltIn() && p.plane.hasHealthyInstance(name) {
			paused.failoverAt[name] = now.Add(poolPauseTimeout)
		}
	}
	return paused
}

// PeerReturned cancels the pending reset of a peer's connections.
func (p *Pauses) PeerReturned(peer string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.peers[peer] != nil {
		delete(p.peers, peer)
		p.awaited[peer] = time.Now().Add(rejoinTime)
	}
}

// PeerRejoined is called when gossip has a peer back. If the peer's kernel was silent too, that proves nothing about our own link to it.
// But a new process then means that the machine has booted, and its connections are gone. Without that silence it may be an upgrade, in
// which the old process still carries them.
func (p *Pauses) PeerRejoined(peer string, isNewProcess bool) {
	p.mu.Lock()
	wasUnreachable := p.peers[peer] != nil && p.peers[peer].isUnreachable
	p.mu.Unlock()
	if wasUnreachable && !isNewProcess {
		return
	}
	if wasUnreachable {
		p.ResetOutbound(peer)
	}
	p.PeerReturned(peer)
}

// ResetOutbound resets the connections that lead to a peer.
func (p *Pauses) ResetOutbound(peer string) {
	p.plane.tell(order{Kind: resetOutbound, Peer: peer})
}

// ResetAll resets the connections to and from all peers.
func (p *Pauses) ResetAll() {
	for peer := range p.plane.cluster.Members() {
		p.plane.tell(order{Kind: resetPeer, Peer: peer})
	}
}

// mayReturn reports whether a server of the app has just fallen silent, so that clients without another one should wait for it.
func (p *Pauses) mayReturn(name string) bool {
	state, members := p.plane.cluster.State(), p.plane.cluster.Members()
	app, exists := state.Apps.Lookup(name)
	p.mu.Lock()
	defer p.mu.Unlock()
	for peer, until := range p.awaited {
		if exists && time.Now().Before(until) && countExpectedWorkers(state, &app, members[peer]) > 0 {
			return true
		}
	}
	return false
}

func (p *Pauses) run(ctx context.Context) {
	var calls sync.WaitGroup
	defer calls.Wait()
	var poll <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.wake:
		case <-poll:
		}
		toCall, isAnyPaused := p.expirePauses(time.Now())
		for _, peer := range toCall {
			calls.Go(func() { p.callPeer(ctx, peer) })
		}
		poll = nil
		if isAnyPaused {
			poll = time.After(failoverPollInterval)
		}
	}
}

// callPeer ends the pause of a peer that completes a handshake.
func (p *Pauses) callPeer(ctx context.Context, peer string) {
	ctx, cancel := context.WithTimeout(ctx, lastCallTime)
	defer cancel()
	conn, err := p.plane.cluster.Mux.Dial(ctx, peerport.Load, p.plane.cluster.Members()[peer].Addr)
	if err != nil {
		return
	}
	defer conn.Close()
	if peerport.NameOf(conn) == peer {
		p.PeerReturned(peer)
	}
}

// expirePauses resets the connections that have timed out or can fail over. It returns the peers that are due for their last call.
func (p *Pauses) expirePauses(now time.Time) (toCall []string, isAnyPaused bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for peer, paused := range p.peers {
		switch waited := now.Sub(paused.since); {
		case waited > pauseTimeout, waited > cluster.StallTimeout && len(paused.services) == 0:
			p.plane.tell(order{Kind: resetPeer, Peer: peer})
			delete(p.peers, peer)
			continue
		case waited > cluster.StallTimeout && !paused.isReset:
			paused.isReset = true
			p.plane.tell(order{Kind: resetPeer, Peer: peer, Spare: paused.services})
		case waited > cluster.StallTimeout-lastCallTime && now.Sub(paused.calledAt) > 2*lastCallTime:
			paused.calledAt, toCall = now, append(toCall, peer)
		}
		for app, earliest := range paused.failoverAt {
			if !now.Before(earliest) && p.plane.hasHealthyInstance(app) {
				p.plane.tell(order{Kind: resetSessions, Peer: peer, App: app})
				delete(paused.failoverAt, app)
			}
		}
	}
	return toCall, len(p.peers) > 0
}

// hasHealthyInstance reports whether any worker of the app accepts connections, here or on a peer. Relief("") excludes no worker.
func (p *Plane) hasHealthyInstance(app string) bool {
	picker := p.Balancer.Lookup(app)
	if picker == nil {
		return false
	}
	local, remote := picker.Relief("")
	return local || remote
}
