package proxy

import (
	"slices"

	"meshnode/balancer/proxy/sockdiag"
)

// ReportSilence says that a later request on the connection has had no response for a while. If the worker has not even read it, it is
// probed: an accepted connection cannot show that its worker has stopped since.
func (wc WorkerConn) ReportSilence(s *Server) {
	worker, ok := s.Workers.get(wc.Worker).(AddressedWorker)
	if !ok {
		return
	}
	s.backlogs.noteSilence(workerBacklog{worker: wc.Worker, target: worker, app: wc.App, picker: s.o.Balancer.Picker(wc.App)},
		sockdiag.Path{Worker: worker.Addr(), Ours: wc.Local})
}

// noteSilence has the next look find out whether the worker has read what was sent on a kept connection.
func (o *backlogWatcher) noteSilence(line workerBacklog, path sockdiag.Path) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.left || o.kernel == nil {
		return
	}
	l := o.lines[line.worker]
	if l == nil {
		l = &line
		o.lines[l.worker] = l
	}
	if len(l.silent) < waitsSeen { // a sample will do, because a worker that has stopped reads none of them
		l.silent = append(l.silent, path)
	}
	if !o.running {
		o.running = o.s.start(o.run)
	}
}

// probeIfUnread opens a probe if the worker has left a request unread. A long poll is silent too, but it has been read.
func (o *backlogWatcher) probeIfUnread(l *workerBacklog) {
	o.mu.Lock()
	silent := l.silent
	l.silent = nil
	o.mu.Unlock()
	if l.probe != nil || len(l.waits) > 0 {
		return
	}
	i := slices.IndexFunc(silent, o.kernel.HasUnreadData)
	if i >= 0 {
		l.ask()
		l.unread = silent[i]
	}
}
