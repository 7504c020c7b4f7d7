package supervisor

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/host/procfs"
	"meshnode/node/supervisor/nodeipc"

	"meshnode/balancer/stats"
)

// groupPoll is how often a group whose leader has ended in an orderly stop is asked whether any of it is left.
const groupPoll = 20 * time.Millisecond

// watch lives as long as the process: it listens to it, waits for its end, ends what it left behind, and tells the slot.
func (p *process) watch(s *slot) {
	defer s.alive.track(p)()
	var side sync.WaitGroup
	dead := make(chan struct{})
	side.Go(func() { p.notify.wait(p.saidReady) })
	if p.Channel != nil {
		side.Go(func() { p.converse(s, dead) })
	}
	switch {
	case p.record().Ready:
	case p.record().Up: // it said so to a former run of the node, and will not again
		side.Go(p.setReady)
	default:
		p.observe(&side, dead)
	}
	if p.checked() {
		side.Go(func() { p.mindHealth(dead) })
	}
	if p.Monitor() != nil {
		side.Go(func() { standbyWatch{p, s}.run(dead) })
	}
	if !p.awaitEnd() {
		p.letGo()
		close(dead)
		side.Wait()
		return
	}
	p.life.over.Store(true)
	p.end.starved = p.hungered(p.end)
	close(dead)
	p.closeSide()
	p.place.router.Ended(p.Worker)
	if !p.spec.Account.LeaveTree {
		s.sup.groups.End(p.number)
		procfs.KillRun(p.run) // whoever left the group: nothing of a worker outlives it
	}
	side.Wait()
	p.finish()
	s.sup.groups.Remove(p.number)
	close(p.done)
	select {
	case s.exits <- p:
	case <-s.sup.frozen: // the keeper still knows of it: what its end means is for the node's next process to say
	}
}

// letGo leaves the process to the node's successor.
func (p *process) letGo() {
	if p.Channel != nil {
		ctx, cancel := context.WithTimeout(context.Background(), settleLimit)
		files, e, err := p.Channel.Detach(ctx)
		cancel()
		for _, f := range files {
			f.Close() // the keeper has that of the started process, and the others come back by themselves
		}
		switch {
		case err != nil:
			p.sup.log.Warn("a worker's channel is handed over in the middle of a message", "worker", p.ID, "err", err)
		case e.Root && len(e.Channels) > 0:
			p.note(func(r *record) { r.Root = &e.Channels[0] })
		}
	}
	if p.output != nil {
		lines := p.output.Detach()
		p.note(func(r *record) { r.Lines = lines })
	}
	p.notify.conn.Close()
}

// settleLimit is how long connections that were offered to a worker may take to be taken, before the worker is handed over.
const settleLimit = time.Second

// converse speaks with a Node worker until its channel ends. A worker that lives on without it gets no connection any more; it may
// finish what it has, as one that disconnects by itself does, and is ended then.
func (p *process) converse(s *slot, dead <-chan struct{}) {
	err := p.Channel.Run()
	select {
	case <-s.sup.frozen:
		return
	default:
	}
	if err != nil {
		s.log.Warn("worker's channel ended", "err", err)
	}
	s.sup.meter.count(metricSkipped, p.Channel.Skipped())
	p.unroute()
	t := time.NewTimer(p.spec.Times.Drain + p.spec.Times.Kill)
	defer t.Stop()
	select {
	case <-dead:
	case <-s.sup.hurry:
		p.kill()
	case <-t.C:
		p.kill()
	}
}

// ending is how a process ended.
type ending struct {
	status  unix.WaitStatus
	err     error
	starved bool // the kernel ended it, for memory had run out
}

// String says it in words.
func (e ending) String() string {
	switch {
	case e.err != nil:
		return fmt.Sprintf("ended: %v", e.err)
	case e.starved:
		return "ended by the kernel: out of memory"
	case e.status.Signaled():
		return fmt.Sprintf("ended by signal %d (%s)", int(e.status.Signal()), e.status.Signal())
	}
	return fmt.Sprintf("exited with code %d", e.status.ExitStatus())
}

// code is the exit code, -1 when a signal ended it.
func (e ending) code() int {
	if e.err != nil || e.status.Signaled() {
		return -1
	}
	return e.status.ExitStatus()
}

// awaitEnd waits until the process and its group have ended. It returns false if the worker is to be handed over before that.
func (p *process) awaitEnd() bool {
	select {
	case <-p.sup.o.Keeper.Ended(p.PID):
	case <-p.sup.frozen:
		return false
	}
	p.unroute() // before the offers in flight are settled, so that none comes back to it
	remains := p.reap()
	if remains == nil {
		return true
	}
	t := time.NewTicker(groupPoll)
	defer t.Stop()
	for remains() {
		select {
		case <-t.C:
		case <-p.sup.frozen:
			return false
		case <-p.life.killed:
			// While one of the group is left, the kernel gives its number to no other. Between two nodes nobody has watched that.
			if !p.life.reapedBefore {
				_ = syscall.Kill(-p.PID, syscall.SIGKILL)
			}
			return true
		}
	}
	return true
}

// reap takes the ended process off the kernel's table and ends the rest of its group. If the group was told to end and may still be at it,
// reap returns a function that reports whether any of it remains.
func (p *process) reap() (remains func() bool) {
	p.life.mu.Lock()
	defer p.life.mu.Unlock()
	patient := p.life.asked && !p.life.dying
	if !patient && !p.spec.Account.LeaveTree && !p.life.reapedBefore {
		_ = syscall.Kill(-p.PID, syscall.SIGKILL)
	}
	p.end.status, p.end.err = p.sup.o.Keeper.Reap(p.PID)
	p.life.reaped = true
	switch {
	case !patient || p.spec.Account.LeaveTree:
		return nil
	case p.life.reapedBefore:
		return func() bool { return len(procfs.ListRun(p.run)) > 0 }
	}
	return func() bool { return p.sup.o.Keeper.GroupLives(p.PID) }
}

// life guards a process's number, which after reaping may be another's.
type life struct {
	mu     sync.Mutex
	asked  bool          // the group was told to end
	dying  bool          // the group was killed
	reaped bool          // the number is no longer ours
	killed chan struct{} // closed with dying
	over   atomic.Bool   // nothing is left of the group; a search for processes that left it takes time where many workers end at once

	cutOff  chan struct{} // closed when its connections are no longer waited for
	cutOnce sync.Once

	reapedBefore bool // by a former process of the node
}

// ask tells the worker to end: with all that it started, unless that is its own affair.
func (p *process) ask() {
	p.note(func(r *record) { r.Asked = true })
	p.Monitor().CheckNow() // so that it closes its session with a database
	p.life.mu.Lock()
	p.life.asked = true
	p.life.mu.Unlock()
	if p.spec.Account.StopMessage && p.Channel != nil && p.Channel.Send(json.RawMessage(`"shutdown"`)) == nil {
		return
	}
	p.life.mu.Lock()
	defer p.life.mu.Unlock()
	if p.life.reaped {
		return
	}
	_ = syscall.Kill(p.reach(), stopSignal(p.spec.Account.StopSignal))
}

// reach is whom signals go to: the process group, or the process alone.
func (p *process) reach() int {
	if p.spec.Account.LeaveTree {
		return p.PID
	}
	return -p.PID
}

// signal sends a signal to the worker's own process, unless it has ended.
func (p *process) signal(sig syscall.Signal) error {
	p.life.mu.Lock()
	defer p.life.mu.Unlock()
	if p.life.reaped {
		return syscall.ESRCH
	}
	return syscall.Kill(p.PID, sig)
}

// kill ends it at once.
func (p *process) kill() {
	p.life.mu.Lock()
	defer p.life.mu.Unlock()
	if !p.life.dying {
		p.life.dying = true
		close(p.life.killed)
	}
	if !p.life.reaped {
		_ = syscall.Kill(p.reach(), syscall.SIGKILL)
	}
}

// lastWord is the process's end for those who keep a record. The slot calls it, which knows whether the process was to end.
func (p *process) lastWord() Exit {
	e := Exit{Worker: p.Worker, AppID: p.spec.Account.AppID, Code: p.end.code(), Reason: p.end.String()}
	if p.end.err == nil && p.end.status.Signaled() {
		e.Signal = unix.SignalName(p.end.status.Signal())
	}
	switch {
	case p.retired != nil && p.retired.reason != "":
		e.Reason, e.Cause.Replaced = e.Reason+", asked to stop: "+p.retired.reason, p.retired.reason
	case p.retired != nil:
		e.Reason += ", asked to stop"
	case !p.ready && !p.worked() && (p.spec.mustServe() || !p.stays()): // a job has nothing to be ready for
		e.Reason += " before it was ready"
	}
	if e.Cause.Finished = p.retired == nil && p.worked(); p.retired != nil || e.Cause.Finished {
		return e
	}
	if why := Headline(p.tail()); why != "" {
		e.Reason += ": " + why
	}
	p.life.mu.Lock()
	e.Cause.Failed = !p.life.dying
	p.life.mu.Unlock()
	return e
}

// setReady takes in that the worker is up. Where the app has a health check, that has to pass first.
func (p *process) setReady() {
	p.readied.Do(func() {
		p.note(func(r *record) { r.Up = true })
		if !p.checked() {
			p.reportReady()
			return
		}
		close(p.up)
	})
}

// reportReady tells the slot.
func (p *process) reportReady() {
	p.Checks.await()
	p.slot.report(p, readyEvent{p.ID})
}

// saidReady takes the worker's own word, which counts where the app declares that it will give it: many send it as they were written to
// for another process manager, some before they listen.
func (p *process) saidReady() {
	if p.spec.WaitReady {
		p.setReady()
	}
}

// handler receives what a Node worker says over its IPC channel.
type handler struct{ p *process }

func (h handler) Listen(q nodeipc.Query) nodeipc.Reply {
	if !q.UDP() && q.Port >= 0 {
		h.p.caught()
	}
	reply := h.p.place.router.Listen(h.p.Worker, q)
	h.p.noteDenial(q, reply)
	if reply.Errno == 0 && !q.UDP() && q.Port > 0 {
		h.p.hasFixedPort.Store(true)
	}
	if reply.Errno == 0 {
		h.p.note(func(r *record) { r.Listens = append(r.Listens, q) })
	}
	return reply
}

func (h handler) Unlisten(key string) {
	h.p.note(func(r *record) {
		r.Listens = slices.DeleteFunc(slices.Clone(r.Listens), func(q nodeipc.Query) bool { return q.Key == key })
	})
	h.p.place.router.Unlisten(h.p.Worker, key)
}

func (h handler) Listening() {
	if !h.p.spec.Site || h.p.hasFixedPort.Load() {
		h.p.opens()
	}
}

func (h handler) NotePulse() {
	if h.p.place.overdue.Load() {
		h.p.sup.minder.beats.wake()
	}
}

func (h handler) NoteLoop(active, idle time.Duration) {
	if h.p.sup.o.OnLoop != nil {
		h.p.sup.o.OnLoop(h.p.Worker, active, idle)
	}
}

func (h handler) Load(l nodeipc.Load) {
	if h.p.reports.CompareAndSwap(false, true) {
		h.p.note(func(r *record) { r.Reports = true })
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
		h.p.saidReady()
	}
}
