package dataplane

import (
	"context"
	"sync"
	"time"

	"meshnode/balancer/proxy/relay"
)

const (
	// pauseLimit is how long the sessions of a service wait for a server that nothing reaches.
	pauseLimit = 30 * time.Second
	// poolPauseLimit is how long they wait if the service had other instances all along.
	poolPauseLimit = 5 * time.Second
	// successorLook is how often they look for another instance meanwhile.
	successorLook = 50 * time.Millisecond
)

// Pauses resets what is relayed to or from a server that nothing reaches. The sessions of services wait: a transaction cannot move,
// and would survive a short pause on a direct connection.
type Pauses struct {
	plane *Plane
	begun chan struct{}

	mu    sync.Mutex // guards the field below
	peers map[string]pausedPeer
}

type pausedPeer struct {
	since    time.Time
	services map[string]bool      // never changed, because the relay's loops read it
	movable  map[string]time.Time // by service: from when another instance ends the sessions that lead to this peer
}

// Lost resets a peer's connections, except the sessions that may wait for it.
func (p *Pauses) Lost(peer string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	paused, known := p.peers[peer]
	if !known {
		paused = pausedPeer{time.Now(), make(map[string]bool), make(map[string]time.Time)}
		for name, app := range p.plane.cluster.State().Apps.All() {
			if !app.IsService() {
				continue
			}
			paused.services[name], paused.movable[name] = true, paused.since
			if !app.Service.OnePrimary && !app.Service.IsBuiltIn() && p.plane.servesElsewhere(name) {
				paused.movable[name] = paused.since.Add(poolPauseLimit)
			}
		}
	}
	p.plane.Proxy.CutPeer(peer, func(tag relay.Tag) bool { return !paused.services[tag.App] })
	if len(paused.services) > 0 {
		p.peers[peer] = paused
		select {
		case p.begun <- struct{}{}:
		default:
		}
	}
}

// Returned lets the sessions that have waited for a peer go on.
func (p *Pauses) Returned(peer string) {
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
	var look <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.begun:
		case <-look:
		}
		if look = nil; p.endWaits(time.Now()) {
			look = time.After(successorLook)
		}
	}
}

// endWaits resets the sessions that have waited too long, or whose instance has a successor. It reports whether others still wait.
func (p *Pauses) endWaits(now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for peer, paused := range p.peers {
		if now.Sub(paused.since) > pauseLimit {
			p.plane.Proxy.CutPeer(peer, func(tag relay.Tag) bool { return paused.services[tag.App] })
			delete(p.peers, peer)
			continue
		}
		for app, from := range paused.movable {
			if !now.Before(from) && p.plane.servesElsewhere(app) {
				p.plane.Proxy.CutPeer(peer, func(tag relay.Tag) bool { return tag == relay.Tag{App: app, Outbound: true} })
				delete(paused.movable, app)
			}
		}
	}
	return len(p.peers) > 0
}

// servesElsewhere reports whether an app has an instance that this server hears, and that passes its checks.
func (p *Plane) servesElsewhere(app string) bool {
	picker := p.Balancer.Lookup(app)
	if picker == nil {
		return false
	}
	here, elsewhere := picker.Relief("")
	return here || elsewhere
}
