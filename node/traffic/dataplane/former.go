package dataplane

import (
	"context"
	"maps"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"meshnode/node/traffic/dataplane/carried"
	"meshnode/store/spec"
)

// closeFormerIdle follows a change of which the previous processes know nothing. One of version 0.1.0 would still route the next request of
// an idle client by itself, so it has to close those. Later versions pass the request on, and ignore this order.
func (p *Plane) closeFormerIdle() { carried.Tell(p.folder, order{Kind: closeIdle}) }

// changesRouting reports whether an app, its placement or a setting has changed. The settings name the drained servers.
func changesRouting(previous, c *spec.Cluster) bool {
	changed, onlyRollouts := c.OnlyRollouts(previous)
	return !onlyRollouts || slices.ContainsFunc(changed, func(app string) bool {
		return !maps.Equal(previous.Apps.Get(app).Placed, c.Apps.Get(app).Placed)
	})
}

// Marks are the workers that a successor may not take for drained.
type Marks struct {
	plane  *Plane
	files  map[string]*os.File
	orders net.Listener // nil if it could not be opened
}

// Mark marks the workers that connections cross this process to. It is called before the successor looks.
func (p *Plane) Mark() *Marks {
	orders, err := carried.Listen(p.folder)
	if err != nil {
		p.log.Warn("connections that cross the former binary may outlast their worker or server", "err", err)
	}
	m := &Marks{plane: p, files: make(map[string]*os.File), orders: orders}
	for _, id := range p.Balancer.Held() {
		f, err := carried.Lock(p.folder, id)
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
	defer m.takeOrders(ctx)()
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

// takeOrders carries out those of the successors until stop is called.
func (m *Marks) takeOrders(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var tasks sync.WaitGroup
	m.plane.Balancer.StopMovingStreams()
	tasks.Go(func() { m.plane.TendStreams(ctx) })
	if m.orders != nil {
		context.AfterFunc(ctx, func() { m.orders.Close() })
		tasks.Go(func() { carried.Serve(m.orders, m.plane.carryOut) })
	}
	return func() {
		cancel()
		tasks.Wait()
	}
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
