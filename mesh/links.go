package mesh

import (
	"context"
	"time"
)

// linkEvents is how many events of links may wait for the keeper; links wait beyond it.
const linkEvents = 256

// tend opens load streams to the peers of the aperture and drops those to others.
func (k *keeper) tend(ctx context.Context, now time.Time) {
	in := apertureInput{size: k.sampleSize, width: int(k.width.Load()), groups: k.groups.Load()}
	peers := k.roster.peers(k.facts.cluster())
	if k.roster.changed || in != k.apertureOf || len(peers) != k.peerCount {
		k.aperture, k.apertureOf, k.peerCount = chooseAperture(k.facts.self.Name, peers, in), in, len(peers)
	}
	for name, l := range k.links {
		isCrowded, isWanted := k.aperture[name]
		if !isWanted || k.roster.entries[name].member.Addr != l.addr {
			k.unlink(l)
			continue
		}
		l.isCrowded.set(isCrowded)
	}
	k.announceUnfollowed()
	mayBeLarge := k.isJoining || len(peers) > DefaultSampleSize
	for name, isCrowded := range k.aperture {
		if k.links[name] != nil || mayBeLarge && !k.takeLinkTurn(now) {
			continue
		}
		e := k.roster.entries[name]
		e.linked, e.wasLinked, e.streaming, e.downSince = true, true, false, now
		linkCtx, cancel := context.WithCancel(ctx)
		l := &link{
			peer: name, addr: e.member.Addr, dial: k.dialLoad, events: k.events, meter: k.mesh.meter, log: k.mesh.log, cancel: cancel,
			pace: &k.mesh.pace, distance: e.distance,
		}
		l.isCrowded.set(isCrowded)
		k.links[name] = l
		k.wait.Go(func() { l.run(linkCtx) })
	}
}

// announceUnfollowed tells OnUnfollow of the live peers that have left the aperture, so that their silence is not held against them.
func (k *keeper) announceUnfollowed() {
	for name, e := range k.roster.entries {
		_, isWanted := k.aperture[name]
		if !e.wasLinked || isWanted || !e.alive {
			continue
		}
		e.wasLinked = false
		k.announce(e)
		if k.call.unfollow != nil {
			k.call.unfollow(name)
		}
	}
}

// linkInterval is the time between two new links of a node without apps in a large cluster. When many servers start at once, the
// handshakes of all links would delay probes, and each false failure would cause more of them.
const linkInterval = 500 * time.Millisecond

// SetHasApps says whether this node knows of an app. Without one it can have no client, so its links are not urgent.
func (m *Mesh) SetHasApps(has bool) { m.noApps.set(!has) }

// takeLinkTurn reports whether a link may be opened now.
func (k *keeper) takeLinkTurn(now time.Time) bool {
	if noApps, _ := k.mesh.noApps.get(); noApps && !k.mesh.isAlert() && now.Before(k.due.link) {
		return false
	}
	k.due.link = now.Add(linkInterval)
	return true
}

// unlink ends a link; what it still had to say is not heard any more.
func (k *keeper) unlink(l *link) {
	l.cancel()
	delete(k.links, l.peer)
	if e := k.roster.entries[l.peer]; e != nil {
		e.linked, e.streaming = false, false
	}
}

// hear takes in what a link said.
func (k *keeper) hear(e linkEvent, now time.Time) {
	if k.links[e.link.peer] != e.link {
		return
	}
	if e.distance > 0 {
		k.recordDistance(e.link, e.distance)
		return
	}
	peer := k.roster.entries[e.link.peer]
	if e.cut {
		if k.call.reachable != nil {
			k.call.reachable(e.link.peer, false)
		}
		return
	}
	if peer.streaming && !e.up {
		peer.downSince = now
	}
	if !peer.streaming && e.up && k.call.reachable != nil {
		k.call.reachable(e.link.peer, true)
	}
	peer.streaming = e.up
	if e.load != nil && (peer.isNews(*e.load, e.from) || peer.completedBy(*e.load, e.from)) {
		peer.partial = false
		k.accept(peer, *e.load, e.from, e.at)
	}
	k.announce(peer)
}

// accept stores a peer's record and passes it on.
func (k *keeper) accept(e *entry, l Load, from int64, at time.Time) {
	e.load, e.from = &PeerLoad{Load: l, ReceivedAt: at, Link: e.up}, from
	k.loadsChanged = true
	if k.call.load != nil {
		k.call.load(e.member.Name, l, at)
	}
}

// announce tells OnLink where a peer's link has changed.
func (k *keeper) announce(e *entry) {
	up := e.alive && e.streaming && e.load != nil && !e.load.Draining
	if up == e.up {
		return
	}
	e.up = up
	if e.load != nil {
		changed := *e.load
		changed.Link = up
		e.load = &changed
	}
	k.loadsChanged = true
	if k.call.link != nil {
		k.call.link(e.member.Name, up)
	}
}

// isNews says whether a record of a process that started at from is newer than what is known: a later process, or a later report of the same;
// sequence numbers may wrap.
func (e *entry) isNews(l Load, from int64) bool {
	return e.load == nil || from > e.from || from == e.from && int32(l.Seq-e.load.Seq) > 0
}

// completedBy reports whether l is the whole of the record that gossip has brought in part.
func (e *entry) completedBy(l Load, from int64) bool {
	return e.partial && from == e.from && l.Seq == e.load.Seq
}
