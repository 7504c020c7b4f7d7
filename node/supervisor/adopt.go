package supervisor

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/host/procfs"
	"meshnode/node/host/rights"
	"meshnode/node/supervisor/keeper"
	"meshnode/node/supervisor/nodeipc"
	"meshnode/node/supervisor/output"
	"meshnode/node/supervisor/serves"
)

// record is what the keeper knows of a worker: all that the node's successor needs to go on with it.
type record struct {
	Spec     Spec      `json:"spec"`
	ID       string    `json:"id"`
	Slot     int       `json:"slot"`
	Number   int       `json:"number"`
	Run      string    `json:"run"`
	Addr     string    `json:"addr,omitempty"`
	Started  time.Time `json:"started"`
	Restarts int       `json:"restarts,omitempty"`
	Finished uint64    `json:"finished,omitempty"` // as in Status
	stage
	Serving *serves.State   `json:"serving,omitempty"` // nil unless its serves check lets it have connections
	Listens []nodeipc.Query `json:"listens,omitempty"`
	User    int             `json:"user"`
	Lines   [2][]byte       `json:"lines"` // the beginnings of lines of output whose ends were not read
	// Root is what is to be known of the channel that the started process inherited, where it was handed over in good order. Processes below
	// it come back by themselves.
	Root *nodeipc.Remains `json:"root,omitempty"`
}

// stage is how far a worker is.
type stage struct {
	Up       bool `json:"up,omitempty"`    // it said that it is up
	Ready    bool `json:"ready,omitempty"` // and was taken into the routing
	Retiring bool `json:"retiring,omitempty"`
	Asked    bool `json:"asked,omitempty"`   // it was told to end
	Reports  bool `json:"reports,omitempty"` // it reports its load

	Opened time.Duration `json:"opened,omitempty"` // how long it took to listen
}

func (r record) encode(w waitState) (json.RawMessage, error) {
	raw, err := json.Marshal(struct {
		record
		waitState
	}{r, w})
	if err != nil {
		return nil, fmt.Errorf("note what is known of the worker: %w", err)
	}
	return raw, nil
}

// record is the process as the keeper is to know it now.
func (p *process) record() record {
	p.notes.mu.Lock()
	defer p.notes.mu.Unlock()
	r := p.notes.record
	r.Spec, r.ID, r.Slot, r.Number, r.Run, r.Addr, r.Started = p.spec, p.ID, p.Slot, p.number, p.run, p.Addr, p.started
	r.User = p.User.Number()
	return r
}

// clientPorts are the TCP ports on which a Node.js worker listens.
func (r record) clientPorts() (ports []uint16) {
	for _, q := range r.Listens {
		if !q.UDP() && q.Port > 0 {
			ports = append(ports, uint16(q.Port))
		}
	}
	return ports
}

// rights returns the worker's file permissions. For a deleted account it uses the numeric ID.
func (r record) rights() *rights.User {
	if r.User == os.Getuid() {
		return nil
	}
	if user, err := Rights(r.Spec.Account); err == nil && user != nil && int(user.UID) == r.User {
		return user
	}
	return &rights.User{UID: uint32(r.User), GID: uint32(r.User)}
}

// note changes what the keeper knows of the process.
func (p *process) note(change func(*record)) {
	p.notes.mu.Lock()
	change(&p.notes.record)
	p.notes.mu.Unlock()
	if p.PID == 0 {
		return // it is told with the start
	}
	if raw, err := p.record().encode(p.notes.getWaits()); err == nil {
		_ = p.sup.o.Keeper.Update(keptAs(p.ID), raw) // a keeper that is gone takes this process with it
	}
}

// Adopt takes over the workers that a former run of the node has left. It returns the marks of what it took, for procfs.KillOrphans. Call
// it before anything is started.
func (s *Supervisor) Adopt(all []keeper.Kept) (runs []string) {
	spare := make(map[int]bool)
	for _, k := range all {
		if !strings.HasPrefix(k.Name, keptWorkers) {
			continue
		}
		var r record
		if err := json.Unmarshal(k.Meta, &r); err != nil || len(k.FDs) < keptFDs {
			s.log.Error("a worker of a former run cannot be taken over, and is ended", "worker", k.Name, "err", err)
			s.discard(k)
			continue
		}
		s.starts.Store(max(s.starts.Load(), int64(r.Number)))
		runs = append(runs, r.Run)
		spare[r.Number] = true
		s.adopt(k, r)
	}
	s.groups.Sweep(spare)
	s.adoptRests(all)
	s.minder.inherit(all)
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
func (s *Supervisor) adopt(k keeper.Kept, r record) {
	sl := s.slotAt(r.Spec.App, r.Slot, r.Spec.Release)
	p := sl.process(r.Spec, r.Number, r.Run)
	p.Worker = Worker{ID: r.ID, App: r.Spec.App, Slot: r.Slot, Release: r.Spec.Release, Mode: r.Spec.Mode, Serves: r.Spec.Serves, Header: r.Spec.Account.Header, Checks: newChecks(r.Spec),
		Addr: r.Addr, PID: k.PID, Adopted: true, Reports: r.Reports}
	p.started, p.notes.record = r.Started, r
	if err := json.Unmarshal(k.Meta, &p.notes.waits); err != nil {
		s.log.Warn("cannot read what an adopted worker waits for", "worker", p.ID, "err", err)
	}
	if !k.Reaped { // else the number may be another's
		p.started = startOf(k.PID, r.Started)
	}
	if u := r.Spec.Uncaught; u != nil {
		s.uncaught.set(r.Spec.App, *u)
		if !u.Alone {
			p.Uncaught = u.Addrs
		}
	}
	p.life.reaped, p.life.reapedBefore, p.life.asked = k.Reaped, k.Reaped, r.Asked
	p.asked.Store(len(r.Listens) > 0)
	p.reports.Store(r.Reports)
	p.opened.Store(int64(r.Opened))
	if r.Opened == 0 && (len(r.Listens) > 0 || r.Spec.Serves && r.Ready) { // of a release that did not note it
		p.opened.Store(1)
	}
	s.rises.note(r.Spec.App, r.Opened)
	p.inheritLogs(sl, k.FDs, r)
	p.notify = adoptNotifier(k.FDs[2], r.User)
	p.User = r.rights()
	if r.Spec.Mode == ModeCluster {
		p.adoptChannel(k.FDs[keptFDs:], r)
	}
	if s.o.Files != nil {
		s.o.Files.Adopted(r.Spec)
	}
	p.ready = r.Ready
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
		s.minder.slots.add(sl)
	}
	return sl
}

// tick is the unit in which the kernel says when a process was started.
const tick = 10 * time.Millisecond

// startOf is when a process was started, as time that has passed since: the clock by which a former run noted it may have been set.
// The kernel leaves parts of a tick away, and a job that was started for a time of its clock must not seem to be older than that time: it would run once more.
func startOf(pid int, noted time.Time) time.Time {
	f := procfs.Stat(pid)
	var up unix.Timespec
	if len(f) < 20 || unix.ClockGettime(unix.CLOCK_BOOTTIME, &up) != nil {
		return noted
	}
	at, err := strconv.ParseInt(f[19], 10, 64)
	if err != nil {
		return noted
	}
	return time.Now().Add(time.Duration(at+1)*tick - time.Duration(up.Nano()))
}

// inheritLogs goes on with the pipes of a worker's output.
func (p *process) inheritLogs(sl *slot, fds []int, r record) {
	out, err := output.Inherit(uintptr(fds[0]), "out")
	errs, eerr := output.Inherit(uintptr(fds[1]), "err")
	if err := errors.Join(err, eerr); err != nil {
		p.sup.log.Error("the output of a worker of a former run is lost", "worker", p.ID, "err", err)
		return
	}
	p.openLogs(sl, out, errs, r.Lines)
}

// adoptChannel goes on with a Node worker's channels. What the started process listens on is opened again; those below it ask anew.
func (p *process) adoptChannel(fds []int, r record) {
	e := nodeipc.Estate{Path: nodeipc.Rendezvous(p.sup.runDir(), strconv.Itoa(r.Number))}
	var files []*os.File
	for _, fd := range fds[:min(len(fds), 1)] {
		files, e.Root = append(files, os.NewFile(uintptr(fd), "ipc")), true
		rest := nodeipc.Remains{Preload: r.Reports, Load: r.Reports} // the former run died without a word
		if r.Root != nil {
			rest = *r.Root
		} else {
			for _, q := range r.Listens {
				rest.Held = append(rest.Held, q.Key)
			}
		}
		e.Channels = append(e.Channels, rest)
	}
	p.notes.record.Root, p.notes.record.Lines = nil, [2][]byte{}
	var err error
	if p.Channel, err = nodeipc.AdoptFamily(files, e, r.User, handler{p}); err != nil {
		p.sup.log.Error("the channel of a worker of a former run is lost", "worker", p.ID, "err", err)
		return
	}
	_ = p.Channel.Ping() // until the answer names its version, each request of a site needs a connection of its own
	for _, q := range r.Listens {
		if len(e.Channels) > 0 && slices.Contains(e.Channels[0].Held, q.Key) {
			if reply := p.place.router.Listen(p.Worker, q); reply.Share != nil {
				reply.Share.Close() // it has its own
			}
		}
	}
}

// adoptProcesses tells the state machine about the adopted processes.
func (s *slot) adoptProcesses() []slotAction {
	if len(s.processes) == 0 {
		return nil
	}
	var e adoptEvent
	for _, p := range slices.SortedFunc(maps.Values(s.processes), func(a, b *process) int { return a.number - b.number }) {
		r, phase := p.record(), workerStarting
		if r.Retiring {
			phase = workerTerminating
		} else if r.Ready {
			phase, s.lastReady = workerServing, p
		}
		e.workers = append(e.workers, adoptedWorker{p.describeWorker(phase), r.Restarts, r.Finished, p.notes.getWaits().Replacing})
	}
	actions := s.advance(e)
	s.latest.Store(s.processes[s.state.main.id])
	s.storeStatus()
	return actions
}

func (s *slot) watchAdopted() {
	for _, p := range s.processes {
		p.calm = s.calm(p.spec)
		s.sup.wg.Go(func() { p.watch(s) })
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
