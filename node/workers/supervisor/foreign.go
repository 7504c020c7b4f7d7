package supervisor

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"meshnode/node/host/processes/procfs"
	"meshnode/node/workers/supervisor/nodeipc"
)

// A site's program behind a launcher may be anything: Deno, Python, or a Node.js that has lost NODE_OPTIONS. It binds the port in PORT
// without asking, where no request reaches it. It starts again in mode port, whether it has got the port or found it taken.

// minBindLook is the shortest pause between two looks at the ports of a worker that is starting.
const minBindLook = 500 * time.Millisecond

// findSitePort returns the port that a site's worker in mode cluster is told to listen on, as ":3000". It is "" for any other worker, and
// where the node has the port open for the app: uncaught.go keeps those clients.
func (s Spec) findSitePort() string {
	if s.Mode != ModeCluster || !s.Serves || s.Port > 0 {
		return ""
	}

	port := ""
	for _, variable := range s.Env {
		if value, ok := strings.CutPrefix(variable, "PORT="); ok {
			port = value
		}
	}
	if number, _ := strconv.Atoi(port); number <= 0 {
		return ""
	}
	return ":" + port
}

// watchSitePort looks at a site's worker in mode cluster until it asks for a port.
func (p *workerProcess) watchSitePort(dead <-chan struct{}) {
	port := p.spec.findSitePort()
	mayLackPort := p.spec.Site && p.spec.Mode == ModeCluster && p.spec.Port == 0
	for (port != "" || mayLackPort) && !p.startup.askedForPort.Load() {
		select {
		case <-time.After(max(minBindLook, time.Since(p.started)/10)):
		case <-p.startup.up:
			return
		case <-dead:
			return
		}

		if p.isForeign() && p.hasBoundItsPort(port) {
			p.restartWith(Uncaught{IsForeign: true, Slot: p.Slot})
			return
		}
	}
}

// hasBoundItsPort ignores ports that may be a debugger's or a helper's. So without PORT, as for "PORT || 8080", it takes the launcher's
// only program to listen, and that must not be Node.js.
func (p *workerProcess) hasBoundItsPort(port string) bool {
	if port != "" {
		return len(namedAddrs([]string{port}, p.ownAddrs())) > 0
	}

	program := skipLaunchers(p.PID)
	isNode := nodeipc.IsNode(procfs.Link(fmt.Sprintf("/proc/%d/exe", program)))
	return program != p.PID && !isNode && len(p.sup.addrsOf([]int{program})) > 0
}

// isForeign reports whether no listen call of the worker has reached the node.
func (p *workerProcess) isForeign() bool { return !p.startup.askedForPort.Load() && p.findLack() == "" }

// foundSitePortTaken reports whether a worker has ended because another one, or another site, has the port in its PORT. said are its lines
// about an address in use.
func (p *workerProcess) foundSitePortTaken(said []string) bool {
	port := p.spec.findSitePort()
	return port != "" && (mentions(said, port) || !slices.ContainsFunc(said, namesPort))
}
