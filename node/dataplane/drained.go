package dataplane

import (
	"context"
	"os"
	"slices"
	"time"

	"meshnode/node/dataplane/carried"
	"meshnode/node/host/procfs"
	"meshnode/node/supervisor"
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

// Drained implements supervisor.Router.
func (r *routes) Drained(ctx context.Context, w supervisor.Worker) error {
	p := r.Balancer.Picker(w.App)
	look := time.NewTicker(drainLook)
	defer look.Stop()
	for {
		changed := p.Changed()
		// Sharing is asked first: the report that ends it tells of the last connections too, of which Open knows from then on.
		if !r.Proxy.Listeners.Shares(w.App, w.ID) && p.Open(w.ID) == 0 && !carried.IsMarked(r.opts.Folder, w.ID) {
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

// Marks are the workers that a successor may not take for drained.
type Marks struct {
	plane *Plane
	files map[string]*os.File
}

// Mark marks the workers that connections cross this process to. It is called before the successor looks.
func (p *Plane) Mark() *Marks {
	m := &Marks{p, make(map[string]*os.File)}
	for _, id := range p.Balancer.Held() {
		f, err := carried.Lock(p.opts.Folder, id)
		if err != nil {
			p.log.Warn("a worker may end before the connections that cross the former binary", "worker", id, "err", err)
			continue
		}
		m.files[id] = f
	}
	return m
}

// markLook is how often it is looked whose connections are over.
const markLook = 200 * time.Millisecond

// Carried returns once no connection crosses this process any more, or ctx ends (then its error). The access logs are complete by then.
func (m *Marks) Carried(ctx context.Context) error {
	look := time.NewTicker(markLook)
	defer look.Stop()
	defer m.plane.requests.closeLogsAndPages()
	defer m.keep(nil)
	// New streams come first, because they move on to the other two counts.
	for m.plane.Proxy.HasNewStreams() || m.plane.Proxy.Crossing() > 0 || m.plane.requests.peerStreams.Load() > 0 {
		m.handleResetRequests()
		m.keep(m.plane.Balancer.Held())
		select {
		case <-look.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// keep takes the marks off all other workers.
func (m *Marks) keep(held []string) {
	for id, f := range m.files {
		if !slices.Contains(held, id) {
			_ = os.Remove(f.Name())
			f.Close()
			delete(m.files, id)
		}
	}
}
