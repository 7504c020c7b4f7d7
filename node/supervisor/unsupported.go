package supervisor

import (
	"net/netip"
	"slices"
	"time"

	"meshnode/node/supervisor/nodeipc"
)

const (
	// maxLacksLength bounds the text that a worker can put into a finding.
	maxLacksLength = 100
	// publicPortWait is how long a worker that listens on the loopback address has to open a public port, which would be its main one.
	publicPortWait = 3 * time.Second
)

// UnsupportedNode describes an app whose Node.js lacks a private name that the preload needs.
type UnsupportedNode struct {
	Lacks      string
	IsModePort bool // otherwise its workers serve without the preload
}

// portMove is what a slot has learned about one release. Another release may have another port, or another Node.js.
type portMove struct {
	release  uint64
	uncaught Uncaught
}

// NoteUnsupported finds the main port of a worker whose listen calls cannot be intercepted, and has the worker started again in mode port.
func (h ipcHandler) NoteUnsupported(report nodeipc.Unsupported) (mayListen bool) {
	p := h.worker
	p.updateRecord(func(r *workerRecord) { r.Lacks = report.Lacks[:min(len(report.Lacks), maxLacksLength)] })
	ip, err := netip.ParseAddr(report.Address)
	// A job must not run twice, and a worker that Node's cluster module serves has its main port already.
	if err != nil || report.IsServed || p.spec.Restart.Off || p.startup.askedForPort.Load() {
		return true
	}
	addr := netip.AddrPortFrom(ip.Unmap(), uint16(report.Port))
	isKnown := report.Port == p.spec.Port || slices.Contains(p.spec.Clients, clientAddr(addr))
	if isKnown || !ip.IsLoopback() && p.spec.Port == 0 {
		p.restartInModePort(addr)
		return false
	}
	p.sup.wg.Go(func() {
		select {
		case <-time.After(publicPortWait):
			p.restartInModePort(addr)
		case <-p.exited:
		case <-p.sup.frozen:
		}
	})
	return true
}

func (p *workerProcess) restartInModePort(main netip.AddrPort) {
	if p.startup.askedForPort.Load() || p.loadRecord().Retiring || p.startup.awaitsModePort.Swap(true) {
		return
	}
	found := Uncaught{Lacks: p.loadRecord().Lacks, MovedPort: int(main.Port()), Slot: p.Slot}
	if !p.spec.Site && p.spec.Port == 0 { // a site's own port is not open to clients, and a configured one is open already
		found.Addrs = []string{clientAddr(main)}
	}
	p.slot.portMove.Store(&portMove{release: p.spec.Release, uncaught: found})
	p.slot.log.Warn("the app's Node.js is not supported, so it runs in mode port", "what", found.Lacks)
	p.sup.wg.Go(func() { p.sup.stopProcess(p, p.spec.Times.Kill) })
}

// applyPortMove changes a spec to mode port if an earlier worker of its release has asked for that.
func (s *slot) applyPortMove(spec Spec) Spec {
	move := s.portMove.Load()
	if move == nil || move.release != spec.Release || spec.Mode != ModeCluster {
		return spec
	}
	return spec.inModePort(move.uncaught)
}

// ListUnsupportedNodes returns the apps here whose serving workers run on such a Node.js.
func (s *Supervisor) ListUnsupportedNodes() map[string]UnsupportedNode {
	apps := make(map[string]UnsupportedNode)
	for _, p := range s.listServingWorkers() {
		switch uncaught := p.spec.Uncaught; {
		case uncaught != nil && uncaught.Lacks != "":
			apps[p.App] = UnsupportedNode{Lacks: uncaught.Lacks, IsModePort: true}
		case p.loadRecord().Lacks != "":
			apps[p.App] = UnsupportedNode{Lacks: p.loadRecord().Lacks}
		}
	}
	return apps
}
