package traffic

import (
	"errors"
	"strconv"
	"time"

	"meshnode/balancer"
)

// quietAfter is how long a worker may report nothing before the supervisor takes it out of the routing.
const quietAfter = 300 * ms

type cluster struct {
	*world
	pickers []*balancer.Picker
	named   int // the most suspects that the servers have named at one time
}

// RunMeshnode simulates a scenario with the default settings. It also returns the most suspects that were named at one time.
func RunMeshnode(s Scenario, run Run) (result *Result, suspects int) {
	c := &cluster{world: newWorld(s, run)}
	for i := range Servers {
		b := balancer.New(strconv.Itoa(i) + ".test")
		for peer := range Servers {
			b.SetLink(strconv.Itoa(peer)+".test", peer != i)
		}
		c.pickers = append(c.pickers, b.Picker("app"))
	}
	for _, k := range c.workers {
		k.report = func(t balancer.LoopTimes) { c.pickers[k.server].SetLoop(k.id, t) }
	}
	c.exchangeReports()
	c.every(50*ms, c.exchangeReports)
	c.send = func(request *call) {
		x := &exchange{c: c, call: request, server: request.Entrance, reply: request.done}
		x.start(c.clock())
	}
	return c.play(), c.named
}

func (c *cluster) exchangeReports() {
	named := 0
	for i, p := range c.pickers {
		var all, heard []balancer.Worker
		for _, k := range c.workers[i*Workers:][:Workers] {
			if all = append(all, balancer.Worker{ID: k.id}); c.now-k.reportedAt < quietAfter {
				heard = append(heard, balancer.Worker{ID: k.id})
			}
		}
		if len(heard) == 0 {
			heard = all
		}
		p.SetWorkers(heard)
		report := p.Local(c.clock())
		for j, peer := range c.pickers {
			if j != i {
				peer.SetReport(strconv.Itoa(i)+".test", report, c.clock())
			}
		}
		named += len(p.Suspects(c.clock()))
	}
	c.named = max(c.named, named)
}

// statusBusy stands for a peer's answer that its workers have no room.
const statusBusy = -1

// exchange is a request on one server, and does what package web does.
type exchange struct {
	c       *cluster
	call    *call
	server  int
	attempt balancer.Attempt
	looks   int
	hidden  *balancer.PickResult // the probe whose failure was hidden
	reply   func(status, server int)
	receipt func(waited bool) // of a forwarded request, until it is given to a worker
	asked   bool              // for a receipt, by the peer
}

func (x *exchange) start(came time.Time) {
	x.attempt.Came, x.attempt.Deadline = came, x.c.clock().Add(balancer.Patience)
	x.place()
}

// WakeFunc implements balancer.Client.
func (x *exchange) WakeFunc() func() { return func() { x.lookIn(0) } }

// IsWorkerComing implements balancer.Client.
func (x *exchange) IsWorkerComing() bool { return false }

func (x *exchange) lookIn(d time.Duration) {
	looks := x.looks
	x.c.after(d, func() {
		if x.looks == looks {
			x.place()
		}
	})
}

func (x *exchange) place() {
	c, p := x.c, x.c.pickers[x.server]
	if x.looks++; x.call.left && !x.attempt.Forwarded {
		p.Leave(&x.attempt)
		return
	}
	step := p.Next(&x.attempt, x, balancer.PickInfo{Now: c.clock(), Rand: c.random.Uint64(), LocalOnly: x.attempt.Forwarded, Request: true,
		Repeatable: !c.Posts && x.hidden == nil})
	switch r := step.Claim; {
	case step.Waits():
		x.lookIn(step.Until.Sub(c.clock()))
	case x.attempt.Forwarded && errors.Is(step.Err, balancer.ErrFull):
		x.reply(statusBusy, x.server)
	case step.Err != nil:
		x.reply(503, x.server)
	case r.Target.Kind == balancer.KindPeer:
		x.forward(r)
	default:
		x.giveToWorker(r)
	}
}

func (x *exchange) giveToWorker(r balancer.PickResult) {
	r.Taken()
	if x.receipt != nil && (x.asked || x.attempt.HasWaited()) {
		x.receipt(x.attempt.HasWaited())
		x.receipt = nil
	}
	j := &job{call: x.call, answer: func(status int) { x.finish(r, status, x.server) }}
	if r.WantsReceipt {
		j.receipt = func() { r.Received(x.c.clock(), false) }
	}
	i, _ := strconv.Atoi(r.Target.ID) // newWorker has made it of a number
	x.c.workers[i].take(j)
}

func (x *exchange) forward(r balancer.PickResult) {
	r.Taken()
	c := x.c
	there := &exchange{c: c, call: x.call, server: int(r.Target.ID[0] - '0'), asked: r.WantsReceipt,
		attempt: balancer.Attempt{Forwarded: true},
		receipt: func(waited bool) { c.transmit(toPeer, func() { r.Received(c.clock(), waited) }) },
		reply:   func(status, server int) { c.transmit(toPeer, func() { x.finish(r, status, server) }) }}
	c.transmit(toPeer, func() { there.start(x.attempt.Came) })
}

func (x *exchange) finish(r balancer.PickResult, status, server int) {
	now, outcome := x.c.clock(), balancer.Succeeded
	if status == statusBusy {
		r.Done(balancer.DoneInfo{Now: now, Refused: true, Busy: true})
		x.place()
		return
	}
	if status >= 500 {
		outcome = balancer.Failed
	}
	r.Answered(now, outcome)
	r.Done(balancer.DoneInfo{Now: now})
	switch {
	case outcome == balancer.Failed && x.hidden != nil:
		x.hidden.Excuse()
	case outcome == balancer.Failed && r.HideFailure:
		x.hidden, x.attempt.Tried = &r, append(x.attempt.Tried, r.Target.ID)
		x.place()
		return
	}
	x.reply(status, server)
}
