package process

import (
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/host/processes/procfs"
	"meshnode/node/workers/supervisor/keeper"
)

// groupPollInterval applies to a stopping group whose leader has exited. The kernel has no notification for an empty group.
const groupPollInterval = 20 * time.Millisecond

// Group is a worker's process group. Its leader is a child of the keeper, the parent process of node and workers.
type Group struct {
	Keeper     *keeper.Client
	PID        int
	Marker     string // environment value by which procfs.ListRun finds all descendants
	LeaderOnly bool   // signal only the leader
	// WasReaped and WasStopped are carried over from the previous node process.
	WasReaped, WasStopped bool

	mu                            sync.Mutex // guards the flags and signalling: a reaped PID may be reused
	isStopped, isKilled, isReaped bool
}

// Wait implements Process.
func (g *Group) Wait(handOver <-chan struct{}, onExit func()) (Exit, bool) {
	select {
	case <-g.Keeper.Ended(g.PID):
	case <-handOver:
		return Exit{}, false
	}
	onExit()
	exit, graceful := g.reapLeader()
	for graceful && g.hasStoppingMembers() {
		select {
		case <-time.After(groupPollInterval):
		case <-handOver:
			return exit, false
		}
	}
	return exit, true
}

// reapLeader collects the exit status. It kills the rest of the group unless a graceful stop is in progress.
func (g *Group) reapLeader() (exit Exit, graceful bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if graceful = (g.isStopped || g.WasStopped) && !g.isKilled; !graceful {
		g.signalAll(unix.SIGKILL)
	}
	exit.Status, exit.Err = g.Keeper.Reap(g.PID)
	g.isReaped, exit.WasKilled = true, g.isKilled
	return exit, graceful && !g.LeaderOnly
}

// hasStoppingMembers reports whether processes remain that still have time to exit. After Kill, it stops waiting for them.
func (g *Group) hasStoppingMembers() bool {
	g.mu.Lock()
	isKilled := g.isKilled
	g.mu.Unlock()
	if g.WasReaped { // the group ID may have been reused while no node was running
		return !isKilled && len(procfs.ListRun(g.Marker)) > 0
	}
	alive := g.Keeper.GroupLives(g.PID)
	if alive && isKilled {
		_ = unix.Kill(-g.PID, unix.SIGKILL) // the group ID is not reused while a member is left
	}
	return alive && !isKilled
}

func (g *Group) signalAll(signal unix.Signal) {
	switch {
	case g.isReaped || g.WasReaped:
	case g.LeaderOnly:
		_ = unix.Kill(g.PID, signal)
	default:
		_ = unix.Kill(-g.PID, signal)
	}
}

// Stop implements Process.
func (g *Group) Stop(signal unix.Signal) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.isStopped = true
	g.signalAll(signal)
}

// Kill implements Process.
func (g *Group) Kill() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.isKilled = true
	g.signalAll(unix.SIGKILL)
}

// Signal implements Process.
func (g *Group) Signal(signal unix.Signal) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.isReaped || g.WasReaped {
		return unix.ESRCH
	}
	return unix.Kill(g.PID, signal)
}

// MeasureMemory implements Process.
func (g *Group) MeasureMemory() uint64 { return procfs.TreeMemory(g.PID) }
