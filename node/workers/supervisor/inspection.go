package supervisor

import (
	"path/filepath"
	"slices"
	"strings"
	"time"

	"meshnode/node/host/processes/procfs"
	"meshnode/node/workers/supervisor/policy"
)

// spareInspected reports whether a worker that fails its checks must stay, because it takes a heap snapshot or is being debugged. Only the
// monitor's goroutine may call it.
func (p *workerProcess) spareInspected(now time.Time) bool {
	isSpared, isNew := p.reprieve.Check(p.isInspected(), max(p.spec.Health.Hang, policy.StuckTime), now)
	if isNew {
		p.remark("meshnode: blocked by a heap snapshot or a debugger; health.hang and health checks wait for up to ten minutes")
	}
	return isSpared
}

// isInspected looks from outside, because a blocked worker can say nothing. Node.js opens a snapshot's file before it takes the snapshot.
// For other names, and snapshots without a file, the preload script holds itself open.
func (p *workerProcess) isInspected() bool {
	pids := procfs.ListRun(p.marker)
	preload, _ := filepath.EvalSymlinks(p.sup.o.Preload) // empty without one
	isSign := func(path string) bool {
		path = strings.TrimSuffix(path, " (deleted)") // an upgrade replaces the script
		return strings.HasSuffix(path, ".heapsnapshot") || path == preload
	}
	if slices.ContainsFunc(procfs.ListOpenPaths(pids), isSign) {
		return true
	}
	return p.Channel != nil && procfs.HasClient(pids, p.Channel.Facts().DebugPort)
}
