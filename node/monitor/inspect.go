package monitor

import (
	"context"
	"maps"
	"runtime"
	"sync"
	"time"

	"meshnode/balancer/tcp/sockdiag"
	"meshnode/node/host/processes/procfs"
	"meshnode/node/portable/api"
)

const (
	inspectDuration = 2 * time.Second
	sampleInterval  = 47 * time.Millisecond // not a round number, to avoid synchronizing with an app's timers
	// inspectionTTL is how long requests from all servers share the result of one inspection.
	inspectionTTL = 4 * time.Second
)

// inspector briefly measures the CPU use and waiting connections of an app's local workers, as evidence of why the app is slow.
type inspector struct {
	opts Options

	mu       sync.Mutex // guards all below
	byApp    map[string]*inspection
	baseline waitBaseline // connections that wait even when no app is slow
}

type inspection struct {
	startedAt time.Time
	done      chan struct{}
	evidence  api.Evidence
}

func newInspector(opts Options) *inspector {
	return &inspector{opts: opts, byApp: make(map[string]*inspection)}
}

func (in *inspector) inspectApp(ctx context.Context, _ api.Request, q api.InspectRequest) (api.Evidence, error) {
	in.mu.Lock()
	maps.DeleteFunc(in.byApp, func(_ string, i *inspection) bool { return time.Since(i.startedAt) > inspectionTTL })
	i, shared := in.byApp[q.App]
	if !shared && len(in.byApp) >= maxInspectedApps+2 {
		in.mu.Unlock()
		return api.Evidence{}, api.Errorf(api.CodeUnavailable, "", "too many apps are being inspected")
	} else if !shared {
		i = &inspection{startedAt: time.Now(), done: make(chan struct{})}
		in.byApp[q.App] = i
		in.baseline.pauseSampling(i.startedAt)
	}
	in.mu.Unlock()
	if !shared {
		i.evidence = in.watchWorkers(ctx, q)
		close(i.done)
	}
	select {
	case <-i.done:
		return i.evidence, nil
	case <-ctx.Done():
		return api.Evidence{}, ctx.Err()
	}
}

// watchWorkers measures requests per second (Served), cores used and waited for, and the CPU share of other programs (Others).
func (in *inspector) watchWorkers(ctx context.Context, q api.InspectRequest) api.Evidence {
	var leaders, pids []int
	for _, s := range in.opts.Plane.Supervisor.StatusOf(q.App) {
		if s.PID > 0 {
			leaders = append(leaders, s.PID)
		}
	}
	app, exists := in.opts.Cluster.State().Apps.Lookup(q.App)
	if len(leaders) == 0 || !exists {
		return api.Evidence{}
	}
	for _, group := range procfs.ListGroups(leaders) {
		pids = append(pids, group...)
	}
	counter, start := in.opts.Plane.Counters.ForApp(app), time.Now()
	served, before := counter.Totals().Served, readScheduling(pids)
	waits, others := watchConnections(ctx, pids, q.MaxWait)
	seconds := time.Since(start).Seconds()
	e := api.Evidence{Node: in.opts.Cluster.Node, Workers: len(leaders), Served: float64(counter.Totals().Served-served) / seconds}
	for thread, cur := range readScheduling(pids) {
		if prev, ok := before[thread]; ok {
			e.CPU += (cur.Ran - prev.Ran).Seconds() / seconds
			e.CPUWait += (cur.Waited - prev.Waited).Seconds() / seconds
		}
	}
	e.Others = in.opts.Sampler.Busy() - e.CPU/float64(runtime.NumCPU())
	listeners := in.opts.Plane.Listeners()
	in.mu.Lock()
	defer in.mu.Unlock()
	for address, w := range waits {
		w.Address, w.Service = address.String(), findListeningApp(listeners, address)
		w.Before = max(in.baseline.meanWaiting(address, q.MaxWait)-others[address], 0) // the baseline includes other programs
		e.Waits = append(e.Waits, w)
	}
	return e
}

func readScheduling(pids []int) map[string]procfs.Scheduling {
	threads := make(map[string]procfs.Scheduling)
	for _, pid := range pids {
		procfs.ReadScheduling(pid, threads)
	}
	return threads
}

// sampleBaseline records which connections wait during normal operation, if the connection (Taken) or request (Served) counts have grown.
func (in *inspector) sampleBaseline() {
	activity := in.opts.Plane.Balancer.Counts().Taken
	for _, counter := range in.opts.Plane.Counters.List(in.opts.Cluster.State()) {
		activity += counter.Totals().Served
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	b, start := &in.baseline, time.Now()
	if activity == b.activity || start.Before(b.next) || start.Sub(b.pausedAt) < baselinePause {
		return
	}
	all, err := sockdiag.ListOutgoing()
	if err == nil {
		b.recordSample(all)
	}
	b.activity, b.next = activity, start.Add(min(500*time.Since(start), time.Minute)) // at most 0.2 % of a core
}
