package supervisor

import (
	"context"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"meshnode/node/host/processes/tool"
	"meshnode/node/workers/supervisor/serves"
	"meshnode/store/spec"
)

const (
	standbyGrace = 3 * time.Second // after this, a new worker counts as ready even on standby
	standbyWait  = time.Minute     // how long clients wait for a worker that went on standby
)

// Service configures the serves check, which decides whether a healthy worker gets connections. A worker that fails the check, such as a
// database replica, is on standby. See serves/DESIGN.md.
type Service struct {
	URL     string `json:"URL"`     // URL must return a 2xx status; $PORT in it is the worker's port.
	Command string `json:"Command"` // a shell command that must exit with 0.
	Connect string `json:"Connect"` // the address of an external program; the worker's process is only a placeholder.
	// Database is the name of a built-in check, followed by its arguments.
	Database string `json:"Database"`
	// OnePrimary allows at most one server's instance to serve.
	OnePrimary bool `json:"OnePrimary"`
	// FailsOver is set if a standby is promoted without an operator, so that clients should wait for it.
	FailsOver bool `json:"FailsOver,omitempty"`
}

// ServiceHooks connect the serves check to the proxy and the cluster. Each may be nil.
type ServiceHooks struct {
	OnReset   func(Worker)                      // OnReset is called after the connections of a worker were reset.
	Listeners func(app string) []netip.AddrPort // Listeners are the addresses that the node has open for an app.
	Isolated  func(app string) bool             // Isolated reports whether this server is in a minority partition.
	Arbiter   func(Worker) serves.Arbiter       // Arbiter returns the primary election for a worker with Service.OnePrimary.
	// OnStandby is called when a ready worker goes on standby, and with an empty reason when it serves again. It must not block.
	OnStandby func(w Worker, reason string)
}

// Checks is the state of a worker's checks. The proxy reads it too.
type Checks struct {
	Port   atomic.Uint32   // Port is the source port of the running health check, or 0.
	Serves *serves.Monitor // Serves is nil unless the worker's Spec has a Service.

	unhealthy, uncertain atomic.Bool // set if the health check, or the serves check, makes the worker a last resort

	up      chan struct{} // closed when only the serves check keeps the worker from being ready
	decided chan struct{} // closed when the serves check stops delaying readiness
}

func newChecks(spec Spec) *Checks {
	if spec.Health.Service == (Service{}) {
		return &Checks{}
	}
	return &Checks{Serves: serves.New(), up: make(chan struct{}), decided: make(chan struct{})}
}

// IsLastResort reports whether the worker should get connections only while no other worker in the cluster passes its checks.
func (w Worker) IsLastResort() bool {
	return w.Checks != nil && (w.Checks.unhealthy.Load() || w.Checks.uncertain.Load())
}

func (o *Options) setLastResort(w Worker, reason *atomic.Bool, on bool) (changed bool) {
	if changed = reason.Swap(on) != on; changed && o.OnRank != nil {
		o.OnRank(w)
	}
	return changed
}

func (o *Options) reportReset(w Worker) {
	if o.Service.OnReset != nil {
		o.Service.OnReset(w)
	}
}

// Monitor returns the worker's serves monitor, or nil.
func (w Worker) Monitor() *serves.Monitor {
	if w.Checks == nil {
		return nil
	}
	return w.Checks.Serves
}

// awaitServesCheck lets the serves check begin, and blocks until the worker is ready or has exited.
func (c *Checks) awaitServesCheck() {
	if c.Serves != nil {
		close(c.up)
		<-c.decided
	}
}

// standbyReason returns why the serves check holds back a started worker, or "".
func (c *Checks) standbyReason() string {
	select {
	case <-c.up:
		reason, _ := c.Serves.Standby()
		return reason
	default:
		return ""
	}
}

// standbyWatcher applies the results of a worker's serves check to the routing and to its slot.
type standbyWatcher struct {
	worker *workerProcess
	slot   *slot
}

func (w standbyWatcher) run(dead <-chan struct{}) {
	p, checks := w.worker, w.worker.Checks
	markDecided := sync.OnceFunc(func() { close(checks.decided) })
	defer markDecided()
	if !p.loadRecord().Ready {
		select {
		case <-checks.up:
		case <-dead:
			return
		}
	}
	opts, start := w.buildOptions(), time.Now()
	if words := strings.Fields(p.spec.Health.Service.Database); len(words) > 0 {
		getenv := w.newEnvLookup()
		opts.PausesAfterStall = getenv(spec.SentinelIdentity) != ""
		database := serves.NewDatabase(words, p.Addr, getenv)
		defer database.Close()
		opts.Check, opts.Role = w.newDatabaseCheck(database), database.Role
	}
	opts.Previous = p.loadRecord().Serving
	opts.Report = func(state serves.State) {
		w.reportFailover(state)
		w.saveState(state)
		if p.sup.o.setLastResort(p.Worker, &checks.uncertain, state.LastResort) && state.Doubt != "" {
			w.slot.log.Warn("worker keeps serving while no other instance does", "reason", state.Doubt)
		}
		w.setStandby(state.Standby)
		if state.Standby == "" || (time.Since(start) >= standbyGrace && !w.isPredecessorServing()) {
			markDecided()
		}
	}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { checks.Serves.Run(ctx, opts) })
	<-dead
	cancel()
	wg.Wait()
	// Reset the connections if clients cannot see the exit: they talk to an external program, or the worker's packets are being dropped.
	// dead is also closed when the node restarts, but then the process has not exited.
	exitUnseen := p.spec.Health.Service.Connect != "" || checks.Serves.IsPaused()
	if exitUnseen && isClosed(p.exited) && checks.Serves.Reset() {
		opts.OnReset()
	}
}

// reportFailover calls OnStandby for changes not caused by the worker's start or stop. It must run before saveState.
func (w standbyWatcher) reportFailover(state serves.State) {
	saved, report := w.worker.loadRecord(), w.worker.sup.o.Service.OnStandby
	if report != nil &&
		saved.Ready &&
		!saved.Retiring &&
		(saved.Serving == nil) == (state.Standby == "") {
		report(w.worker.Worker, state.Standby)
	}
}

func (w standbyWatcher) saveState(state serves.State) {
	var serving *serves.State
	if state.Standby == "" {
		serving = &serves.State{Epoch: state.Epoch}
	}
	if saved := w.worker.loadRecord().Serving; (saved == nil) != (serving == nil) || (saved != nil && *saved != *serving) {
		w.worker.updateRecord(func(r *workerRecord) { r.Serving = serving })
	}
}

func (w standbyWatcher) buildOptions() serves.Options {
	p, health := w.worker, w.worker.spec.Health
	opts := serves.Options{Interval: servesInterval(health), Timeout: health.Timeout, Fall: health.Fall,
		FailsOver: health.Service.FailsOver, OnReset: func() { p.sup.o.reportReset(p.Worker) }}
	opts.OtherServes = func() bool { return p.sup.o.others(p.Worker).Healthy }
	switch isolated := p.sup.o.Service.Isolated; {
	case isolated == nil:
	case health.Service.URL != "" || health.Service.Command != "":
		opts.Isolated = func() bool { return isolated(p.App) }
	case health.Service.Database != "": // the check detects a partition itself until it closes its session
		opts.Isolated = func() bool { return p.loadRecord().StopSent && isolated(p.App) }
	}
	if arbiter := p.sup.o.Service.Arbiter; arbiter != nil && health.Service.OnePrimary {
		opts.Arbiter = arbiter(p.Worker)
	}
	var listeners func() []netip.AddrPort
	if p.sup.o.Service.Listeners != nil {
		listeners = func() []netip.AddrPort { return p.sup.o.Service.Listeners(p.App) }
	}
	if !p.spec.Datagrams {
		opts.Confirm = serves.NewTCPCheck(p.Addr, listeners)
	}
	switch port := strconv.Itoa(p.spec.Port); {
	case health.Service.URL != "":
		opts.Check = serves.NewURLCheck(strings.NewReplacer("$PORT", port, "${PORT}", port).Replace(health.Service.URL))
	case health.Service.Command != "":
		opts.Check = w.newCommandCheck()
	case health.Service.Database == "":
		opts.Check, opts.Confirm = serves.NewTCPCheck(p.Addr, listeners), nil
	}
	return opts
}

// servesInterval is the time between two serves checks. A health.interval above its default applies only if the app has no
// health check: a rare health check must not delay a failover.
func servesInterval(h Health) time.Duration {
	const normal, healthDefault = time.Second, 2 * time.Second
	if h.Interval > healthDefault &&
		h.Path == "" &&
		!h.TCP &&
		!h.GRPC {
		return h.Interval
	}
	if h.Service.Database != "" { // one query on an open connection costs far less than a command
		return min(h.Interval, normal/2)
	}
	return min(h.Interval, normal)
}

// newDatabaseCheck returns a check that disconnects once the worker is stopping, because PostgreSQL waits for open sessions.
func (w standbyWatcher) newDatabaseCheck(database *serves.Database) serves.Check {
	return func(ctx context.Context) error {
		if w.worker.loadRecord().StopSent {
			defer database.Close()
		}
		return database.Check(ctx)
	}
}

func (w standbyWatcher) newEnvLookup() func(string) string {
	p, values := w.worker, make(map[string]string)
	for _, entry := range p.sup.o.environ(os.Environ(), &workerProcess{Worker: p.Worker, spec: p.spec, marker: p.marker}) {
		name, value, _ := strings.Cut(entry, "=")
		values[name] = value
	}
	return func(name string) string { return values[name] }
}

func (w standbyWatcher) newCommandCheck() serves.Check {
	p := w.worker
	user, err := lookupAccount(p.spec.Account) // p.account is unset in a worker adopted from the previous node process
	if err != nil {
		return func(ctx context.Context) error {
			if _, err := lookupAccount(p.spec.Account); err != nil {
				return err
			}
			return w.newCommandCheck()(ctx)
		}
	}
	stub := &workerProcess{Worker: p.Worker, spec: p.spec, marker: p.marker, account: user}
	run := tool.Evaluation{Dir: p.spec.Dir, Env: p.sup.o.environ(os.Environ(), stub), Time: p.spec.Health.Timeout}
	if user != nil {
		run.User = &syscall.Credential{Uid: user.UID, Gid: user.GID, Groups: user.Groups}
		run.Started = func(pid int) { _ = p.sup.groups.ConfineCommand(pid) } // the command may have exited already
	}
	return serves.NewCommandCheck(p.spec.Health.Service.Command, p.Addr, run)
}

func (w standbyWatcher) setStandby(reason string) {
	p := w.worker
	p.routing.mu.Lock()
	changed := p.routing.standby != (reason != "") && !p.routing.removed
	p.routing.standby = reason != ""
	p.syncRouter()
	p.routing.mu.Unlock()
	switch {
	case changed && reason == "":
		w.slot.log.Info("worker serves")
	case changed:
		w.slot.log.Warn("worker is on standby and gets no connections", "reason", reason)
		p.sup.meter.count(metricStandbys, 1)
	}
}

func (w standbyWatcher) isPredecessorServing() bool {
	old := w.slot.serving.Load()
	if old == nil || old == w.worker {
		return false
	}
	reason, _ := old.Monitor().Standby()
	return reason == ""
}

func slotStandbyReason(sl *slot) (reason string, since time.Time) {
	if p := sl.serving.Load(); p != nil {
		return p.Monitor().Standby()
	}
	return "", time.Time{}
}

// hasRecentStandby reports whether one of the workers went on standby recently, as a database in crash recovery does.
func hasRecentStandby(slots []*slot) bool {
	for _, sl := range slots {
		if reason, since := slotStandbyReason(sl); reason != "" && time.Since(since) < standbyWait {
			return true
		}
	}
	return false
}
