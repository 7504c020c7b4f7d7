package mesh

import (
	"context"
	"time"
)

// linkEvents is how many events of links may wait for the tracker; links wait beyond it.
const linkEvents = 256

// tend opens load streams to the peers of the aperture and drops those to others.
func (tr *tracker) tend(ctx context.Context, now time.Time) {
	in := apertureInput{size: tr.sampleSize, width: int(tr.width.Load()), groups: tr.groups.Load()}
	peers := tr.roster.peers(tr.facts.cluster())
	if tr.roster.changed || in != tr.apertureOf || len(peers) != tr.peerCount {
		tr.aperture, tr.apertureOf, tr.peerCount = chooseAperture(tr.facts.self.Name, peers, in), in, len(peers)
	}
	for name, l := range tr.links {
		isCrowded, isWanted := tr.aperture[name]
		if !isWanted || tr.roster.entries[name].member.Addr != l.addr {
			tr.unlink(l)
			continue
		}
		l.isCrowded.set(isCrowded)
	}
	tr.announceUnfollowed()
	mayBeLarge := tr.isJoining || len(peers) > DefaultSampleSize
	for name, isCrowded := range tr.aperture {
		if tr.links[name] != nil || (mayBeLarge && !tr.takeLinkTurn(now)) {
			continue
		}
		e := tr.roster.entries[name]
		e.linked, e.wasLinked, e.streaming, e.downSince = true, true, false, now
		linkCtx, cancel := context.WithCancel(ctx)
		l := &link{
			peer: name, addr: e.member.Addr, dial: tr.dialLoad, events: tr.events, meter: tr.mesh.meter, log: tr.mesh.log, cancel: cancel,
			pace: &tr.mesh.pace, distance: e.distance,
		}
		l.isCrowded.set(isCrowded)
		tr.links[name] = l
		tr.wait.Go(func() { l.run(linkCtx) })
	}
}

// announceUnfollowed tells OnUnfollow of the live peers that have left the aperture, so that their silence is not held against them.
func (tr *tracker) announceUnfollowed() {
	for name, e := range tr.roster.entries {
		_, isWanted := tr.aperture[name]
		if !e.wasLinked || isWanted || !e.alive {
			continue
		}
		e.wasLinked = false
		tr.announce(e)
		if tr.call.unfollow != nil {
			tr.call.unfollow(name)
		}
	}
}

// linkInterval is the time between two new links of a node without apps in a large cluster. When many servers start at once, the
// handshakes of all links would delay probes, and each false failure would cause more of them.
const linkInterval = 500 * time.Millisecond

// SetHasApps says whether this node knows of an app. Without one it can have no client, so its links are not urgent.
func (m *Mesh) SetHasApps(has bool) { m.noApps.set(!has) }

// takeLinkTurn reports whether a link may be opened now.
func (tr *tracker) takeLinkTurn(now time.Time) bool {
	if noApps, _ := tr.mesh.noApps.get(); noApps && !tr.mesh.isAlert() && now.Before(tr.due.link) {
		return false
	}
	tr.due.link = now.Add(linkInterval)
	return true
}

// unlink ends a link; what it still had to say is not heard any more.
func (tr *tracker) unlink(l *link) {
	l.cancel()
	delete(tr.links, l.peer)
	if e := tr.roster.entries[l.peer]; e != nil {
		e.linked, e.streaming = false, false
	}
}

// hear takes in what a link said.
func (tr *tracker) hear(e linkEvent, now time.Time) {
	if tr.links[e.link.peer] != e.link {
		return
	}
	if e.distance > 0 {
		tr.recordDistance(e.link, e.distance)
		return
	}
	peer := tr.roster.entries[e.link.peer]
	if e.cut {
		if tr.call.reachable != nil {
			tr.call.reachable(e.link.peer, false)
		}
		return
	}
	if peer.streaming && !e.up {
		peer.downSince = now
	}
	if !peer.streaming && e.up && tr.call.reachable != nil {
		tr.call.reachable(e.link.peer, true)
	}
	peer.streaming = e.up
	if e.load != nil && (peer.isNews(*e.load, e.from) || peer.completedBy(*e.load, e.from)) {
		peer.partial = false
		tr.accept(peer, *e.load, e.from, e.at)
	}
	tr.announce(peer)
}

// accept stores a peer's record and passes it on.
func (tr *tracker) accept(e *entry, l Load, from int64, at time.Time) {
	e.load, e.from = &PeerLoad{Load: l, ReceivedAt: at, Link: e.up}, from
	tr.loadsChanged = true
	if tr.call.load != nil {
		tr.call.load(e.member.Name, l, at)
	}
}

// announce tells OnLink where a peer's link has changed.
func (tr *tracker) announce(e *entry) {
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
	tr.loadsChanged = true
	if tr.call.link != nil {
		tr.call.link(e.member.Name, up)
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
