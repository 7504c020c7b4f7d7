package web

import (
	"cmp"
	"strings"

	"meshnode/balancer"
	"meshnode/balancer/proxy/web/http1"
	"meshnode/balancer/stats"
)

// maxCountedPath is how much of a path decides its route, in bytes.
const maxCountedPath = 512

// requestLabel keeps the method, path and ID of a request, whose head may be gone when it ends.
type requestLabel struct {
	text         []byte
	pathAt, idAt int
}

func (l *requestLabel) set(r *http1.Request, id []byte) {
	path := r.Path[:min(len(r.Path), maxCountedPath)]
	l.text = append(append(append(l.text[:0], r.Method...), path...), id...)
	l.pathAt, l.idAt = len(r.Method), len(r.Method)+len(path)
}

// countRoute counts a request on the server of its worker. The server with the client counts one that no worker has answered in time,
// because the other server sees only that it was given up.
func (x *exchange) countRoute(table *stats.RouteTable) {
	k, l, target := &x.record, &x.record.label, x.r.Target
	isUnanswered := k.given == 0 || k.status == clientGone || k.status == 504 && k.cause != ""
	if isUnanswered && x.c.arrival.Peer != "" || !isUnanswered && target.Kind == balancer.KindPeer {
		return
	}
	r := stats.Request{Method: l.text[:l.pathAt], Path: l.text[l.pathAt:l.idAt], ID: l.text[l.idAt:], Status: k.status, Cause: k.cause,
		Node: x.c.s.e.o.Node}
	if k.given > 0 {
		r.Took = max(cmp.Or(k.answered, x.c.s.now())-k.given, 0)
		r.HadWorker = target.Kind == balancer.KindWorker || target.Kind == balancer.KindPeer
	}
	if k.cause == causeBadResponse {
		r.Status = 502
	}
	if r.HadWorker && x.site.ReleaseOf != nil {
		r.Release = x.site.ReleaseOf(target.ID)
	}
	if r.HadWorker && r.Status >= 500 {
		r.Node, r.Worker = x.nameTarget()
	}
	table.Count(&r)
}

// nameTarget returns no worker for a request that went to a peer.
func (x *exchange) nameTarget() (node, worker string) {
	switch x.r.Target.Kind {
	case balancer.KindPeer:
		return x.r.Target.ID, ""
	case balancer.KindWorker:
		worker, _, _ = strings.Cut(x.r.Target.ID, "#")
	}
	return x.c.s.e.o.Node, worker[strings.LastIndexByte(worker, '/')+1:]
}
