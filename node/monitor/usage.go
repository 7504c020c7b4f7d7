package monitor

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/api"
	"meshnode/node/host/cgroup"
	"meshnode/node/host/procfs"
	"meshnode/node/monitor/capacity"
	"meshnode/node/supervisor"
	"meshnode/store/spec"
)

const (
	// warmUpTime is for how long a worker's CPU time says more about its compiler than about the load.
	warmUpTime = 30 * time.Second
	// busyShare is the share of the time from which an event loop is occupied.
	busyShare = 0.85
)

// usageMeter records what this server uses of its cores.
type usageMeter struct {
	o Options

	// Only Run uses these.
	trees   procfs.Trees
	at      time.Time
	node    time.Duration
	workers map[int]time.Duration

	mu    sync.Mutex // guards usage, whose steps are never changed
	usage api.LocalUsage
}

func newUsageMeter(o Options) *usageMeter {
	return &usageMeter{o: o, usage: api.LocalUsage{Cores: min(cgroup.ExactCores("/"), float64(o.Cores))}}
}

// takeStep records the time since its last call. causes are those of the apps that are slow.
func (u *usageMeter) takeStep(causes map[string]string) {
	slots := slices.DeleteFunc(u.o.Plane.Supervisor.Status(), func(s supervisor.Status) bool { return s.PID <= 0 })
	var pids []int
	for _, s := range slots {
		pids = append(pids, s.PID)
	}
	now, node, workers := time.Now(), readOwnCPUTime(), u.trees.CPUTimes(pids)
	last, lastNode, lastWorkers := u.at, u.node, u.workers
	if u.at, u.node, u.workers = now, node, workers; last.IsZero() {
		return
	}
	inCores := func(d time.Duration) float64 { return max(d, 0).Seconds() / now.Sub(last).Seconds() }
	step, state := api.UsageStep{Node: inCores(node - lastNode), Restricted: make(map[string]api.Demand)}, u.o.Cluster.State()
	for _, s := range slots {
		before, known := lastWorkers[s.PID]
		if !known && s.StartedAt.Before(last) { // a successor that has just taken its slot
			before = workers[s.PID]
		}
		doubtful := now.Sub(s.StartedAt) < warmUpTime || causes[s.App] == api.CauseDependency || s.Busy.Ill != "" && !s.Busy.AllFail
		addWorker(&step, state.Apps.Named(s.App), inCores(workers[s.PID]-before), doubtful)
	}
	// A limit keeps all servers. That of an app which never runs on a new one must not.
	slots = slices.DeleteFunc(slots, func(s supervisor.Status) bool { return !spreads(state.Apps.Named(s.App)) })
	maps.DeleteFunc(causes, func(app, _ string) bool { return !spreads(state.Apps.Named(app)) })
	step.BusyApp, step.WaitingApp = cmp.Or(findBusyApp(slots), firstWith(causes, api.CauseQueue)), firstWith(causes, api.CauseDependency)
	cores := min(cgroup.ExactCores("/"), float64(u.o.Cores))
	if machine := float64(u.o.Sampler.Cores()); cores >= machine { // else other programs may use other cores
		step.Others = max(0, u.o.Sampler.Busy()*machine-step.Spread-step.Doubtful-step.Fixed-step.Node)
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	earlier := u.usage.Steps[:min(len(u.usage.Steps), capacity.Steps-1)]
	u.usage = api.LocalUsage{Cores: cores, Steps: append([]api.UsageStep{step}, earlier...)}
}

func addWorker(step *api.UsageStep, app spec.App, used float64, doubtful bool) {
	var d api.Demand
	switch {
	case !spreads(app):
		step.Fixed += used
		return
	case doubtful:
		d.Doubtful = used
	default:
		d.Spread = used
	}
	step.Spread, step.Doubtful = step.Spread+d.Spread, step.Doubtful+d.Doubtful
	if !app.Placement.IsZero() {
		rule := fmt.Sprint(app.Placement.Zone, app.Placement.Tags)
		sum := step.Restricted[rule]
		step.Restricted[rule] = api.Demand{Spread: sum.Spread + d.Spread, Doubtful: sum.Doubtful + d.Doubtful}
	}
}

// spreads reports whether a new server would take a share of an app's work.
func spreads(app spec.App) bool {
	return !app.NeedsPermanentServer() && len(app.Placement.Nodes) == 0 && !app.Job() && app.Step.IsZero()
}

// findBusyApp returns the first app whose event loops are all occupied.
func findBusyApp(slots []supervisor.Status) string {
	busy := make(map[string]bool)
	for _, s := range slots {
		others, seen := busy[s.App]
		busy[s.App] = (others || !seen) && s.Busy.Known && s.Busy.Share >= busyShare
	}
	return firstWith(busy, true)
}

func firstWith[V comparable](byApp map[string]V, want V) (first string) {
	for app, v := range byApp {
		if v == want && (first == "" || app < first) {
			first = app
		}
	}
	return first
}

func readOwnCPUTime() time.Duration {
	var r unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &r) // it fails only for wrong arguments
	return time.Duration(r.Utime.Nano() + r.Stime.Nano())
}

// Usage returns what this server has used of its cores.
func (m *Monitor) Usage() *api.LocalUsage {
	m.meter.mu.Lock()
	defer m.meter.mu.Unlock()
	return new(m.meter.usage)
}

// listCauses returns why apps are slow, where that is known.
func (m *Monitor) listCauses() map[string]string {
	m.mu.Lock()
	defer m.mu.Unlock()
	causes := make(map[string]string)
	for name, a := range m.apps {
		if a.cause.Kind != "" {
			causes[name] = a.cause.Kind
		}
	}
	return causes
}
