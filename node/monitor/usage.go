package monitor

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/host/processes/cgroup"
	"meshnode/node/host/processes/procfs"
	"meshnode/node/monitor/capacity"
	"meshnode/node/portable/api"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

const (
	// warmUpTime is how long a new worker's CPU time reflects compilation more than load.
	warmUpTime          = 30 * time.Second
	busyLoopUtilization = 0.85
)

// usageMeter records this server's CPU usage for package capacity, in steps of five seconds. A step splits the used cores into Spread (work
// that a new server would share), Doubtful, Fixed (cannot move), Node (meshnode itself) and Others (other programs).
type usageMeter struct {
	opts Options

	// Only the goroutine of Monitor.Run uses these.
	cpu       procfs.CPUMeter
	sampledAt time.Time
	nodeCPU   time.Duration
	workerCPU map[int]time.Duration // by PID

	mu    sync.Mutex // guards usage; recorded steps are immutable
	usage api.LocalUsage
}

func newUsageMeter(opts Options) *usageMeter {
	return &usageMeter{opts: opts, usage: api.LocalUsage{Cores: min(cgroup.ExactCores("/"), float64(opts.Cores))}}
}

// recordStep records the CPU usage since the previous call. causes maps each slow app to the cause of its slowness.
func (u *usageMeter) recordStep(causes map[string]string) {
	statuses := slices.DeleteFunc(u.opts.Plane.Supervisor.Status(), func(s supervisor.Status) bool { return s.PID <= 0 })
	var pids []int
	for _, s := range statuses {
		pids = append(pids, s.PID)
	}
	now, node, workers := time.Now(), readOwnCPUTime(), u.cpu.CPUTimes(pids)
	last, lastNode, lastWorkers := u.sampledAt, u.nodeCPU, u.workerCPU
	if u.sampledAt, u.nodeCPU, u.workerCPU = now, node, workers; last.IsZero() {
		return
	}
	inCores := func(d time.Duration) float64 { return max(d, 0).Seconds() / now.Sub(last).Seconds() }
	step, state := api.UsageStep{Node: inCores(node - lastNode), Restricted: make(map[string]api.Demand)}, u.opts.Cluster.State()
	for _, s := range statuses {
		before, known := lastWorkers[s.PID]
		if !known && s.StartedAt.Before(last) { // a replacement worker that started earlier and has just taken over
			before = workers[s.PID]
		}
		// The CPU time of a warming, blocked or unhealthy (Ill) worker is doubtful: it keeps existing servers but justifies no new ones.
		doubtful := now.Sub(s.StartedAt) < warmUpTime ||
			causes[s.App] == api.CauseDependency ||
			(s.Busy.Ill != "" && !s.Busy.AllFail)
		addWorker(&step, state.Apps.Get(s.App), inCores(workers[s.PID]-before), doubtful)
	}
	// A busy or waiting app prevents scaling down, so ignore apps that would never run on a new server.
	statuses = slices.DeleteFunc(statuses, func(s supervisor.Status) bool { return !canScaleOut(state.Apps.Get(s.App)) })
	maps.DeleteFunc(causes, func(app, _ string) bool { return !canScaleOut(state.Apps.Get(app)) })
	step.BusyApp, step.WaitingApp = cmp.Or(findBusyApp(statuses), findApp(causes, api.CauseQueue)), findApp(causes, api.CauseDependency)
	cores := min(cgroup.ExactCores("/"), float64(u.opts.Cores))
	if machine := float64(u.opts.Sampler.Cores()); cores >= machine { // otherwise other programs may be on other cores
		step.Others = max(0, u.opts.Sampler.Busy()*machine-step.Spread-step.Doubtful-step.Fixed-step.Node)
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	earlier := u.usage.Steps[:min(len(u.usage.Steps), capacity.Steps-1)]
	u.usage = api.LocalUsage{Cores: cores, Steps: append([]api.UsageStep{step}, earlier...)}
}

func addWorker(step *api.UsageStep, app spec.App, used float64, doubtful bool) {
	var d api.Demand
	switch {
	case !canScaleOut(app):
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

// canScaleOut reports whether a new server would share an app's work. Jobs and one-off deploy steps (app.Step) do not scale.
func canScaleOut(app spec.App) bool {
	return !app.NeedsPermanentServer() &&
		len(app.Placement.Nodes) == 0 &&
		!app.Job() &&
		app.Step.IsZero()
}

func findBusyApp(statuses []supervisor.Status) string {
	busy := make(map[string]bool)
	for _, s := range statuses {
		allBusy, seen := busy[s.App]
		busy[s.App] = (allBusy || !seen) &&
			s.Busy.Known &&
			s.Busy.Share >= busyLoopUtilization
	}
	return findApp(busy, true)
}

func findApp[V comparable](byApp map[string]V, want V) (first string) {
	for app, v := range byApp {
		if v == want && (first == "" || app < first) {
			first = app
		}
	}
	return first
}

func readOwnCPUTime() time.Duration {
	var r unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &r) // fails only for invalid arguments
	return time.Duration(r.Utime.Nano() + r.Stime.Nano())
}

// Usage returns this server's recent CPU usage.
func (m *Monitor) Usage() *api.LocalUsage {
	m.meter.mu.Lock()
	defer m.meter.mu.Unlock()
	return new(m.meter.usage)
}

func (m *Monitor) listSlowCauses() map[string]string {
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
