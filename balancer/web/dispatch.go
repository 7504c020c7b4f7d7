package web

import (
	"bytes"
	"errors"
	"strconv"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/web/http1"
)

const (
	stickyTimeout = 2 * time.Second // wait for the sticky cookie's server while it is unresponsive, as in an upgrade
	maxTries      = 4               // targets per request
	// halfCloseGrace is how long a queued request is kept even if its client has closed the connection. The client may be a script that
	// half-closes right after sending.
	halfCloseGrace = 250 * time.Millisecond
)

// dispatchState tracks the search for a target (a local worker or a peer). A claim reserves capacity on a target until it is released.
type dispatchState struct {
	attempt      balancer.Attempt
	claim        balancer.PickResult
	hiddenClaim  balancer.PickResult // earlier claim whose 5xx response was hidden by a retry
	claimed      bool
	queued       bool
	timer        *time.Timer // polls the balancer while queued
	tries        int
	needsNewConn bool // a pooled connection turned out to be dead
	isPassed     bool // the successor decides where it goes
	isFinal      bool // it was refused, and no other server can serve it
}

func (d *dispatchState) canReuseConn(r requestInfo) bool { return r.upgrade == nil && !d.needsNewConn }

func (x *exchange) hasOwnWorker() bool {
	return x.info.sticky.cookie != "" || x.info.session.owner != ""
}

// pickTarget asks the balancer for a target. A forwarded request that its peer cannot take back goes even to a busy worker (Ungated).
func (x *exchange) pickTarget() balancer.Step {
	now, fromPeer := time.Now(), x.client.conn.Peer != "" && !x.client.isPredecessor() // a predecessor can try no other server
	if x.attempt.ArrivedAt.IsZero() {
		x.attempt.ArrivedAt, x.attempt.Deadline, x.attempt.Forwarded =
			now.Add(-x.info.queue.waited), now.Add(balancer.ReadyTimeout), fromPeer
		x.attempt.ExtraHold = x.info.queue.extraHold
		// The line that workers get is the same on every server, even if the site strips a prefix.
		line := x.rawReq[:max(bytes.IndexByte(x.rawReq, '\r')-len(" HTTP/1.1"), 0)]
		x.subject.Reset(line, x.info.client.Addr())
		x.subject.IsPoll = x.info.session.isPolling
	}
	x.subject.IsUploading = !x.req.done
	info := balancer.PickInfo{Now: now, Rand: randUint64(), Client: x.info.client.Addr(), Request: true,
		LocalOnly:  fromPeer || x.site.derived.refreshesPages,
		Repeatable: x.info.readOnly && !x.hiddenClaim.HideFailure, Ungated: fromPeer && !x.info.queue.mayReturn,
		ByAddress: x.info.session.byAddress, Subject: x.subject, IsStream: x.info.isStream}
	if x.hasOwnWorker() {
		info.Belongs = x.matchesCookie
		// Briefly wait for the cookie's server if it is unresponsive (Patient), or not yet known because this node just started (Early).
		info.Patient, info.Early = now.Sub(x.attempt.ArrivedAt) < stickyTimeout, now.Sub(x.client.shard.engine.started) < stickyTimeout
	}
	if visit := x.info.sticky.canary; visit != nil {
		info.Side = visit.side
	}
	return x.site.Picker.Next(&x.attempt, x, info)
}

// dispatch sends the request to the target that the balancer picks. It does not block; it is called again if the request is queued.
func (x *exchange) dispatch() {
	if x.info.sources.fileOnly != nil {
		x.fail(x.info.sources.fileOnly)
		return
	}
	if x.info.sources.tryFiles && !x.attempt.ArrivedAt.IsZero() && x.recheckAssets() {
		return
	}
	if x.client.shard.engine.isHandedOver() {
		x.passToSuccessor()
		return
	}
	untried, step := len(x.attempt.Tried) == 0, x.pickTarget()
	x.claim, x.claimed, x.queued = step.Claim, step.Err == nil, step.ShouldWait()
	waitsForItsSide := x.queued && errors.Is(step.Err, balancer.ErrFull)
	if x.info.sticky.canary != nil && !waitsForItsSide && x.serveDeferredFile() {
		return
	}
	if x.claimed {
		x.stopTimer()
		x.connectToTarget()
		return
	}
	x.rec.noWorker = x.rec.noWorker ||
		(untried && !x.attempt.Forwarded && errors.Is(step.Err, balancer.ErrNoTarget))
	x.isFinal = step.IsFinal || x.client.isPredecessor()
	switch full := errors.Is(step.Err, balancer.ErrFull); {
	case x.queued:
		x.scheduleDispatch(time.Until(step.Until))
	case errors.Is(step.Err, balancer.ErrConfined):
		x.fail(&http1.StatusError{Status: 503, Reason: textConfined})
	case x.attempt.Forwarded && !x.isFinal && !errors.Is(step.Err, balancer.ErrBusy): // the forwarding peer can try other nodes
		x.rec.returned = full && x.info.queue.mayReturn
		x.fail(refuseNoneFree())
	case full || errors.Is(step.Err, balancer.ErrQueueFull):
		x.fail(refuseBusy())
	default:
		x.fail(x.client.shard.refuseUnavailable(x.site, textNoWorker))
	}
}

func (x *exchange) scheduleDispatch(d time.Duration) {
	if x.timer != nil {
		x.timer.Reset(d)
		return
	}
	x.timer = time.AfterFunc(d, x.WakeFunc())
	if !x.client.isStream() {
		x.client.tcp.Watch() // detect a disconnect during the wait
	}
}

func (d *dispatchState) stopTimer() {
	if d.timer != nil {
		d.timer.Stop()
	}
}

// WakeFunc implements balancer.Client.
func (x *exchange) WakeFunc() func() {
	c, gen := x.client, x.gen
	resume := func() {
		switch {
		case x.gen != gen || !x.queued:
		case x.req.done && time.Since(x.attempt.ArrivedAt) >= halfCloseGrace && c.hasDisconnected():
			c.sock.Close(true)
		default:
			x.dispatch()
			c.wake()
		}
	}
	return func() { c.shard.loop.Run(resume) } // if the loop has stopped, so has the request
}

// IsWorkerComing implements balancer.Client.
func (x *exchange) IsWorkerComing() bool {
	return x.client.shard.engine.opts.Dialer.ExpectsWorker(x.site.App)
}

// connectToTarget sends the request to the claimed target over a pooled or new connection.
func (x *exchange) connectToTarget() {
	s, t := x.client.shard, target{app: x.site.App, Target: x.claim.Target}
	if t.Kind == balancer.KindWorker {
		t.port = x.info.port
	}
	if t.Kind == balancer.KindPeer {
		x.page.end() // the page will not come to this server's store
	}
	grpc := x.hasGRPCWorkers() && t.Kind == balancer.KindWorker
	if grpc {
		if w := s.sessionFor(t, x); w != nil {
			x.sendOn(w.openStream())
			return
		}
	} else if x.canReuseConn(x.info) {
		if up := s.getIdle(t); up != nil {
			x.sendOn(up)
			return
		}
	}
	if t.Kind == balancer.KindPeer {
		x.dialPeerAsync(t)
		return
	}
	var conn WorkerConn
	var err error
	if grpc {
		err = s.dialSession(t, x)
	} else if conn, err = s.engine.opts.Dialer.DialWorker(Endpoint{t.app, t.ID, t.port, x.info.local}, x.info.client,
		x.info.upgrade != nil); err == nil {
		err = x.sendOnNewConn(t, conn)
	}
	if err != nil {
		s.engine.log.Debug("a worker cannot be reached", "worker", t.ID, "err", err)
		x.retryRequest(balancer.DoneInfo{Now: time.Now(), Refused: true}, true)
	}
}

func (x *exchange) sendOnNewConn(t target, conn WorkerConn) error {
	peer := ""
	if t.Kind == balancer.KindPeer {
		peer = t.ID
	}
	up := &upstream{shard: x.client.shard, target: t, dialed: conn}
	sock, err := x.client.shard.loop.Attach(conn.Side, peer, up)
	if err != nil {
		return err
	}
	if up.sock, up.noReuse = sock, conn.Header != nil || conn.OneRequest; conn.Header != nil {
		_ = sock.Write(conn.Header) // any error recurs when the request is written
	}
	x.sendOn(up)
	return nil
}

// retryRequest releases the claim and dispatches again, or fails after maxTries. elsewhere excludes the current target.
func (x *exchange) retryRequest(done balancer.DoneInfo, elsewhere bool) {
	if elsewhere {
		x.attempt.Tried = append(x.attempt.Tried, x.claim.Target.ID)
	}
	x.state, x.req.flow = stateDispatching, min(x.req.flow, stalled)
	x.releaseClaim(done)
	x.client.shard.engine.stats.retried.Add(1)
	switch x.tries++; {
	case x.tries < maxTries, x.client.shard.engine.isHandedOver() && !x.isPassed:
		x.dispatch()
	case elsewhere &&
		x.client.isStream() &&
		x.info.port == 0 &&
		time.Now().Before(x.attempt.Deadline):
		// A few HTTP/2 page loads can overflow a worker's listen backlog without overloading it.
		x.dispatch()
	case x.rec.sentAt == 0 && x.info.port != 0:
		x.fail(&http1.StatusError{Status: 502, Reason: "no worker listens on port " + strconv.Itoa(x.info.port)})
	case x.rec.sentAt == 0 && x.rec.noWorker: // workers that crash on startup appear briefly
		x.fail(x.client.shard.refuseUnavailable(x.site, textNoWorker))
	case x.rec.sentAt == 0 && !x.rec.dropped: // every target's backlog is full
		x.fail(refuseBusy())
	default:
		x.fail(&http1.StatusError{Status: 502, Reason: "no worker has answered"})
	}
}

// releaseClaim also removes the request from the balancer's queue.
func (x *exchange) releaseClaim(done balancer.DoneInfo) {
	if x.queued {
		x.queued = false
		x.site.Picker.Leave(&x.attempt)
	}
	x.stopTimer()
	if x.claimed {
		x.claimed = false
		x.claim.Done(done)
	}
}
