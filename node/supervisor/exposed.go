package supervisor

import (
	"maps"
	"sync"

	"meshnode/node/host/procfs"
)

// PortScan finds ports on which programs listen on all addresses. It reads the kernel's table at most once.
type PortScan struct {
	sup       *Supervisor
	wildcards func() procfs.Wildcards
}

// NewPortScan returns a scan of the supervisor's workers.
func (s *Supervisor) NewPortScan() PortScan { return PortScan{s, sync.OnceValue(procfs.ReadWildcards)} }

// Find returns such a port of one of the app's workers, or 0. wanted selects the ports; private marks the port in PORT.
func (s PortScan) Find(app string, wanted func(port uint16, private bool) bool) uint16 {
	for _, sl := range s.sup.slotsOf(app) {
		p := sl.serving.Load()
		if p == nil || p.PID <= 0 || p.Mode == ModeCluster {
			continue
		}
		open := maps.Clone(s.wildcards())
		maps.DeleteFunc(open, func(_ string, port uint16) bool { return !wanted(port, int(port) == p.spec.Port) })
		if ports := open.HeldBy(p.PID); len(ports) > 0 {
			return ports[0]
		}
	}
	return 0
}
