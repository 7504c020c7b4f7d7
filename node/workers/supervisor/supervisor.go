package supervisor

import (
	"cmp"
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/armon/go-metrics"
	"github.com/hashicorp/go-hclog"

	"meshnode/balancer/stats"
	"meshnode/node/host/processes/cgroup"
	"meshnode/node/workers/logs"
	"meshnode/node/workers/supervisor/keeper"
	"meshnode/node/workers/supervisor/nodeipc"
	"meshnode/node/workers/supervisor/process"
)

// Options are what a Supervisor needs.
type Options struct {
	Dir     string // Dir is where the workers' logs are kept, under "logs".
	Node    string // Node is this node's name.
	NodeID  string // NodeID marks this node's processes.
	Preload string // Preload is the path of the preload script for Node workers; "" = none.
	// PreloadEnviron, if set, returns more variables for the preload of an app's workers.
	PreloadEnviron func(app string) []string
	Keeper         *keeper.Client
	Cgroups        bool // Cgroups gives each worker a control group of its own, where that can be.
	Router         Router
	Traffic        Traffic                   // nil = clients wait for no worker, and no worker rests
	Clients        func(app string) []string // Clients are the app's client addresses as of now; they are open here. nil = none are known.
	// Owner is the app for which the node has a port open, "" for the sites of all apps; false = none. It may be nil.
	Owner func(port int) (app string, ok bool)
	Hooks
	Service ServiceHooks
	Logger  hclog.Logger
	Metrics *metrics.Metrics // Metrics may be nil.
}

// Hooks are told what workers do.
type Hooks struct {
	// OnDraining is told of an adopted worker that was draining, and of its clients' ports. Router.Drained follows. It may be nil.
	OnDraining func(w Worker, ports []uint16)

	OnLoad func(Worker, nodeipc.Load) // OnLoad is told what Node.js workers report; it must not block. It may be nil.
	// OnLoop is told what nodeipc.LoopWatcher is. It may be nil.
	OnLoop func(w Worker, active, idle time.Duration)
	// OnRequests is told what Node.js workers have counted; it must not block. It may be nil.
	OnRequests func(app string, r *stats.Requests)
	OnExit     func(Exit)  // OnExit is told of every end of a worker's process; it must not block. It may be nil.
	Files      FileTracker // Files may be nil.
	Gate       Gate        // Gate may be nil.

	// OnCrash is told of a ready worker that has ended by itself, and reports whether it was serving a client. It may be nil.
	OnCrash func(Exit) (wasServing bool)
	// OnSkip is told when the time of a job has come while its last run goes on; it must not block. It may be nil.
	OnSkip func(w Worker, started time.Time)
	OnRank func(Worker)        // OnRank is told when Worker.IsLastResort has changed. It may be nil.
	Others func(Worker) Others // Others tells about the other workers of the same app, on all servers. It may be nil.

	// HasClients reports whether a worker has open connections. It may be nil.
	HasClients func(Worker) bool
	// OnStopped is told every second of a dialed worker that has clients, and whose process is stopped. It is needed with HasClients.
	OnStopped func(Worker)
}

// Others is what the routing knows about the other workers of an app.
type Others struct {
	Routed  bool // Routed is set if another server has a worker that gets connections.
	Healthy bool // Healthy is set if another worker gets connections, and not only as a last resort.
}

func (o *Options) others(w Worker) Others {
	if o.Others == nil {
		return Others{}
	}
	return o.Others(w)
}

func (o *Options) tie(app string) time.Duration {
	if o.Traffic == nil {
		return 0
	}
	return o.Traffic.StickyWait(app)
}

func (o *Options) clients(app string) []string {
	if o.Clients == nil {
		return nil
	}
	return o.Clients(app)
}

// Supervisor runs the workers of all apps on this node.
type Supervisor struct {
	o     Options
	log   hclog.Logger
	meter meter
	book  *logs.Book
	wg    sync.WaitGroup
	ends
	changed chan struct{}
	monitor *monitor
	groups  *cgroup.Groups
	oom     *process.OOMCounter
	launch  launcher
	records recordStore
	experience
	starts atomic.Int64 // processes ever started; numbers them

	isScheduleOff atomic.Pointer[func(app string) bool]

	mu     sync.Mutex // guards the below
	slots  map[string]map[int]*slot
	closed bool

	lacksZero map[string]bool // the apps whose instance number 0 is on another server
}

// experience is what earlier workers of the apps have shown.
type experience struct {
	uncaught   uncaughtApps
	startTimes startTimes
	holders    portHolderCache
}

// ends are the ways in which a supervisor ends.
type ends struct {
	hurry   chan struct{} // closed when nothing is waited for any more
	frozen  chan struct{} // closed when all is handed over
	ending  chan struct{} // closed by Close and StopApps
	drained chan struct{} // closed when connections are not waited for any more
}

func (e *ends) isStopping() bool { return isClosed(e.ending) }

// New returns a Supervisor with no workers. It needs Close, or HandOver.
func New(o Options) *Supervisor { return newSupervisor(o, launchProcess, o.Keeper) }

func newSupervisor(o Options, launch launcher, records recordStore) *Supervisor {
	s := &Supervisor{o: o, log: o.Logger.Named("supervisor"), meter: meter{o.Metrics}, lacksZero: make(map[string]bool),
		book:    logs.Open(logs.Options{Dir: filepath.Join(o.Dir, "logs"), Metrics: o.Metrics, Logger: o.Logger}),
		ends:    ends{hurry: make(chan struct{}), frozen: make(chan struct{}), ending: make(chan struct{}), drained: make(chan struct{})},
		changed: make(chan struct{}, 1), slots: make(map[string]map[int]*slot), oom: process.NewOOMCounter(), launch: launch,
		records: records}
	if o.Cgroups {
		s.groups = cgroup.Open("/proc/self/mounts", "/proc/self/cgroup", os.Getppid())
	}
	s.monitor = newMonitor(s)
	s.wg.Go(s.monitor.run)
	return s
}

// Unlimited says why limits on memory, CPU and tasks of workers cannot be kept here; nil = they are.
func (s *Supervisor) Unlimited() error {
	if s.groups == nil {
		return cgroup.Missing()
	}
	return nil
}

// runDir is where processes below a worker find the node.
func (s *Supervisor) runDir() string { return filepath.Join(s.o.Dir, "run") }

// Changed is poked after every change of a slot's status; several changes may become one poke. It has one reader.
func (s *Supervisor) Changed() <-chan struct{} { return s.changed }

func (s *Supervisor) poke() { trySignal(s.changed) }

// Start has a worker run in the app's slot: started if the slot is empty, replaced in the given order if it is not. It returns at
// once; Status tells how it goes. It does nothing where the slot runs or awaits that release already, while the slot is being
// stopped (Changed is poked when it is empty), and after Close.
func (s *Supervisor) Start(index int, spec Spec, order Order) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return
	}
	c := startCommand{&spec, order}
	if sl := s.slots[spec.App][index]; sl != nil && sl.tell(c) {
		return
	}
	sl := newSlot(s, spec.App, index, spec.Release)
	if s.slots[spec.App] == nil {
		s.slots[spec.App] = make(map[int]*slot)
	}
	s.slots[spec.App][index] = sl
	sl.cmds <- c // there is room, and nobody else knows the slot
	s.wg.Go(func() {
		sl.run()
		s.remove(sl)
	})
}

// Stop drains and ends the worker in a slot, and empties the slot. It returns at once.
func (s *Supervisor) Stop(app string, index int) {
	s.mu.Lock()
	sl := s.slots[app][index]
	s.mu.Unlock()
	if sl != nil {
		sl.tell(stopCommand{})
	}
}

// remove forgets a slot that has ended.
func (s *Supervisor) remove(sl *slot) {
	s.monitor.slots.remove(sl)
	s.mu.Lock()
	if s.slots[sl.app][sl.index] == sl {
		delete(s.slots[sl.app], sl.index)
		if len(s.slots[sl.app]) == 0 {
			delete(s.slots, sl.app)
		}
		s.bequeath(sl)
	}
	s.mu.Unlock()
	s.poke()
}

// Status returns a snapshot of all slots, by app and slot.
func (s *Supervisor) Status() []Status {
	s.mu.Lock()
	var all []*slot
	for _, m := range s.slots {
		for _, sl := range m {
			all = append(all, sl)
		}
	}
	s.mu.Unlock()
	return statusOf(all)
}

// StatusOf returns a snapshot of the slots of one app, by slot.
func (s *Supervisor) StatusOf(app string) []Status { return statusOf(s.listSlots(app)) }

func statusOf(all []*slot) []Status {
	slices.SortFunc(all, func(a, b *slot) int { return cmp.Or(strings.Compare(a.app, b.app), a.index-b.index) })
	out := make([]Status, len(all))
	for i, sl := range all {
		out[i] = sl.snapshot()
		if cut := sl.cut.Load(); cut != nil {
			out[i].CutFor, out[i].Cut = cut.release, cut.count
		}
		out[i].ServingPID = sl.findServingPID(out[i].PID)
		out[i].Finishing = sl.listFinishing(out[i].Worker)
		p := sl.serving.Load()
		if p == nil {
			continue
		}
		busy := &out[i].Busy
		if reason := p.routing.unfitReason.Load(); reason != nil {
			busy.Ill = *reason
		}
		check := p.Monitor().State()
		busy.Standby, busy.Doubt, busy.Cause = check.Standby, check.Doubt, check.Cause
		busy.AllFail = p.IsLastResort() && !p.sup.o.others(p.Worker).Healthy
		if p.Channel != nil {
			busy.Share, busy.Known = p.Channel.Busy()
		}
	}
	return out
}

// DrainLimit is how long connections are waited for in total, from the first call of StopApps. Each worker then still gets its time to end.
const DrainLimit = 60 * time.Second

// killGrace is how long a worker may take to end after SIGKILL. One that waits for a dead disk never does.
const killGrace = 30 * time.Second

// StopApps drains and ends the workers of the apps that match. It returns false if one outlasts its deadlines. Nothing is started after it.
func (s *Supervisor) StopApps(match func(app string) bool) (ended bool) {
	s.mu.Lock()
	if !s.closed {
		close(s.ending)
		time.AfterFunc(DrainLimit, func() { close(s.drained) })
	}
	s.closed = true
	var slots []*slot
	for app, ofApp := range s.slots {
		if match(app) {
			slots = slices.AppendSeq(slots, maps.Values(ofApp))
		}
	}
	s.mu.Unlock()
	var longest time.Duration
	for _, sl := range slots {
		sl.tell(stopCommand{})
		for p := range sl.alive.Range {
			longest = max(longest, p.(*workerProcess).findKillTimeout())
		}
	}
	limit := time.NewTimer(DrainLimit + longest + killGrace)
	defer limit.Stop()
	for _, sl := range slots {
		select {
		case <-sl.ended:
		case <-limit.C:
			sl.log.Error("worker does not end, and is left behind")
			for _, left := range slots { // so that a later call does not wait for them again
				s.remove(left)
			}
			return false
		}
	}
	return true
}

// Close drains and ends all workers, hurrying when the context ends, and returns when none is left. Nothing is started after it.
func (s *Supervisor) Close(ctx context.Context) {
	defer s.book.Close()
	hurry := func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		select {
		case <-s.hurry:
		default:
			close(s.hurry)
		}
	}
	defer context.AfterFunc(ctx, hurry)()
	ended := s.StopApps(func(string) bool { return true })
	hurry() // it ends the monitor
	if ended {
		s.wg.Wait()
	}
}

// Halt ends the workers of an app without waiting for their connections, within a second or so, and empties their slots. It returns at once.
// While the server stops, they keep their kill_timeout: the whole cluster may be shutting down, and a database must save.
func (s *Supervisor) Halt(app string) {
	stopping := s.isStopping()
	for _, sl := range s.listSlots(app) {
		sl.tell(stopCommand{force: !stopping})
		for p := range sl.alive.Range {
			p.(*workerProcess).cutOffClients()
		}
	}
}

// Runs reports whether a process of the app runs here.
func (s *Supervisor) Runs(app string) bool {
	for _, sl := range s.listSlots(app) {
		if sl.snapshot().Runs() {
			return true
		}
	}
	return false
}

// Poke has whoever plans look again.
func (s *Supervisor) Poke() { s.poke() }

// Releases returns the releases of an app that have or are about to have a worker here, also one that drains.
func (s *Supervisor) Releases(app string) (out []uint64) {
	for _, sl := range s.listSlots(app) {
		st := sl.snapshot()
		if st.Runs() {
			out = append(out, st.Release)
		}
		if st.Replacing > 0 {
			out = append(out, st.Replacing)
		}
		for p := range sl.alive.Range {
			out = append(out, p.(*workerProcess).Release)
		}
	}
	return out
}

// AppIDs returns the Account.AppID of each slot of an app that has begun.
func (s *Supervisor) AppIDs(app string) map[int]uint64 {
	ids := make(map[int]uint64)
	for _, sl := range s.listSlots(app) {
		if spec := sl.runs.Load(); spec != nil {
			ids[sl.index] = spec.Account.AppID
		}
	}
	return ids
}

// processSet is a set of processes for several goroutines.
type processSet struct{ sync.Map }

// track keeps a process in the set until the returned function is called.
func (s *processSet) track(p *workerProcess) (ended func()) {
	s.Store(p, nil)
	return func() { s.Delete(p) }
}
