package supervisor

import (
	"cmp"
	"net"
	"net/netip"
	"strconv"

	"meshnode/node/supervisor/nodeipc"
)

// maxLacksLength bounds the text that a worker can put into a finding.
const maxLacksLength = 100

// UnsupportedNode describes an app whose Node.js lacks a private name that the preload needs.
type UnsupportedNode struct {
	Lacks      string
	IsModePort bool // otherwise Node's cluster module serves it, without the preload
}

// NoteUnsupported stops a worker whose listen call cannot be intercepted. Its slot then starts it in mode port.
func (h ipcHandler) NoteUnsupported(report nodeipc.Unsupported) {
	p := h.worker
	lacks := report.Lacks[:min(len(report.Lacks), maxLacksLength)]
	if report.IsServed {
		p.updateRecord(func(r *workerRecord) { r.Lacks = lacks })
		return
	}
	if lacks == "" || p.startup.awaitsModePort.Swap(true) {
		return
	}
	found := Uncaught{Lacks: lacks, MovedPort: cmp.Or(p.spec.Port, report.Port), Slot: p.Slot}
	if !p.spec.Site { // a site's own port is not open to clients
		found.Addrs = []string{formatListenAddr(report.Host, found.MovedPort)}
	}
	p.sup.uncaught.set(p.App, found)
	p.slot.log.Warn("the app's Node.js is not supported, so it runs in mode port", "what", lacks)
	p.sup.wg.Go(func() { p.sup.stopProcess(p, p.spec.Times.Kill) })
}

// formatListenAddr keeps a port on the loopback address private. A host name other than localhost is taken for a public address.
func formatListenAddr(host string, port int) string {
	if host == "localhost" {
		host = "127.0.0.1"
	}
	ip, err := netip.ParseAddr(host)
	if err != nil || ip.IsUnspecified() {
		host = ""
	}
	return net.JoinHostPort(host, strconv.Itoa(port))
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
