package supervisor

import (
	"fmt"
	"time"

	"meshnode/node/workers/supervisor/policy"
	"meshnode/store/spec"
)

// findKillTimeout returns how long a worker may take to end. Without clients there is no drain, so it has only this time for its work.
// Only a running worker shows whether it listens.
func (p *workerProcess) findKillTimeout() time.Duration {
	hasClients := p.spec.mustServe() || p.spec.Datagrams || p.hasListened()
	return spec.Seconds(spec.ChooseKillSeconds(p.spec.Times.Kill.Seconds(), hasClients))
}

// killLate kills a worker that has not ended within limit, and names the setting that has decided so.
func (p *workerProcess) killLate(limit time.Duration) {
	reason := "it was told to stop, and did not end in time; see stop_signal and kill_timeout"
	switch {
	case limit > abruptLimit:
	case p.Channel != nil && p.Channel.Silent() >= policy.StuckTime:
		reason = "its event loop is blocked, so it cannot stop; see health.hang"
	case limit < p.findKillTimeout():
		reason = fmt.Sprintf("it had to stop at once, and did not end within %s", limit)
	}
	p.killReason.Store(&reason)
	p.slot.log.Warn("worker did not end in time, killed", "dur", limit)
	p.remark("meshnode: killed: " + reason)
	p.sup.meter.count(metricKilled, 1)
	p.process.Kill()
}
