package supervisor

import (
	"errors"
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"meshnode/node/workers/supervisor/policy"
	"meshnode/node/workers/supervisor/process"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/workers/supervisor/nodeipc"
)

// idleSupervisor is a supervisor in which nothing runs, so that a test can call its decisions one by one.
type idleSupervisor struct {
	*monitor
	t *testing.T
	r *router
}

func newIdleSupervisor(t *testing.T) *idleSupervisor {
	r := &router{ws: make(map[string]Worker)}
	sup := &Supervisor{o: Options{Router: r}, log: hclog.NewNullLogger(), slots: make(map[string]map[int]*slot),
		changed: make(chan struct{}, 1), oom: process.NewOOMCounter(), ends: ends{ending: make(chan struct{})}}
	sup.monitor = newMonitor(sup)
	return &idleSupervisor{sup.monitor, t, r}
}

// add returns a routed worker in the app's next slot, with an ID like "a0".
func (s *idleSupervisor) add(app string) *workerProcess {
	if s.sup.slots[app] == nil {
		s.sup.slots[app] = make(map[int]*slot)
	}
	i := len(s.sup.slots[app])
	sl := &slot{sup: s.sup, app: app, index: i, log: s.sup.log, cmds: make(chan slotEvent, 64)}
	sl.status.Store(&Status{App: app, Slot: i, State: StateReady})
	p := sl.newWorker(workerRecord{Spec: Spec{App: app, Health: Health{Fall: 2, Rise: 1}}, ID: fmt.Sprint(app, i), Started: time.Now()})
	s.sup.slots[app][i] = sl
	s.slots.add(sl)
	sl.serving.Store(p)
	sl.latest.Store(p)
	p.addToRouting()
	return p
}

func (s *idleSupervisor) want(what string, got, want any) {
	s.t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		s.t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

// listToReplace takes one sample, and returns the workers that a policy wants replaced.
func (s *idleSupervisor) listToReplace(now time.Time) (ids []string) {
	for _, c := range s.evaluateWorkers(now) {
		if c.Replace != "" {
			ids = append(ids, c.ID)
		}
	}
	return ids
}

func setListenTime(p *workerProcess, took time.Duration) {
	p.updateRecord(func(r *workerRecord) { r.TimeToListen = took })
}

// commandsFor drains and returns the events queued for the worker's slot.
func commandsFor(p *workerProcess) (events []slotEvent) {
	for len(p.slot.cmds) > 0 {
		events = append(events, <-p.slot.cmds)
	}
	return events
}

func failChecks(p *workerProcess, n int, err error) {
	for range n {
		p.health.Record(err)
	}
}

func TestIllWorkerLeavesTheRoutingAndIsReplacedLater(t *testing.T) {
	s, now := newIdleSupervisor(t), time.Now()
	s.add("a")
	p := s.add("a")
	failChecks(p, 3, errors.New("500"))
	s.runChecks(now)
	s.want("router", s.r.said()[2:], "[unroute a1]")
	s.want("status", s.sup.StatusOf("a")[1].Busy.Ill, "its health check fails: 500")
	s.want("pokes", len(s.sup.changed), 1)
	for range 3 {
		s.runChecks(now)
	}
	s.want("commands before twice the fall", commandsFor(p), "[]")
	p.health.Record(nil)
	s.runChecks(now)
	s.want("router", s.r.said()[2:], "[unroute a1 route a1]")
	s.want("status", s.sup.StatusOf("a")[1].Busy.Ill, "")
	failChecks(p, 4, errors.New("500"))
	s.runChecks(now)
	s.runChecks(now)
	s.want("commands after two looks", commandsFor(p), "[]")
	s.runChecks(now)
	s.want("commands after three looks", commandsFor(p), "[{{a1 its health check fails: 500 false}}]")
}

func TestWorkersThatAllFail(t *testing.T) {
	failed := errors.New("500")
	for _, c := range []struct {
		name       string
		workers    int
		others     Others
		err        error
		lastResort bool
		replaced   string
	}{
		{"only worker", 1, Others{}, failed, true, "[a0]"},
		{"two here", 2, Others{}, failed, true, "[]"},
		{"one here and one elsewhere", 1, Others{Routed: true}, failed, true, "[]"},
		{"healthy one elsewhere", 2, Others{Routed: true, Healthy: true}, failed, true, "[a0 a1]"},
		{"none listens", 2, Others{}, syscall.ECONNREFUSED, false, "[a0 a1]"},
	} {
		s, ranked := newIdleSupervisor(t), 0
		s.sup.o.Others, s.sup.o.OnRank = func(Worker) Others { return c.others }, func(Worker) { ranked++ }
		for range c.workers {
			failChecks(s.add("a"), 4, c.err)
		}
		for range 2 {
			s.runChecks(time.Unix(1, 0))
		}
		s.want(c.name+": queue", s.listToReplace(time.Unix(1, 0)), c.replaced)
		s.want(c.name+": routed", !s.r.has("unroute a0"), c.lastResort)
		s.want(c.name+": ranked once each", ranked == c.workers, c.lastResort)
		s.want(c.name+": AllFail", s.sup.Status()[0].Busy.AllFail, c.lastResort && !c.others.Healthy)
	}
}

func TestOneFreshWorkerIsTriedWhenAllFailForLong(t *testing.T) {
	s, now := newIdleSupervisor(t), time.Now()
	a, b := s.add("a"), s.add("a")
	failChecks(a, 9, errors.New("500"))
	failChecks(b, 9, errors.New("500"))
	s.want("at first", s.listToReplace(now), "[]")
	now = now.Add(2 * time.Minute)
	s.want("early", s.listToReplace(now.Add(-1)), "[]")
	s.want("after two minutes", s.listToReplace(now), "[a0]")
	a.spec.Restart.Alone = true
	s.want("worker that runs alone", s.listToReplace(now), "[]")
	a.spec.Restart.Alone = false
	a.health.Record(nil)
	for range 4 {
		s.want("when the first has recovered", s.listToReplace(now), "[]")
	}
	failChecks(a, 9, errors.New("500"))
	s.want("the wait begins anew", s.listToReplace(now), "[]")
}

func TestLateLookLeavesTheRoutingAlone(t *testing.T) {
	s, now := newIdleSupervisor(t), time.Now()
	p := s.add("a")
	s.runChecks(now)
	failChecks(p, 2, policy.ErrNotListening)
	s.runChecks(now.Add(2*time.Second + 1))
	s.want("router after a late look", s.r.said(), "[route a0]")
	s.runChecks(now.Add(4*time.Second + 1))
	s.want("router after a timely look", s.r.said(), "[route a0 unroute a0]")
}

func TestStrandedWorkerIsRestartedOnceItsPortIsFree(t *testing.T) {
	s := newIdleSupervisor(t)
	p, q := s.add("a"), nodeipc.Query{Key: "k", Port: 3000}
	denial := nodeipc.Reply{Errno: -int(syscall.EADDRINUSE)}
	p.trackDeniedPort(nodeipc.Query{Key: "any port"}, denial)
	p.trackDeniedPort(nodeipc.Query{Key: "other error", Port: 80}, nodeipc.Reply{Errno: -int(syscall.EACCES)})
	p.trackDeniedPort(q, denial)
	p.trackDeniedPort(q, denial)
	s.want("denied", p.loadRecord().Denied, []nodeipc.Query{q})
	s.r.refuse.Store(true)
	s.checkHeldPorts()
	s.want("first look", commandsFor(p), "[]")
	s.checkHeldPorts()
	s.want("port is held", commandsFor(p), []slotEvent{portHeldEvent{"a0"}})
	s.r.refuse.Store(false)
	s.checkHeldPorts()
	s.want("port is free", commandsFor(p), []slotEvent{portFreeEvent{"a0", "port 3000 is free"}})
	s.want("router", s.r.said("route"), "[listen a0 listen a0 unlisten a0]")
	setListenTime(p, 1)
	s.checkHeldPorts()
	s.want("listens on another port", []any{commandsFor(p), s.withoutPort == nil}, "[[] true]")
	p.trackDeniedPort(q, nodeipc.Reply{})
	s.want("denied after a success", p.loadRecord().Denied, "[]")
}

func TestLastWordOfAProcess(t *testing.T) {
	const killed = "ended by signal 9 (killed)"
	for _, c := range []struct {
		change func(*workerProcess)
		want   Exit
	}{
		{func(p *workerProcess) { p.exit.Status = 3 << 8 }, Exit{Code: 3, Reason: "exited with code 3", Cause: ExitCause{Failed: true}}},
		{func(p *workerProcess) { p.exit = process.Exit{Err: errors.New("lost")} },
			Exit{Code: -1, Reason: "ended: lost", Cause: ExitCause{Failed: true}}},
		{func(p *workerProcess) { p.exit.WasKilled = true }, Exit{Code: -1, Signal: "SIGKILL", Reason: killed}},
		{func(p *workerProcess) { p.exit.OutOfMemory, p.loadRecord().Ready = true, false },
			Exit{Code: -1, Signal: "SIGKILL", Reason: "ended by the kernel: out of memory before it was ready",
				Cause: ExitCause{Failed: true}}},
		{func(p *workerProcess) { p.retired = &retireAction{} }, Exit{Code: -1, Signal: "SIGKILL", Reason: killed + ", asked to stop"}},
		{func(p *workerProcess) { p.exit.Status, p.retired = 0, &retireAction{reason: "large"} },
			Exit{Reason: "exited with code 0, asked to stop: large", Cause: ExitCause{Replaced: "large"}}},
	} {
		s := newIdleSupervisor(t)
		p := s.add("a")
		p.loadRecord().Ready, p.exit.Status, p.spec.Account.AppID, p.spec.Serves = true, 9, 7, true
		c.change(p)
		c.want.Worker, c.want.AppID, c.want.Started = p.Worker, 7, p.started
		s.want("exit", describeExit(p), c.want)
	}
}

func TestWhatTheSupervisorSaysOfAnApp(t *testing.T) {
	s := newIdleSupervisor(t)
	other, a, b := s.add("b"), s.add("a"), s.add("a")
	a.slot.status.Store(&Status{App: "a", State: StateReady, PID: 11, ServingPID: 11, Release: 2, Replacing: 3})
	b.slot.status.Store(&Status{App: "a", Slot: 1, State: StateStopped, Release: 9})
	b.Release = 1
	ended := b.slot.alive.track(b)
	s.want("releases", slices.Sorted(slices.Values(s.sup.Releases("a"))), "[1 2 3]")
	ended()
	s.want("releases after the drain", s.sup.Releases("a"), "[2 3]")
	s.want("runs, coming", []bool{s.sup.Runs("a"), s.sup.Runs("c"), s.sup.Coming("a"), s.sup.Coming("b")}, "[true false true false]")
	s.want("PIDs", s.sup.PIDs(), "[11]")
	s.want("order", s.sup.Status(), []Status{a.slot.snapshot(), b.slot.snapshot(), other.slot.snapshot()})
	setSpec(a.slot, &Spec{Release: 2, Account: Account{AppID: 5}})
	setSpec(b.slot, &Spec{Release: 3, Account: Account{AppID: 6}})
	s.want("app IDs", s.sup.AppIDs("a"), "map[0:5 1:6]")
	s.want("newest release", s.sup.newestSpecsByApp()["a"].Release, 3)
}
