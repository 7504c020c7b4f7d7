package control

import (
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"meshnode/node/cluster"
	"meshnode/node/cluster/advertise"
	"meshnode/node/cluster/join"
	"meshnode/node/control/audit"
	"meshnode/node/copies/hourly"
	"meshnode/node/databases"
	"meshnode/node/host/load"
	"meshnode/node/host/reboot"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
	"meshnode/node/portable/text/foldername"
	"meshnode/node/portable/text/hints"
	"meshnode/node/traffic/dataplane"
	"meshnode/node/workers"
	"meshnode/node/workers/logs"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

type localController struct {
	cluster   *cluster.View
	keys      *join.Keyring
	joiner    *join.Joiner
	plane     *dataplane.Plane
	sup       *supervisor.Supervisor
	workers   *workers.Workers
	databases *databases.Manager
	insights  *Insights
	sampler   *load.Sampler
	copier    *hourly.Copier
	trail     *audit.Trail

	dataDir   string
	appBind   string
	zone      string
	tags      map[string]string
	cores     int
	noWorkers bool

	addresses    func() []api.LocalAddress
	visitors     func() api.Visitors
	certWarnings func() []api.Warning
	dnsWarnings  func() []api.Warning
}

// buildStatus returns the status of this node and of the apps in scope. A slot is a worker's numbered place within its app. Deliveries
// tracks the download of deployed files, and Answers counts each release's HTTP responses during a rollout.
func (c *localController) buildStatus(scope api.Scope) api.LocalStatus {
	allSlots := dataplane.Slots(c.sup, scope)
	out := api.LocalStatus{Time: time.Now().UTC(), Member: c.memberStatus(), Progress: make(map[string]api.NodeProgress),
		Clients: make(map[string]api.ClientCounts), Deliveries: make(map[string]api.Delivery), Answers: c.plane.RolloutResponses(),
		Server: raftState(c.cluster)}
	byApp := make(map[string][]supervisor.Status)
	for _, s := range allSlots {
		byApp[s.App] = append(byApp[s.App], s)
		out.Workers = append(out.Workers, c.workerStatus(s))
	}
	state := c.cluster.State()
	for name, app := range scope.Select(state) {
		if files := c.workers.Files.State(app); files != nil {
			out.Deliveries[name] = *files
		}
		rolledBack := isRolledBack(app)
		app, _ = state.For(app, c.cluster.Node)
		out.Progress[name] = tolerateRollbackFailures(rolledBack, c.releaseProgress(app, byApp[name]), byApp[name])
		out.Clients[name] = c.plane.Clients(name)
	}
	for name, app := range scope.Select(state) { // a stopped app has no slots, but its workers are still listed
		if !app.Stopped || len(byApp[name]) > 0 {
			continue
		}
		for i := range c.workers.AssignedCount(app) {
			out.Workers = append(out.Workers,
				c.workerStatus(supervisor.Status{App: name, Slot: i, State: supervisor.StateStopped, Release: app.Release}))
		}
	}
	for name, slots := range byApp {
		if !state.Apps.Has(name) {
			out.Progress[name] = c.releaseProgress(spec.App{Name: name, Stopped: true}, slots)
		}
	}
	sharedFolders := sync.OnceValue(c.workers.Data.SharedFolders)
	for _, name := range scope.Apps {
		if !state.Apps.Has(name) && slices.Contains(sharedFolders(), foldername.Of(name)) {
			out.SharedFolders = append(out.SharedFolders, name)
		}
	}
	if (!scope.Limited && !scope.Brief) || scope.Data {
		out.Member.SharedFolders = sharedFolders()
	}
	if scope.Data {
		out.Data = c.workers.Data.WrittenPaths()
	}
	out.Observed = c.observeWorkers(scope, allSlots) // after the scan
	out.Addresses, out.OwnData = c.addresses(), c.listOwnData(scope)
	out.Replica, out.Restarting = c.databases.ReportReplica(), c.databases.ListRestarting()
	out.RedisReplicas = c.databases.ReportRedisReplicas()
	if !scope.Brief {
		c.addDetails(&out, scope, byApp)
	}
	return out
}

func (c *localController) addDetails(out *api.LocalStatus, scope api.Scope, byApp map[string][]supervisor.Status) {
	out.Exits = slices.DeleteFunc(c.insights.exits.list(c.cluster.Node, c.cluster.State().Apps),
		func(exit api.Exit) bool { return !scope.Has(exit.App) })
	out.Listeners = slices.DeleteFunc(c.plane.Listeners(), func(l api.Listener) bool { return !scope.Has(l.App) })
	out.Member.IPs, out.Runs = listOwnIPs(), c.listRuns(scope, byApp)
	out.Member.Free = measureFreeResources(c.dataDir)
	out.Member.NeedsReboot = reboot.FindReason("/")
	out.Warnings, out.Unreachable = c.collectWarnings(*out, scope), c.plane.ListUnreachable(scope)
	out.Traffic, out.FirstSeen = c.insights.Monitor.Traffic(scope), c.insights.Watcher.FirstSeen()
	out.Usage, out.Stopped = c.insights.Monitor.Usage(), c.insights.Events.ListStopped()
}

func (c *localController) memberStatus() api.MemberStatus {
	st := c.plane.Proxy.Stats()
	m := api.MemberStatus{Node: c.cluster.Node, Addr: c.joiner.Addr, Status: "alive", Zone: c.zone,
		Tags: c.tags, Cores: c.cores,
		Load: c.sampler.Busy(), Connections: int(st.Open) + c.plane.Balancer.Direct(), ForwardedIn: st.ForwardedIn,
		ForwardedOut: st.ForwardedOut,
		AppliedIndex: c.cluster.State().Index, Version: c.cluster.Version, Uptime: time.Since(c.joiner.Started).Seconds(),
		Standing: api.Standing{NoWorkers: c.noWorkers}}
	m.Isolates = c.workers.Data.IsolatesAll()
	m.Temporary, m.Visitors = c.cluster.IsTemporary(), c.visitors()
	if c.cluster.State().IsDrained(m.Node) {
		m.NoWorkers, m.Drained = true, true
	}
	if c.keys != nil {
		m.Trusted = &api.Trusted{Since: c.joiner.Created, By: spec.TrustedByKey}
	}
	return m
}

// workerStatus converts a slot's status. s.Busy holds a Node.js worker's event loop load, and why a worker gets no connections.
func (c *localController) workerStatus(s supervisor.Status) api.WorkerStatus {
	w := api.WorkerStatus{App: s.App, Worker: strconv.Itoa(s.Slot), Node: c.cluster.Node, PID: s.ServingPID, Status: string(s.State),
		Mode:    string(s.Mode),
		Release: s.Release, Restarts: uint64(s.Restarts)}
	if s.Mode == supervisor.ModeCluster && c.cluster.State().Apps.Get(s.App).Process.Fork {
		w.Mode = "fork"
	}
	if s.State == supervisor.StateReady && s.Busy.Standby != "" {
		w.Status = api.WorkerStandby
		if s.Busy.Cause.IsFailure() {
			w.Problem = string(s.Busy.Cause)
		}
	}
	if s.Runs() {
		var u load.Usage
		if !c.cluster.State().Apps.Get(s.App).HasPlaceholder() {
			u = c.sampler.Process(s.ServingPID)
		}
		w.CPU, w.Memory, w.Uptime = u.CPU, u.Memory, time.Since(s.StartedAt).Seconds()
		w.Load = min(u.CPU/100, 1)
		if s.Busy.Known {
			w.Load = s.Busy.Share
		}
		if p := c.plane.Balancer.Lookup(s.App); p != nil {
			w.Connections = p.Open(s.Worker)
		}
	}
	w.Finishing = len(s.Finishing)
	for _, old := range s.Finishing {
		w.Memory += c.sampler.Process(old.PID).Memory
		w.Connections += c.plane.Balancer.Picker(s.App).Open(old.ID)
	}
	return w
}

// releaseProgress reports how far this node is with the app's release. app.Step is the state of a run-once app, such as a migration.
func (c *localController) releaseProgress(app spec.App, slots []supervisor.Status) api.NodeProgress {
	want := 0
	if !app.Stopped {
		want = c.workers.AssignedCount(app)
	}
	if app.Created != 0 && c.workers.RunsDeletedApp(app) {
		return api.NodeProgress{Node: c.cluster.Node, Release: app.Release, State: api.StateWorking, Want: want}
	}
	p := slotProgress(app, slots, want)
	if p.Error != "" {
		p.Error = c.insights.redactSecrets(app, p.Error)
		for i, line := range p.Tail {
			p.Tail[i] = c.insights.redactSecrets(app, line)
		}
	}
	if p.Node = c.cluster.Node; app.Step.State == spec.Failed && want > 0 {
		p.State, p.Error = api.StateFailed, app.Step.Why
	}
	for _, s := range slots {
		if p.Standby == "" && s.Busy.Standby != "" {
			p.SetStandby(s.Busy.Standby, s.Busy.Cause)
		}
		p.StoppedFor, p.CutFor = max(p.StoppedFor, s.StoppedFor), max(p.CutFor, s.CutFor)
		if s.CutFor == app.Release {
			p.Cut += s.Cut
		}
	}
	if reason := c.canaryFailure(app, slots); reason != "" {
		p.State, p.Error = api.StateFailed, reason
	}
	switch files := c.workers.Files.State(app); {
	case files == nil:
	case files.Error != "" && p.State == api.StateWorking:
		p.State, p.Error = api.StateFailed, files.Error
	case want == 0 && p.State == api.StateDone: // no workers here, but the files have yet to arrive
		p.State = api.StateWorking
	}
	lost := c.workers.FindAwaitedData(app)
	if lost.Node != "" && p.State == api.StateWorking && want > 0 {
		w := findings.AppAwaitsFiles.New(findings.App(app.Name), lost)
		p.State, p.Error, p.AwaitsData = api.StateFailed, "it does not start without "+lost.String()+"; "+w.Remedy, true
	}
	if p.State == api.StateDone && !c.plane.HasApplied(app) {
		p.State = api.StateWorking
	}
	return p
}

// canaryFailure returns why a canary release (Hold > 0) has failed, or "". Only canaries fail on a single crash or unhealthy (Ill) worker.
func (c *localController) canaryFailure(app spec.App, slots []supervisor.Status) string {
	if app.Rollout.Hold == 0 {
		return ""
	}
	for _, s := range slots {
		if s.Release == app.Release && s.Busy.Ill != "" {
			return s.Busy.Ill
		}
	}
	for _, exit := range c.insights.exits.list(c.cluster.Node, c.cluster.State().Apps) {
		if exit.App == app.Name && exit.Release == app.Release && exit.Failed {
			return exit.Reason
		}
	}
	return ""
}

// slotProgress counts the slots that have reached the app's release. A slot is Asleep while it waits for its first scheduled run, and Spare
// if it stays empty because the app can run only one worker. Refused is the last release that failed to become ready there.
func slotProgress(app spec.App, slots []supervisor.Status, wantSlots int) api.NodeProgress {
	p := api.NodeProgress{Release: app.Release, State: api.StateWorking, Want: wantSlots}
	slotCount, serving := p.Want, 0
	if app.IsJobWithoutClients() && app.Rollout.Open() { // a run that may finish in a surplus slot does not hold up the release
		slots = slices.DeleteFunc(slices.Clone(slots), func(s supervisor.Status) bool { return s.Slot >= slotCount })
	}
	for _, s := range slots {
		if s.Asleep &&
			s.Slot < slotCount &&
			(s.Release == app.Release || s.Replacing == app.Release) {
			serving++
			p.Ended++
			p.Waits++
			p.Note = describeNextRun(app, s)
			continue
		}
		if workers.HasCompleted(s) && s.Slot < slotCount {
			serving++
			if s.Release == app.Release {
				p.Ended++
				p.Note = describeLastExit(s)
			}
		}
		if s.State == supervisor.StateReady && s.Slot < slotCount {
			serving++
		}
		if s.Spare && p.Want > 1 {
			p.Want--
		}
		if s.State == supervisor.StateReady && s.Release == app.Release && s.Slot < slotCount {
			p.Ready++
		}
		if s.Release != app.Release && s.Runs() {
			p.Release = s.Release
		}
		if !app.Stopped &&
			((s.Refused == app.Release && s.Refused != 0) ||
				(s.Release == app.Release && isSlotFailing(s))) {
			p.State, p.Error, p.Tail = api.StateFailed, describeFailure(s), spec.Tail(logs.DropForeignFrames(s.Tail))
		}
	}
	p.Scaled = serving >= p.Want && len(slots) == slotCount
	if p.State == api.StateWorking && p.Ready+p.Ended == p.Want && len(slots) == slotCount {
		p.State = api.StateDone
	}
	return p
}

// describeNextRun explains when a program runs that did not start with its release, such as a scheduled job or a deploy step.
func describeNextRun(app spec.App, s supervisor.Status) string {
	if !app.Step.IsZero() {
		return "again when a deploy changes it"
	}
	if app.Restart.Cron == "" {
		return "it has run before on another server"
	}
	if app.IsScheduleOff() {
		return "only on request, because its schedule is off"
	}
	when := "on schedule (" + app.Restart.Cron + ")"
	if s.PID > 0 {
		return fmt.Sprintf("%s; the run of release %d continues until it ends", when, s.Release)
	}
	return when
}

// describeLastExit says how the slot's last process ended. s.Again says when it is restarted, and is empty if never.
func describeLastExit(s supervisor.Status) string {
	if s.Again == "" {
		return s.LastExit
	}
	return s.LastExit + ", and is started again " + s.Again
}

// isSlotFailing counts an overdue (Late) start and a final exit (Done) with an error, but not a worker that completed its work (Ran).
func isSlotFailing(s supervisor.Status) bool {
	switch s.State {
	case supervisor.StateFailed:
		return true
	case supervisor.StateBackoff:
		return !s.Ran
	case supervisor.StateStarting:
		return s.Late
	case supervisor.StateStopped:
		return s.Done &&
			!s.Spare &&
			!s.Ran &&
			s.Error != ""
	}
	return false
}

func describeFailure(s supervisor.Status) string {
	msg := s.Error
	if headline := s.Failure.Headline; headline != "" {
		msg += ": " + headline
	}
	hint := hints.Find(s.Failure.Lines)
	if hint != "" {
		msg += "; " + hint
	}
	return msg
}

func listOwnIPs() (ips []string) {
	const maxIPs = 16
	host, _ := advertise.ReadHost() // on error no addresses are listed
	for _, ip := range host.ListGood() {
		ips = append(ips, ip.String())
	}
	return ips[:min(len(ips), maxIPs)]
}
