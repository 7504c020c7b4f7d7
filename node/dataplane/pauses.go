package dataplane

import (
	"context"
	"sync"
	"time"

	"meshnode/balancer/proxy/relay"
)

const (
	// pauseTimeout is how long a service's sessions wait for an unreachable peer.
	pauseTimeout = 30 * time.Second
	// poolPauseTimeout is the wait before sessions fail over within a pool: a service that already had other healthy instances.
	poolPauseTimeout     = 5 * time.Second
	failoverPollInterval = 50 * time.Millisecond
)

// Pauses resets the connections relayed to or from an unreachable peer. Sessions of services, such as databases, are paused first: a
// transaction cannot move, and would survive a short outage on a direct connection.
type Pauses struct {
	plane *Plane
	wake  chan struct{}

	mu    sync.Mutex // guards peers
	peers map[string]pausedPeer
}

type pausedPeer struct {
	since      time.Time
	services   map[string]bool      // immutable, because the relay's event loops read it
	failoverAt map[string]time.Time // by service: earliest reset if another instance is available
}

// PeerLost pauses the service sessions of a peer and resets its other connections.
func (p *Pauses) PeerLost(peer string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	paused, known := p.peers[peer]
	if !known {
		paused = pausedPeer{time.Now(), make(map[string]bool), make(map[string]time.Time)}
		for name, app := range p.plane.cluster.State().Apps.All() {
			if !app.IsService() {
				continue
			}
			paused.services[name], paused.failoverAt[name] = true, paused.since
			// A service with a single primary or a built-in database check is not a pool: it fails over as soon as it can.
			if !app.Service.OnePrimary && !app.Service.IsBuiltIn() && p.plane.hasHealthyInstance(name) {
				paused.failoverAt[name] = paused.since.Add(poolPauseTimeout)
			}
		}
	}
	p.plane.Proxy.CutPeer(peer, func(tag relay.Tag) bool { return !paused.services[tag.App] })
	if len(paused.services) > 0 {
		p.peers[peer] = paused
		select {
		case p.wake <- struct{}{}:
		default:
		}
	}
}

// PeerReturned cancels the pending reset of a peer's paused sessions.
func (p *Pauses) PeerReturned(peer string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.peers, peer)
}

// ResetOutbound resets the connections that lead to a peer.
func (p *Pauses) ResetOutbound(peer string) {
	p.plane.Proxy.CutPeer(peer, func(tag relay.Tag) bool { return tag.Outbound })
}

// ResetAll resets the connections to and from all peers.
func (p *Pauses) ResetAll() {
	for peer := range p.plane.cluster.Members() {
		p.plane.Proxy.CutPeer(peer, func(relay.Tag) bool { return true })
	}
}

func (p *Pauses) run(ctx context.Context) {
	var poll <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.wake:
		case <-poll:
		}
		if poll = nil; p.expirePauses(time.Now()) {
			poll = time.After(failoverPollInterval)
		}
	}
}

// expirePauses resets the sessions that have timed out or can fail over. It reports whether any peer is still paused.
func (p *Pauses) expirePauses(now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for peer, paused := range p.peers {
		if now.Sub(paused.since) > pauseTimeout {
			p.plane.Proxy.CutPeer(peer, func(tag relay.Tag) bool { return paused.services[tag.App] })
			delete(p.peers, peer)
			continue
		}
		for app, earliest := range paused.failoverAt {
			if !now.Before(earliest) && p.plane.hasHealthyInstance(app) {
				p.plane.Proxy.CutPeer(peer, func(tag relay.Tag) bool { return tag == relay.Tag{App: app, Outbound: true} })
				delete(paused.failoverAt, app)
			}
		}
	}
	return len(p.peers) > 0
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
