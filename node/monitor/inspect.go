package monitor

import (
	"context"
	"maps"
	"runtime"
	"sync"
	"time"

	"meshnode/balancer/proxy/sockdiag"
	"meshnode/node/api"
	"meshnode/node/host/procfs"
)

const (
	// inspectTime is how long the workers are watched, and sampleEvery how often their connections are listed meanwhile.
	inspectTime = 2 * time.Second
	sampleEvery = 47 * time.Millisecond // no round number, which could fall in step with an app's timers
	// reuseTime is for how long one inspection answers all servers that ask.
	reuseTime = 4 * time.Second
)

// inspector watches the workers of this server.
type inspector struct {
	o Options

	mu         sync.Mutex // guards all below
	open       map[string]*inspection
	background background
}

type inspection struct {
	begun    time.Time
	done     chan struct{}
	evidence api.Evidence
}

func newInspector(o Options) *inspector { return &inspector{o: o, open: make(map[string]*inspection)} }

func (in *inspector) inspect(ctx context.Context, _ api.Request, q api.InspectRequest) (api.Evidence, error) {
	in.mu.Lock()
	maps.DeleteFunc(in.open, func(_ string, i *inspection) bool { return time.Since(i.begun) > reuseTime })
	i, shared := in.open[q.App]
	if !shared && len(in.open) >= maxInspections+2 {
		in.mu.Unlock()
		return api.Evidence{}, api.Errorf(api.CodeUnavailable, "", "too many apps are being inspected")
	} else if !shared {
		i = &inspection{begun: time.Now(), done: make(chan struct{})}
		in.open[q.App] = i
		in.background.pause(i.begun)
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

func (in *inspector) watchWorkers(ctx context.Context, q api.InspectRequest) api.Evidence {
	var leaders, pids []int
	for _, s := range in.o.Plane.Supervisor.StatusOf(q.App) {
		if s.PID > 0 {
			leaders = append(leaders, s.PID)
		}
	}
	app, exists := in.o.Cluster.State().Apps.Lookup(q.App)
	if len(leaders) == 0 || !exists {
		return api.Evidence{}
	}
	for _, group := range procfs.ListGroups(leaders) {
		pids = append(pids, group...)
	}
	counter, begun := in.o.Plane.Counters.Of(app), time.Now()
	served, before := counter.Totals().Served, readScheduling(pids)
	waits, others := watchConnections(ctx, pids, q.MaxWait)
	seconds := time.Since(begun).Seconds()
	e := api.Evidence{Node: in.o.Cluster.Node, Workers: len(leaders), Served: float64(counter.Totals().Served-served) / seconds}
	for thread, now := range readScheduling(pids) {
		if was, ok := before[thread]; ok {
			e.CPU += (now.Ran - was.Ran).Seconds() / seconds
			e.CPUWait += (now.Waited - was.Waited).Seconds() / seconds
		}
	}
	e.Others = in.o.Sampler.Busy() - e.CPU/float64(runtime.NumCPU())
	listeners := in.o.Plane.Listeners()
	in.mu.Lock()
	defer in.mu.Unlock()
	for address, w := range waits {
		w.Address, w.Service = address.String(), findService(listeners, address)
		w.Before = max(in.background.mean(address, q.MaxWait)-others[address], 0) // the background is that of all programs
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

// sampleBackground notes who waits while all is well, if the server has had traffic since the last time.
func (in *inspector) sampleBackground() {
	activity := in.o.Plane.Balancer.Counts().Taken
	for _, counter := range in.o.Plane.Counters.List(in.o.Cluster.State()) {
		activity += counter.Totals().Served
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	b, begun := &in.background, time.Now()
	if activity == b.activity || begun.Before(b.next) || begun.Sub(b.pausedAt) < pauseTime {
		return
	}
	all, err := sockdiag.ListOutgoing()
	if err == nil {
		b.sample(all)
	}
	b.activity, b.next = activity, begun.Add(min(500*time.Since(begun), time.Minute)) // at most 0.2 % of a core
}
