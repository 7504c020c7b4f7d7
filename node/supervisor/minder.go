package supervisor

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"meshnode/node/config/clock"
	"meshnode/node/host/procfs"
)

// Times of looking after workers.
const (
	mindEvery = time.Second // a look at all workers
	// a look that comes this long after the last one says nothing of hung workers: the node itself did not run
	lateAfter     = 2 * mindEvery
	stuckAfter    = 2 * time.Second // a worker whose event loop is blocked this long gets no new connection
	takeUp        = 2 * mindEvery   // how long a slot may take to begin a replacement
	renewPatience = time.Minute     // how long after a replacement that failed the next one of the same worker is tried
	maxRenewals   = MaxSlots        // replacements that wait, of one app (count)
)

// MaxSlots is the largest number of slots of an app on a node.
const MaxSlots = 1024

// minder replaces workers that run but should not go on as they are: too large, stuck, ill, due by the clock, or out of date because a
// file changed. One worker of an app at a time, the successor first. The goroutine of run owns all but the slots and the rounds.
type minder struct {
	sup   *Supervisor
	slots mindedSlots
	looking
	beats   *heartbeats
	silent  map[*process]time.Duration // how long those had waited for a processor that were silent at the last look
	turns   map[string]turn            // by app: the replacement under way
	due     map[string]clock.Schedule  // by app
	clock   time.Time                  // what the clock showed at the last look at those
	rations map[*slot]ration           // of slots whose workers grew too large
	queue   map[string][]renewal       // by app

	mu     sync.Mutex       // guards all below
	rounds map[string]round // by app
	left   *legacy          // what a former process left, until the next look
	news   bool             // the keeper does not know all yet that a successor needs
}

// looking is the state of the looks at all workers.
type looking struct {
	looks int
	last  time.Time
	late  bool // the present look is late
}

// minded is what the minder keeps of a worker.
type minded struct {
	tried time.Time // when a replacement of it began that failed
	grown time.Time // when it was first seen to be too large

	stranding time.Time // when it was first seen without a port; see held
}

// turn is a replacement under way.
type turn struct {
	worker string
	since  time.Time
}

func newMinder(s *Supervisor) *minder {
	return &minder{sup: s, beats: newHeartbeats(s), turns: make(map[string]turn), due: make(map[string]clock.Schedule),
		rations: make(map[*slot]ration), queue: make(map[string][]renewal), rounds: make(map[string]round)}
}

// run looks after the workers until all is handed over or closed.
func (m *minder) run() {
	t := time.NewTimer(clock.UntilTick(mindEvery))
	defer t.Stop()
	defer m.beats.timer.Stop()
	files := newFileWatch(m)
	defer files.close()
	for {
		select {
		case <-t.C:
			t.Reset(clock.UntilTick(mindEvery))
			m.beats.followTraffic()
			m.look(time.Now())
			m.beats.check()
			files.follow(m.sup.running())
		case <-m.beats.woken:
			m.beats.followTraffic()
			m.beats.check()
		case <-m.beats.timer.C:
			m.beats.check()
		case <-m.sup.frozen:
			return
		case <-m.sup.hurry:
			return
		}
	}
}

// look is one look at all workers.
func (m *minder) look(now time.Time) {
	m.looks++
	m.late = !m.last.IsZero() && now.Sub(m.last) > lateAfter
	m.last = now
	m.sup.starved.look()
	all := m.sup.serving()
	slices.SortFunc(all, func(a, b *process) int { return strings.Compare(a.ID, b.ID) }) // the order of replacements
	before := m.silent
	m.silent = make(map[*process]time.Duration)
	health := tallyHealth(all)
	for _, p := range all {
		m.lookAt(p, health[p.App], before[p], now)
	}
	if m.sup.isStopping() { // services serve on while the apps in front of them drain, but nothing is started
		return
	}
	m.recatch(all, now)
	m.reclaim(now)
	m.goOn()
	m.byClock(now)
	m.leave() // before anything is begun: what has been begun must not begin again
	m.goRound(all)
	m.advance(all, now)
	m.tidyRations()
}

// recatch has workers replaced that bind their ports by themselves, once another of the app has shown that it serves in mode port.
func (m *minder) recatch(all []*process, now time.Time) {
	uncaught := make(map[string]bool)
	for _, p := range all {
		if len(p.Uncaught) > 0 {
			uncaught[p.App] = true
		}
	}
	for _, p := range all {
		if !uncaught[p.App] || p.Channel == nil || p.asked.Load() {
			continue
		}
		m.again(p, renewal{worker: p.ID, reason: "it listens by itself, and its app runs in mode port"}, now)
	}
}

func (m *minder) lookAt(p *process, app healthTally, before time.Duration, now time.Time) {
	if m.looks%weighEvery == 0 {
		m.weigh(p, now)
	}
	ill := p.illness()
	lastResort := ill != "" && app.well == 0 && p.health.listens()
	shared := lastResort && p.hasSharedCause(app)
	p.health.blamed++
	if ill == "" || shared {
		p.health.blamed = 0
	}
	if shared && p.awaitRecovery(app, now) || p.health.blamed >= blameLooks && p.ailing() {
		m.again(p, renewal{worker: p.ID, reason: ill}, now)
	}
	// One that never listened keeps no client waiting: it may compute for as long as it likes, unless its app says otherwise.
	if hang := p.spec.Health.Hang; p.Channel != nil && hang >= 0 && !m.late && (p.listened() || p.spec.Health.Strict) {
		silent := m.blocked(p, before)
		if silent >= max(stuckAfter, min(hang, m.sup.o.tie(p.App))) {
			ill, lastResort = fmt.Sprintf("its event loop is blocked for %s", silent.Round(time.Second)), false
			if silent >= hang {
				m.again(p, renewal{worker: p.ID, reason: ill, abrupt: true}, now)
			}
		}
	}
	if !m.late {
		m.note(p, ill, lastResort)
	}
	if p.Channel != nil {
		_ = p.Channel.Ping() // a channel that is full says as much as no answer
	}
}

// blocked is for how long the worker has said nothing though it had a processor: one that waits for its turn on a busy server is not hung. before is how long it had
// waited when it was first seen to be silent, as far as it was.
func (m *minder) blocked(p *process, before time.Duration) time.Duration {
	silent := min(p.Channel.Silent(), time.Since(p.started)-time.Duration(p.opened.Load())) // before it listened it kept no client waiting
	if silent == 0 {
		return 0
	}
	waited := lacked(p.run)
	if before == 0 {
		before = waited
	}
	m.silent[p] = before
	return silent - excused(waited-before, silent/2)
}

// lacked is how long a worker has waited for a processor in its life: that of its processes which waited longest.
func lacked(run string) (most time.Duration) {
	for _, pid := range procfs.ListRun(run) {
		most = max(most, procfs.Delay(pid))
	}
	return most
}

// excused is how much of the time that a worker lacked is not held against it. It has a bound, or what never ends would be left alone for minutes.
func excused(lacked, most time.Duration) time.Duration { return min(max(lacked, 0), most) }

// stuck reports whether the worker's event loop is blocked.
func (p *process) stuck() bool { return p.Channel != nil && p.Channel.Silent() >= stuckAfter }

// note keeps an ill worker out of the routing, unless it is the last resort, and lets a well one in.
func (m *minder) note(p *process, ill string, lastResort bool) {
	ranked := p.sup.o.setLastResort(p.Worker, &p.Checks.unhealthy, lastResort)
	switch routed := p.stepOut(ill != "" && !lastResort); {
	case !ranked && !routed:
	case lastResort:
		m.sup.log.Warn("worker gets connections only while no other one is healthy", "worker", p.ID, "reason", ill)
	case ill != "":
		m.sup.log.Warn("worker gets no connections", "worker", p.ID, "reason", ill)
	default:
		m.sup.log.Info("worker is well again, and gets connections", "worker", p.ID)
	}
	if before := p.place.unfit.Swap(&ill); before == nil && ill != "" || before != nil && *before != ill {
		m.sup.poke()
	}
}

// again has a worker replaced for a reason that lasts, unless that failed a moment ago.
func (m *minder) again(p *process, r renewal, now time.Time) {
	if p.tried.IsZero() || now.Sub(p.tried) >= renewPatience {
		m.enqueue(p.App, r)
	}
}

// enqueue has a worker replaced when it is its turn.
func (m *minder) enqueue(app string, r renewal) {
	q := m.queue[app]
	i := slices.IndexFunc(q, func(o renewal) bool { return o.worker == r.worker })
	switch {
	case m.turns[app].worker == r.worker, i >= 0 && (q[i].abrupt || !r.abrupt):
		return
	case i >= 0:
		q = slices.Delete(q, i, i+1)
	case len(q) >= maxRenewals:
		m.sup.meter.count(metricDropped, 1)
		return
	}
	if r.abrupt { // it serves nobody
		m.queue[app] = slices.Insert(q, 0, r)
		return
	}
	m.queue[app] = append(q, r)
}

// advance ends the turns that are over, and begins the next.
func (m *minder) advance(all []*process, now time.Time) {
	serving := make(map[string]*process, len(all))
	for _, p := range all {
		serving[p.ID] = p
	}
	for app, t := range m.turns {
		p := serving[t.worker]
		switch {
		case m.sup.busy(app), p != nil && now.Sub(t.since) < takeUp:
			continue
		case p != nil: // it could not be replaced
			p.tried = t.since // what came up meanwhile is a reason to try again
		}
		delete(m.turns, app)
	}
	for app, q := range m.queue {
		q = slices.DeleteFunc(q, func(r renewal) bool { return serving[r.worker] == nil })
		if _, under := m.turns[app]; !under && len(q) > 0 && !m.sup.busy(app) {
			r := q[0]
			q = q[1:]
			m.turns[app] = turn{r.worker, time.Now()} // later than every round that it serves
			if sl := m.sup.slot(app, serving[r.worker].Slot); sl != nil {
				sl.offer(renewCommand{r})
			}
		}
		if m.queue[app] = q; len(q) == 0 {
			delete(m.queue, app)
		}
	}
}

func (s *Supervisor) slot(app string, index int) *slot {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.slots[app][index]
}

func (s *Supervisor) slotsOf(app string) []*slot {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make([]*slot, 0, len(s.slots[app]))
	for _, sl := range s.slots[app] {
		out = append(out, sl)
	}
	return out
}

// busy reports whether a worker of the app is being started or replaced.
func (s *Supervisor) busy(app string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, sl := range s.slots[app] {
		if st := sl.snapshot(); st.Replacing != 0 || st.State == StateStarting {
			return true
		}
	}
	return false
}
