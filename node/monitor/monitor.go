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
	"meshnode/node/cluster"
	"meshnode/node/host/load"
	"meshnode/node/monitor/history"
	"meshnode/node/monitor/slowness"
	"meshnode/node/portable/api"
	"meshnode/node/traffic/dataplane"
	"meshnode/store/spec"
	"meshnode/store/tick"
)

const (
	// windowSteps is the number of steps (5-second sampling intervals) that the status command covers.
	windowSteps = 6
	// An app is failing at this count and share of 5xx responses in the window. It recovers when either drops below half.
	minFailures, failingShare = 6, 0.05
	// A cause of slowness is rechecked after recheckSteps, and dropped after maxUnconfirmed diagnoses fail to confirm it. Up to two can
	// fail just because the slowdown is ending.
	recheckSteps, maxUnconfirmed = 3, 3
	// The number of servers inspected per diagnosis, and of apps diagnosed at a time.
	maxInspectedServers, maxInspectedApps = 3, 4
)

// Options configures a Monitor.
type Options struct {
	Cluster *cluster.View
	Plane   *dataplane.Plane
	Sampler *load.Sampler
	Cores   int    // CPU cores available to workers
	Folder  string // the data folder; if empty, the history is not saved
	// OnChange is called when an app starts or stops being slow or failing. It must not block.
	OnChange func()
}

// Monitor records this server's request statistics and detects slow and failing apps.
type Monitor struct {
	opts      Options
	inspector *inspector
	meter     *usageMeter

	mu       sync.Mutex // guards all below
	history  *history.History
	apps     map[string]*appState
	counters map[string]*stats.Counter
	// earlierRoutes has what former runs of the node have counted, by App.Created.
	earlierRoutes map[uint64][]stats.Window
	steps         int    // recorded since the start
	diagnosing    int    // diagnoses in progress
	unrecorded    uint64 // requests left out of the history
}

type appState struct {
	counter  *stats.Counter
	detector slowness.Detector
	verdict  slowness.Verdict // the latest verdict that found slow requests
	affected uint64           // slow requests in the current slowdown
	pids     []int            // worker PIDs at the last step

	recovering bool // the last step with requests was fine

	cause                       api.SlowCause
	candidate                   string // kind of cause found by the last diagnosis
	sinceConfirmed, unconfirmed int    // slow steps and diagnoses since cause was last confirmed
	diagnosing                  bool

	failing     *api.Failures
	errorTotals []map[string]uint64 // errors by cause after each recent step, newest first
	sinceStop   *int                // steps since the app was last stopped; nil if never
}

// New returns a Monitor. Call Run to start it.
func New(opts Options) *Monitor {
	return &Monitor{opts: opts, inspector: newInspector(opts), meter: newUsageMeter(opts), history: history.New(time.Now()),
		apps: make(map[string]*appState), earlierRoutes: make(map[uint64][]stats.Window)}
}

// Run records a step every five seconds until ctx is done.
func (m *Monitor) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	if m.opts.Folder != "" {
		m.loadHistory()
		wg.Go(func() { m.saveHistoryLoop(ctx) })
	}
	select {
	case <-ctx.Done():
		return
	case <-time.After(tick.Until(history.Step)):
	}
	tick := time.NewTicker(history.Step)
	defer tick.Stop()
	for {
		m.meter.recordStep(m.listSlowCauses())
		for name, v := range m.recordStep() {
			wg.Go(func() { m.diagnoseApp(ctx, name, v) })
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(rand.N(time.Second)): // jitter, to avoid synchronizing with an app's timers
			m.inspector.sampleBaseline()
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// recordStep records the last five seconds, and returns the verdicts that need a diagnosis.
func (m *Monitor) recordStep() map[string]slowness.Verdict {
	state, memory := m.opts.Cluster.State(), make(map[string]uint64)
	counters := m.opts.Plane.Counters.List(state)
	pids := make(map[string][]int)
	for _, s := range m.opts.Plane.Supervisor.Status() {
		if !state.Apps.Get(s.App).HasPlaceholder() {
			memory[s.App] += m.opts.Sampler.Process(s.ServingPID).Memory
		}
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
			m.unrecorded += recent.Total()
		}
		steps := m.history.Last(name, slowness.MaxSteps)
		if steps == nil {
			delete(m.apps, name)
			continue
		} else if a == nil {
			a = &appState{counter: counter}
			m.apps[name] = a
		}
		steps[0].Classes = recent.Classes // the history merges status classes, which hides clients that gave up
		wasSlow, wasFailing := a.detector.SlowSteps() > 0, a.failing != nil
		app := state.Apps.Get(name)
		a.trackWorkers(app, pids[name])
		v := a.checkLatency(steps)
		a.checkFailures(steps, app.Stopped)
		if wasSlow != (a.detector.SlowSteps() > 0) || wasFailing != (a.failing != nil) {
			m.opts.OnChange()
		}
		if slow := uint64(v.Share * float64(recent.Total())); slow > 0 && a.detector.SlowSteps() > 0 {
			m.history.AddRequests(name, &stats.Requests{}, slow)
		}
		if v.Ongoing &&
			(a.cause.Kind == "" || a.sinceConfirmed >= recheckSteps) &&
			!a.diagnosing &&
			m.diagnosing < maxInspectedApps {
			suspects[name], a.diagnosing = v, true
			m.diagnosing++
		}
	}
	return suspects
}

// trackWorkers forgets hung requests when a worker exits, if the workers count requests themselves because the node does not parse HTTP.
func (a *appState) trackWorkers(app spec.App, pids []int) {
	if app.Web.Protocol == spec.ProtocolGRPC {
		a.detector.AllowEndlessCalls()
	}
	if !app.Web.IsHTTP() && slices.ContainsFunc(a.pids, func(pid int) bool { return !slices.Contains(pids, pid) }) {
		a.detector.ForgetHanging()
	}
	a.pids = pids
}

func (a *appState) checkLatency(steps []stats.Requests) slowness.Verdict {
	v := a.detector.Evaluate(steps, a.cause.Kind != "")
	durations := steps[0].WithOverdue()
	if v.Ongoing || steps[0].Total() > 0 { // too few requests give no verdict, even if all are slow
		// Recovering means that at most a quarter of the requests are still slow, taking 2/5 of the slow median or more.
		a.recovering = !v.Ongoing && 4*durations.CountFrom(stats.BucketOf(a.verdict.SlowP50*2/5)) <= durations.CountFrom(0)
	}
	switch {
	case v.Share > 0:
		a.verdict = v
		a.affected = max(a.affected+uint64(v.Share*float64(durations.CountFrom(0))), v.Unanswered)
		a.sinceConfirmed++
	case a.detector.SlowSteps() == 0:
		a.affected, a.cause, a.candidate = 0, api.SlowCause{}, ""
	}
	return v
}

func sumWindow(steps []stats.Requests) (all stats.Requests) {
	for i := range steps[:min(len(steps), windowSteps)] {
		all.Add(&steps[i])
	}
	return all
}

// failureMask has a bit set for each step of the window that had a failure. Bit 0 is the newest.
func failureMask(steps []stats.Requests) (mask uint8) {
	for i := range steps[:min(len(steps), windowSteps)] {
		if steps[i].Failed() > 0 {
			mask |= 1 << i
		}
	}
	return mask
}

// isSustained requires failures in three steps, one of them in the last 15 s. This ignores bursts, as from a quickly rejected release.
func isSustained(mask uint8) bool {
	return bits.OnesCount8(mask) >= 3 && mask&0b111 != 0
}

// trimStoppedSteps keeps only the steps since the app was last stopped, because a stopped app's 503s are intended.
func (a *appState) trimStoppedSteps(steps []stats.Requests) []stats.Requests {
	if a.sinceStop == nil {
		return steps
	}
	return steps[:min(len(steps), *a.sinceStop)]
}

func (a *appState) checkFailures(steps []stats.Requests, stopped bool) {
	if stopped {
		a.sinceStop = new(0)
	} else if a.sinceStop != nil {
		*a.sinceStop++
	}
	steps = a.trimStoppedSteps(steps)
	a.errorTotals = slices.Insert(a.errorTotals[:min(len(a.errorTotals), len(steps), windowSteps)], 0, a.counter.Totals().Causes)
	all, hysteresis := sumWindow(steps), 1.0
	if a.failing != nil {
		hysteresis = 0.5
	}
	failed := float64(all.Failed())
	share := failed / float64(max(all.Total(), 1))
	switch {
	case failed < minFailures*hysteresis || share < failingShare*hysteresis || !isSustained(failureMask(steps)):
		a.failing = nil
		return
	case a.failing == nil:
		a.failing = &api.Failures{Episode: api.Episode{Age: 3 * history.Step, Affected: all.Failed()}}
	default:
		a.failing.Age, a.failing.Affected = a.failing.Age+history.Step, a.failing.Affected+steps[0].Failed()
	}
	a.failing.Share, a.failing.Cause = share, ""
	for cause, count := range a.errorTotals[0] {
		if dataplane.IsServerError(cause) && count-a.errorTotals[len(a.errorTotals)-1][cause] > all.Failed()/2 {
			a.failing.Cause = cause
		}
	}
}

func (m *Monitor) diagnoseApp(ctx context.Context, name string, v slowness.Verdict) {
	var evidence []api.Evidence
	if v.NeedsEvidence() {
		ctx, cancel := context.WithTimeout(ctx, inspectDuration+2*m.opts.Cluster.PeerTimeout())
		defer cancel()
		request := api.InspectRequest{App: name, MaxWait: v.Longest * 3 / 2}
		for _, a := range cluster.FanOut(ctx, m.opts.Cluster, m.chooseServers(m.opts.Cluster.State().Apps.Get(name)),
			func(ctx context.Context) (api.Evidence, error) {
				return m.inspector.inspectApp(ctx, api.Request{}, request)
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
		a.updateCause(cause)
	}
}

// updateCause blames other programs (CauseNeighbours) only after two such diagnoses in a row, because any machine has brief spikes.
func (a *appState) updateCause(found api.SlowCause) {
	if found.Kind != "" && (found.Kind != api.CauseNeighbours || a.candidate == found.Kind) {
		a.cause, a.sinceConfirmed, a.unconfirmed = found, 0, 0
	} else if a.unconfirmed++; a.unconfirmed >= maxUnconfirmed {
		a.cause = api.SlowCause{}
	}
	a.candidate = found.Kind
}

// chooseServers picks a few random peers that may run the app. Most requests stay on the server that receives them.
func (m *Monitor) chooseServers(app spec.App) []mesh.Member {
	others := slices.DeleteFunc(m.opts.Cluster.LivePeers(), func(peer mesh.Member) bool {
		return (len(app.Placed) > 0 && app.Placed[peer.Name] == 0) || !cluster.CanRun(app, peer)
	})
	rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	return others[:min(len(others), maxInspectedServers-1)]
}

// Traffic returns recent request statistics for the apps in scope.
func (m *Monitor) Traffic(scope api.Scope) map[string]api.LocalTraffic {
	m.mu.Lock()
	defer m.mu.Unlock()
	out := make(map[string]api.LocalTraffic)
	for name, a := range m.apps {
		if !scope.Has(name) {
			continue
		}
		steps := m.history.Last(name, windowSteps)
		t := api.LocalTraffic{Recent: sumWindow(steps), Seconds: float64(len(steps)) * history.Step.Seconds(),
			Causes: a.counter.Totals().Causes, Troubled: a.listTroubled(),
			FailedSteps: failureMask(a.trimStoppedSteps(steps))}
		if n := a.detector.SlowSteps(); n > 0 {
			t.Slow = &api.Slowness{Episode: api.Episode{Age: time.Duration(n) * history.Step, Affected: a.affected, Share: a.verdict.Share},
				Median: a.verdict.SlowP50, Usual: a.verdict.Usual, Cause: a.cause, Recovering: a.recovering}
		}
		if a.failing != nil {
			t.Failing = new(*a.failing)
		}
		out[name] = t
	}
	m.addWorkerOnlyApps(out, scope)
	return out
}

// Unrecorded returns the number of requests left out of the history because too many apps had traffic.
func (m *Monitor) Unrecorded() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.unrecorded
}

// Routes returns the API routes for operators.
func (m *Monitor) Routes() []api.Route {
	return []api.Route{api.OpHistory.Handle(m.gatherHistory), api.OpRoutes.Handle(m.gatherRoutes)}
}

// PeerRoutes returns the API routes for peers.
func (m *Monitor) PeerRoutes() []api.Route {
	return []api.Route{api.OpLocalHistory.Handle(m.readHistory), api.OpInspect.Handle(m.inspector.inspectApp),
		api.OpLocalRoutes.Handle(m.readRoutes)}
}

func (m *Monitor) readHistory(_ context.Context, _ api.Request, q api.HistoryQuery) ([]api.LocalStep, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.history.Read(q), nil
}

func (m *Monitor) gatherHistory(ctx context.Context, r api.Request, q api.HistoryQuery) ([]api.Point, error) {
	ctx, cancel := context.WithTimeout(ctx, m.opts.Cluster.PeerTimeout())
	defer cancel()
	var servers [][]api.LocalStep
	for _, a := range cluster.FanOut(ctx, m.opts.Cluster, m.opts.Cluster.LivePeers(),
		func(ctx context.Context) ([]api.LocalStep, error) { return m.readHistory(ctx, r, q) },
		func(ctx context.Context, peer *api.Client) ([]api.LocalStep, error) {
			return api.Ask(ctx, peer, api.OpLocalHistory, q)
		}) {
		servers = append(servers, a.Value) // nil if the peer did not respond
	}
	return history.Merge(servers, q.Step, time.Now()), nil
}
