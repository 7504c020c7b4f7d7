package supervisor

import (
	"encoding/json"
	"slices"
	"time"

	"meshnode/node/supervisor/policy"

	"meshnode/node/supervisor/nodeipc"

	"meshnode/balancer/stats"
)

// handler receives what a Node worker says over its IPC channel.
type handler struct{ p *workerProcess }

func (h handler) Listen(q nodeipc.Query) nodeipc.Reply {
	if !q.UDP() && q.Port >= 0 {
		h.p.caught()
	}
	reply := h.p.place.router.Listen(h.p.Worker, q)
	h.p.noteDenial(q, reply)
	wake(h.p.startup.news)
	if reply.Errno == 0 && !q.UDP() && q.Port > 0 {
		h.p.startup.hasFixedPort.Store(true)
	}
	if reply.Errno == 0 {
		h.p.note(func(r *workerRecord) { r.Listens = append(slices.Clip(r.Listens), q) })
	}
	return reply
}

func (h handler) Unlisten(key string) {
	h.p.note(func(r *workerRecord) {
		r.Listens = slices.DeleteFunc(slices.Clone(r.Listens), func(q nodeipc.Query) bool { return q.Key == key })
	})
	h.p.place.router.Unlisten(h.p.Worker, key)
}

func (h handler) Listening() {
	if !h.p.spec.Site || h.p.startup.hasFixedPort.Load() {
		h.p.startup.noteListening()
	}
}

func (h handler) NotePulse() {
	if wake(h.p.startup.news); h.p.place.overdue.Load() {
		h.p.sup.monitor.beats.wake()
	}
}

func (h handler) NoteLoop(active, idle time.Duration) {
	if h.p.sup.o.OnLoop != nil {
		h.p.sup.o.OnLoop(h.p.Worker, active, idle)
	}
}

func (h handler) Load(l nodeipc.Load) {
	if !h.p.record().Reports {
		h.p.note(func(r *workerRecord) { r.Reports = true })
	}
	if h.p.sup.o.OnLoad != nil {
		h.p.sup.o.OnLoad(h.p.Worker, l)
	}
}

func (h handler) CountRequests(r *stats.Requests) {
	if h.p.sup.o.OnRequests != nil {
		h.p.sup.o.OnRequests(h.p.App, r)
	}
}

func (h handler) Message(raw json.RawMessage) {
	var text string
	if json.Unmarshal(raw, &text) == nil && text == "ready" {
		h.p.startup.advance(policy.SaidReady)
	}
}
