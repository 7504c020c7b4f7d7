package supervisor

import (
	"encoding/json"
	"slices"
	"time"

	"meshnode/node/workers/supervisor/policy"

	"meshnode/node/workers/supervisor/nodeipc"

	"meshnode/balancer/stats"
)

// ipcHandler handles the messages that a Node.js worker sends over its IPC channel.
type ipcHandler struct{ worker *workerProcess }

// Listen handles a listen call of the app. q.Port is 0 for any free port and -1 for a Unix socket.
func (h ipcHandler) Listen(q nodeipc.Query) nodeipc.Reply {
	if !q.UDP() && q.Port >= 0 {
		// The listen call was intercepted, so record that this worker does not bind ports itself.
		h.worker.caught()
	}
	reply := h.worker.routing.router.Listen(h.worker.Worker, q)
	h.worker.trackDeniedPort(q, reply)
	trySignal(h.worker.startup.ipcActivity)
	if reply.Errno == 0 && !q.UDP() && q.Port > 0 {
		h.worker.startup.hasFixedPort.Store(true)
	}
	if reply.Errno == 0 {
		h.worker.updateRecord(func(r *workerRecord) { r.Listens = append(slices.Clip(r.Listens), q) })
	}
	return reply
}

func (h ipcHandler) Unlisten(key string) {
	h.worker.updateRecord(func(r *workerRecord) {
		r.Listens = slices.DeleteFunc(slices.Clone(r.Listens), func(q nodeipc.Query) bool { return q.Key == key })
	})
	h.worker.routing.router.Unlisten(h.worker.Worker, key)
}

// Listening marks the worker as listening. For a site (an app routed by host or path), only a fixed port counts.
func (h ipcHandler) Listening() {
	if !h.worker.spec.Site || h.worker.startup.hasFixedPort.Load() {
		h.worker.startup.markListening()
	}
}

// NotePulse handles a heartbeat. An overdue one triggers a check, so that the worker gets connections again at once.
func (h ipcHandler) NotePulse() {
	if trySignal(h.worker.startup.ipcActivity); h.worker.routing.overdue.Load() {
		h.worker.sup.monitor.heartbeats.requestCheck()
	}
}

// NoteServerEnded reports a crash that the app's own supervisor hides. A launcher such as npm exits too, and that exit is reported instead.
func (h ipcHandler) NoteServerEnded() {
	const launcherExitTime = 500 * time.Millisecond
	p := h.worker
	time.AfterFunc(launcherExitTime, func() {
		if p.sup.o.OnCrash != nil &&
			!isClosed(p.exited) &&
			!isClosed(p.sup.frozen) &&
			!p.loadRecord().Retiring {
			p.sup.o.OnCrash(Exit{Worker: p.Worker, Reason: "lost the process that listens"})
		}
	})
}

func (h ipcHandler) NoteLoop(active, idle time.Duration) {
	if h.worker.sup.o.OnLoop != nil {
		h.worker.sup.o.OnLoop(h.worker.Worker, active, idle)
	}
}

func (h ipcHandler) Load(l nodeipc.Load) {
	if !h.worker.loadRecord().ReportsLoad {
		h.worker.updateRecord(func(r *workerRecord) { r.ReportsLoad = true })
	}
	if h.worker.sup.o.OnLoad != nil {
		h.worker.sup.o.OnLoad(h.worker.Worker, l)
	}
}

func (h ipcHandler) CountRequests(r *stats.Requests) {
	if h.worker.sup.o.OnRequests != nil {
		h.worker.sup.o.OnRequests(h.worker.App, r)
	}
}

func (h ipcHandler) Message(raw json.RawMessage) {
	var text string
	if json.Unmarshal(raw, &text) == nil && text == "ready" {
		h.worker.startup.handleEvent(policy.ReadyMessage)
	}
}
