package slowness

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"meshnode/balancer/stats"
	"meshnode/node/portable/api"
)

const (
	// dominantShare is the share of the added latency at which a request phase (queue, worker or client) counts as the cause.
	dominantShare = 0.6
	// minCauseShare is the share of the extra in-flight requests that a cause must account for.
	minCauseShare  = 0.4
	minWaitSamples = 4
)

// addedLatency returns the extra seconds per average request. It uses medians, because a few long polls would dominate a mean.
func (v Verdict) addedLatency() float64 { return v.Share * (v.SlowP50 - v.Usual).Seconds() }

// NeedsEvidence reports whether the workers must be inspected to find the cause. v.Now and v.Base are the current and usual phase times.
func (v Verdict) NeedsEvidence() bool {
	return !v.isClientBound() && (!v.isQueueBound() || v.Now.Worker >= 2.5*v.Base.Worker)
}

// isClientBound also checks the other phases, because one long download can dominate the mean client time.
func (v Verdict) isClientBound() bool {
	return v.Now.Client-v.Base.Client >= dominantShare*v.addedLatency() &&
		v.Now.Worker+v.Now.Queue-v.Base.Worker-v.Base.Queue < (1-dominantShare)*v.addedLatency()
}

func (v Verdict) isQueueBound() bool {
	return v.Now.Queue-v.Base.Queue >= dominantShare*v.addedLatency()
}

// Diagnose returns the cause of a slowdown, or the zero value if unknown. Queueing is blamed only if no cause is found in the workers.
func Diagnose(v Verdict, servers []api.Evidence) api.SlowCause {
	if v.isClientBound() {
		return api.SlowCause{Kind: api.CauseClients}
	}
	var cause api.SlowCause
	if v.NeedsEvidence() {
		cause = diagnoseWorkers(v, servers)
	}
	if cause.Kind == "" && v.isQueueBound() {
		cause.Kind = api.CauseQueue
	}
	return cause
}

// diagnoseWorkers chooses between a slow dependency, other programs taking the CPU (CauseNeighbours) and the app's own CPU use. Served is
// in requests per second, CPU and CPUWait are in cores, and Others is the share of a server's CPU that other programs use.
func diagnoseWorkers(v Verdict, servers []api.Evidence) api.SlowCause {
	var all, starved api.Evidence
	for _, e := range servers {
		all.Workers, all.Served, all.CPU, all.CPUWait = all.Workers+e.Workers, all.Served+e.Served, all.CPU+e.CPU, all.CPUWait+e.CPUWait
		if e.Others >= 0.5 && e.CPUWait > starved.CPUWait {
			starved = e
		}
	}
	if v.SlowP50 > stats.OverdueTime { // hung requests are missing from Served
		all.Served = max(all.Served, v.Rate)
	}
	inWorker := v.addedLatency()
	if v.isQueueBound() {
		inWorker = v.Now.Worker - v.Base.Worker
	}
	// Little's law gives the number of extra in-flight requests. A worker may process just one of them while the rest wait.
	pending := max(all.Served*inWorker, 0.05)
	active := min(pending, float64(all.Workers))
	cpuDemand, wait := all.CPU+all.CPUWait, findDependency(servers)
	waiting := wait.Now - wait.Before
	cpuBound := cpuDemand >= minCauseShare*active && all.CPU > 0
	ioBound := waiting >= minCauseShare*pending || (waiting >= minCauseShare*active && wait.Delay >= 2*v.Usual)
	cpuGrew := all.CPU >= 2*v.Usual.Seconds()*all.Served // CPU time per request is at least twice the usual latency
	switch {
	case all.Workers == 0:
	case ioBound &&
		(!cpuBound || waiting >= 2*cpuDemand || wait.Delay.Seconds() >= dominantShare*(v.SlowP50-v.Usual).Seconds()):
		return api.SlowCause{Kind: api.CauseDependency, Address: wait.Address, Service: wait.Service, Delay: wait.Delay}
	case !cpuBound || cpuDemand < 2*waiting:
	case !cpuGrew && starved.Node != "" && all.CPUWait >= all.CPU:
		return api.SlowCause{Kind: api.CauseNeighbours, Node: starved.Node}
	case cpuGrew || all.CPU >= minCauseShare*active:
		return api.SlowCause{Kind: api.CauseCPU}
	}
	return api.SlowCause{}
}

// findDependency returns the address whose waiting connections have at least doubled (Before to Now), by twice as many as for any other.
func findDependency(servers []api.Evidence) api.Wait {
	byAddress := make(map[string]api.Wait)
	for _, e := range servers {
		for _, w := range e.Waits {
			sum := byAddress[w.Address]
			w.Delay = (w.Delay*time.Duration(w.Seen) + sum.Delay*time.Duration(sum.Seen)) / time.Duration(max(w.Seen+sum.Seen, 1))
			w.Seen, w.Now, w.Before = w.Seen+sum.Seen, w.Now+sum.Now, w.Before+sum.Before
			byAddress[w.Address] = w
		}
	}
	waits := slices.DeleteFunc(slices.Collect(maps.Values(byAddress)),
		func(w api.Wait) bool { return w.Seen < minWaitSamples || w.Now < 2*w.Before })
	slices.SortFunc(waits, func(a, b api.Wait) int { return cmp.Compare(b.Now-b.Before, a.Now-a.Before) })
	if len(waits) == 0 || (len(waits) > 1 && waits[0].Now-waits[0].Before < 2*(waits[1].Now-waits[1].Before)) {
		return api.Wait{}
	}
	return waits[0]
}
