package supervisor

import (
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/supervisor/output"
)

// command is what a slot is told to do.
type command struct {
	stop  bool
	halt  bool     // stop at once: what is open is lost
	wake  bool     // begin, if the slot is empty
	renew *renewal // replace the worker by one of the same release
	slow  string   // ID of a worker that is known not to come up for now
	spec  Spec
	order Order
}

// renewal is a replacement that nobody asked for: the worker grew too large, its time has come, or it hangs.
type renewal struct {
	worker string // ID of the worker that is meant; empty for a slot that is to have one again, where none runs
	reason string
	since  time.Time // a program that was started later has been started for this already
	abrupt bool      // its connections are stuck: it is not drained
	free   bool      // its port is, which it was not given
}

// slot is one place for a worker of an app. One goroutine, run, owns everything but the published status.
type slot struct {
	sup    *Supervisor
	app    string
	index  int
	log    hclog.Logger
	cmds   chan command
	events chan event
	ended  chan struct{}
	logs   *output.Slot
	rest   rest

	// owned by run
	procs  procs
	back   backoff
	proven uint64 // the last release of which a worker stayed up here

	shown

	mu     sync.Mutex
	status Status
}

// shown is what others may look at at any time.
type shown struct {
	serving atomic.Pointer[process] // ready, and nobody has told it to end
	runs    atomic.Pointer[Spec]    // what the worker was, or is to be, started with
	latest  atomic.Pointer[process] // the last one that was started with no older one beside it
	alive   processSet              // the ones still running
}

// procs are the processes of a slot and what is to become of them.
type procs struct {
	cur      *process // serves, or starts with no older one beside it
	next     *process // the successor that is being started
	live     int      // processes that have not ended, retired ones included
	begun    bool     // spec is set
	spec     Spec     // what cur was, or is to be, started with
	pending  *Spec    // starts when cur has ended (stop-first)
	stopping bool
	renewing *renewal    // why next is started, if nobody asked for it
	over     *process    // ended by itself, and is not to be started again; its successor may yet come up
	leftover []*process  // adopted, to be retired
	deadline *time.Timer // of the start in progress
	retry    *time.Timer // of the back-off
	proving  *process    // is ready, and has to stay up for a while
	watch    *time.Timer // that while
	last     *process    // the last one that was ready here
}

func newSlot(sup *Supervisor, app string, index int, release uint64) *slot {
	s := &slot{sup: sup, app: app, index: index, log: sup.log.With("worker", app+"/"+strconv.Itoa(index)),
		// The slot reads events until all its processes have ended.
		cmds: make(chan command, 8), events: make(chan event), ended: make(chan struct{}),
		logs: sup.book.Slot(app, index, sup.book.Policy(app)), rest: restOf(sup, app, index)}
	s.status = Status{App: app, Slot: index, State: StateStarting, Release: release}
	return s
}

// run is the slot's life: it ends when the slot was stopped and nothing of it runs any more.
func (s *slot) run() {
	defer func() {
		select {
		case <-s.sup.frozen:
		default:
			s.rest.end()
		}
		s.logs.Close()
		s.publish(func(st *Status) { st.State, st.PID = StateStopped, 0 })
		close(s.ended)
	}()
	s.procs.deadline, s.procs.retry, s.procs.watch = stoppedTimer(), stoppedTimer(), stoppedTimer()
	defer s.procs.deadline.Stop()
	defer s.procs.retry.Stop()
	defer s.procs.watch.Stop()
	s.resume()
	for !s.procs.stopping || s.procs.live > 0 {
		select {
		case <-s.sup.frozen:
			return
		case c := <-s.cmds:
			s.obey(c)
		case e := <-s.events:
			if e.ready {
				s.onReady(e.p)
			} else {
				s.onExit(e.p)
				_ = s.sup.o.Keeper.Drop(keptAs(e.p.ID)) // not before: what has ended, and is not known to have done its work, would be started again
			}
		case <-s.procs.deadline.C:
			s.onDeadline()
		case <-s.procs.retry.C:
			s.restart()
		case <-s.procs.watch.C:
			s.onProven()
		}
	}
}

func stoppedTimer() *time.Timer {
	t := time.NewTimer(time.Hour)
	t.Stop()
	return t
}

func (s *slot) obey(c command) {
	switch {
	case c.halt && s.procs.stopping && s.procs.cur != nil:
		s.procs.cur.kill()
	case s.procs.stopping:
	case c.stop:
		s.procs.stopping = true
		s.procs.retry.Stop()
		s.procs.deadline.Stop()
		s.abandonNext()
		if p := s.procs.cur; p != nil {
			switch {
			case c.halt && p.retiring:
				p.kill()
			case c.halt:
				p.abrupt = true
			}
			s.retire(p)
		}
	case c.wake:
		if s.procs.cur == nil && s.procs.begun {
			s.begin(s.procs.spec)
		}
	case c.slow != "":
		if p := s.procs.cur; p != nil && p.ID == c.slow && !p.ready && !p.retiring && !s.snapshot().Late {
			s.late(p, time.Since(p.started))
		}
	case c.renew != nil && c.renew.free:
		s.retake(c.renew)
	case c.renew != nil:
		s.renew(c.renew)
	case s.procs.next != nil && s.procs.cur != nil && s.procs.cur.ready && s.procs.renewing == nil && c.spec.Release == s.procs.spec.Release:
		s.abandonNext() // the successor's release was taken back
		s.publish(func(st *Status) { st.Replacing = 0 })
	case s.procs.begun && c.spec.Release == s.procs.heading():
		// Told twice: whoever plans looks at a snapshot, which may be older than the last command.
	case c.spec.Restart.Asleep && s.procs.cur != nil && !s.procs.cur.retiring: // what runs now runs to its end
		s.abandonNext()
		s.procs.pending = &c.spec
		s.publish(func(st *Status) { st.Replacing, st.Asleep = c.spec.Release, true })
	case s.procs.cur == nil:
		s.abandonNext()
		s.back = backoff{}
		s.publish(func(st *Status) { reopen(st, c.spec.Release) })
		s.begin(c.spec)
	case !s.procs.cur.ready:
		// What is being started is outdated; it serves nobody.
		s.procs.pending = &c.spec
		s.procs.cur.kill()
	case c.order == StopFirst || s.procs.cur.retiring:
		s.abandonNext()
		s.procs.pending = &c.spec
		s.publish(func(st *Status) { st.Replacing = c.spec.Release })
		s.retire(s.procs.cur)
	default:
		s.abandonNext()
		s.succeed(c.spec)
	}
}

// heading is the release that the slot runs or is about to run.
func (p *procs) heading() uint64 {
	switch {
	case p.pending != nil:
		return p.pending.Release
	case p.next != nil:
		return p.next.Release
	default:
		return p.spec.Release
	}
}

// begin starts the slot's worker with no older one beside it.
func (s *slot) begin(spec Spec) {
	s.rest.end()
	s.procs.retry.Stop()
	s.procs.spec, s.procs.begun, s.procs.over = spec, true, nil
	setSpec(s, &spec)
	if s.spare(spec) || s.sleep(spec) {
		return
	}
	p, err := s.start(spec)
	if err != nil {
		s.failed(run{}, err.Error(), nil)
		return
	}
	s.procs.cur = p
	s.latest.Store(p)
	s.procs.live++
	s.procs.deadline.Reset(spec.Times.Listen) // see onDeadline
	s.publish(func(st *Status) {
		if st.Release != spec.Release { // what its predecessors did is not to its credit
			st.Ran, st.Again = false, ""
		}
		st.State, st.PID, st.Worker, st.Late = StateStarting, p.PID, p.ID, false
		st.Release, st.Replacing, st.StartedAt, st.Mode = spec.Release, 0, p.started, p.Mode
		if st.Asleep = false; st.Spare {
			st.Spare, st.Done, st.Error = false, false, ""
		}
	})
}

// restart starts the slot's worker again after an unexpected end.
func (s *slot) restart() {
	s.publish(func(st *Status) { st.Restarts++ })
	s.begin(s.procs.spec)
}

// succeed starts the successor of a worker that goes on serving.
func (s *slot) succeed(spec Spec) {
	s.publish(func(st *Status) { st.Replacing = spec.Release })
	if s.replaceAlone(spec) {
		return
	}
	p, err := s.start(spec)
	if err != nil && s.procs.renewing != nil {
		s.log.Warn("worker cannot be replaced", "reason", s.procs.renewing.reason, "err", err)
		s.procs.renewing = nil
		s.publish(func(st *Status) { st.Replacing, st.Error = 0, err.Error() })
		return
	}
	if err != nil {
		s.refuse(spec.Release, err.Error(), nil)
		return
	}
	s.procs.next = p
	s.procs.live++
	s.procs.deadline.Reset(spec.Times.Listen)
}

// calm is after how long a Node.js worker that does not listen is ready all the same: such workers are as good as others, but in the place of one that
// serves, the successor has to. 0 = never.
func (s *slot) calm(spec Spec) time.Duration {
	switch before := s.procs.last; {
	case spec.Mode != ModeCluster:
		return 0
	case before != nil && before.listened():
		return 0
	case before != nil || spec.Undecided:
		return spec.quiet()
	case spec.Port > 0 || spec.Serves: // the operator says that it listens
		return 0
	}
	return s.sup.rises.calm(spec)
}

// onDeadline decides about a start that takes long. Nobody is ended for that who has nobody to stand in for: a server that starts is as slow as its
// program and its machine. A successor is, after a time in which its release should have come up; what its end means is decided by onExit.
func (s *slot) onDeadline() {
	p := s.procs.next
	if p == nil {
		p = s.procs.cur
	}
	if p == nil || p.ready {
		return
	}
	was, patience := time.Since(p.started), s.sup.rises.patience(p.spec)
	if was >= patience {
		patience += excused(lacked(p.run), patience)
	}
	switch {
	case p.isUp() && p.Checks.pending() == "":
	case p.excuse() && p.settled.Load():
		return // it is ready in a moment
	case was < patience:
		s.procs.deadline.Reset(patience - was)
		return
	case p == s.procs.cur:
		s.late(p, was)
		return
	}
	p.remark(fmt.Sprintf("meshnode: not ready after %s: %s", rounded(was), p.awaited()))
	p.kill()
}

// late tells that a worker is not up yet, and leaves it alone. It is looked at again, for once it is up it has to pass its health check.
func (s *slot) late(p *process, was time.Duration) {
	what := p.awaited()
	if _, ok := p.stranded(); !ok {
		what = fmt.Sprintf("not ready after %s, and left to go on: %s", rounded(was), what)
	}
	if !s.snapshot().Late {
		s.log.Warn("worker is slow to start", "worker", p.ID, "reason", what)
	}
	s.publish(func(st *Status) { st.Error, st.Tail, st.Late = what, p.tail(), true })
	s.procs.deadline.Reset(max(p.spec.Times.Listen, time.Second))
}

// rounded is a time as it is spoken of.
func rounded(d time.Duration) time.Duration {
	if d < time.Second {
		return d.Round(10 * time.Millisecond)
	}
	return d.Round(time.Second)
}

// abandonNext ends a successor that nobody waits for any more.
func (s *slot) abandonNext() {
	if p := s.procs.next; p != nil {
		s.procs.next, s.procs.renewing = nil, nil
		s.procs.deadline.Stop()
		s.unprove(p)
		p.kill()
		s.proveAgain()
	}
}

func (s *slot) publish(change func(*Status)) {
	s.mu.Lock()
	change(&s.status)
	s.mu.Unlock()
	s.sup.poke()
}

func (s *slot) snapshot() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status
}

// offer gives the slot a command that may as well be lost.
func (s *slot) offer(c command) {
	select {
	case s.cmds <- c:
	default:
	}
}

// tell gives the slot a command, and reports whether it may carry it out: one that has ended takes none.
func (s *slot) tell(c command) bool {
	select {
	case <-s.ended:
		return false
	default:
	}
	select {
	case s.cmds <- c:
		return true
	case <-s.ended:
		return false
	}
}

// sleep leaves the slot without a worker until the clock starts one, and reports whether it does.
func (s *slot) sleep(spec Spec) bool {
	if !spec.Restart.Asleep {
		return false
	}
	s.procs.spec.Restart.Asleep = false
	s.publish(func(st *Status) {
		st.State, st.PID, st.Release, st.Replacing = StateStopped, 0, spec.Release, 0
		st.Done, st.Ran, st.Asleep = true, true, true
		if st.LastExit, st.Again = "has run already", ""; spec.Restart.Cron != "" {
			st.LastExit, st.Again = "waits for its time", "by the clock ("+spec.Restart.Cron+")"
		}
	})
	s.rest.note(s)
	return true
}
