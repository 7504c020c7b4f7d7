package supervisor

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/supervisor/nodeipc"
)

// stillLife is a supervisor in which nothing runs, so that a test can call its decisions one by one.
type stillLife struct {
	*minder
	t *testing.T
	r *router
}

func newStillLife(t *testing.T) *stillLife {
	r := &router{ws: make(map[string]Worker)}
	sup := &Supervisor{o: Options{Router: r}, log: hclog.NewNullLogger(), slots: make(map[string]map[int]*slot),
		changed: make(chan struct{}, 1), starved: newStarvation(), ends: ends{ending: make(chan struct{})}}
	sup.minder = newMinder(sup)
	return &stillLife{sup.minder, t, r}
}

// add returns a routed worker in the app's next slot. Its ID is such as "a0".
func (s *stillLife) add(app string) *process {
	if s.sup.slots[app] == nil {
		s.sup.slots[app] = make(map[int]*slot)
	}
	i := len(s.sup.slots[app])
	sl := &slot{sup: s.sup, app: app, index: i, log: s.sup.log, cmds: make(chan slotEvent, 64)}
	sl.status.Store(&Status{App: app, Slot: i, State: StateReady})
	p := sl.process(Spec{App: app, Health: Health{Fall: 2, Rise: 1}}, i, "")
	p.Worker, p.started = Worker{ID: fmt.Sprint(app, i), App: app, Slot: i, Checks: &Checks{}}, time.Now()
	s.sup.slots[app][i] = sl
	s.slots.add(sl)
	sl.serving.Store(p)
	sl.latest.Store(p)
	p.route()
	return p
}

func (s *stillLife) want(what string, got, want any) {
	s.t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		s.t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func (s *stillLife) queued(app string) (ids []string) {
	for _, r := range s.queue[app] {
		ids = append(ids, r.worker)
	}
	return ids
}

// commandsFor takes what the worker's slot was told since the last call.
func commandsFor(p *process) (events []slotEvent) {
	for len(p.slot.cmds) > 0 {
		events = append(events, <-p.slot.cmds)
	}
	return events
}

func failChecks(p *process, n int, err error) {
	for range n {
		p.health.note(p.spec.Health, err)
	}
}

func TestQueueOfReplacements(t *testing.T) {
	s := newStillLife(t)
	s.turns["a"] = turn{worker: "begun"}
	for _, r := range []renewal{{"1", "first", false}, {"2", "", false}, {"3", "", false}, {"1", "second", false}, {"begun", "", true},
		{"2", "hung", true}, {"4", "hung", true}, {"2", "again", true}, {"4", "large", false}} {
		s.enqueue("a", r)
	}
	s.want("queue", s.queue["a"], []renewal{{"4", "hung", true}, {"2", "hung", true}, {"1", "first", false}, {"3", "", false}})
	for i := range maxRenewals + 1 {
		s.enqueue("b", renewal{worker: fmt.Sprint(i)})
	}
	s.want("length of a full queue", len(s.queue["b"]), MaxSlots)
}

func TestWorkersOfAnAppAreReplacedInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, now := newStillLife(t), time.Now()
		a, b, other := s.add("a"), s.add("a"), s.add("b")
		all := []*process{a, b, other}
		s.enqueue("a", renewal{worker: "gone"})
		for _, p := range all {
			s.again(p, renewal{worker: p.ID, reason: "why"}, now)
		}
		step := func(what string, after time.Duration, want string) {
			t.Helper()
			s.advance(all, now.Add(after))
			s.want(what, slices.Concat(commandsFor(a), commandsFor(b), commandsFor(other)), want)
		}
		a.slot.status.Store(&Status{State: StateStarting})
		step("while a slot starts", 0, "[{{b0 why false}}]")
		a.slot.status.Store(&Status{State: StateReady})
		step("first turn", 0, "[{{a0 why false}}]")
		step("before the slot has begun", takeUp-1, "[]")
		a.slot.status.Store(&Status{State: StateReady, Replacing: 1})
		step("during the replacement", time.Hour, "[]")
		s.want("turn", s.turns["a"].worker, "a0")
		a.slot.status.Store(&Status{State: StateReady})
		step("after it has failed", takeUp, "[{{a1 why false}}]")
		s.want("queues", len(s.queue), 0)
		s.again(a, renewal{worker: a.ID}, now.Add(time.Minute-1))
		s.want("queue soon after the failure", s.queued("a"), "[]")
		s.again(a, renewal{worker: a.ID}, now.Add(time.Minute))
		all = all[:1]
		step("after the second worker has gone", 0, "[{{a0  false}}]")
	})
}

func TestIllWorkerLeavesTheRoutingAndIsReplacedLater(t *testing.T) {
	s, now := newStillLife(t), time.Now()
	s.add("a")
	p := s.add("a")
	failChecks(p, 3, errors.New("500"))
	s.look(now)
	s.want("router", s.r.said()[2:], "[unroute a1]")
	s.want("status", s.sup.StatusOf("a")[1].Busy.Ill, "its health check fails: 500")
	s.want("pokes", len(s.sup.changed), 1)
	for range blameLooks {
		s.look(now)
	}
	s.want("commands before twice the fall", commandsFor(p), "[]")
	p.health.note(p.spec.Health, nil)
	s.look(now)
	s.want("router", s.r.said()[2:], "[unroute a1 route a1]")
	s.want("status", s.sup.StatusOf("a")[1].Busy.Ill, "")
	failChecks(p, 4, errors.New("500"))
	s.look(now)
	s.look(now)
	s.want("commands after two looks", commandsFor(p), "[]")
	s.look(now)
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
		s, ranked := newStillLife(t), 0
		s.sup.o.Others, s.sup.o.OnRank = func(Worker) Others { return c.others }, func(Worker) { ranked++ }
		close(s.sup.ending) // so that the queue is not worked off
		for range c.workers {
			failChecks(s.add("a"), 4, c.err)
		}
		for range blameLooks {
			s.look(time.Unix(1, 0))
		}
		s.want(c.name+": queue", s.queued("a"), c.replaced)
		s.want(c.name+": routed", !s.r.has("unroute a0"), c.lastResort)
		s.want(c.name+": ranked once each", ranked == c.workers, c.lastResort)
		s.want(c.name+": AllFail", s.sup.Status()[0].Busy.AllFail, c.lastResort && !c.others.Healthy)
	}
}

func TestOneFreshWorkerIsTriedWhenAllFailForLong(t *testing.T) {
	s, now := newStillLife(t), time.Now()
	a, b := s.add("a"), s.add("a")
	failChecks(a, 9, errors.New("500"))
	failChecks(b, 9, errors.New("500"))
	tally := tallyHealth([]*process{a, b})["a"]
	s.want("at first", []bool{a.awaitRecovery(tally, now), b.awaitRecovery(tally, now), a.ailing()}, "[false false false]")
	s.want("early", a.awaitRecovery(tally, now.Add(2*time.Minute-1)), false)
	now = now.Add(2 * time.Minute)
	s.lookAt(a, tally, 0, now)
	s.lookAt(b, tally, 0, now)
	s.want("queue", s.queued("a"), "[a0]")
	a.spec.Restart.Alone = true
	s.want("worker that runs alone", a.awaitRecovery(tally, now), false)
	b.health.note(b.spec.Health, nil)
	tallyHealth([]*process{a, b})
	s.want("wait is reset by a recovery", b.health.allFail.IsZero(), true)
}

func TestLateLookLeavesTheRoutingAlone(t *testing.T) {
	s, now := newStillLife(t), time.Now()
	p := s.add("a")
	s.look(now)
	failChecks(p, 2, errNotListening)
	s.look(now.Add(lateAfter + 1))
	s.want("router after a late look", s.r.said(), "[route a0]")
	s.look(now.Add(2*lateAfter + 1))
	s.want("router after a timely look", s.r.said(), "[route a0 unroute a0]")
}

func TestMemoryIsWeighedAgainstItsLimit(t *testing.T) {
	s, now := newStillLife(t), time.Now()
	p := s.add("a")
	p.PID = os.Getpid()
	for _, most := range []uint64{0, 1 << 50} {
		p.spec.Restart.MaxMemory = most
		s.weigh(p, now)
	}
	s.want("queue within the limit", s.queued("a"), "[]")
	p.spec.Restart.MaxMemory = 1 << 20
	s.rations[p.slot] = ration{stay: maxRation}
	s.weigh(p, p.started)
	s.want("queue during the ration", s.queued("a"), "[]")
	s.weigh(p, p.started.Add(firstRation))
	if q := s.queue["a"]; len(q) != 1 || !strings.HasSuffix(q[0].reason, "more than 1 MiB") || q[0].abrupt {
		t.Errorf("got queue %v, want a gentle replacement that names the limit", q)
	}
	s.want("first seen too large", p.grown, p.started)
	s.want("may go at a second try", s.mayGo(p.slot, p, p.started, false), true)
	p.spec.Restart.MaxMemory = 1 << 50
	s.weigh(p, now)
	s.want("growth is forgotten", p.grown.IsZero(), true)
	s.tidyRations()
	s.want("rations of a live slot", len(s.rations), 1)
	s.sup.remove(p.slot)
	s.tidyRations()
	s.want("rations, apps and minded slots", []int{len(s.rations), len(s.sup.slots), len(s.slots.list())}, "[0 0 0]")
}

func TestExcusedTimeIsBounded(t *testing.T) {
	newStillLife(t).want("excused", []time.Duration{excused(-1, 5), excused(3, 5), excused(9, 5)}, "[0s 3ns 5ns]")
}

func TestRoundReachesOnlyOlderWorkersOfItsApp(t *testing.T) {
	s, since := newStillLife(t), time.Now().Add(time.Hour)
	all := []*process{s.add("a"), s.add("a"), s.add("a"), s.add("b")}
	all[1].started, all[2].tried = since, since.Add(1)
	s.beginAt(since, "a", "why")
	s.goRound(all)
	s.goRound(all)
	s.want("queues", s.queue, "map[a:[{a0 why false}]]")
	s.want("commands", commandsFor(all[1]), []slotEvent{reviveCommand{"why", since}})
	s.turns["a"] = turn{worker: "a0"}
	s.goRound(all[1:])
	s.want("rounds during the last turn", len(s.rounds), 1)
	clear(s.turns)
	s.news = false
	s.goRound(all[1:])
	s.want("rounds and news at the end", []any{len(s.rounds), s.news}, "[0 true]")
}

func TestStrandedWorkerIsRestartedOnceItsPortIsFree(t *testing.T) {
	s, now := newStillLife(t), time.Now()
	p, q := s.add("a"), nodeipc.Query{Key: "k", Port: 3000}
	denial := nodeipc.Reply{Errno: -int(syscall.EADDRINUSE)}
	p.noteDenial(nodeipc.Query{Key: "any port"}, denial)
	p.noteDenial(nodeipc.Query{Key: "other error", Port: 80}, nodeipc.Reply{Errno: -int(syscall.EACCES)})
	p.noteDenial(q, denial)
	p.noteDenial(q, denial)
	s.want("denied", p.notes.getWaits().Denied, []nodeipc.Query{q})
	s.r.refuse.Store(true)
	s.reclaim(now)
	s.want("first look", commandsFor(p), "[]")
	s.reclaim(now)
	s.want("port is held", commandsFor(p), []slotEvent{portHeldEvent{"a0"}})
	s.r.refuse.Store(false)
	s.reclaim(now)
	s.want("port is free", commandsFor(p), []slotEvent{portFreeEvent{"a0", "port 3000 is free"}})
	s.want("router", s.r.said("route"), "[listen a0 listen a0 unlisten a0]")
	p.opened.Store(1)
	s.reclaim(now)
	s.want("listens on another port", []any{commandsFor(p), p.stranding.IsZero()}, "[[] true]")
	p.noteDenial(q, nodeipc.Reply{})
	s.want("denied after a success", p.notes.getWaits().Denied, "[]")
}

func TestLastWordOfAProcess(t *testing.T) {
	const killed = "ended by signal 9 (killed)"
	for _, c := range []struct {
		change func(*process)
		want   Exit
	}{
		{func(p *process) { p.end.status = 3 << 8 }, Exit{Code: 3, Reason: "exited with code 3", Cause: ExitCause{Failed: true}}},
		{func(p *process) { p.end.err = errors.New("lost") }, Exit{Code: -1, Reason: "ended: lost", Cause: ExitCause{Failed: true}}},
		{func(p *process) { p.life.dying = true }, Exit{Code: -1, Signal: "SIGKILL", Reason: killed}},
		{func(p *process) { p.end.starved, p.ready = true, false },
			Exit{Code: -1, Signal: "SIGKILL", Reason: "ended by the kernel: out of memory before it was ready",
				Cause: ExitCause{Failed: true}}},
		{func(p *process) { p.retired = &retireAction{} }, Exit{Code: -1, Signal: "SIGKILL", Reason: killed + ", asked to stop"}},
		{func(p *process) { p.end.status, p.retired = 0, &retireAction{reason: "large"} },
			Exit{Reason: "exited with code 0, asked to stop: large", Cause: ExitCause{Replaced: "large"}}},
	} {
		s := newStillLife(t)
		p := s.add("a")
		p.ready, p.end.status, p.spec.Account.AppID, p.spec.Serves = true, 9, 7, true
		c.change(p)
		c.want.Worker, c.want.AppID = p.Worker, 7
		s.want("exit", p.lastWord(), c.want)
	}
}

func TestWhatTheSupervisorSaysOfAnApp(t *testing.T) {
	s := newStillLife(t)
	other, a, b := s.add("b"), s.add("a"), s.add("a")
	a.slot.status.Store(&Status{App: "a", State: StateReady, PID: 11, Release: 2, Replacing: 3})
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
	s.want("newest release", s.sup.running()["a"].Release, 3)
}
