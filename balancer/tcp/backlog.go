package tcp

import (
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/balancer"
	"meshnode/balancer/tcp/sockdiag"
)

const (
	lookEvery = 50 * time.Millisecond  // a look at the workers for which connections wait
	hungAfter = 300 * time.Millisecond // a worker that accepts nothing this long is hung: as long as a Node.js worker may say nothing
	heldUp    = 150 * time.Millisecond // a look that comes this long after the last says nothing of workers: the node itself did not run
	spokenOf  = 2 * time.Second        // a worker that hangs this long is spoken of
	waitsKept = 256                    // connections of one worker that are not known to be accepted (count): of more, the oldest and the newest
	waitsSeen = 16                     // of these, the oldest that are asked about at a look, beside the newest
)

// Hung is a worker that accepts nothing.
type Hung struct {
	Worker  string
	For     time.Duration
	Waiting int // Waiting connections that it has not accepted (count)
}

// Hung lists the workers that accept nothing at this moment. They are given connections only where nobody else can be.
func (s *Server) Hung() []Hung { return s.backlogs.hung(time.Now()) }

// backlogWatcher finds workers that are dialed and accept nothing: the kernel completes the handshake for a program that does not run, so a connection that
// could be dialed says nothing. A worker is hung while connections wait for it and it has accepted none of them for hungAfter. One that is slow to answer
// is not; one that does nothing else while it works on a request is, and is better off without a second one.
type backlogWatcher struct {
	s      *Server
	kernel *sockdiag.Fates // nil: it cannot be asked
	barred bool            // sockets of workers cannot be had, and that was said; run owns it

	mu      sync.Mutex // guards all below
	lines   map[string]*workerBacklog
	running bool
	left    bool
}

// workerBacklog is what waits for one worker. The goroutine of run owns all but what says otherwise.
type workerBacklog struct {
	worker   string
	target   Worker
	app      string
	picker   *balancer.Picker
	waits    []dialedConn    // oldest first
	moved    time.Time       // when it was last seen to have accepted one
	since    time.Time       // since when it is hung; zero = it is not. Guarded by the watcher's lock
	fresh    []dialedConn    // dialed since the last look; guarded by the watcher's lock
	probe    net.Conn        // a connection of ours that waits there, so that it shows when the worker accepts again
	unread   sockdiag.Path   // the kept connection that the probe was opened for, if any
	probedAt time.Time       // when the probe was opened
	silent   []sockdiag.Path // kept connections whose requests have no response; guarded by the watcher's lock
	doubted  bool            // it is to be probed; guarded by the watcher's lock
	rescue   *rescue         // under way, nil = none; guarded by the watcher's lock
	spoken   bool
	lendsNo  bool // what waits there cannot be had
	gone     bool // its process is; guarded by the watcher's lock
}

// dialedConn is a connection that was dialed and is not known to be accepted.
type dialedConn struct {
	c    *conn // nil for our own
	r    balancer.PickResult
	at   time.Time
	path sockdiag.Path
	// moved is called when somebody else is given the connection, nil = nobody wants to know.
	moved func()
}

func newBacklogWatcher(s *Server) *backlogWatcher {
	o := &backlogWatcher{s: s, lines: make(map[string]*workerBacklog)}
	var err error
	if o.kernel, err = sockdiag.OpenFates(); err != nil {
		s.log.Warn("workers that accept nothing are not noticed", "err", err)
	}
	return o
}

// dialed notes that a worker was dialed just now.
func (o *backlogWatcher) dialed(to Worker, w dialedConn) {
	o.mu.Lock()
	defer o.mu.Unlock()
	l := o.watchWorker(w.r.Target.ID, to, w.c.app, w.c.picker)
	if l == nil {
		return
	}
	if len(l.fresh) == waitsKept { // the newest matters: if that is accepted, all are
		l.fresh = l.fresh[:waitsKept-1]
	}
	w.at = time.Now()
	l.fresh = append(l.fresh, w)
}

// watchWorker has the next look include a worker, and returns its backlog, or nil if nothing is watched. The caller holds the lock.
func (o *backlogWatcher) watchWorker(id string, target Worker, app string, picker *balancer.Picker) *workerBacklog {
	if o.left || o.kernel == nil {
		return nil
	}
	l := o.lines[id]
	if l == nil {
		l = &workerBacklog{worker: id, target: target, app: app, picker: picker}
		o.lines[id] = l
	}
	if !o.running {
		o.running = o.s.start(o.run)
	}
	return l
}

// oldestWait returns since when a connection waits to be accepted, or the zero time.
func (l *workerBacklog) oldestWait() time.Time {
	switch {
	case l.probe != nil: // it is opened only while no other waits
		return l.probedAt
	case len(l.waits) > 0:
		return l.waits[0].at
	}
	return time.Time{}
}

func pathOf(c net.Conn) (sockdiag.Path, bool) {
	ours, ok := c.LocalAddr().(*net.TCPAddr)
	if !ok {
		return sockdiag.Path{}, false
	}
	theirs, ok := c.RemoteAddr().(*net.TCPAddr)
	if !ok {
		return sockdiag.Path{}, false
	}
	p := sockdiag.Path{Worker: theirs.AddrPort(), Ours: ours.AddrPort()}
	return p, p.Worker.IsValid() && p.Ours.IsValid()
}

// run looks until nothing waits any more.
func (o *backlogWatcher) run() {
	t := time.NewTicker(lookEvery)
	defer t.Stop()
	last := time.Now()
	for {
		select {
		case <-t.C:
		case <-o.s.closing:
			o.leave()
			_, _ = o.collect()
			return
		}
		now := time.Now()
		late := now.Sub(last) > heldUp
		last = now
		lines, over := o.collect()
		if over {
			return
		}
		for _, l := range lines {
			if late && l.since.IsZero() { // one that hangs has to accept something first
				l.moved = now
			}
			o.look(l, now)
		}
	}
}

// collect takes in what was dialed since the last look, and forgets workers for which nothing waits. over means that there is nobody to look at.
func (o *backlogWatcher) collect() (out []*workerBacklog, over bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.left {
		for _, l := range o.lines {
			l.end()
		}
		clear(o.lines)
	}
	for id, l := range o.lines {
		l.waits = append(l.waits, l.fresh...)
		if n := len(l.waits); n > waitsKept {
			l.waits[waitsKept-1] = l.waits[n-1]
			clear(l.waits[waitsKept:])
			l.waits = l.waits[:waitsKept]
		}
		l.fresh = nil
		switch {
		case l.gone:
			l.end()
			delete(o.lines, id)
		case l.oldestWait().IsZero() && len(l.silent) == 0 && !l.doubted && l.since.IsZero() && l.rescue == nil:
			delete(o.lines, id)
		default:
			out = append(out, l)
		}
	}
	o.running = len(o.lines) > 0
	return out, !o.running
}

// look asks the kernel what has become of what waits for a worker, and follows.
func (o *backlogWatcher) look(l *workerBacklog, now time.Time) {
	if r := l.rescue; r != nil {
		if !r.over() { // it has what it takes, and we could not tell it from what the worker accepts
			if now.Sub(r.begun) > rescueLong {
				l.knock()
			}
			return
		}
		if err := r.failed(); err != nil {
			l.lendsNo = true
			o.stays(l, err)
		}
		l.waits = slices.DeleteFunc(l.waits, func(w dialedConn) bool { return r.has(w.path.Ours) })
		if r.has(r.probe) {
			l.unask()
		}
		o.setRescue(l, nil)
	}
	if l.check(o.kernel) {
		l.moved = now
	}
	o.probeIfInDoubt(l)
	hung, oldest := !l.since.IsZero(), l.oldestWait()
	switch {
	case hung && l.moved.After(l.since):
		o.wellAgain(l, now)
		return
	case !hung && !oldest.IsZero() && now.Sub(later(l.moved, oldest)) >= max(hungAfter, l.picker.Tie()):
		o.setSince(l, now)
	case !hung:
		return
	}
	l.picker.SetHung(l.worker, true)
	if !l.spoken && now.Sub(l.since) >= spokenOf {
		l.spoken = true
		o.s.log.Warn("worker accepts nothing, and gets connections only where nobody else does", "worker", l.worker, "count", len(l.waits))
	}
	if l.probe == nil && len(l.waits) == 0 {
		l.ask()
	}
	if l.worthRescue() {
		o.setRescue(l, o.s.rescue(l))
	}
}

// stays says that what waits for a worker cannot be had. Where the kernel or a container does not allow it, that is so each time, and is said once.
func (o *backlogWatcher) stays(l *workerBacklog, err error) {
	barred := errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EPERM)
	if !barred || !o.barred {
		o.s.limitedLog.warn(o.s.log, "what waits for a worker that accepts nothing has to wait for it", "worker", l.worker, "err", err)
	}
	o.barred = o.barred || barred
}

// check forgets what does not wait any more, and reports whether the worker has accepted something. Connections are accepted in their order, so most
// often the newest answers for all.
func (l *workerBacklog) check(kernel *sockdiag.Fates) (moved bool) {
	// With TCP_DEFER_ACCEPT, a worker that runs does not accept the probe either, because that sends nothing.
	if l.unread.Worker.IsValid() && !kernel.HasUnreadData(l.unread) {
		l.unask()
		moved = true
	}
	if l.probe != nil {
		if p, _ := pathOf(l.probe); kernel.Of(p) != sockdiag.Waits { // gone: only a worker that runs resets it, or one that has ended
			l.unask()
			moved = true
		}
	}
	n := len(l.waits)
	if n == 0 {
		return moved
	}
	switch kernel.Of(l.waits[n-1].path) {
	case sockdiag.Accepted:
		l.waits = l.waits[:0]
		return true
	case sockdiag.Gone:
		l.waits = l.waits[:n-1]
	}
	kept := l.waits[:0]
	for i, w := range l.waits {
		f := sockdiag.Waits
		if i < waitsSeen {
			f = kernel.Of(w.path)
		}
		moved = moved || f == sockdiag.Accepted
		if f == sockdiag.Waits {
			kept = append(kept, w)
		}
	}
	clear(l.waits[len(kept):])
	l.waits = kept
	return moved
}

func (o *backlogWatcher) setSince(l *workerBacklog, at time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	l.since = at
}

func (o *backlogWatcher) setRescue(l *workerBacklog, r *rescue) {
	o.mu.Lock()
	defer o.mu.Unlock()
	l.rescue = r
}

func (o *backlogWatcher) wellAgain(l *workerBacklog, now time.Time) {
	if l.spoken {
		o.s.log.Info("worker accepts connections again", "worker", l.worker, "dur", now.Sub(l.since))
	}
	o.setSince(l, time.Time{})
	l.spoken, l.lendsNo = false, false
	l.unask()
	l.picker.SetHung(l.worker, false)
}

// later is the later one of two times.
func later(a, b time.Time) time.Time {
	if a.Before(b) {
		return b
	}
	return a
}

// hung lists the workers that accept nothing.
func (o *backlogWatcher) hung(now time.Time) []Hung {
	o.mu.Lock()
	defer o.mu.Unlock()
	var out []Hung
	for _, l := range o.lines {
		if !l.since.IsZero() {
			out = append(out, Hung{Worker: l.worker, For: now.Sub(l.since) + hungAfter})
		}
	}
	return out
}

// forget drops a worker whose process is gone.
func (o *backlogWatcher) forget(worker string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if l := o.lines[worker]; l != nil {
		l.gone = true
	}
}

// leave ends all looking, at the next look: the server closes, or a successor has taken over.
func (o *backlogWatcher) leave() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.left = true
}

// close ends it for good, once run has ended.
func (o *backlogWatcher) close() {
	if o.kernel != nil {
		o.kernel.Close()
	}
}

// end closes what there is of a worker that is looked at no more.
func (l *workerBacklog) end() {
	l.unask()
	if l.rescue != nil && l.gone {
		l.rescue.abandon()
	}
}
