package monitor

import (
	"context"
	"maps"
	"math/bits"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"meshnode/balancer/stats"
	"meshnode/mesh"
	"meshnode/node/api"
	"meshnode/node/cluster"
	"meshnode/node/dataplane"
	"meshnode/node/host/load"
	"meshnode/node/monitor/history"
	"meshnode/node/monitor/slowness"
	"meshnode/store/spec"
	"meshnode/store/tick"
)

const (
	// shownSteps is the time that status has figures for.
	shownSteps = 6
	// An app fails with so many 5xx responses within that time, and such a share. It recovers below half of each.
	minFailures, failingShare = 6, 0.05
	// A cause is checked again after so many steps, and dropped after so many diagnoses that have not confirmed it.
	// Two of those can fall into the end of a slow time.
	recheckSteps, maxDoubts = 3, 3
	// inspected is how many servers are asked for evidence, and maxInspections for how many apps at a time.
	inspected, maxInspections = 3, 4
)

// Options are what New needs.
type Options struct {
	Cluster *cluster.View
	Plane   *dataplane.Plane
	Sampler *load.Sampler
	Cores   int    // that workers may use
	Folder  string // the data folder; empty = the history is not saved
	// Changed is called when an app has begun or ceased to be slow or to fail. It does not block.
	Changed func()
}

// Monitor is that of one server.
type Monitor struct {
	o         Options
	inspector *inspector
	meter     *usageMeter

	mu         sync.Mutex // guards all below
	history    *history.History
	apps       map[string]*appState
	counters   map[string]*stats.Counter
	steps      int
	diagnosing int
	unkept     uint64
}

// appState is what is known of an app that has had requests.
type appState struct {
	counter  *stats.Counter
	detector slowness.Detector
	verdict  slowness.Verdict // the last suspicious one
	affected uint64
	pids     []int // of its workers at the last step

	recovering bool // the last step with requests was fine

	cause             api.SlowCause
	candidate         string // the kind that the last diagnosis has found
	unchecked, doubts int
	diagnosing        bool

	failing   *api.Failures
	causes    []map[string]uint64 // the totals after each of the last steps, the newest first
	sinceStop *int                // steps since it was last stopped; nil if it never was
}

// New returns a monitor that has seen nothing.
func New(o Options) *Monitor {
	return &Monitor{o: o, inspector: newInspector(o), meter: newUsageMeter(o), history: history.New(time.Now()),
		apps: make(map[string]*appState)}
}

// Run takes a step every five seconds, until ctx ends.
func (m *Monitor) Run(ctx context.Context) {
	var diagnoses sync.WaitGroup
	defer diagnoses.Wait()
	if m.o.Folder != "" {
		m.loadHistory()
		diagnoses.Go(func() { m.keepHistorySaved(ctx) })
	}
	select {
	case <-ctx.Done():
		return
	case <-time.After(tick.Until(history.Step)):
	}
	tick := time.NewTicker(history.Step)
	defer tick.Stop()
	for {
		m.meter.takeStep(m.listCauses())
		for name, v := range m.takeStep() {
			diagnoses.Go(func() { m.diagnose(ctx, name, v) })
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(rand.N(time.Second)): // at a fixed interval, each sample could meet the same moment of an app's timers
			m.inspector.sampleBackground()
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// takeStep records the last five seconds, and returns the verdicts that need a diagnosis.
func (m *Monitor) takeStep() map[string]slowness.Verdict {
	state, memory := m.o.Cluster.State(), make(map[string]uint64)
	counters := m.o.Plane.Counters.List(state)
	pids := make(map[string][]int)
	for _, s := range m.o.Plane.Supervisor.Status() {
		memory[s.App] += m.o.Sampler.Process(s.PID).Memory
		pids[s.App] = append(pids[s.App], s.PID)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.history.Advance(func(name string) bool {
		return state.Apps.Has(name) && (m.apps[name] == nil || m.apps[name].counter == counters[name])
	})
	maps.DeleteFunc(m.apps, func(name string, a *appState) bool { return a.counter != counters[name] })
	for name, bytes := range memory {
		m.history.AddMemory(name, bytes)
	}
	m.counters = counters
	m.advanceRoutes()
	suspects := make(map[string]slowness.Verdict)
	for name, counter := range counters {
		recent, a := counter.TakeRecent(), m.apps[name]
		if recent.Total()+recent.Overdue > 0 && !m.history.AddRequests(name, &recent, 0) {
			m.unkept += recent.Total()
		}
		steps := m.history.Last(name, slowness.Steps)
		if steps == nil {
			delete(m.apps, name)
			continue
		} else if a == nil {
			a = &appState{counter: counter}
			m.apps[name] = a
		}
		steps[0].Classes = recent.Classes // the history does not tell a response from a client that gave up
		wasSlow, wasFailing := a.detector.SlowSteps() > 0, a.failing != nil
		app := state.Apps.Named(name)
		a.noteWorkers(app, pids[name])
		v := a.judgeSpeed(steps)
		a.judgeFailures(steps, app.Stopped)
		if wasSlow != (a.detector.SlowSteps() > 0) || wasFailing != (a.failing != nil) {
			m.o.Changed()
		}
		if slow := uint64(v.Share * float64(recent.Total())); slow > 0 && a.detector.SlowSteps() > 0 {
			m.history.AddRequests(name, &stats.Requests{}, slow)
		}
		if v.Ongoing && (a.cause.Kind == "" || a.unchecked >= recheckSteps) && !a.diagnosing && m.diagnosing < maxInspections {
			suspects[name], a.diagnosing = v, true
			m.diagnosing++
		}
	}
	return suspects
}

func (a *appState) noteWorkers(app spec.App, pids []int) {
	if app.Web.Protocol == spec.ProtocolGRPC {
		a.detector.AllowEndlessCalls()
	}
	if !app.Web.HTTP() && slices.ContainsFunc(a.pids, func(pid int) bool { return !slices.Contains(pids, pid) }) {
		a.detector.ForgetHanging()
	}
	a.pids = pids
}

func (a *appState) judgeSpeed(steps []stats.Requests) slowness.Verdict {
	v := a.detector.Judge(steps, a.cause.Kind != "")
	known := steps[0].Known()
	if v.Ongoing || steps[0].Total() > 0 { // too few requests give no verdict, even if all are slow
		a.recovering = !v.Ongoing && 4*known.CountFrom(stats.BucketOf(a.verdict.Takes*2/5)) <= known.CountFrom(0)
	}
	switch {
	case v.Share > 0:
		a.verdict = v
		a.affected = max(a.affected+uint64(v.Share*float64(known.CountFrom(0))), v.Unanswered)
		a.unchecked++
	case a.detector.SlowSteps() == 0:
		a.affected, a.cause, a.candidate = 0, api.SlowCause{}, ""
	}
	return v
}

func sumOf(steps []stats.Requests) (all stats.Requests) {
	for i := range steps[:min(len(steps), shownSteps)] {
		all.Add(&steps[i])
	}
	return all
}

// failedSteps has a bit for each of the last steps with a failure; the lowest is the newest.
func failedSteps(steps []stats.Requests) (set uint8) {
	for i := range steps[:min(len(steps), shownSteps)] {
		if steps[i].Failed() > 0 {
			set |= 1 << i
		}
	}
	return set
}

// isLasting is false for a burst, as of a release that was refused at once, and for failures that have ceased 15 s ago.
func isLasting(failedSteps uint8) bool {
	return bits.OnesCount8(failedSteps) >= 3 && failedSteps&0b111 != 0
}

// whileRunning leaves out the steps in which the app was stopped: its 503 was wanted then.
func (a *appState) whileRunning(steps []stats.Requests) []stats.Requests {
	if a.sinceStop == nil {
		return steps
	}
	return steps[:min(len(steps), *a.sinceStop)]
}

func (a *appState) judgeFailures(steps []stats.Requests, stopped bool) {
	if stopped {
		a.sinceStop = new(0)
	} else if a.sinceStop != nil {
		*a.sinceStop++
	}
	steps = a.whileRunning(steps)
	a.causes = slices.Insert(a.causes[:min(len(a.causes), len(steps), shownSteps)], 0, a.counter.Totals().Causes)
	all, strictness := sumOf(steps), 1.0
	if a.failing != nil {
		strictness = 0.5
	}
	failed := float64(all.Failed())
	share := failed / float64(max(all.Total(), 1))
	switch {
	case failed < minFailures*strictness || share < failingShare*strictness || !isLasting(failedSteps(steps)):
		a.failing = nil
		return
	case a.failing == nil:
		a.failing = &api.Failures{Episode: api.Episode{Age: 3 * history.Step, Affected: all.Failed()}}
	default:
		a.failing.Age, a.failing.Affected = a.failing.Age+history.Step, a.failing.Affected+steps[0].Failed()
	}
	a.failing.Share, a.failing.Cause = share, ""
	for cause, count := range a.causes[0] {
		if dataplane.IsServerError(cause) && count-a.causes[len(a.causes)-1][cause] > all.Failed()/2 {
			a.failing.Cause = cause
		}
	}
}

// diagnose asks some of the app's servers what its workers do.
func (m *Monitor) diagnose(ctx context.Context, name string, v slowness.Verdict) {
	var evidence []api.Evidence
	if v.NeedsEvidence() {
		ctx, cancel := context.WithTimeout(ctx, inspectTime+2*cluster.PeerTimeout)
		defer cancel()
		request := api.InspectRequest{App: name, MaxWait: v.Longest * 3 / 2}
		for _, a := range cluster.Ask(ctx, m.o.Cluster, m.chooseServers(m.o.Cluster.State().Apps.Named(name)),
			func(ctx context.Context) (api.Evidence, error) {
				return m.inspector.inspect(ctx, api.Request{}, request)
			},
			func(ctx context.Context, peer *api.Client) (api.Evidence, error) {
				return api.Ask(ctx, peer, api.OpInspect, request)
			}) {
			if a.Err == nil {
				evidence = append(evidence, a.Value)
			}
		}
	}
	cause := slowness.Diagnose(v, evidence)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.diagnosing--
	if a := m.apps[name]; a != nil {
		a.diagnosing = false
		a.takeCause(cause)
	}
}

// takeCause wants to see busy neighbours twice: any machine has them for a moment.
func (a *appState) takeCause(found api.SlowCause) {
	if found.Kind != "" && (found.Kind != api.CauseNeighbours || a.candidate == found.Kind) {
		a.cause, a.unchecked, a.doubts = found, 0, 0
	} else if a.doubts++; a.doubts >= maxDoubts {
		a.cause = api.SlowCause{}
	}
	a.candidate = found.Kind
}

// chooseServers returns some other servers that have workers of an app. Most requests stay on the server that they reach.
func (m *Monitor) chooseServers(app spec.App) []mesh.Member {
	others := slices.DeleteFunc(m.o.Cluster.Others(), func(peer mesh.Member) bool {
		return len(app.Placed) > 0 && app.Placed[peer.Name] == 0 || !cluster.MayRun(app, peer)
	})
	rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	return others[:min(len(others), inspected-1)]
}

// Traffic returns the last requests of the apps in a scope.
func (m *Monitor) Traffic(scope api.Scope) map[string]api.LocalTraffic {
	m.mu.Lock()
	defer m.mu.Unlock()
	out := make(map[string]api.LocalTraffic)
	for name, a := range m.apps {
		if !scope.Has(name) {
			continue
		}
		steps := m.history.Last(name, shownSteps)
		t := api.LocalTraffic{Recent: sumOf(steps), Seconds: float64(len(steps)) * history.Step.Seconds(),
			Causes: a.counter.Totals().Causes, Troubled: a.listTroubled(),
			FailedSteps: failedSteps(a.whileRunning(steps))}
		if n := a.detector.SlowSteps(); n > 0 {
			t.Slow = &api.Slowness{Episode: api.Episode{Age: time.Duration(n) * history.Step, Affected: a.affected, Share: a.verdict.Share},
				Takes: a.verdict.Takes, Usual: a.verdict.Usual, Cause: a.cause, Recovering: a.recovering}
		}
		if a.failing != nil {
			t.Failing = new(*a.failing)
		}
		out[name] = t
	}
	m.addWorkerOnlyApps(out, scope)
	return out
}

// Unkept is the number of requests that are in no history, because too many apps have had some.
func (m *Monitor) Unkept() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.unkept
}

// Routes are the operations that this package answers for operators.
func (m *Monitor) Routes() []api.Route {
	return []api.Route{api.OpHistory.By(m.gatherHistory), api.OpRoutes.By(m.gatherRoutes)}
}

// PeerRoutes are those for other servers.
func (m *Monitor) PeerRoutes() []api.Route {
	return []api.Route{api.OpLocalHistory.By(m.readHistory), api.OpInspect.By(m.inspector.inspect), api.OpLocalRoutes.By(m.readRoutes)}
}

func (m *Monitor) readHistory(_ context.Context, _ api.Request, q api.HistoryQuery) ([]api.LocalStep, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.history.Read(q), nil
}

func (m *Monitor) gatherHistory(ctx context.Context, r api.Request, q api.HistoryQuery) ([]api.Point, error) {
	ctx, cancel := context.WithTimeout(ctx, cluster.PeerTimeout)
	defer cancel()
	var servers [][]api.LocalStep
	for _, a := range cluster.Ask(ctx, m.o.Cluster, m.o.Cluster.Others(),
		func(ctx context.Context) ([]api.LocalStep, error) { return m.readHistory(ctx, r, q) },
		func(ctx context.Context, peer *api.Client) ([]api.LocalStep, error) {
			return api.Ask(ctx, peer, api.OpLocalHistory, q)
		}) {
		servers = append(servers, a.Value) // one that does not answer has none
	}
	return history.Merge(servers, q.Step, time.Now()), nil
}
