package web

import (
	"cmp"
	"strings"

	"meshnode/balancer"
	"meshnode/balancer/stats"
	"meshnode/balancer/web/http1"
)

// maxCountedPath is how many bytes of a path the per-route statistics consider.
const maxCountedPath = 512

// requestLabel holds a copy of a request's method, path and ID, concatenated in one buffer that outlives the parsed headers.
type requestLabel struct {
	text         []byte
	pathAt, idAt int
}

func (l *requestLabel) set(r *http1.Request, id []byte) {
	path := r.Path[:min(len(r.Path), maxCountedPath)]
	l.text = append(append(append(l.text[:0], r.Method...), path...), id...)
	l.pathAt, l.idAt = len(r.Method), len(r.Method)+len(path)
}

func (l *requestLabel) id() []byte { return l.text[l.idAt:] }

// countRoute adds a request to the per-route statistics, normally on the worker's node. If no worker responded in time, the node that the
// client is connected to counts it instead, because the worker's node sees only a cancellation.
func (x *exchange) countRoute(table *stats.RouteTable) {
	rec, l, target := &x.rec, &x.rec.label, x.claim.Target
	noResponse := rec.sentAt == 0 ||
		rec.status == statusClientGone ||
		(rec.status == 504 && rec.cause != "")
	if (noResponse && x.client.conn.Peer != "") ||
		(!noResponse && target.Kind == balancer.KindPeer) {
		return
	}
	r := stats.Request{Method: l.text[:l.pathAt], Path: l.text[l.pathAt:l.idAt], ID: l.id(), Status: rec.status, Cause: rec.cause,
		Node: x.client.shard.engine.opts.Node, IsCached: rec.isCached}
	if rec.sentAt > 0 {
		r.Took = max(cmp.Or(rec.respondedAt, x.client.shard.now())-rec.sentAt, 0)
		r.HadWorker = target.Kind == balancer.KindWorker || target.Kind == balancer.KindPeer
	}
	if rec.cause == causeBadResponse {
		r.Status = 502
	}
	if r.HadWorker && x.site.ReleaseOf != nil {
		r.Release = x.site.ReleaseOf(target.ID)
	}
	if r.HadWorker && r.Status >= 500 {
		r.Node, r.Worker = x.targetNames()
	}
	table.Count(&r)
}

// targetNames returns the node that received the request and, for a local worker, the slot part of its ID ("app/slot#number").
func (x *exchange) targetNames() (node, worker string) {
	switch x.claim.Target.Kind {
	case balancer.KindPeer:
		return x.claim.Target.ID, ""
	case balancer.KindWorker:
		worker, _, _ = strings.Cut(x.claim.Target.ID, "#")
	}
	return x.client.shard.engine.opts.Node, worker[strings.LastIndexByte(worker, '/')+1:]
}
