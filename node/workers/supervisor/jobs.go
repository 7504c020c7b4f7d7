package supervisor

import (
	"cmp"
	"slices"
	"time"

	"meshnode/node/workers/supervisor/nodeipc"
)

// mayFinish reports whether p is a job (neither restarted on exit nor a server) that may keep running past its next scheduled time.
func mayFinish(p *workerProcess) bool {
	return p.spec.Restart.Off && !p.spec.Restart.ReplacesRun && !isServer(p)
}

func isServer(p *workerProcess) bool {
	return p.spec.mustServe() || slices.ContainsFunc(p.loadRecord().Listens, func(q nodeipc.Query) bool { return q.Port != 0 })
}

func (s *Supervisor) reportSkippedRuns(app string, due time.Time) {
	for _, sl := range s.listSlots(app) {
		p := cmp.Or(sl.serving.Load(), sl.latest.Load())
		if p != nil &&
			!isClosed(p.done) &&
			p.started.Before(due) &&
			mayFinish(p) &&
			s.o.OnSkip != nil {
			s.o.OnSkip(p.Worker, p.started)
		}
	}
}

// enforceTimeout stops a run that exceeds its timeout and marks it as failed, whatever its exit code. dead is closed when it exits.
func enforceTimeout(p *workerProcess, dead <-chan struct{}) {
	left := p.spec.Restart.Timeout - time.Since(p.started)
	if p.Adopted { // started by the previous node process; may have exited in time unobserved
		left = max(left, time.Second)
	}
	// If the process is still alive after the time left, write the reason to its log and stop it.
	outlive(left, dead, func() {
		if isServer(p) && p.spec.Account.PM2 { // PM2 compatibility: PM2 ignores the timeout setting
			return
		}
		p.updateRecord(func(r *workerRecord) { r.TimedOut = true })
		p.remark("meshnode: stopped: it takes longer than its timeout of " + p.spec.Restart.Timeout.String())
		p.sup.stopProcess(p, p.findKillTimeout())
	})
}
