package dataplane

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"syscall"

	"meshnode/balancer/proxy"
	"meshnode/balancer/proxy/sockdiag"
	"meshnode/node/dataplane/carried"
	"meshnode/node/supervisor"
	"meshnode/node/supervisor/serves"
	"meshnode/store/spec"
)

// serviceTarget is a worker of an app with serves or connect.
type serviceTarget struct{ target }

var _ proxy.Tracker = serviceTarget{}

// proxyWorker returns the worker as the proxy needs it.
func proxyWorker(w supervisor.Worker) proxy.Worker {
	if w.Monitor() != nil {
		return serviceTarget{targetOf(w)}
	}
	return targetOf(w)
}

// Track implements proxy.Tracker.
func (t serviceTarget) Track(fd int) { t.w.Monitor().Track(fd) }

// Dial implements proxy.Worker. It leaves TCP keep-alive on, because the program may run on another machine.
func (t serviceTarget) Dial(ctx context.Context) (net.Conn, error) {
	var d net.Dialer
	d.SetMultipathTCP(false)
	conn, err := d.DialContext(ctx, "tcp", t.w.Addr)
	if errors.Is(err, syscall.ECONNREFUSED) {
		t.w.Monitor().Refused()
	}
	return conn, err
}

// resetCarried asks the node's former processes to reset the connections that they still carry to a worker.
func (b base) resetCarried(w supervisor.Worker) {
	if err := carried.RequestReset(b.o.Folder, w.ID); err != nil {
		b.log.Warn("connections from before the upgrade cannot be reset", "worker", w.ID, "err", err)
	}
}

// resetRequested carries out the requests of resetCarried in a former process.
func (m *Marks) resetRequested() {
	for id, mark := range m.files {
		if w, ok := m.plane.routes.taking(id); ok && w.Monitor() != nil && carried.ResetRequested(mark) {
			w.Monitor().Reset()
		}
	}
}

// heldByProgram reports whether a client address belongs to the app's external program on this server. The node must leave it
// alone even while the program is down: the program could not start again, and the node would connect to itself.
// unsure means that the answer can change when the program starts.
func (b base) heldByProgram(app spec.App, addr string) (held, unsure bool) {
	self := spec.Server{Name: b.cluster.Node, Zone: b.o.Settings.Zone, Tags: b.o.Settings.Tags, Temporary: b.cluster.IsTemporary()}
	if app.Service.Connect == "" || !self.MayRun(app) {
		return false, false
	}
	own := []string{b.cluster.Node}
	networks, _ := net.InterfaceAddrs() // on an error, loopback addresses are still recognized
	for _, network := range networks {
		if n, ok := network.(*net.IPNet); ok {
			own = append(own, n.IP.String())
		}
	}
	if !app.Service.MayOccupy(addr, own...) {
		return app.Service.Occupies(addr, own...), false
	}
	key, _, port, _ := keyOf(addr)
	open := slices.ContainsFunc(b.Proxy.Listeners.List(), func(l proxy.Listener) bool { return l.App == app.Name && l.Key == key })
	held = !open && !leavesLoopbackFree(port)
	return held, held
}

// leavesLoopbackFree reports whether a program listens on a port, and only on addresses of the network.
func leavesLoopbackFree(port int) bool {
	addrs, err := sockdiag.ListenAddrs(uint16(port))
	takesLoopback := func(a netip.Addr) bool { return a.IsUnspecified() || a.IsLoopback() }
	return err == nil && len(addrs) > 0 && !slices.ContainsFunc(addrs, takesLoopback)
}

// leaveAlone closes a listener, or forgets that it could not be opened.
func (r *routes) leaveAlone(k listenKey) {
	r.Proxy.Listeners.Unlisten(k.app, k.key)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.opened(k)
}

func (r *routes) serviceHooks() supervisor.ServiceHooks {
	hooks := supervisor.ServiceHooks{OnReset: r.resetCarried, Listeners: func(app string) (out []netip.AddrPort) {
		for _, l := range r.Proxy.Listeners.List() {
			if l.App == app {
				out = append(out, l.Addr)
			}
		}
		return out
	}}
	hooks.OnStandby = r.o.OnStandby
	if board := r.o.Primaries; board != nil {
		hooks.Isolated = board.IsIsolated
		hooks.Arbiter = func(w supervisor.Worker) serves.Arbiter { return board.NewArbiter(w.App, w.ID) }
	}
	return hooks
}

// rankWorker tells the balancer and the peers whether a worker is a last resort.
func (r *routes) rankWorker(w supervisor.Worker) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, routed := r.ready[w.App][w.ID]; routed {
		r.publish(w.App)
		r.o.Changed()
	}
}

func (b base) others(w supervisor.Worker) supervisor.Others {
	picker := b.Balancer.Lookup(w.App)
	if picker == nil {
		return supervisor.Others{}
	}
	here, elsewhere := picker.Relief(w.ID)
	// Two placeholders on one server stand for the same program.
	here = here && b.cluster.State().Apps.Named(w.App).Service.Connect == ""
	return supervisor.Others{Routed: picker.Elsewhere(), Healthy: here || elsewhere}
}

// ResetPrimaries lets an instance of an app serve again although it was replaced.
func (p *Plane) ResetPrimaries(app string) { p.o.Primaries.Reset(app) }
