package supervisor

import (
	"maps"
	"sync"

	"meshnode/node/host/processes/procfs"
)

// PortScan finds ports that workers have bound on a wildcard address. It reads the kernel's socket table at most once.
type PortScan struct {
	sup       *Supervisor
	wildcards func() procfs.Wildcards
}

// NewPortScan returns a scan of the supervisor's workers.
func (s *Supervisor) NewPortScan() PortScan { return PortScan{s, sync.OnceValue(procfs.ReadWildcards)} }

// Find returns a port that the app's workers have bound on a wildcard address and for which match is true, or 0. private is true for the
// port in the worker's $PORT. Workers in ModeCluster are skipped, because the node listens for them.
func (s PortScan) Find(app string, match func(port uint16, private bool) bool) uint16 {
	for _, sl := range s.sup.listSlots(app) {
		p := sl.serving.Load()
		if p == nil || p.PID <= 0 || p.Mode == ModeCluster {
			continue
		}
		open := maps.Clone(s.wildcards())
		maps.DeleteFunc(open, func(_ uint32, port uint16) bool { return !match(port, int(port) == p.spec.Port) })
		if ports := open.HeldBy(p.PID); len(ports) > 0 {
			return ports[0]
		}
	}
	return 0
}
