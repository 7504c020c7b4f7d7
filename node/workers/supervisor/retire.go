package supervisor

import (
	"cmp"
	"encoding/json"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// retire ends a worker without losing a connection: it leaves the routing first, then its connections finish, then it is told to end,
// and what is left at the deadline is killed.
func (s *Supervisor) retire(sl *slot, p *workerProcess, served bool, how Departure) {
	if served && p.retired.drain != drainNever {
		s.drain(p, how)
	}
	p.removeFromRouting()
	if isClosed(p.done) || isClosed(s.frozen) {
		return
	}
	s.wg.Go(func() { sl.report(p, drainedEvent{p.ID}) }) // the slot may be waiting for its disk
	limit := p.findKillTimeout()
	if p.retired.drain == drainNever {
		limit = min(limit, abruptLimit)
	}
	s.stopProcess(p, limit)
}

// abruptLimit is how long a worker that is stuck may take to end.
const abruptLimit = time.Second

// letGoAfter is when a Node worker that was told to end is let go. Its servers and its channel would keep it alive when it has nothing left to do; but it is not let go
// at once, or it would end before its own handler of the signal ran.
const letGoAfter = 250 * time.Millisecond

// stopProcess tells the worker to end, and kills it after the limit, or when the node must hurry.
func (s *Supervisor) stopProcess(p *workerProcess, limit time.Duration) {
	if !p.loadRecord().StopSent { // many programs take a second signal for a hurry
		p.updateRecord(func(r *workerRecord) { r.StopSent = true })
		p.Monitor().CheckNow() // so that it closes its session with a database
		if p.process.Stop(0); !p.spec.Account.StopMessage || p.Channel == nil || p.Channel.Send(json.RawMessage(`"shutdown"`)) != nil {
			p.process.Stop(cmp.Or(unix.SignalNum(p.spec.Account.StopSignal), unix.SIGTERM))
		}
	}
	if p.Channel != nil {
		defer time.AfterFunc(letGoAfter, func() { _ = p.Channel.AllowExit() }).Stop() // it may be gone
	}
	select {
	case <-p.exited:
	case <-s.frozen:
	case <-s.hurry:
		p.process.Kill()
	case <-time.After(limit):
		p.killLate(limit)
	}
}

// cutOffClients ends a worker's drain, and resets its sessions if it is a service: another server may run it by now.
func (p *workerProcess) cutOffClients() {
	p.removeFromRouting()
	trySignal(p.abortDrain)
	if m := p.Monitor(); m != nil && m.Reset() {
		p.sup.o.reportReset(p.Worker)
	}
}

// awaited says what a worker that is not ready should have done.
func (p *workerProcess) awaited() string {
	q, stranded := p.missingPort()
	switch {
	case stranded:
		return p.sup.formatPortConflict(q.Port)
	case p.Checks.standbyReason() != "":
		return "it does not serve: " + p.Checks.standbyReason()
	case isClosed(p.startup.up):
		return "its health check does not pass: " + p.startup.lastCheckFailure()
	case p.Mode == ModeSocket:
		return "it does not accept connections on the socket that it inherits (" + p.Addr + ")"
	case p.Mode == ModeCluster && p.spec.Site && p.startup.askedForPort.Load() && !p.startup.hasFixedPort.Load():
		return "it listens on a random port, which the site cannot reach (if it reads PORT, set that: -env PORT=3000)"
	case p.Mode == ModeCluster && len(p.ownAddrs()) > 0:
		return "it listens by itself on " + strings.Join(p.ownAddrs(), ", ") + " (run it in mode port)"
	case p.Mode == ModeCluster:
		return "it did not listen on any port (where that is meant, stop the app and start it again)"
	default:
		return "it does not accept connections on the port in PORT (" + p.Addr + ")"
	}
}
