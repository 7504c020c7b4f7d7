package process

import (
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/host/procfs"
	"meshnode/node/supervisor/keeper"
)

// groupPoll is how often a stopping group without its leader is counted. The kernel does not announce that it is empty.
const groupPoll = 20 * time.Millisecond

// Group is a child of the keeper with its process group.
type Group struct {
	Keeper     *keeper.Client
	PID        int
	Mark       string // in the environment of its descendants
	LeaderOnly bool   // no signal goes to the others
	// What a former process of the node has done.
	WasReaped, WasStopped bool

	mu                            sync.Mutex // guards the PID, which after reaping may be another's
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
	exit, isOrderly := g.reap()
	for isOrderly && g.awaitsMembers() {
		select {
		case <-time.After(groupPoll):
		case <-handOver:
			return exit, false
		}
	}
	return exit, true
}

// reap kills the rest of the group, unless that was told to end and may still be at it.
func (g *Group) reap() (exit Exit, isOrderly bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if isOrderly = (g.isStopped || g.WasStopped) && !g.isKilled; !isOrderly {
		g.signalAll(unix.SIGKILL)
	}
	exit.Status, exit.Err = g.Keeper.Reap(g.PID)
	g.isReaped, exit.WasKilled = true, g.isKilled
	return exit, isOrderly && !g.LeaderOnly
}

// awaitsMembers reports whether some are left that still have time to end.
func (g *Group) awaitsMembers() bool {
	g.mu.Lock()
	isKilled := g.isKilled
	g.mu.Unlock()
	if g.WasReaped { // while no node ran, its number may have gone to another group
		return !isKilled && len(procfs.ListRun(g.Mark)) > 0
	}
	lives := g.Keeper.GroupLives(g.PID)
	if lives && isKilled {
		_ = unix.Kill(-g.PID, unix.SIGKILL) // while a member is left, the kernel gives the number to no other
	}
	return lives && !isKilled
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
func (g *Group) MeasureMemory() uint64 { return TreeMemory(g.PID) }
