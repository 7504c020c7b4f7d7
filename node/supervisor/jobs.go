package supervisor

import (
	"cmp"
	"slices"
	"time"

	"meshnode/node/supervisor/nodeipc"
)

// mayFinish reports whether a worker is the run of a job that its next time does not end. A server is none, though it is not restarted.
func mayFinish(p *workerProcess) bool {
	return p.spec.Restart.Off && !p.spec.Restart.ReplacesRun && !isServer(p)
}

func isServer(p *workerProcess) bool {
	return p.spec.mustServe() || slices.ContainsFunc(p.record().Listens, func(q nodeipc.Query) bool { return q.Port != 0 })
}

// reportSkippedRuns names the slots of a job that are not free when its time has come.
func (s *Supervisor) reportSkippedRuns(app string, due time.Time) {
	for _, sl := range s.slotsOf(app) {
		p := cmp.Or(sl.serving.Load(), sl.latest.Load())
		if p != nil && !isClosed(p.done) && p.started.Before(due) && mayFinish(p) && s.o.OnSkip != nil {
			s.o.OnSkip(p.Worker, p.started)
		}
	}
}

// enforceTimeout makes a run fail that lasts too long, whatever its exit code is.
func enforceTimeout(p *workerProcess, dead <-chan struct{}) {
	left := p.spec.Restart.Timeout - time.Since(p.started)
	if p.Adopted { // it may have ended in time, while no node was there
		left = max(left, time.Second)
	}
	outlive(left, dead, func() {
		if isServer(p) && p.spec.Account.PM2 { // PM2 ignores the key
			return
		}
		p.note(func(r *workerRecord) { r.TimedOut = true })
		p.remark("meshnode: stopped: it takes longer than its timeout of " + p.spec.Restart.Timeout.String())
		p.sup.stopProcess(p, p.spec.Times.Kill)
	})
}
