package control

import (
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"meshnode/node/api"
	"meshnode/node/cluster/advertise"
	"meshnode/node/dataplane"
	"meshnode/node/supervisor"
	"meshnode/node/text/foldername"
	"meshnode/node/workers"
	"meshnode/store/spec"
)

// local is this node as it sees itself.
type local struct {
	base
	records *records
}

// status is what this node knows of itself, and of the apps in the scope.
func (c *local) status(scope api.Scope) api.LocalStatus {
	st := dataplane.Slots(c.sup, scope)
	out := api.LocalStatus{Time: time.Now().UTC(), Member: c.localMember(), Progress: make(map[string]api.NodeProgress),
		Clients: make(map[string]api.ClientCounts), Deliveries: make(map[string]api.Delivery), Answers: c.plane.Answers(), Server: c.serverState()}
	byApp := make(map[string][]supervisor.Status)
	for _, s := range st {
		byApp[s.App] = append(byApp[s.App], s)
		out.Workers = append(out.Workers, c.localWorker(s))
	}
	state := c.cluster.State()
	for name, app := range scope.In(state) {
		if files := c.o.Workers.Files.State(app); files != nil {
			out.Deliveries[name] = *files
		}
		back := takenBack(app)
		app, _ = state.For(app, c.cluster.Node)
		out.Progress[name] = patient(back, c.progress(app, byApp[name]), byApp[name])
		out.Clients[name] = c.plane.Clients(name)
	}
	for name, app := range scope.In(state) { // a stopped app has no slot, and is not forgotten
		if !app.Stopped || len(byApp[name]) > 0 {
			continue
		}
		for i := range c.o.Workers.Given(app) {
			out.Workers = append(out.Workers, c.localWorker(supervisor.Status{App: name, Slot: i, State: supervisor.StateStopped, Release: app.Release}))
		}
	}
	for name, slots := range byApp {
		if !state.Apps.Has(name) {
			out.Progress[name] = c.progress(spec.App{Name: name, Stopped: true}, slots)
		}
	}
	sharedFolders := sync.OnceValue(c.o.Workers.Files.SharedFolders)
	for _, name := range scope.Apps {
		if !state.Apps.Has(name) && slices.Contains(sharedFolders(), foldername.Of(name)) {
			out.SharedFolders = append(out.SharedFolders, name)
		}
	}
	if !scope.Limited && !scope.Brief || scope.Data {
		out.Member.SharedFolders = sharedFolders()
	}
	if scope.Data {
		out.Data = c.o.Workers.Files.WrittenPaths()
	}
	out.Addresses = c.o.Addresses()
	if !scope.Brief {
		out.Exits = slices.DeleteFunc(c.o.Insights.exits.list(c.cluster.Node, state.Apps),
			func(x api.Exit) bool { return !scope.Has(x.App) })
		out.Listeners = slices.DeleteFunc(c.plane.Listeners(), func(l api.Listener) bool { return !scope.Has(l.App) })
		out.Member.IPs, out.Runs = listOwnIPs(), c.listRuns(scope, byApp)
		out.Member.Free = measureFree(c.o.Folder.Dir)
		out.Warnings = c.warnings(out, scope)
		out.Traffic, out.FirstSeen = c.o.Insights.Monitor.Traffic(scope), c.o.Insights.Watcher.FirstSeen()
		out.Usage, out.Stopped = c.o.Insights.Monitor.Usage(), c.o.Insights.Events.ListStopped()
	}
	return out
}

func (c *local) localMember() api.MemberStatus {
	st := c.plane.Proxy.Stats()
	m := api.MemberStatus{Node: c.cluster.Node, Addr: c.o.Joiner.Addr, Status: "alive", Zone: c.o.Settings.Zone, Tags: c.o.Settings.Tags, Cores: c.o.Cores,
		Load: c.o.Sampler.Busy(), Connections: int(st.Open) + c.plane.Balancer.Direct(), ForwardedIn: st.ForwardedIn, ForwardedOut: st.ForwardedOut,
		AppliedIndex: c.cluster.State().Index, Version: c.cluster.Version, Uptime: time.Since(c.o.Joiner.Started).Seconds(), Standing: api.Standing{NoWorkers: c.o.Settings.NoWorkers}}
	m.Isolates = c.o.Workers.Files.Isolation().IsOn()
	m.Temporary = c.cluster.IsTemporary()
	if c.cluster.State().IsDrained(m.Node) {
		m.NoWorkers, m.Drained = true, true
	}
	if c.keys != nil {
		m.Trusted = &api.Trusted{Since: c.o.Joiner.Created, By: spec.TrustedByKey}
	}
	return m
}

func (c *local) localWorker(s supervisor.Status) api.WorkerStatus {
	w := api.WorkerStatus{App: s.App, Worker: strconv.Itoa(s.Slot), Node: c.cluster.Node, PID: s.PID, Status: string(s.State), Mode: string(s.Mode),
		Release: s.Release, Restarts: uint64(s.Restarts)}
	if s.Mode == supervisor.ModeCluster && c.cluster.State().Apps.Named(s.App).Process.Fork {
		w.Mode = "fork"
	}
	if s.State == supervisor.StateReady && s.Busy.Standby != "" {
		w.Status = api.WorkerStandby
	}
	if s.Runs() {
		u := c.o.Sampler.Process(s.PID)
		w.CPU, w.Memory, w.Uptime = u.CPU, u.Memory, time.Since(s.StartedAt).Seconds()
		w.Load = min(u.CPU/100, 1)
		if s.Busy.Known {
			w.Load = s.Busy.Share
		}
		if p := c.plane.Balancer.Lookup(s.App); p != nil {
			w.Connections = p.Open(s.Worker)
		}
	}
	return w
}

// progress is how far this node is with the release that it may run of the app.
func (c *local) progress(app spec.App, slots []supervisor.Status) api.NodeProgress {
	want := 0
	if !app.Stopped {
		want = c.o.Workers.Given(app)
	}
	if app.Created != 0 && c.o.Workers.RunsDeleted(app) {
		return api.NodeProgress{Node: c.cluster.Node, Release: app.Release, State: api.StateWorking, Want: want}
	}
	p := progressOf(app, slots, want)
	if p.Error != "" {
		p.Error = c.o.Insights.hideSecrets(app, p.Error)
		for i, line := range p.Tail {
			p.Tail[i] = c.o.Insights.hideSecrets(app, line)
		}
	}
	if p.Node = c.cluster.Node; app.Step.State == spec.Failed && want > 0 {
		p.State, p.Error = api.StateFailed, app.Step.Why
	}
	for _, s := range slots {
		if p.Standby == "" && s.Busy.Standby != "" {
			p.SetStandby(s.Busy.Standby, s.Busy.Cause)
		}
	}
	if why := c.onTrial(app, slots); why != "" {
		p.State, p.Error = api.StateFailed, why
	}
	switch files := c.o.Workers.Files.State(app); {
	case files == nil:
	case files.Error != "" && p.State == api.StateWorking:
		p.State, p.Error = api.StateFailed, files.Error
	case want == 0 && p.State == api.StateDone: // its copy of the files is still to come
		p.State = api.StateWorking
	}
	if p.State == api.StateDone && !c.plane.Follows(app) {
		p.State = api.StateWorking
	}
	return p
}

// onTrial is why a release that waits to be promoted is not good enough; empty where it is. Any other one may have a bad moment.
func (c *local) onTrial(app spec.App, slots []supervisor.Status) string {
	if app.Rollout.Hold == 0 {
		return ""
	}
	for _, s := range slots {
		if s.Release == app.Release && s.Busy.Ill != "" {
			return s.Busy.Ill
		}
	}
	for _, x := range c.o.Insights.exits.list(c.cluster.Node, c.cluster.State().Apps) {
		if x.App == app.Name && x.Release == app.Release && x.Failed {
			return x.Reason
		}
	}
	return ""
}

// progressOf is the same of the slots alone, of which there are to be so many.
func progressOf(app spec.App, slots []supervisor.Status, want int) api.NodeProgress {
	p := api.NodeProgress{Release: app.Release, State: api.StateWorking, Want: want}
	full, serving := p.Want, 0
	for _, s := range slots {
		if s.Asleep && s.Slot < full && (s.Release == app.Release || s.Replacing == app.Release) {
			serving++
			p.Ended++
			p.Waits++
			p.Note = waits(app, s)
			continue
		}
		if workers.HasRun(s) && s.Slot < full {
			serving++
			if s.Release == app.Release {
				p.Ended++
				p.Note = afterwards(s)
			}
		}
		if s.State == supervisor.StateReady && s.Slot < full {
			serving++
		}
		if s.Spare && p.Want > 1 {
			p.Want--
		}
		if s.State == supervisor.StateReady && s.Release == app.Release && s.Slot < full {
			p.Ready++
		}
		if s.Release != app.Release && s.Runs() {
			p.Release = s.Release
		}
		if !app.Stopped && (s.Refused == app.Release && s.Refused != 0 || s.Release == app.Release && fails(s)) {
			p.State, p.Error, p.Tail = api.StateFailed, failure(s), spec.Tail(s.Tail)
		}
	}
	p.Scaled = serving >= p.Want && len(slots) == full
	if p.State == api.StateWorking && p.Ready+p.Ended == p.Want && len(slots) == full {
		p.State = api.StateDone
	}
	return p
}

// waits says when a program runs that was not started with its release.
func waits(app spec.App, s supervisor.Status) string {
	if !app.Step.IsZero() {
		return "again when a deploy changes it"
	}
	if app.Restart.Cron == "" {
		return "it has run before on another server"
	}
	when := "by the clock (" + app.Restart.Cron + ")"
	if s.PID > 0 {
		return fmt.Sprintf("%s; the run of release %d goes on to its end", when, s.Release)
	}
	return when
}

// afterwards says how a slot's worker has ended, and when it is started again.
func afterwards(s supervisor.Status) string {
	if s.Again == "" {
		return s.LastExit
	}
	return s.LastExit + ", and is started again " + s.Again
}

// fails reports whether a slot's worker does not run though it should.
func fails(s supervisor.Status) bool {
	switch s.State {
	case supervisor.StateFailed:
		return true
	case supervisor.StateBackoff:
		return !s.Ran
	case supervisor.StateStarting:
		return s.Late
	case supervisor.StateStopped:
		return s.Done && !s.Spare && !s.Ran && s.Error != ""
	}
	return false
}

// failure says in one line why a slot's worker does not run.
func failure(s supervisor.Status) string {
	what := s.Error
	if h := supervisor.Headline(s.Tail); h != "" {
		what += ": " + h
	}
	return what
}

func listOwnIPs() (ips []string) {
	const most = 16
	host, _ := advertise.ReadHost() // then none are shown
	for _, ip := range host.ListGood() {
		ips = append(ips, ip.String())
	}
	return ips[:min(len(ips), most)]
}
