package dataplane

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"syscall"

	"meshnode/balancer/tcp"
	"meshnode/balancer/tcp/sockdiag"
	"meshnode/node/traffic/dataplane/carried"
	"meshnode/node/workers/supervisor"
	"meshnode/node/workers/supervisor/serves"
	"meshnode/store/spec"
)

// serviceTarget is a worker of a service, such as a database. Its monitor checks the service and can reset its tracked connections.
type serviceTarget struct{ target }

var _ tcp.Tracker = serviceTarget{}

func newProxyWorker(w supervisor.Worker) tcp.Worker {
	if w.Monitor() != nil {
		return serviceTarget{newTarget(w)}
	}
	return newTarget(w)
}

func (t serviceTarget) Track(fd int) { t.worker.Monitor().Track(fd) }

// Dial implements tcp.Worker. It leaves TCP keep-alive on, because the program may run on another machine.
func (t serviceTarget) Dial(ctx context.Context) (net.Conn, error) {
	var d net.Dialer
	d.SetMultipathTCP(false)
	conn, err := d.DialContext(ctx, "tcp", t.worker.Addr)
	if errors.Is(err, syscall.ECONNREFUSED) {
		t.worker.Monitor().ReportRefused()
	}
	return conn, err
}

// resetLingering asks the node's previous processes, which linger after an upgrade, to reset their connections to a worker.
func (r *routes) resetLingering(w supervisor.Worker) {
	if err := carried.RequestReset(r.folder, w.ID); err != nil {
		r.log.Warn("connections from before the upgrade cannot be reset", "worker", w.ID, "err", err)
	}
}

// handleResetRequests serves resetLingering in a previous process. m.files has a lock file for each worker that it still relays to.
func (m *Marks) handleResetRequests() {
	for id, mark := range m.files {
		if w, ok := m.plane.routes.taking(id); ok && w.Monitor() != nil && carried.ResetRequested(mark) {
			w.Monitor().Reset()
		}
	}
}

// isHeldByProgram reports whether addr belongs to the external program at Service.Connect, which may change when it starts. The
// node must not bind addr even while the program is down: the program could not restart, and the node would connect to itself.
func (r *routes) isHeldByProgram(app spec.App, addr string) bool {
	if app.Service.Connect == "" {
		return false
	}
	self := spec.Server{Name: r.cluster.Node, Zone: r.zone, Tags: r.tags, Temporary: r.cluster.IsTemporary()}
	if !self.MayRun(app) {
		return false
	}
	localHosts := []string{r.cluster.Node}
	networks, _ := net.InterfaceAddrs() // on an error, loopback addresses are still recognized
	for _, network := range networks {
		if n, ok := network.(*net.IPNet); ok {
			localHosts = append(localHosts, n.IP.String())
		}
	}
	if !app.Service.MayOccupy(addr, localHosts...) {
		return app.Service.Occupies(addr, localHosts...)
	}
	key, _, port, _ := parseListenAddr(addr)
	open := slices.ContainsFunc(r.Proxy.Listeners.List(), func(l tcp.Listener) bool { return l.App == app.Name && l.Key == key })
	return !open && !leavesLoopbackFree(port)
}

func leavesLoopbackFree(port int) bool {
	addrs, err := sockdiag.ListenAddrs(uint16(port))
	takesLoopback := func(a netip.Addr) bool { return a.IsUnspecified() || a.IsLoopback() }
	return err == nil && len(addrs) > 0 && !slices.ContainsFunc(addrs, takesLoopback)
}

func (r *routes) serviceHooks() supervisor.ServiceHooks {
	hooks := supervisor.ServiceHooks{OnReset: r.resetLingering, Listeners: func(app string) (out []netip.AddrPort) {
		for _, l := range r.Proxy.Listeners.List() {
			if l.App == app {
				out = append(out, l.Addr)
			}
		}
		return out
	}}
	hooks.OnStandby = r.onStandby
	if board := r.primaries; board != nil {
		hooks.Isolated = board.IsIsolated
		hooks.Arbiter = func(w supervisor.Worker) serves.Arbiter { return board.NewArbiter(w.App, w.ID) }
	}
	return hooks
}

// publishRank updates the balancer and the peers after a worker became, or stopped being, a last resort because of its checks.
func (r *routes) publishRank(w supervisor.Worker) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, routed := r.ready[w.App][w.ID]; routed {
		r.publish(w.App)
		r.onReadyChange()
	}
}

func (p *Plane) findOtherWorkers(w supervisor.Worker) supervisor.Others {
	picker := p.Balancer.Lookup(w.App)
	if picker == nil {
		return supervisor.Others{}
	}
	local, remote := picker.Relief(w.ID)
	// Relief reports other usable workers. Local ones do not count with Service.Connect: all stand for the same external program.
	local = local && p.cluster.State().Apps.Get(w.App).Service.Connect == ""
	return supervisor.Others{Routed: picker.Elsewhere(), Healthy: local || remote}
}

// ResetPrimaries allows an app's replaced primaries to serve again.
func (p *Plane) ResetPrimaries(app string) { p.primaries.Reset(app) }
