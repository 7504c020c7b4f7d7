package supervisor

import (
	"cmp"
	"net/netip"
	"time"

	"meshnode/node/workers/supervisor/nodeipc"
)

const (
	// maxLacksLength bounds the text that a worker can put into a finding.
	maxLacksLength = 100
	// mainPortWait is how long a worker that has opened some other port has to open its main one.
	mainPortWait = 3 * time.Second
)

// NoteUnsupported finds the main port of a worker whose listen calls cannot be intercepted, and has the worker started again in mode port.
// It ranks ports as the data plane does: the configured one, then a public one, then the first.
func (h ipcHandler) NoteUnsupported(call nodeipc.Unsupported) nodeipc.ListenVerdict {
	p := h.worker
	p.updateRecord(func(r *workerRecord) { r.Lacks = call.Lacks[:min(len(call.Lacks), maxLacksLength)] })
	addr := parseListenAddr(call)
	// A job must not run twice. If the preload serves the worker, the report is from a helper with another Node.js.
	if !addr.IsValid() ||
		p.spec.Restart.Off ||
		(p.startup.askedForPort.Load() && p.Channel.Preloaded()) {
		return nodeipc.ListenAsAsked
	}
	configured, isPublic := cmp.Or(p.spec.Port, call.PortVariable), !addr.Addr().IsLoopback()
	if call.Port == configured || (configured == 0 && isPublic) {
		p.restartInModePort(call)
		return nodeipc.ListenLater
	}
	earlier := p.startup.mainListen.Load()
	if earlier == nil || (isPublic && parseListenAddr(*earlier).Addr().IsLoopback()) {
		p.startup.mainListen.Store(&call)
	}
	if earlier == nil {
		p.sup.wg.Go(p.awaitMainPort)
	}
	return nodeipc.ListenShared
}

func parseListenAddr(call nodeipc.Unsupported) netip.AddrPort {
	ip, _ := netip.ParseAddr(call.Address) // the result is then not valid
	return netip.AddrPortFrom(ip.Unmap(), uint16(call.Port))
}

func (p *workerProcess) awaitMainPort() {
	select {
	case <-time.After(mainPortWait):
		p.restartInModePort(*p.startup.mainListen.Load())
	case <-p.exited:
	case <-p.sup.frozen:
	}
}

func (p *workerProcess) restartInModePort(main nodeipc.Unsupported) {
	found := Uncaught{Lacks: p.loadRecord().Lacks, Move: nodeipc.PortMove{Port: main.Port, CanSend: main.CanSend}, Slot: p.Slot}
	switch {
	case p.spec.Site: // its own ports are closed to other machines
		found.Move.OtherHost = "127.0.0.1"
	case p.spec.Port == 0:
		found.Addrs = []string{clientAddr(parseListenAddr(main))}
	}
	if p.restartWith(found) {
		p.slot.log.Warn("the app's Node.js is not supported, so it runs in mode port", "what", found.Lacks)
	}
}

// findLack returns what the worker's Node.js lacks, or "".
func (p *workerProcess) findLack() string {
	if p.spec.Uncaught != nil {
		return p.spec.Uncaught.Lacks
	}
	return p.loadRecord().Lacks
}

// ListUnsupportedNodes returns the apps that run in mode port here because of their Node.js, each with what that lacks.
func (s *Supervisor) ListUnsupportedNodes() map[string]string {
	apps := make(map[string]string)
	for _, p := range s.listServingWorkers() {
		if p.Mode == ModePort && p.findLack() != "" {
			apps[p.App] = p.findLack()
		}
	}
	return apps
}
