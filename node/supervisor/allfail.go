package supervisor

import "time"

// trialAfter is how long all workers of an app fail their health check before a fresh one is tried beside them.
const trialAfter = 2 * time.Minute

// blameLooks is how many looks must find a worker ill on its own before it is replaced. With frequent checks it is ailing at the first.
// Other servers may see their workers fail only at the second, and their reports arrive after it.
const blameLooks = 3

// healthTally counts the workers of one app on this server.
type healthTally struct {
	all, well int
	first     *process
}

func tallyHealth(all []*process) map[string]healthTally {
	out := make(map[string]healthTally)
	for _, p := range all {
		tally := out[p.App]
		if tally.all++; tally.first == nil {
			tally.first = p
		}
		if p.illness() == "" {
			tally.well++
			p.health.allFail = time.Time{}
		}
		out[p.App] = tally
	}
	return out
}

// listens reports whether the worker still listens. One that does not serves nobody, whatever the other workers do.
func (h *health) listens() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return !h.closed
}

// hasSharedCause reports whether all workers of the cluster fail together, given that those here do. The cause is then elsewhere, and new
// workers would only add load. An app's only worker has nothing to be compared with.
func (p *process) hasSharedCause(app healthTally) bool {
	others := p.sup.o.others(p.Worker)
	return !others.Healthy && (app.all > 1 || others.Routed)
}

// awaitRecovery keeps a worker from being replaced, and reports whether it is time to try a fresh one all the same.
func (p *process) awaitRecovery(app healthTally, now time.Time) (tryFresh bool) {
	p.health.mu.Lock()
	p.health.failed = min(p.health.failed, p.spec.Health.Fall) // so that the first worker to recover does not doom the others
	p.health.mu.Unlock()
	if p.health.allFail.IsZero() {
		p.health.allFail = now
	}
	// All may be stuck after all. A successor that starts first takes the place only if it passes the check.
	return p == app.first && !p.spec.Restart.Alone && now.Sub(p.health.allFail) >= trialAfter
}
