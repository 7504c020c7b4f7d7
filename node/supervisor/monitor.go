package supervisor

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"meshnode/node/host/procfs"
	"meshnode/node/supervisor/policy"
	"meshnode/store/tick"
)

const (
	monitorInterval = time.Second
	memoryTicks     = 5 // between two measurements
)

// monitor samples what has no event, asks the policies, and acts on their verdicts.
type monitor struct {
	sup   *Supervisor
	slots monitoredSlots
	beats *heartbeats

	mu          sync.Mutex // is held during a tick, and guards all below
	ticks       int
	lastTick    time.Time
	queue       *policy.ReplacementQueue
	schedule    policy.Schedule
	watches     map[string]appWatch
	withoutPort []*workerProcess
	saved       monitorRecord
	isRestored  bool // since the last tick
}

func newMonitor(s *Supervisor) *monitor {
	return &monitor{sup: s, beats: newHeartbeats(s), queue: policy.NewReplacementQueue(), watches: make(map[string]appWatch),
		schedule: policy.Schedule{Due: make(map[string]policy.DueTime)}}
}

func (m *monitor) run() {
	t := time.NewTimer(tick.Until(monitorInterval))
	defer m.watchFiles(nil)
	for {
		select {
		case <-t.C:
			t.Reset(tick.Until(monitorInterval))
			m.beats.followTraffic()
			m.tick(time.Now())
		case <-m.beats.woken:
			m.beats.followTraffic()
		case <-m.beats.timer.C:
		case <-m.sup.frozen:
			return
		case <-m.sup.hurry:
			return
		}
		m.beats.check()
	}
}

func (m *monitor) tick(now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sup.oom.Sample()
	candidates := m.judgeWorkers(now)
	if m.sup.isStopping() { // services serve on while the apps in front of them drain, but nothing is started
		return
	}
	m.checkHeldPorts()
	m.beginRounds(now)
	chosen, begun := m.queue.Next(candidates, m.sup.busy)
	for app, round := range begun {
		for _, sl := range m.sup.slotsOf(app) {
			sl.offer(reviveCommand{round.Reason, round.Since})
		}
	}
	for _, c := range chosen {
		if sl := m.sup.slot(c.App, c.Slot); sl != nil {
			sl.offer(renewCommand{renewal{c.ID, c.Replace, c.IsUrgent}})
		}
	}
}

func (m *monitor) judgeWorkers(now time.Time) (all []policy.Candidate) {
	isLate := m.ticks > 0 && now.Sub(m.lastTick) > 2*monitorInterval // the node has not run, so silence proves nothing
	m.ticks, m.lastTick = m.ticks+1, now
	apps := make(map[string][]*workerProcess)
	for _, p := range m.sup.serving() {
		apps[p.App] = append(apps[p.App], p)
	}
	for _, workers := range apps {
		slices.SortFunc(workers, func(a, b *workerProcess) int { return a.Slot - b.Slot })
		usesModePort := slices.ContainsFunc(workers, func(p *workerProcess) bool { return len(p.Uncaught) > 0 })
		for _, p := range workers {
			v := checkHealth(p, workers, now)
			if !isLate {
				if hang := checkHang(p); hang.Unfit != "" {
					hang.Replace = cmp.Or(hang.Replace, v.Replace)
					v = hang
				}
				routeByVerdict(p, v)
			}
			if v.Replace = cmp.Or(v.Replace, m.checkMemory(p, now)); p.Channel != nil {
				_ = p.Channel.Ping() // a channel that is full says as much as no answer
				if usesModePort && !p.startup.askedForPort.Load() {
					v.Replace = cmp.Or(v.Replace, "it listens by itself, and its app runs in mode port")
				}
			}
			all = append(all, policy.Candidate{ID: p.ID, App: p.App, Slot: p.Slot, Started: p.started, MayFinish: mayFinish(p), Verdict: v})
		}
	}
	return all
}

func checkHealth(p *workerProcess, ofApp []*workerProcess, now time.Time) policy.Verdict {
	s := policy.HealthSample{MayTryFresh: p == ofApp[0] && !p.spec.Restart.Alone}
	if s.NoneHealthyHere = !slices.ContainsFunc(ofApp, func(p *workerProcess) bool { return p.health.IsHealthy() }); s.NoneHealthyHere {
		others := p.sup.o.others(p.Worker)
		s.AllFail = !others.Healthy && (len(ofApp) > 1 || others.Routed)
	}
	return p.health.Check(s, now)
}

// checkHang leaves out the time before a worker has listened, when it kept no client waiting.
func checkHang(p *workerProcess) policy.Verdict {
	if p.Channel == nil || p.spec.Health.Hang < 0 || !p.listened() && !p.spec.Health.Strict {
		return policy.Verdict{}
	}
	s := policy.HangSample{Silent: min(p.Channel.Silent(), time.Since(p.started)-p.record().Opened), Limit: p.spec.Health.Hang}
	if s.Silent > 0 {
		s.CPUWait, s.Tie = measureCPUWait(p.run), p.sup.o.tie(p.App)
	}
	return p.hang.Check(s)
}

// measureCPUWait returns that of the worker's process which has waited longest.
func measureCPUWait(run string) (most time.Duration) {
	for _, pid := range procfs.ListRun(run) {
		most = max(most, procfs.Delay(pid))
	}
	return most
}

func (m *monitor) checkMemory(p *workerProcess, now time.Time) string {
	if limit := p.spec.Restart.MaxMemory; limit > 0 && m.ticks%memoryTicks == 0 {
		if grace := p.slot.memory.Sample(p.ID, now.Sub(p.started), p.process.MeasureMemory(), limit); grace > 0 {
			m.sup.log.Warn("a worker is larger than it may be soon after its start; its successor may stay longer", "worker", p.ID, "dur",
				grace)
		}
	}
	return p.slot.memory.Check(p.ID)
}

func routeByVerdict(p *workerProcess, v policy.Verdict) {
	ranked := p.sup.o.setLastResort(p.Worker, &p.Checks.unhealthy, v.LastResort)
	switch routed := p.stepOut(v.Unfit != "" && !v.LastResort); {
	case !ranked && !routed:
	case v.LastResort:
		p.sup.log.Warn("worker gets connections only while no other one is healthy", "worker", p.ID, "reason", v.Unfit)
	case v.Unfit != "":
		p.sup.log.Warn("worker gets no connections", "worker", p.ID, "reason", v.Unfit)
	default:
		p.sup.log.Info("worker is well again, and gets connections", "worker", p.ID)
	}
	if before := p.place.unfit.Swap(&v.Unfit); before == nil && v.Unfit != "" || before != nil && *before != v.Unfit {
		p.sup.poke()
	}
}
