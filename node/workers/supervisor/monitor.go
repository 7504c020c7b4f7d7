package supervisor

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"meshnode/node/host/processes/procfs"
	"meshnode/node/workers/supervisor/policy"
	"meshnode/store/tick"
)

const (
	monitorInterval = time.Second
	memoryTicks     = 5 // ticks between memory measurements
)

// monitor polls the workers' health, event loops, memory and schedules, and unroutes or replaces workers as package policy decides.
type monitor struct {
	sup        *Supervisor
	slots      monitoredSlots
	heartbeats *heartbeatChecker

	mu          sync.Mutex // held during a tick; guards the fields below
	ticks       int
	lastTick    time.Time
	queue       *policy.ReplacementQueue
	schedule    policy.Schedule
	watches     map[string]appWatch // file watches, by app
	withoutPort []*workerProcess    // workers whose port was taken at the last tick
	saved       monitorRecord       // state last saved for the next node process
	isRestored  bool                // saved was restored since the last tick
}

func newMonitor(s *Supervisor) *monitor {
	return &monitor{sup: s, heartbeats: newHeartbeatChecker(s), queue: policy.NewReplacementQueue(), watches: make(map[string]appWatch),
		schedule: policy.Schedule{Due: make(map[string]policy.DueTime)}}
}

// run polls until the node hands its workers to its next process (sup.frozen) or forces its shutdown (sup.hurry).
func (m *monitor) run() {
	t := time.NewTimer(tick.Until(monitorInterval))
	defer m.watchFiles(nil)
	for {
		select {
		case <-t.C:
			t.Reset(tick.Until(monitorInterval))
			m.heartbeats.updateIdleWorkers()
			m.runChecks(time.Now())
		case <-m.heartbeats.wakeup:
			m.heartbeats.updateIdleWorkers()
		case <-m.heartbeats.timer.C:
		case <-m.sup.frozen:
			return
		case <-m.sup.hurry:
			return
		}
		m.heartbeats.checkWorkers()
	}
}

func (m *monitor) runChecks(now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sup.oom.Sample()
	candidates := m.evaluateWorkers(now)
	if m.sup.isStopping() { // workers that still serve during shutdown are checked, but none is started
		return
	}
	m.checkHeldPorts()
	// A round replaces all workers of an app, on a schedule or a file change. It also starts (revives) the stopped ones.
	m.beginRounds(now)
	chosen, begun := m.queue.Next(candidates, m.sup.hasStartingWorker)
	for app, round := range begun {
		for _, sl := range m.sup.listSlots(app) {
			sl.offer(reviveCommand{round.Reason, round.Since})
		}
	}
	for _, c := range chosen {
		if sl := m.sup.findSlot(c.App, c.Slot); sl != nil {
			sl.offer(renewCommand{renewal{c.ID, c.Replace, c.IsUrgent}})
		}
	}
}

func (m *monitor) evaluateWorkers(now time.Time) (all []policy.Candidate) {
	isLate := m.ticks > 0 && now.Sub(m.lastTick) > 2*monitorInterval // the node was stalled, so silence proves nothing
	m.ticks, m.lastTick = m.ticks+1, now
	apps := make(map[string][]*workerProcess)
	for _, p := range m.sup.listServingWorkers() {
		apps[p.App] = append(apps[p.App], p)
	}
	for _, workers := range apps {
		slices.SortFunc(workers, func(a, b *workerProcess) int { return a.Slot - b.Slot })
		// Uncaught lists addresses that the app binds without asking the node. Such an app is switched to private ports (ModePort).
		usesModePort := slices.ContainsFunc(workers, func(p *workerProcess) bool { return len(p.Uncaught) > 0 })
		for _, p := range workers {
			reportIfStopped(p)
			v := checkHealth(p, workers, now)
			if !isLate {
				hang := checkHang(p)
				if hang.Unfit != "" {
					hang.Replace = cmp.Or(hang.Replace, v.Replace)
					v = hang
				}
				routeByVerdict(p, v)
				p.routing.isBlocked.Store(hang.Unfit != "")
			}
			if v.Replace != "" && p.spareInspected(now) {
				v.Replace, v.IsUrgent = "", false
			}
			if v.Replace = cmp.Or(v.Replace, m.checkMemory(p, now)); p.Channel != nil {
				_ = p.Channel.Ping() // a full channel counts as no response
				if usesModePort && !p.startup.askedForPort.Load() {
					v.Replace = cmp.Or(v.Replace, "it listens by itself, and its app runs in mode port")
				}
			}
			all = append(all, policy.Candidate{ID: p.ID, App: p.App, Slot: p.Slot, Started: p.started, MayFinish: mayFinish(p), Verdict: v})
		}
	}
	return all
}

// reportIfStopped covers the dialed workers, which send no heartbeat. One without clients is not looked at: the next client reveals it.
func reportIfStopped(p *workerProcess) {
	hooks := &p.sup.o.Hooks
	if p.Channel != nil || hooks.HasClients == nil || !hooks.HasClients(p.Worker) {
		return
	}
	if procfs.Stopped(p.findServingPID()) {
		hooks.OnStopped(p.Worker)
	}
}

func checkHealth(p *workerProcess, workers []*workerProcess, now time.Time) policy.Verdict {
	s := policy.HealthSample{MayTryFresh: p == workers[0] && !p.spec.Restart.Alone}
	if s.NoneHealthyHere = !slices.ContainsFunc(workers, func(p *workerProcess) bool { return p.health.IsHealthy() }); s.NoneHealthyHere {
		others := p.sup.o.others(p.Worker)
		s.AllFail = !others.Healthy && (len(workers) > 1 || others.Routed)
	}
	return p.health.Check(s, now)
}

// checkHang detects a blocked event loop. Time before the worker listened does not count, because no client was waiting. A worker that has
// never listened is checked only if the user set the limit (Strict). o.tie returns how long clients wait for a blocked worker.
func checkHang(p *workerProcess) policy.Verdict {
	if p.Channel == nil ||
		p.spec.Health.Hang < 0 ||
		(!p.hasListened() && !p.spec.Health.Strict) {
		return policy.Verdict{}
	}
	silence := p.shortenSilence(p.Channel.Silent())
	s := policy.HangSample{Silent: min(silence, time.Since(p.started)-p.loadRecord().TimeToListen), Limit: p.spec.Health.Hang}
	if s.Silent > 0 {
		s.CPUWait, s.StickyWait = measureCPUWait(p.marker), p.sup.o.tie(p.App)
	}
	return p.hang.Check(s)
}

func measureCPUWait(marker string) (longest time.Duration) {
	for _, pid := range procfs.ListRun(marker) {
		longest = max(longest, procfs.RunQueueDelay(pid))
	}
	return longest
}

func (m *monitor) checkMemory(p *workerProcess, now time.Time) string {
	if limit := p.spec.Restart.MaxMemory; limit > 0 && m.ticks%memoryTicks == 0 {
		if grace := p.slot.memory.Sample(p.ID, now.Sub(p.started), p.process.MeasureMemory(), limit); grace > 0 {
			m.sup.log.Warn("a worker exceeds its memory limit soon after starting; delaying the next restart", "worker", p.ID, "dur",
				grace)
		}
	}
	return p.slot.memory.Check(p.ID)
}

// routeByVerdict suspends or resumes the worker's connections, and signals a status change (poke) if the reason is new.
func routeByVerdict(p *workerProcess, v policy.Verdict) {
	rankChanged := p.sup.o.setLastResort(p.Worker, &p.Checks.unhealthy, v.LastResort)
	switch routeChanged := p.setUnhealthy(v.Unfit != "" && !v.LastResort); {
	case !rankChanged && !routeChanged:
	case v.LastResort:
		p.sup.log.Warn("worker gets connections only while no other one is healthy", "worker", p.ID, "reason", v.Unfit)
	case v.Unfit != "":
		p.sup.log.Warn("worker gets no connections", "worker", p.ID, "reason", v.Unfit)
	default:
		p.sup.log.Info("worker is well again, and gets connections", "worker", p.ID)
	}
	if prev := p.routing.unfitReason.Swap(&v.Unfit); (prev == nil && v.Unfit != "") ||
		(prev != nil && *prev != v.Unfit) {
		p.sup.poke()
	}
}
