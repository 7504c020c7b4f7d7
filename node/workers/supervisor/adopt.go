package supervisor

import (
	"encoding/json"
	"errors"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/host/processes/procfs"
	"meshnode/node/workers/logs"
	"meshnode/node/workers/supervisor/keeper"
	"meshnode/node/workers/supervisor/nodeipc"
)

// Adopt takes over the workers that a former run of the node has left. It returns the marks of what it took, for procfs.KillOrphans. Call
// it before anything is started.
func (s *Supervisor) Adopt(all []keeper.Kept) (runs []string) {
	s.monitor.mu.Lock()
	defer s.monitor.mu.Unlock()
	spare := make(map[int]bool)
	for _, k := range all {
		if !strings.HasPrefix(k.Name, workerKeyPrefix) {
			continue
		}
		var r workerRecord
		if err := json.Unmarshal(k.Meta, &r); err != nil || len(k.FDs) < keptFDs {
			s.log.Error("a worker of a former run cannot be taken over, and is ended", "worker", k.Name, "err", err)
			s.discard(k)
			continue
		}
		s.starts.Store(max(s.starts.Load(), int64(r.Number)))
		runs = append(runs, r.Marker)
		spare[r.Number] = true
		s.adopt(k, r)
	}
	s.groups.Sweep(spare)
	s.adoptInactiveSlots(all)
	s.monitor.restoreRecord(all)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, slots := range s.slots {
		for _, sl := range slots {
			actions := sl.adoptProcesses() // at once: the planner must not find the slot empty
			s.wg.Go(func() {
				sl.watchAdopted()
				sl.perform(actions)
				sl.run()
				s.remove(sl)
			})
		}
	}
	return runs
}

// discard ends a kept worker that nobody can make sense of.
func (s *Supervisor) discard(k keeper.Kept) {
	closeFDs(k.FDs)
	_ = s.o.Keeper.Drop(k.Name) // a keeper that is gone takes the worker with it
	if k.PID <= 1 || k.Reaped {
		return // it has no process, and its number may be another's
	}
	_ = unix.Kill(-k.PID, unix.SIGKILL)
	s.wg.Go(func() {
		select {
		case <-s.o.Keeper.Ended(k.PID):
			_, _ = s.o.Keeper.Reap(k.PID)
		case <-s.frozen:
		}
	})
}

// keptFDs is the number of descriptors that every worker has with the keeper: output, errors, notify socket.
const keptFDs = 3

func closeFDs(fds []int) {
	for _, fd := range fds {
		unix.Close(fd)
	}
}

// adopt puts a kept worker into its slot. The slot does not run yet.
func (s *Supervisor) adopt(k keeper.Kept, r workerRecord) {
	sl := s.slotAt(r.Spec.App, r.Slot, r.Spec.Release)
	sl.adoptInstance(r)
	s.startTimes.add(r.Spec.App, r.TimeToListen)
	if r.TimeToListen == 0 && (len(r.Listens) > 0 || r.Spec.Serves && r.Ready) { // of a release that did not note it
		r.TimeToListen = 1
	}
	p := sl.newWorker(r)
	p.updateRecord(func(r *workerRecord) { r.Root, r.PartialLines = nil, [2][]byte{} }) // they hold for one hand-over
	p.PID, p.Adopted = k.PID, true
	p.process = newProcessGroup(p, k.Reaped)
	if !k.Reaped { // else the number may be another's
		p.started = startOf(k.PID, r.Started)
	}
	if u := r.Spec.Uncaught; u != nil && u.Lacks == "" && !u.IsForeign { // those two are found anew for each release
		s.uncaught.set(r.Spec.App, *u)
	}
	adoptLogs(p, k.FDs, r)
	p.notify = adoptNotifier(k.FDs[2], r.User)
	p.User = r.fileRights()
	if r.Spec.Mode == ModeCluster {
		adoptChannel(p, k.FDs[keptFDs:], r)
	}
	if s.o.Files != nil {
		s.o.Files.Adopted(r.Spec)
	}
	sl.processes[p.ID] = p
}

// slotAt returns a slot that does not run yet.
func (s *Supervisor) slotAt(app string, index int, release uint64) *slot {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.slots[app] == nil {
		s.slots[app] = make(map[int]*slot)
	}
	sl := s.slots[app][index]
	if sl == nil {
		sl = newSlot(s, app, index, release)
		s.slots[app][index] = sl
		s.monitor.slots.add(sl)
	}
	return sl
}

// clockTick is the unit in which the kernel says when a process was started.
const clockTick = 10 * time.Millisecond

// startOf is when a process was started, as time that has passed since: the clock by which a former run noted it may have been set.
// The kernel leaves parts of a tick away, and a job that was started for a time of its clock must not seem to be older than that time: it would run once more.
func startOf(pid int, noted time.Time) time.Time {
	stat := procfs.Stat(pid)
	var up unix.Timespec
	if stat.PID == 0 || unix.ClockGettime(unix.CLOCK_BOOTTIME, &up) != nil {
		return noted
	}
	return time.Now().Add(time.Duration(stat.Starttime+1)*clockTick - time.Duration(up.Nano()))
}

// adoptLogs goes on with the pipes of a worker's output.
func adoptLogs(p *workerProcess, fds []int, r workerRecord) {
	out, err := logs.Inherit(uintptr(fds[0]), "out")
	errs, eerr := logs.Inherit(uintptr(fds[1]), "err")
	if err := errors.Join(err, eerr); err != nil {
		p.sup.log.Error("the output of a worker of a former run is lost", "worker", p.ID, "err", err)
		return
	}
	p.openLogs(out, errs, r.PartialLines)
}

// adoptChannel goes on with a Node worker's channels. What the started process listens on is opened again; those below it ask anew.
func adoptChannel(p *workerProcess, fds []int, r workerRecord) {
	e := nodeipc.Estate{Path: nodeipc.Rendezvous(p.sup.runDir(), strconv.Itoa(r.Number))}
	var files []*os.File
	for _, fd := range fds[:min(len(fds), 1)] {
		files, e.Root = append(files, os.NewFile(uintptr(fd), "ipc")), true
		rest := nodeipc.Remains{Preload: r.ReportsLoad, Load: r.ReportsLoad} // the former run died without a word
		if r.Root != nil {
			rest = *r.Root
		} else {
			for _, q := range r.Listens {
				rest.Held = append(rest.Held, q.Key)
			}
		}
		e.Channels = append(e.Channels, rest)
	}
	var err error
	if p.Channel, err = nodeipc.AdoptFamily(files, e, r.User, ipcHandler{p}); err != nil {
		p.sup.log.Error("the channel of a worker of a former run is lost", "worker", p.ID, "err", err)
		return
	}
	_ = p.Channel.Ping() // until the answer names its version, each request of a site needs a connection of its own
	for _, q := range r.Listens {
		if len(e.Channels) > 0 && slices.Contains(e.Channels[0].Held, q.Key) {
			if reply := p.routing.router.Listen(p.Worker, q); reply.Share != nil {
				reply.Share.Close() // it has its own
			}
		} else if !q.UDP() && q.Port > 0 {
			p.isPortFree(q) // until the process asks anew, its calls to its own port must not reach another app
		}
	}
}

// adoptProcesses tells the state machine about the adopted processes.
func (s *slot) adoptProcesses() []slotAction {
	if len(s.processes) == 0 {
		return nil
	}
	var e adoptEvent
	for _, p := range slices.SortedFunc(maps.Values(s.processes), func(a, b *workerProcess) int { return a.number - b.number }) {
		r, phase := p.loadRecord(), workerStarting
		if r.Retiring {
			phase = workerTerminating
		} else if r.Ready {
			phase, s.lastReady = workerServing, p
		}
		e.workers = append(e.workers, adoptedWorker{p.describeWorker(phase), r.Restarts, r.Finished, r.Replacing})
	}
	actions := s.advance(e)
	s.latest.Store(s.processes[s.state.main.id])
	s.storeStatus()
	return actions
}

func (s *slot) watchAdopted() {
	for _, p := range s.processes {
		s.watchWorker(p)
	}
}

// HandOver lets go of all workers for the node's successor: nothing of them is ended, nothing is started, and what was half read of
// them is left with the keeper. It returns when that is done. Nothing happens after it.
func (s *Supervisor) HandOver() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	close(s.frozen)
	s.wg.Wait()
	s.book.Close()
}
