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

	"meshnode/node/host/tool"
	"meshnode/node/supervisor/serves"
)

const (
	standbyGrace = 3 * time.Second // a new worker that has not served by then is ready on standby, as a replica is
	standbyWait  = time.Minute     // for this long, clients wait for a worker that went on standby
)

// Service says how to find out whether a healthy worker accepts connections now. See serves/DESIGN.md.
type Service struct {
	URL     string `json:"URL"`     // URL must return a 2xx status; $PORT in it is the worker's port.
	Command string `json:"Command"` // a shell command that must exit with 0.
	Connect string `json:"Connect"` // the address of an external program; the worker's process is only a placeholder.
	// Database is the name of a built-in check, followed by its arguments.
	Database string `json:"Database"`
	// OnePrimary lets the instance of at most one server serve.
	OnePrimary bool `json:"OnePrimary"`
}

// ServiceHooks connect the serves check to the data path. Each may be nil.
type ServiceHooks struct {
	OnReset   func(Worker)                      // OnReset is called after the connections of a worker were reset.
	Listeners func(app string) []netip.AddrPort // Listeners are the addresses that the node has open for an app.
	Isolated  func(app string) bool             // Isolated is serves.Options.Isolated.
	Arbiter   func(Worker) serves.Arbiter       // Arbiter returns one for a worker with Service.OnePrimary.
	// OnStandby is called when a ready worker goes on standby, and without a reason when it leaves it. It must not block.
	OnStandby func(w Worker, reason string)
}

// Checks is the state of a worker's checks, which the data path shares.
type Checks struct {
	Port   atomic.Uint32   // Port is the source port of the running health check, or 0.
	Serves *serves.Monitor // Serves is nil unless the worker's Spec has a Service.

	unhealthy, doubted atomic.Bool // by the health check, and by the serves check

	up      chan struct{} // closed when only the serves check keeps the worker from being ready
	decided chan struct{} // closed when that check no longer does
}

func newChecks(spec Spec) *Checks {
	if spec.Health.Service == (Service{}) {
		return &Checks{}
	}
	return &Checks{Serves: serves.New(), up: make(chan struct{}), decided: make(chan struct{})}
}

// IsLastResort reports whether the worker is to get connections only while no other one of the cluster passes its checks.
func (w Worker) IsLastResort() bool {
	return w.Checks != nil && (w.Checks.unhealthy.Load() || w.Checks.doubted.Load())
}

// setLastResort sets one of the reasons of IsLastResort.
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

// await starts the serves check of a worker that has come up. It returns when the worker is ready or has ended.
func (c *Checks) await() {
	if c.Serves != nil {
		close(c.up)
		<-c.decided
	}
}

// pending returns why the serves check holds back a worker that has come up, or "".
func (c *Checks) pending() string {
	select {
	case <-c.up:
		reason, _ := c.Serves.Standby()
		return reason
	default:
		return ""
	}
}

// standbyWatch applies the results of a worker's serves check to the routing and to its slot.
type standbyWatch struct {
	p    *workerProcess
	slot *slot
}

// run checks the worker until dead is closed.
func (w standbyWatch) run(dead <-chan struct{}) {
	p, checks := w.p, w.p.Checks
	decide := sync.OnceFunc(func() { close(checks.decided) })
	defer decide()
	if !p.record().Ready {
		select {
		case <-checks.up:
		case <-dead:
			return
		}
	}
	o, begun := w.options(), time.Now()
	if words := strings.Fields(p.spec.Health.Service.Database); len(words) > 0 {
		database := serves.NewDatabase(words, p.Addr, w.getenv())
		defer database.Close()
		o.Check, o.Role = w.untilStopped(database), database.Role
	}
	o.Former = p.record().Serving
	o.Report = func(state serves.State) {
		w.announce(state)
		w.keep(state)
		if p.sup.o.setLastResort(p.Worker, &checks.doubted, state.LastResort) && state.Doubt != "" {
			w.slot.log.Warn("worker keeps serving while no other instance does", "reason", state.Doubt)
		}
		w.route(state.Standby)
		if state.Standby == "" || time.Since(begun) >= standbyGrace && !w.predecessorServes() {
			decide()
		}
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { checks.Serves.Run(ctx, o) })
	<-dead
	cancel()
	running.Wait()
	// The external program outlives its placeholder. After a hand-over the placeholder is still there.
	missEnd := p.spec.Health.Service.Connect != "" || checks.Serves.IsPaused()
	if missEnd && isClosed(p.exited) && checks.Serves.Reset() {
		o.OnReset()
	}
}

// announce reports a failover, but not what follows from the worker's start or stop. It comes before keep.
func (w standbyWatch) announce(state serves.State) {
	kept, report := w.p.record(), w.p.sup.o.Service.OnStandby
	if report != nil && kept.Ready && !kept.Retiring && (kept.Serving == nil) == (state.Standby == "") {
		report(w.p.Worker, state.Standby)
	}
}

// keep tells the node's next process whether the worker serves.
func (w standbyWatch) keep(state serves.State) {
	var serving *serves.State
	if state.Standby == "" {
		serving = &serves.State{Epoch: state.Epoch}
	}
	if kept := w.p.record().Serving; (kept == nil) != (serving == nil) || kept != nil && *kept != *serving {
		w.p.note(func(r *workerRecord) { r.Serving = serving })
	}
}

func (w standbyWatch) options() serves.Options {
	p, health := w.p, w.p.spec.Health
	o := serves.Options{Interval: servesInterval(health), Timeout: health.Timeout, Fall: health.Fall,
		OnReset: func() { p.sup.o.reportReset(p.Worker) }}
	o.OtherServes = func() bool { return p.sup.o.others(p.Worker).Healthy }
	switch isolated := p.sup.o.Service.Isolated; {
	case isolated == nil:
	case health.Service.URL != "" || health.Service.Command != "":
		o.Isolated = func() bool { return isolated(p.App) }
	case health.Service.Database != "": // the check sees a cut by itself, until it gives up its session
		o.Isolated = func() bool { return p.record().Asked && isolated(p.App) }
	}
	if arbiter := p.sup.o.Service.Arbiter; arbiter != nil && health.Service.OnePrimary {
		o.Arbiter = arbiter(p.Worker)
	}
	var own func() []netip.AddrPort
	if p.sup.o.Service.Listeners != nil {
		own = func() []netip.AddrPort { return p.sup.o.Service.Listeners(p.App) }
	}
	if !p.spec.Datagrams {
		o.Confirm = serves.TCP(p.Addr, own)
	}
	switch port := strconv.Itoa(p.spec.Port); {
	case health.Service.URL != "":
		o.Check = serves.URL(strings.NewReplacer("$PORT", port, "${PORT}", port).Replace(health.Service.URL))
	case health.Service.Command != "":
		o.Check = w.command()
	case health.Service.Database == "":
		o.Check, o.Confirm = serves.TCP(p.Addr, own), nil
	}
	return o
}

// servesInterval is the time between two serves checks. A health.interval above its default applies only if the app has no
// health check: a rare health check must not delay a failover.
func servesInterval(h Health) time.Duration {
	const usual, healthDefault = time.Second, 2 * time.Second
	if h.Interval > healthDefault && h.Path == "" && !h.TCP && !h.GRPC {
		return h.Interval
	}
	if h.Service.Database != "" { // one query on an open connection costs far less than a command
		return min(h.Interval, usual/2)
	}
	return min(h.Interval, usual)
}

// untilStopped returns a check that closes its connection once the worker is told to stop. PostgreSQL would wait for it.
func (w standbyWatch) untilStopped(database *serves.Database) serves.Check {
	return func(ctx context.Context) error {
		if w.p.record().Asked {
			defer database.Close()
		}
		return database.Check(ctx)
	}
}

// getenv returns a function that looks up the worker's variables.
func (w standbyWatch) getenv() func(string) string {
	p, values := w.p, make(map[string]string)
	for _, entry := range p.sup.o.environ(os.Environ(), &workerProcess{Worker: p.Worker, spec: p.spec, run: p.run}) {
		name, value, _ := strings.Cut(entry, "=")
		values[name] = value
	}
	return func(name string) string { return values[name] }
}

// command returns a check that runs with the worker's user, folder and environment.
func (w standbyWatch) command() serves.Check {
	p := w.p
	user, err := accountOf(p.spec.Account) // an adopted process has no account
	if err != nil {
		return func(ctx context.Context) error {
			if _, err := accountOf(p.spec.Account); err != nil {
				return err
			}
			return w.command()(ctx)
		}
	}
	like := &workerProcess{Worker: p.Worker, spec: p.spec, run: p.run, account: user}
	run := tool.Evaluation{Dir: p.spec.Dir, Env: p.sup.o.environ(os.Environ(), like), Time: p.spec.Health.Timeout}
	if user != nil {
		run.User = &syscall.Credential{Uid: user.UID, Gid: user.GID, Groups: user.Groups}
		run.Started = func(pid int) { _ = p.sup.groups.ConfineCommand(pid) } // it may have ended
	}
	return serves.Command(p.spec.Health.Service.Command, p.Addr, run)
}

// route takes the worker out of the routing, or puts it back if standby is empty.
func (w standbyWatch) route(standby string) {
	p := w.p
	p.place.mu.Lock()
	changed := p.place.standby != (standby != "") && !p.place.left
	p.place.standby = standby != ""
	p.follow()
	p.place.mu.Unlock()
	switch {
	case changed && standby == "":
		w.slot.log.Info("worker serves")
	case changed:
		w.slot.log.Warn("worker is on standby and gets no connections", "reason", standby)
		p.sup.meter.count(metricStandbys, 1)
	}
}

func (w standbyWatch) predecessorServes() bool {
	old := w.slot.serving.Load()
	if old == nil || old == w.p {
		return false
	}
	reason, _ := old.Monitor().Standby()
	return reason == ""
}

// standbyOf returns why the ready worker of a slot is on standby, or "" if it is not.
func standbyOf(sl *slot) (reason string, since time.Time) {
	if p := sl.serving.Load(); p != nil {
		return p.Monitor().Standby()
	}
	return "", time.Time{}
}

// recovering reports whether one of the workers went on standby recently, as a database in crash recovery does.
func recovering(slots []*slot) bool {
	for _, sl := range slots {
		if reason, since := standbyOf(sl); reason != "" && time.Since(since) < standbyWait {
			return true
		}
	}
	return false
}
