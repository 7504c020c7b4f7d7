package supervisor

import (
	"context"
	"errors"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// retire ends a worker without losing a connection: it leaves the routing first, then its connections finish, then it is told to end,
// and what is left at the deadline is killed.
func (s *Supervisor) retire(sl *slot, p *process, served bool) {
	if served && p.retired.drain != drainNever {
		s.drain(p)
	}
	p.unroute()
	select {
	case <-p.done:
		return
	case <-s.frozen:
		return
	default:
	}
	s.wg.Go(func() { sl.report(p, drainedEvent{p.ID}) }) // the slot may be waiting for its disk
	if !s.ended(p) {
		sl.log.Warn("worker did not end in time, killed", "dur", p.spec.Times.Kill)
		p.remark("meshnode: killed: it was told to stop, and did not end in time; see stop_signal and kill_timeout")
		s.meter.count(metricKilled, 1)
	}
	select {
	case <-s.frozen:
	default:
		p.kill()
	}
}

// abruptLimit is how long a worker that is stuck may take to end.
const abruptLimit = time.Second

// letGoAfter is when a Node worker that was told to end is let go. Its servers and its channel would keep it alive when it has nothing left to do; but it is not let go
// at once, or it would end before its own handler of the signal ran.
const letGoAfter = 250 * time.Millisecond

// ended tells the worker to end, and reports whether it did so in time. It does not wait where the node must hurry.
func (s *Supervisor) ended(p *process) bool {
	if p.spec.Account.Embedded != nil { // it is drained, and has nothing else to finish
		return true
	}
	if !p.record().Asked { // a former run of the node may have done it: many programs take a second signal for a hurry
		p.ask()
	}
	var letGo <-chan time.Time
	if p.Channel != nil {
		t := time.NewTimer(letGoAfter)
		defer t.Stop()
		letGo = t.C
	}
	limit := p.spec.Times.Kill
	if p.retired.drain == drainNever {
		limit = min(limit, abruptLimit)
	}
	t := time.NewTimer(limit)
	defer t.Stop()
	for {
		select {
		case <-p.done:
			return true
		case <-letGo:
			_ = p.Channel.End() // it may be gone
		case <-t.C:
			return p.life.over.Load()
		case <-s.hurry:
			return true
		case <-s.frozen:
			return true
		}
	}
}

// drain waits until the worker's connections are done, its process has ended, the deadline has passed or the node must hurry.
func (s *Supervisor) drain(p *process) {
	ctx, cancel := context.WithTimeout(context.Background(), p.spec.Times.Drain)
	defer cancel()
	stop := make(chan struct{})
	defer close(stop)
	half := time.NewTimer(p.spec.Times.Drain / 2)
	defer half.Stop()
	s.wg.Go(func() {
		for {
			select {
			case <-half.C: // now connections that are kept and not used are let go too
				if p.Channel != nil {
					_ = p.Channel.Drain()
				}
				continue
			case <-p.done:
				cancel()
			case <-s.hurry:
				cancel()
			case <-p.life.cutOff:
				cancel()
			case <-s.drained:
				cancel()
			case <-s.frozen:
				cancel()
			case <-stop:
			}
			return
		}
	})
	// The requests that wait in the node were accepted too, and this may be the app's last worker.
	queued, cancelQueued := context.WithTimeout(ctx, p.spec.Times.Drain/2)
	defer cancelQueued()
	s.o.Router.AwaitQueue(queued, p.Worker)
	if p.unroute(); p.Channel != nil {
		_ = p.Channel.Drain()
	}
	if err := s.o.Router.Drained(ctx, p.Worker); err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		s.meter.count(metricDrainExpired, 1)
	}
}

// cutOffClients ends a worker's drain, and resets its sessions if it is a service: another server may run it by now.
func (p *process) cutOffClients() {
	p.unroute()
	p.life.cutOnce.Do(func() { close(p.life.cutOff) })
	if m := p.Monitor(); m != nil && m.Reset() {
		p.sup.o.reportReset(p.Worker)
	}
}

// awaited says what a worker that is not ready should have done.
func (p *process) awaited() string {
	q, stranded := p.stranded()
	switch {
	case stranded:
		return p.sup.lacks(q.Port)
	case p.Checks.pending() != "":
		return "it does not serve: " + p.Checks.pending()
	case p.isUp():
		return "its health check does not pass: " + p.lastFailure()
	case p.Mode == ModeSocket:
		return "it does not accept connections on the socket that it inherits (" + p.Addr + ")"
	case p.Mode == ModeCluster && p.spec.Site && p.asked.Load() && !p.hasFixedPort.Load():
		return "it listens on a random port, which the site cannot reach (if it reads PORT, set that: -env PORT=3000)"
	case p.Mode == ModeCluster && len(p.ownAddrs()) > 0:
		return "it listens by itself on " + strings.Join(p.ownAddrs(), ", ") + " (run it in mode port)"
	case p.Mode == ModeCluster:
		return "it did not listen on any port (where that is meant, stop the app and start it again)"
	default:
		return "it does not accept connections on the port in PORT (" + p.Addr + ")"
	}
}

func stopSignal(name string) syscall.Signal {
	if sig := unix.SignalNum(name); sig != 0 {
		return sig
	}
	return syscall.SIGTERM
}
