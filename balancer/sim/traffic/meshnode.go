package traffic

import (
	"errors"
	"strconv"
	"time"

	"meshnode/balancer"
)

// reportTimeout is how long a worker may go without reporting before the supervisor stops routing to it.
const reportTimeout = 300 * ms

type cluster struct {
	*sim
	pickers     []*balancer.Picker
	maxSuspects int
}

// RunMeshnode simulates a scenario with default settings. It also returns the peak number of targets reported as failing (suspects).
func RunMeshnode(s Scenario, run Run) (result *Result, suspects int) {
	c := &cluster{sim: newSim(s, run)}
	for i := range Servers {
		b := balancer.New(strconv.Itoa(i) + ".test")
		for peer := range Servers {
			b.SetLink(strconv.Itoa(peer)+".test", peer != i)
		}
		c.pickers = append(c.pickers, b.Picker("app"))
	}
	for _, w := range c.workers {
		w.report = func(t balancer.LoopTimes) { c.pickers[w.server].SetLoop(w.id, t) }
	}
	c.exchangeReports()
	c.runEvery(50*ms, c.exchangeReports)
	c.send = func(request *call) {
		x := &exchange{c: c, call: request, server: request.Ingress, reply: request.done}
		x.start(c.wallTime())
	}
	return c.runRequests(), c.maxSuspects
}

func (c *cluster) exchangeReports() {
	suspects := 0
	for i, p := range c.pickers {
		var all, responsive []balancer.Worker
		for _, w := range c.workers[i*Workers:][:Workers] {
			if all = append(all, balancer.Worker{ID: w.id}); c.now-w.reportedAt < reportTimeout {
				responsive = append(responsive, balancer.Worker{ID: w.id})
			}
		}
		if len(responsive) == 0 {
			responsive = all
		}
		p.SetWorkers(responsive)
		report := p.Local(c.wallTime())
		for t, peer := range c.pickers {
			if t != i {
				peer.SetReport(strconv.Itoa(i)+".test", report, c.wallTime())
			}
		}
		suspects += len(p.Suspects(c.wallTime()))
	}
	c.maxSuspects = max(c.maxSuspects, suspects)
}

// statusBusy is the pseudo status of a peer whose workers have no capacity.
const statusBusy = -1

// exchange handles one request on one server, as the real HTTP proxy does. It implements balancer.Client.
type exchange struct {
	c            *cluster
	call         *call
	server       int
	attempt      balancer.Attempt
	generation   int                  // invalidates stale retry timers
	failedProbe  *balancer.PickResult // a pick whose failure is hidden from the client by a retry elsewhere
	reply        func(status, server int)
	receipt      func(waited bool) // tells the forwarding peer that a worker has the request; nil once sent
	wantsReceipt bool              // the sending peer requested a receipt
}

func (x *exchange) start(arrivedAt time.Time) {
	x.attempt.ArrivedAt, x.attempt.Deadline = arrivedAt, x.c.wallTime().Add(balancer.ReadyTimeout)
	x.pickTarget()
}

func (x *exchange) WakeFunc() func() { return func() { x.retryAfter(0) } }

func (x *exchange) IsWorkerComing() bool { return false }

func (x *exchange) retryAfter(d time.Duration) {
	generation := x.generation
	x.c.runAfter(d, func() {
		if x.generation == generation {
			x.pickTarget()
		}
	})
}

func (x *exchange) pickTarget() {
	c, p := x.c, x.c.pickers[x.server]
	if x.generation++; x.call.ended && !x.attempt.Forwarded {
		p.Leave(&x.attempt)
		return
	}
	step := p.Next(&x.attempt, x, balancer.PickInfo{Now: c.wallTime(), Rand: c.rng.Uint64(), LocalOnly: x.attempt.Forwarded, Request: true,
		Repeatable: !c.NoRetries && x.failedProbe == nil})
	switch r := step.Claim; {
	case step.ShouldWait():
		x.retryAfter(step.Until.Sub(c.wallTime()))
	case x.attempt.Forwarded && errors.Is(step.Err, balancer.ErrFull):
		x.reply(statusBusy, x.server)
	case step.Err != nil:
		x.reply(503, x.server)
	case r.Target.Kind == balancer.KindPeer:
		x.forwardToPeer(r)
	default:
		x.sendToWorker(r)
	}
}

func (x *exchange) sendToWorker(r balancer.PickResult) {
	r.Taken()
	if x.receipt != nil && (x.wantsReceipt || x.attempt.HasWaited()) {
		x.receipt(x.attempt.HasWaited())
		x.receipt = nil
	}
	t := &task{call: x.call, respond: func(status int) { x.handleResponse(r, status, x.server) }}
	if r.WantsReceipt {
		t.receipt = func() { r.RecordReceipt(x.c.wallTime(), false) }
	}
	i, _ := strconv.Atoi(r.Target.ID) // worker IDs are indexes; see newWorker
	x.c.workers[i].addTask(t)
}

// forwardToPeer continues the request on the picked peer. Peers are named "N.test", where N is the server's index.
func (x *exchange) forwardToPeer(r balancer.PickResult) {
	r.Taken()
	c := x.c
	remote := &exchange{c: c, call: x.call, server: int(r.Target.ID[0] - '0'), wantsReceipt: r.WantsReceipt,
		attempt: balancer.Attempt{Forwarded: true},
		receipt: func(waited bool) { c.sendAfter(peerHop, func() { r.RecordReceipt(c.wallTime(), waited) }) },
		reply:   func(status, server int) { c.sendAfter(peerHop, func() { x.handleResponse(r, status, server) }) }}
	c.sendAfter(peerHop, func() { remote.start(x.attempt.ArrivedAt) })
}

func (x *exchange) handleResponse(r balancer.PickResult, status, server int) {
	now, outcome := x.c.wallTime(), balancer.Succeeded
	if status == statusBusy {
		r.Done(balancer.DoneInfo{Now: now, Refused: true, Busy: true})
		x.pickTarget()
		return
	}
	if status >= 500 {
		outcome = balancer.Failed
	}
	r.RecordResponse(now, outcome)
	r.Done(balancer.DoneInfo{Now: now})
	switch {
	case outcome == balancer.Failed && x.failedProbe != nil:
		x.failedProbe.ResetCooldown()
	case outcome == balancer.Failed && r.HideFailure:
		x.failedProbe, x.attempt.Tried = &r, append(x.attempt.Tried, r.Target.ID)
		x.pickTarget()
		return
	}
	x.reply(status, server)
}
