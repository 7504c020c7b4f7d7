package slowness

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"meshnode/balancer/stats"
	"meshnode/node/api"
)

const (
	// mostly is the share of the added time that makes a phase the cause.
	mostly = 0.6
	// enough is the share of the requests in progress that a cause must keep busy.
	enough = 0.4
	// minSeen is how often a connection must have been seen waiting.
	minSeen = 4
)

// added is how much longer an average request takes, in seconds. Means would not do: a few long polls decide them.
func (v Verdict) added() float64 { return v.Share * (v.Takes - v.Usual).Seconds() }

// NeedsEvidence reports whether the workers have to be watched to find the cause.
func (v Verdict) NeedsEvidence() bool {
	return !v.waitsForClients() && (!v.queues() || v.Now.Worker >= 2.5*v.Was.Worker)
}

// waitsForClients also looks at the other phases, because one long download decides the clients' mean.
func (v Verdict) waitsForClients() bool {
	return v.Now.Client-v.Was.Client >= mostly*v.added() && v.Now.Worker+v.Now.Queue-v.Was.Worker-v.Was.Queue < (1-mostly)*v.added()
}

func (v Verdict) queues() bool { return v.Now.Queue-v.Was.Queue >= mostly*v.added() }

// Diagnose names the cause of a verdict, or none. A queue is the cause only if nothing has made the workers slower.
func Diagnose(v Verdict, servers []api.Evidence) api.SlowCause {
	if v.waitsForClients() {
		return api.SlowCause{Kind: api.CauseClients}
	}
	var cause api.SlowCause
	if v.NeedsEvidence() {
		cause = diagnoseWorkers(v, servers)
	}
	if cause.Kind == "" && v.queues() {
		cause.Kind = api.CauseQueue
	}
	return cause
}

func diagnoseWorkers(v Verdict, servers []api.Evidence) api.SlowCause {
	var all, starved api.Evidence
	for _, e := range servers {
		all.Workers, all.Served, all.CPU, all.CPUWait = all.Workers+e.Workers, all.Served+e.Served, all.CPU+e.CPU, all.CPUWait+e.CPUWait
		if e.Others >= 0.5 && e.CPUWait > starved.CPUWait {
			starved = e
		}
	}
	if v.Takes > stats.OverdueTime { // requests that hang are not served
		all.Served = max(all.Served, v.Rate)
	}
	inWorker := v.added()
	if v.queues() {
		inWorker = v.Now.Worker - v.Was.Worker
	}
	// Little's law: so many more requests are in the workers at any time. A worker may work on one, and hold the others back.
	pending := max(all.Served*inWorker, 0.05)
	active := min(pending, float64(all.Workers))
	wantsCPU, wait := all.CPU+all.CPUWait, findDependency(servers)
	waiting := wait.Now - wait.Before
	computes := wantsCPU >= enough*active && all.CPU > 0
	depends := waiting >= enough*pending || waiting >= enough*active && wait.Delay >= 2*v.Usual
	computesMore := all.CPU >= 2*v.Usual.Seconds()*all.Served // each request uses more CPU time than all of it has taken before
	switch {
	case all.Workers == 0:
	case depends && (!computes || waiting >= 2*wantsCPU || wait.Delay.Seconds() >= mostly*(v.Takes-v.Usual).Seconds()):
		return api.SlowCause{Kind: api.CauseDependency, Address: wait.Address, Service: wait.Service, Delay: wait.Delay}
	case !computes || wantsCPU < 2*waiting:
	case !computesMore && starved.Node != "" && all.CPUWait >= all.CPU:
		return api.SlowCause{Kind: api.CauseNeighbours, Node: starved.Node}
	case computesMore || all.CPU >= enough*active:
		return api.SlowCause{Kind: api.CauseCPU}
	}
	return api.SlowCause{}
}

// findDependency returns the one address at which clearly more connections wait than before, and than at any other.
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
		func(w api.Wait) bool { return w.Seen < minSeen || w.Now < 2*w.Before })
	slices.SortFunc(waits, func(a, b api.Wait) int { return cmp.Compare(b.Now-b.Before, a.Now-a.Before) })
	if len(waits) == 0 || len(waits) > 1 && waits[0].Now-waits[0].Before < 2*(waits[1].Now-waits[1].Before) {
		return api.Wait{}
	}
	return waits[0]
}
