package traffic

import (
	"errors"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/confine"
)

// reportTimeout is how long a worker may go without reporting before the supervisor stops routing to it.
const reportTimeout = 300 * ms

// stuckTime is how long the last workers of a server may be blocked before they get no requests.
const stuckTime = 2500 * ms

type cluster struct {
	*sim
	balancers   []*balancer.Balancer
	pickers     []*balancer.Picker
	maxSuspects int
	blamesCrash bool                     // as the first reason to confine a key
	confined    map[string]time.Duration // when each key was last reported as confined
}

// RunMeshnode simulates a scenario with default settings. It also returns the peak number of targets reported as failing (suspects).
func RunMeshnode(s Scenario, run Run) (result *Result, suspects int) {
	c := newCluster(newSim(s, run))
	return &c.runRequests()[During], c.maxSuspects
}

func nameServer(i int) string { return strconv.Itoa(i) + ".test" }

func newCluster(s *sim) *cluster {
	c := &cluster{sim: s, confined: make(map[string]time.Duration)}
	for i := range Servers {
		b := balancer.New(nameServer(i))
		for peer := range Servers {
			b.SetLink(nameServer(peer), peer != i)
			b.SetDistance(nameServer(peer), s.findDistance(i, peer))
		}
		c.balancers, c.pickers = append(c.balancers, b), append(c.pickers, b.Picker("app"))
		settings := balancer.DefaultSettings()
		settings.Homes, settings.NoConfine = s.isSticky, s.NoConfine
		c.pickers[i].Configure(settings)
		c.runEvery(confine.ReportInterval, func() { c.reportHarm(i) })
	}
	c.onReport = func(w *worker, t balancer.LoopTimes) {
		c.pickers[w.server].SetLoop(w.id, t)
		c.pickers[w.server].NotePulse(w.id, c.wallTime())
	}
	c.onExit = func(w *worker, hasCrashed bool) {
		c.exchangeReports()
		if hasCrashed {
			c.runAfter(20*ms, func() { c.pickers[w.server].NoteCrash(w.id, "", c.wallTime()) })
		}
	}
	c.exchangeReports()
	c.runEvery(50*ms, c.exchangeReports)
	c.send = func(request *call) {
		if c.isSticky {
			request.home = c.homes[request.Client]
		}
		x := &exchange{c: c, call: request, server: request.Ingress, reply: request.done}
		x.start(c.wallTime())
	}
	return c
}

func (c *cluster) listWorkers(server int, maxSilence time.Duration) (out []balancer.Worker) {
	for _, w := range c.workers {
		if w.server == server && !w.isDead && c.now-w.reportedAt < maxSilence {
			out = append(out, balancer.Worker{ID: w.id, Name: w.slot})
		}
	}
	return out
}

func (c *cluster) exchangeReports() {
	suspects := 0
	for i, p := range c.pickers {
		responsive := c.listWorkers(i, reportTimeout)
		if len(responsive) == 0 || c.isSticky {
			responsive = c.listWorkers(i, stuckTime)
		}
		p.SetWorkers(responsive)
		report := p.Local(c.wallTime())
		for t, peer := range c.pickers {
			deliver := func() { peer.SetReport(nameServer(i), report, c.wallTime()) }
			switch distance := c.findDistance(i, t); {
			case t == i:
			case distance == 0:
				deliver()
			default:
				c.runAfter(distance/2, deliver)
			}
		}
		suspects += len(p.Suspects(c.wallTime()))
		select {
		case <-c.balancers[i].HarmChanged():
			c.reportHarm(i)
		default:
		}
	}
	c.maxSuspects = max(c.maxSuspects, suspects)
}

func (c *cluster) reportHarm(server int) {
	var slots []string
	for _, w := range c.workers {
		if w.server == server {
			slots = append(slots, w.slot)
		}
	}
	report := c.pickers[server].ReportHarm(slots, c.wallTime())
	for i, peer := range c.pickers {
		if i != server && !report.IsEmpty() {
			peer.MergeHarm(nameServer(server), report, c.wallTime())
		}
	}
	for _, found := range c.pickers[server].ListConfined(c.wallTime()) {
		c.blamesCrash = c.blamesCrash || (c.confined[found.Key] == 0 && found.Harm == confine.Crashes)
		c.confined[found.Key] = c.now
	}
}

// What a peer says in place of a response.
const (
	statusBusy     = -1  // its workers have no capacity
	statusDeclined = -2  // it has no worker
	statusShed     = 503 // no other server can serve the request
)

// exchange handles one request on one server, as the real HTTP proxy does. It implements balancer.Client.
type exchange struct {
	c            *cluster
	call         *call
	server       int
	attempt      balancer.Attempt
	subject      confine.Request
	isUngated    bool                 // the sending peer does not take it back
	generation   int                  // invalidates stale retry timers
	failedProbe  *balancer.PickResult // a pick whose failure is hidden from the client by a retry elsewhere
	reply        func(status, server int)
	receipt      func(waited bool) // tells the forwarding peer that a worker has the request; nil once sent
	wantsReceipt bool              // the sending peer requested a receipt
}

func (x *exchange) clientAddr() netip.Addr {
	if x.call.SharesAddress {
		return netip.AddrFrom4([4]byte{10, 1, 0, 9})
	}
	return netip.AddrFrom4([4]byte{10, 0, byte(x.call.Client), 9})
}

func (x *exchange) isHome(t balancer.Target) bool {
	return t.ID == x.call.home.slot || t.ID == nameServer(x.call.home.server)
}

func (x *exchange) start(arrivedAt time.Time) {
	method, path := x.call.Line()
	x.subject.SetHost([]byte(x.call.Host))
	x.subject.Reset([]byte(method+" "+path), x.clientAddr())
	x.subject.IsUploading = x.call.Upload > 0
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
	if x.generation++; x.call.ended && (!x.attempt.Forwarded || x.isUngated) {
		p.Leave(&x.attempt)
		x.reply(statusShed, x.server)
		return
	}
	info := balancer.PickInfo{Now: c.wallTime(), Rand: c.rng.Uint64(), LocalOnly: x.attempt.Forwarded, Request: true,
		Repeatable: !c.NoRetries && x.failedProbe == nil && !x.call.IsPost,
		Subject:    &x.subject, Client: x.clientAddr(), Ungated: x.isUngated}
	if x.call.home != nil {
		info.Belongs = x.isHome
	}
	step := p.Next(&x.attempt, x, info)
	switch r := step.Claim; {
	case step.ShouldWait():
		x.retryAfter(step.Until.Sub(c.wallTime()))
	case step.IsFinal:
		x.reply(statusShed, x.server)
	case x.attempt.Forwarded && errors.Is(step.Err, balancer.ErrFull):
		x.reply(statusBusy, x.server)
	case x.attempt.Forwarded && step.Err != nil:
		x.reply(statusDeclined, x.server)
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
	if x.receipt != nil &&
		!x.isUngated &&
		(x.wantsReceipt || x.attempt.HasWaited()) {
		x.receipt(x.attempt.HasWaited())
		x.receipt = nil
	}
	t := &task{call: x.call, respond: func(status int) { x.handleResponse(r, status, x.server) }}
	if r.WantsReceipt {
		t.receipt = func() { r.RecordReceipt(x.c.wallTime(), false) }
	}
	w := x.c.workers[slices.IndexFunc(x.c.workers, func(w *worker) bool { return w.id == r.Target.ID })]
	if !r.IsConfined {
		x.c.homes[x.call.Client] = w
	}
	if x.call.Upload == 0 {
		w.addTask(t)
		return
	}
	r.RecordReceipt(x.c.wallTime(), false)
	x.c.runAfter(x.call.Upload, func() {
		r.RecordBodyEnd(x.c.wallTime())
		w.addTask(t)
	})
}

// forwardToPeer continues the request on the picked peer. Peers are named "N.test", where N is the server's index.
func (x *exchange) forwardToPeer(r balancer.PickResult) {
	r.Taken()
	c, peer := x.c, int(r.Target.ID[0]-'0')
	hop := max(peerHop, c.findDistance(x.server, peer)/2)
	remote := &exchange{c: c, call: x.call, server: peer, wantsReceipt: r.WantsReceipt, isUngated: !r.Gated,
		attempt: balancer.Attempt{Forwarded: true, ExtraHold: r.ExtraHold()},
		receipt: func(waited bool) { c.sendAfter(hop, func() { r.RecordReceipt(c.wallTime(), waited) }) },
		reply:   func(status, server int) { c.sendAfter(hop, func() { x.handleResponse(r, status, server) }) }}
	c.sendAfter(hop, func() { remote.start(x.attempt.ArrivedAt.Add(hop - peerHop)) }) // the header has the time waited, not the way
}

func (x *exchange) handleResponse(r balancer.PickResult, status, server int) {
	now, outcome := x.c.wallTime(), balancer.Succeeded
	if status == statusDeclined {
		x.attempt.Tried = append(x.attempt.Tried, r.Target.ID)
	}
	if status < 0 {
		r.Done(balancer.DoneInfo{Now: now, Refused: true, Busy: status == statusBusy})
		x.pickTarget()
		return
	}
	if status == statusLost {
		r.RecordLoss(now)
	}
	if status == statusShed {
		outcome = balancer.Unknown
	} else if status >= 500 {
		outcome = balancer.Failed
	}
	r.RecordResponse(now, outcome)
	if x.call.Stream > 0 {
		x.c.runAfter(x.call.Stream, func() { r.Done(balancer.DoneInfo{Now: x.c.wallTime()}) })
	} else {
		r.Done(balancer.DoneInfo{Now: now})
	}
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
