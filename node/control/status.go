package control

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/mesh"
	"meshnode/node/cluster"
	"meshnode/node/cluster/join"
	"meshnode/node/databases"
	"meshnode/node/monitor"
	"meshnode/node/monitor/health"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
	"meshnode/node/traffic/address"
	"meshnode/node/traffic/dataplane"
	"meshnode/node/workers/appdata"
	"meshnode/node/workers/delivery"
	"meshnode/node/workers/supervisor"
	"meshnode/store"
	"meshnode/store/spec"
)

// overview is the cluster as operators see it: every living member is asked for its part.
type overview struct {
	cluster   *cluster.View
	keys      *join.Keyring
	plane     *dataplane.Plane
	sup       *supervisor.Supervisor
	files     *delivery.Delivery
	databases *databases.Manager
	insights  *Insights
	log       hclog.Logger
	appBind   string
	started   time.Time // of this node

	splitSetting func(ctx context.Context, key, value string) (string, error)
	drain        func()
	shutdown     func(cause error)

	self    *localController
	leaving atomic.Bool
	records recordCache
}

func (c *overview) routes() []api.Route {
	return []api.Route{
		api.OpStatus.Handle(c.status), api.OpWorkers.Handle(c.workers), api.OpDescribe.Handle(c.describe),
		api.OpExplain.Handle(c.handleExplain), api.OpTryWorker.Handle(c.handleTrial),
		api.OpProgress.Handle(c.progress).Watchable(watchConfig(c.cluster)),
		api.OpApps.Handle(c.configured), api.OpSet.Handle(c.handleSetSettings), api.OpForceLeave.Handle(c.handleForceLeave),
		api.OpLeave.Handle(c.handleLeave), api.OpLeaveMember.Handle(c.handleLeaveMember), api.OpIdentify.Handle(c.handleIdentify),
	}
}

// gather asks all living members at once for what they know of themselves. A member that does not answer in time is missing.
func (c *overview) gather(ctx context.Context, scope api.Scope) map[string]api.LocalStatus {
	out := make(map[string]api.LocalStatus)
	defer c.insights.Monitor.AddRoutes(ctx, out)
	ctx, cancel := context.WithTimeout(ctx, c.cluster.PeerTimeout())
	defer cancel()
	said := make(map[string]time.Time) // when they said it, by the clock of this server
	for _, a := range cluster.FanOut(ctx, c.cluster, c.cluster.LivePeers(), func(context.Context) (api.LocalStatus, error) {
		return c.self.buildStatus(scope), nil
	},
		func(ctx context.Context, peer *api.Client) (api.LocalStatus, error) {
			return api.Ask(ctx, peer, api.OpLocalStatus, scope)
		}) {
		if a.Err != nil {
			c.log.Debug("a member did not answer", "peer", a.Node, "err", a.Err)
			continue
		}
		out[a.Node], said[a.Node] = a.Value, a.At
	}
	atOnce(out, said)
	return out
}

func (c *overview) status(ctx context.Context, _ api.Request, _ api.None) (api.Status, error) {
	reports := c.gather(ctx, api.Scope{})
	status := c.seen(reports)
	status.Projects = health.ListRisks(c.gatherFacts(reports), health.Dependencies{FindReplication: status.FindReplication,
		Lost:        c.databases.ListLost(),
		OnlyBackups: c.databases.ListOnlyBackups(), Entrances: c.records.findEntrances(ctx, c.cluster.State(), status),
		Voters: newVoterHealth(c.cluster.PermanentServers(), c.cluster.Members()).totalVoters, SelectValuable: appdata.SelectValuable})
	return status, nil
}

// configured returns apps as this server's configuration has them. For a single name it adds all apps that answer to it.
func (c *overview) configured(_ context.Context, _ api.Request, scope api.Scope) (api.Apps, error) {
	state := c.cluster.State()
	apps := maps.Collect(scope.Select(state))
	for app := range state.Apps.Pointers() {
		if len(scope.Apps) == 1 && spec.MatchesName(app.ProjectName(), app.Name, scope.Apps[0]) {
			apps[app.Name] = *app
		}
	}
	return apps, nil
}

// seen is the whole cluster as this node sees it, with what its members say.
func (c *overview) seen(all map[string]api.LocalStatus) api.Status {
	return c.summarize(all, api.Scope{})
}

// summarize is seen for reports of a scope. Its findings about other apps mean nothing.
func (c *overview) summarize(all map[string]api.LocalStatus, scope api.Scope) api.Status {
	st, state := c.cluster.Store.Status(), c.cluster.State()
	out := api.Status{Cluster: state.ID, Quorum: st.Quorum, Index: state.Index, Members: []api.MemberStatus{}, Apps: []api.AppStatus{}, Warnings: []api.Warning{}}
	out.Node = c.cluster.Node
	out.Settings, out.Deployments = effectiveSettings(state), openDeployments(state)
	roles, leader := rolesOf(st)
	loads := c.cluster.Gossip.Loads()
	for name, m := range c.cluster.Members() {
		l, answered := all[name]
		s := l.Member
		if !answered {
			s = api.MemberStatus{Cores: m.Cores, Zone: m.Zone, Tags: m.Tags, Version: m.Version, AppliedIndex: loads[name].AppliedIndex,
				ForwardedIn: loads[name].ForwardedIn, ForwardedOut: loads[name].ForwardedOut}
			s.Drained = state.IsDrained(name)
		}
		s.Node, s.Addr, s.Status, s.Role = name, m.Addr, string(m.Status), roles[m.ID]
		s.Temporary, s.Stopped = m.IsTemporary(), m.Status == mesh.Failed && hasAnnouncedStop(name, all)
		s.Trusted, s.PublicIPs = join.Trusted(state, m.ID, s.Trusted), m.PublicIPs
		if s.Tags == nil {
			s.Tags = map[string]string{}
		}
		if m.ID == leader && leader != "" {
			out.Leader = name
		}
		out.Members = append(out.Members, s)
	}
	slices.SortFunc(out.Members, func(a, b api.MemberStatus) int { return cmp.Compare(a.Node, b.Node) })
	out.Capacity, out.Replication = c.estimateCapacity(all), c.databases.DescribeReplication(all)
	out.RedisReplication = c.databases.DescribeRedisReplication(all)
	workers, facts := workersByApp(all), c.gatherFacts(all)
	for name := range scope.Select(state) {
		out.Apps = append(out.Apps, c.appStatus(name, facts, workers[name]))
	}
	out.Addresses, _ = address.Summarize(state.FloatingAddresses(), all)
	out.Warnings = append(out.Warnings, judgeCluster(c.collectFacts(out, all))...)
	return out
}

// rolesOf are the roles of the servers by their identity, and who leads. Raft goes on naming a leader that it has not heard for a while: without a quorum
// nobody leads.
func rolesOf(st store.Status) (roles map[string]string, leader string) {
	if st.Quorum {
		leader = st.LeaderID
	}
	roles = make(map[string]string)
	for _, s := range st.Servers {
		switch {
		case s.ID == leader:
			roles[s.ID] = "leader"
		case s.Voter:
			roles[s.ID] = "voter"
		default:
			roles[s.ID] = "non-voter"
		}
	}
	return roles, leader
}

// failedApps says which apps fail, once for all servers where they fail in the same way.
func failedApps(all map[string]api.LocalStatus, c *spec.Cluster) (out []api.Warning) {
	for node, l := range all {
		for app, p := range l.Progress {
			if p.Error != "" && !p.AwaitsData && !isRefusedStillServing(c.Apps.Get(app), p) {
				out = append(out, findings.AppFailed.New(findings.App(app, node), p.Error))
			}
		}
	}
	return findings.Merge(out)
}

func workersByApp(all map[string]api.LocalStatus) map[string][]api.WorkerStatus {
	out := make(map[string][]api.WorkerStatus)
	for _, l := range all {
		for _, w := range l.Workers {
			out[w.App] = append(out[w.App], w)
		}
	}
	return out
}

func (c *overview) appStatus(name string, facts health.Cluster, workers []api.WorkerStatus) api.AppStatus {
	app, all := facts.Config.Apps.Get(name), facts.Reports
	s := api.AppStatus{App: name, ID: app.Created, Namespace: app.Namespace, Release: app.Release, Stopped: app.Stopped,
		Environment: app.Process.Environment, Listen: c.cluster.State().ApplyOwnPorts(app).Addresses(), Rollout: describeRollout(app, all)}
	s.Membership = api.Membership{Project: app.ProjectName(), URLs: c.cluster.State().URLs(app), Step: string(app.Step.State)}
	s.Main, s.Database = c.cluster.State().Sources[s.Project].MainApp == name, app.IsDatabase()
	s.Replicated = app.IsReplicated()
	s.Preview = app.PreviewID
	s.Requests = monitor.Summarize(all, name)
	for _, l := range all {
		s.Ended += l.Progress[name].Ended
		s.Waits = s.Waits || (l.Progress[name].Waits > 0 && app.Restart.Cron != "")
	}
	for _, w := range workers {
		s.Restarts += w.Restarts
		s.Connections += w.Connections
		s.Memory += w.Memory
	}
	result := health.Assess(facts, app, workers)
	s.Workers, s.Ready = result.Wanted, result.Ready
	if app.IsJobWithoutClients() && s.Ready == 0 {
		s.RunFailed = hasLastRunFailed(name, all)
	}
	return s
}

// memberWarning says what is wrong with a server as the others see it; ok is false where nothing is.
func memberWarning(m api.MemberStatus, answers, quorum, gaveUp bool) (w api.Warning, ok bool) {
	switch status := mesh.Status(m.Status); {
	case status.Up() && !answers:
		return findings.ServerSilent.New(findings.Subject(m.Node)), true
	case status != mesh.Failed || m.Temporary:
		return w, false
	case gaveUp:
		return findings.ServerGivenUp.New(findings.Subject(m.Node), m.Addr), true
	}
	kind, advice := findings.ServerFailed, ""
	if m.Stopped {
		kind = findings.ServerStillDown
	}
	if quorum { // else that is refused, as every change
		advice = ". If it is gone for good: meshnode force-leave " + api.ShellQuote(m.Node)
	}
	return kind.New(findings.Subject(m.Node), m.Addr, advice), true
}

// workers are those of an app on every node, or of all apps.
func (c *overview) workers(ctx context.Context, _ api.Request, q api.WorkersQuery) ([]api.WorkerStatus, error) {
	app := q.App
	if err := checkAppExists(c.cluster.State(), app); err != nil {
		return nil, err
	}
	out := []api.WorkerStatus{}
	scope := api.Brief(app)
	scope.Limited = app != ""
	reports := c.gather(ctx, scope)
	if q.WithMissing {
		out = append(out, listMissingWorkers(c.gatherFacts(reports), scope)...)
	}
	for _, l := range reports {
		for _, w := range l.Workers {
			if app == "" || w.App == app {
				of := c.cluster.State().Apps.Get(w.App)
				w.Namespace, w.ID = of.Namespace, of.Created
				out = append(out, w)
			}
		}
	}
	slices.SortFunc(out, func(a, b api.WorkerStatus) int {
		return cmp.Or(cmp.Compare(a.App, b.App), cmp.Compare(a.Node, b.Node), cmp.Compare(len(a.Worker), len(b.Worker)), cmp.Compare(a.Worker, b.Worker))
	})
	return out, nil
}

// describe is everything about an app.
func (c *overview) describe(ctx context.Context, r api.Request, _ api.None) (api.Description, error) {
	app := r.App
	if err := checkAppExists(c.cluster.State(), app); err != nil {
		return api.Description{}, err
	}
	d, scope := api.Description{App: c.cluster.State().Apps.Get(app)}, api.Only(app)
	for _, other := range c.cluster.State().AppsOf(d.App.ProjectName()) { // they share its files
		if other.Name != app {
			scope.Apps = append(scope.Apps, other.Name)
		}
	}
	all := c.gather(ctx, scope)
	d.Status = c.appStatus(app, c.gatherFacts(all), workersByApp(all)[app])
	root := c.files.FetchRoot(ctx, d.App.Bundle)
	d.From, d.Start, d.BuildOn, d.Kind, d.HasOutput = root.From, root.Start, root.BuildOn, root.Kind, root.HasOutput
	if past, ok := c.cluster.State().Past(app, d.App.Newest); ok && d.App.Newest > d.App.Release {
		d.Refused = describeRefusal(past, d.App.Release)
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		l := all[name]
		w := api.NodeWorkers{Node: name, Progress: l.Progress[app], Clients: l.Clients[app]}
		if files, deployed := l.Deliveries[app]; deployed {
			w.Files = &files
		}
		for _, x := range l.Workers {
			if x.App == app {
				w.Workers = append(w.Workers, x)
			}
		}
		d.Nodes = append(d.Nodes, w)
		for _, x := range l.Exits {
			if x.App == app {
				d.Exits = append(d.Exits, x)
			}
		}
		for _, x := range l.Listeners {
			if x.App == app {
				d.Listeners = append(d.Listeners, x)
			}
		}
	}
	d.Job = describeJob(d.App, all, time.Now())
	d.Advice = c.adviseOnOwnPort(d.App)
	slices.SortStableFunc(d.Exits, func(a, b api.Exit) int { return b.Time.Compare(a.Time) })
	status := c.summarize(all, scope)
	d.Exits, d.Warnings = d.Exits[:min(len(d.Exits), exitsKept)], selectFindings(status.Warnings, d.App)
	d.Unheard = status.ListUnheard()
	return d, nil
}

// progress is how far the nodes are with a release of an app.
func (c *overview) progress(ctx context.Context, r api.Request, q api.ProgressQuery) (api.Progress, error) {
	state := c.cluster.State() // before the reports, which must be at least as new
	return c.progressIn(state, c.gather(ctx, api.Brief(r.App)), r.App, q.Release), nil
}

// progressIn is the same, from reports that the caller has gathered.
func (c *overview) progressIn(state *spec.Cluster, all map[string]api.LocalStatus, app string, release uint64) api.Progress {
	out := api.Progress{App: app, Release: release}
	a, wanted := state.Apps.Lookup(app)
	since := a.Modified // the change that is waited for; a deletion has left no trace but the configuration's own index
	if !wanted {
		since = state.Index
	}
	out.Goal, out.Since = api.GoalOf(a), since
	rolling := release != 0 && a.Release == release && a.Rollout.Open()
	if past, ok := state.Past(app, release); ok && a.Release != release {
		out.Refused = describeRefusal(past, a.Release)
		if out.Refused == nil && a.Release > release && past.App.Bundle.Name != a.Bundle.Name {
			out.ReplacedBy = a.Release
		}
	}
	out.Done = !rolling && (out.Refused == nil || a.Rollout.Stable != release) && (a.Stopped || c.isPlacementSettled(a)) &&
		!awaitsConclusion(a, state, all)
	done := 0 // of those that have had their turn
	for name, m := range c.cluster.Members() {
		if _, answers := all[name]; m.Status.Up() && !answers {
			out.Done = false // how far it is cannot be told
		}
	}
	for _, l := range all {
		p, ok := l.Progress[app]
		heard := l.Member.AppliedIndex >= since
		if heard && !ok && !wanted {
			continue // gone there
		}
		if !heard || !ok {
			out.Done = false // it has not heard of the change yet
			continue
		}
		if p.State == api.StateWorking && (release != 0 || !p.Scaled) { // whom a rollout goes on with is not waited for
			out.Done = false
		}
		if rolling && !slices.Contains(a.Rollout.Nodes, p.Node) {
			p.State = api.StateWaiting
		} else if p.State == api.StateDone {
			done++
		}
		if files, ok := l.Deliveries[app]; ok && (release == 0 || release == a.Release) {
			p.Files = &files
		}
		p.IsJob = a.IsJobWithoutClients()
		out.Nodes = append(out.Nodes, p)
	}
	out.Held = rolling && a.Rollout.Held() && done == len(a.Rollout.Nodes)
	slices.SortFunc(out.Nodes, func(a, b api.NodeProgress) int { return cmp.Compare(a.Node, b.Node) })
	return out
}
