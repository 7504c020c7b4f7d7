package dataplane

import (
	"time"

	"meshnode/balancer/relay"
	"meshnode/balancer/web"
	"meshnode/node/traffic/dataplane/carried"
)

// order is a decision about open connections. This process carries it out on its own, and so does each previous process that still has
// some after an upgrade. Those are of older versions, so kinds and fields are only ever added.
type order struct {
	Kind orderKind `json:"kind"`

	App      string    `json:"app,omitempty"`
	Worker   string    `json:"worker,omitempty"`
	Start    time.Time `json:"start,omitzero"`
	Deadline time.Time `json:"deadline,omitzero"`

	Peer  string          `json:"peer,omitempty"`
	Spare map[string]bool `json:"spare,omitempty"` // apps whose connections stay
}

type orderKind string

const (
	listOpen      orderKind = "list_open"      // of Worker
	endStreams    orderKind = "end_streams"    // of Worker, between Start and Deadline
	cutRequests   orderKind = "cut_requests"   // of Worker
	avoidPeer     orderKind = "avoid_peer"     // with new requests, and those that can move
	resetPeer     orderKind = "reset_peer"     // all connections to and from it, except for Spare
	resetOutbound orderKind = "reset_outbound" // the connections that lead to Peer
	resetSessions orderKind = "reset_sessions" // those of App that lead to Peer
	closeIdle     orderKind = "close_idle"     // see closeFormerIdle
)

type reply struct {
	Answers  []web.Answer `json:"answers,omitempty"`
	Requests int          `json:"requests"` // all that are not Streams
	Streams  int          `json:"streams"`
	Staying  int          `json:"staying"` // streams that are not ending yet
	Cut      int          `json:"cut"`
}

// tell has all processes carry out an order, and does not wait for them.
func (p *Plane) tell(o order) {
	p.carryOut(o)
	carried.Tell(p.folder, o)
}

func (p *Plane) carryOut(o order) (r reply) {
	engine := p.requests.engine
	switch o.Kind {
	case listOpen:
		unfinished := engine.ListUnfinished(o.Worker)
		r.Answers, r.Requests = unfinished.Answers, unfinished.Requests
		r.Streams, r.Staying = p.Balancer.Picker(o.App).CountStreams(o.Worker)
	case endStreams:
		p.Balancer.Picker(o.App).DrainStreams(o.Worker, o.Start, o.Deadline)
		if !o.Start.After(time.Now()) {
			engine.MovePolls(o.Worker)
		}
	case cutRequests:
		r.Cut = engine.CutWorker(o.Worker)
	case avoidPeer:
		p.Proxy.DropStreams(o.Peer)
		engine.AvoidPeer(o.Peer)
	case resetPeer:
		p.Proxy.CutPeer(o.Peer, func(tag relay.Tag) bool { return !o.Spare[tag.App] })
	case resetOutbound:
		p.Proxy.CutPeer(o.Peer, func(tag relay.Tag) bool { return tag.Outbound })
		engine.ResetPeer(o.Peer)
	case resetSessions:
		p.Proxy.CutPeer(o.Peer, func(tag relay.Tag) bool { return tag == relay.Tag{App: o.App, Outbound: true} })
	}
	return r
}
