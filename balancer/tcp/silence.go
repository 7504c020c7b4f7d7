package tcp

import (
	"slices"

	"meshnode/balancer/tcp/sockdiag"
)

// ReportSilence says that a later request on the connection has had no response for a while. If the worker has not even read it, it is
// probed: an accepted connection cannot show that its worker has stopped since.
func (wc WorkerConn) ReportSilence(s *Server) {
	worker, ok := s.Workers.get(wc.Worker).(AddressedWorker)
	if !ok {
		return
	}
	o, picker := s.backlogs, s.o.Balancer.Picker(wc.App)
	o.mu.Lock()
	defer o.mu.Unlock()
	l := o.watchWorker(wc.Worker, worker, wc.App, picker)
	if l != nil && len(l.silent) < waitsSeen { // a sample will do, because a worker that has stopped reads none of them
		l.silent = append(l.silent, sockdiag.Path{Worker: worker.Addr(), Ours: wc.Local})
	}
}

// ProbeWorker finds out whether a dialed worker still accepts. No client's connection shows that while the others have fewer.
func (s *Server) ProbeWorker(app, id string) {
	worker := s.Workers.get(id)
	if worker == nil || worker.TakesSockets() {
		return
	}
	o, picker := s.backlogs, s.o.Balancer.Picker(app)
	o.mu.Lock()
	defer o.mu.Unlock()
	l := o.watchWorker(id, worker, app, picker)
	if l != nil {
		l.doubted = true
	}
}

// probeIfInDoubt opens a probe if one was asked for, or the worker has left a request unread. A long poll is silent too, but it has been
// read.
func (o *backlogWatcher) probeIfInDoubt(l *workerBacklog) {
	o.mu.Lock()
	silent, doubted := l.silent, l.doubted
	l.silent, l.doubted = nil, false
	o.mu.Unlock()
	if l.probe != nil || len(l.waits) > 0 {
		return
	}
	i := slices.IndexFunc(silent, o.kernel.HasUnreadData)
	if i >= 0 {
		l.ask()
		l.unread = silent[i]
		return
	}
	if doubted {
		l.ask()
	}
}
