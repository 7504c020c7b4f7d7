package dataplane

import (
	"context"
	"slices"
	"time"

	"meshnode/node/host/processes/procfs"
	"meshnode/node/traffic/dataplane/carried"
	"meshnode/node/traffic/dataplane/drain"
	"meshnode/node/workers/supervisor"
)

// shutLimit is how long a worker has to close its own listening socket when the node stops. One that does not answer loses what waits in it.
const shutLimit = time.Second

// shut has all workers close the listening sockets of their own, and returns when they have: from then on everything comes in by the node's. They are
// chosen and offered connections as before.
func (r *routes) shut() {
	r.mu.Lock()
	var asked []supervisor.Worker
	for _, w := range r.takes {
		if w.Channel != nil && r.Proxy.Listeners.Shares(w.App, w.ID) && w.Channel.Shut() == nil {
			asked = append(asked, w)
		}
	}
	r.mu.Unlock()
	look := time.NewTicker(drainLook)
	defer look.Stop()
	shares := func(w supervisor.Worker) bool { return r.Proxy.Listeners.Shares(w.App, w.ID) }
	for end := time.Now().Add(shutLimit); slices.ContainsFunc(asked, shares) && time.Now().Before(end); {
		<-look.C
	}
}

// drainLook is how often it is looked whether a worker that leaves accepts nothing by itself any more.
const drainLook = 20 * time.Millisecond

// countConnections makes Drained wait for the connections of an adopted worker. Its own report may come after Drained has looked.
func (p *Plane) countConnections(w supervisor.Worker, ports []uint16) {
	if err := p.Proxy.Recover(w.App, w.ID, procfs.ListSocketInodes(procfs.ListTree(w.PID)...), ports...); err != nil {
		p.log.Warn("a draining worker may end before its connections", "worker", w.ID, "err", err)
	}
}

// waitWhile returns when a condition that has no event of its own is false, or ctx ends.
func waitWhile(ctx context.Context, holds func() bool) {
	look := time.NewTicker(drainLook)
	defer look.Stop()
	for holds() && ctx.Err() == nil {
		select {
		case <-look.C:
		case <-ctx.Done():
		}
	}
}

// AwaitQueue implements supervisor.Router.
func (r *routes) AwaitQueue(ctx context.Context, w supervisor.Worker) {
	p, begun := r.Balancer.Picker(w.App), time.Now()
	waitWhile(ctx, func() bool { return p.HasQueuedBefore(begun) })
}

// Drain implements supervisor.Router.
func (r *routes) Drain(ctx context.Context, w supervisor.Worker, d supervisor.Departure) (cut int) {
	app, clients := r.cluster.State().Apps.Get(w.App), workerClients{r, w}
	plan := drain.Drain{Clients: clients, Start: d.Start, Deadline: d.Deadline, Grace: d.Grace, IsOwnTime: app.KeepsStreams()}
	if plan.IsOwnTime && r.cluster.Draining.Load() && time.Until(d.Deadline) > maxStopHold {
		clients.EndStreams(time.Now().Add(maxStopHold), time.Now().Add(supervisor.DrainLimit))
	}
	if d.StopsFirst {
		return plan.FinishFirst(ctx, d.Door)
	}
	d.Door.Close()
	// Not for a worker that stops first: nobody would accept on its paths meanwhile, and their clients would be cut before its stop signal.
	if w.Channel != nil {
		_ = w.Channel.ClosePaths() // a worker that is gone accepts nothing
	}
	return plan.Finish(ctx, d.Linger)
}

// maxStopHold is how long streams stay on a node that stops. The rest of its time is for ending them.
const maxStopHold = supervisor.DrainLimit - drain.LateSpread

// workerClients implements drain.Clients, for this process and the previous ones.
type workerClients struct {
	routes *routes
	worker supervisor.Worker
}

func (c workerClients) ask(kind orderKind) []reply {
	o := order{Kind: kind, App: c.worker.App, Worker: c.worker.ID}
	return append(carried.Ask[reply](c.routes.folder, o), c.routes.carryOut(o))
}

// ListOpen takes for a connection whatever no process knows as a request or stream. The picker also counts what an adopted worker has had.
func (c workerClients) ListOpen() (open drain.Open) {
	r, w := c.routes, c.worker
	isSharing := r.Proxy.Listeners.Shares(w.App, w.ID) // so its last connections are not reported yet
	replies, requests := c.ask(listOpen), 0
	for _, reply := range replies {
		open.Answers = append(open.Answers, reply.Answers...)
		open.Streams += reply.Streams
		open.Staying += reply.Staying
		requests += reply.Requests
	}
	open.Connections = max(r.Balancer.Picker(w.App).Open(w.ID)-open.Streams-requests, 0)
	open.Connections += c.countPathClients()
	isUnheard := len(replies) == 1 && carried.IsMarked(r.folder, w.ID)
	if isSharing || isUnheard {
		open.Connections = max(open.Connections, 1)
	}
	return open
}

func (c workerClients) countPathClients() int {
	if c.worker.Channel == nil {
		return 0
	}
	return c.worker.Channel.CountPathClients()
}

func (c workerClients) EndStreams(start, deadline time.Time) {
	c.routes.tell(order{Kind: endStreams, App: c.worker.App, Worker: c.worker.ID, Start: start, Deadline: deadline})
}

func (c workerClients) Cut() (failed int) {
	for _, reply := range c.ask(cutRequests) {
		failed += reply.Cut
	}
	return failed
}

func (c workerClients) Drained(ctx context.Context) error {
	r, w := c.routes, c.worker
	p := r.Balancer.Picker(w.App)
	look := time.NewTicker(drainLook)
	defer look.Stop()
	for {
		changed := p.Changed()
		// Sharing is asked first: the report that ends it tells of the last connections too, of which Open knows from then on.
		hasClients := r.Proxy.Listeners.Shares(w.App, w.ID) || p.Open(w.ID) > 0 || carried.IsMarked(r.folder, w.ID)
		if !hasClients && c.countPathClients() == 0 {
			return nil
		}
		select {
		case <-changed:
		case <-look.C: // that it accepts nothing by itself any more is no change of the picker's
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// AwaitPeerStreams waits until the request streams from other servers are closed, and returns how many are left when ctx ends.
// A worker is drained as soon as its response is in the buffers, which the end of this process would discard.
func (p *Plane) AwaitPeerStreams(ctx context.Context) (left int64) {
	waitWhile(ctx, p.HasPeerStreams)
	return p.requests.peerStreams.Load()
}

// HasPeerStreams reports whether other servers have request streams open to this one.
func (p *Plane) HasPeerStreams() bool { return p.requests.peerStreams.Load() > 0 }
