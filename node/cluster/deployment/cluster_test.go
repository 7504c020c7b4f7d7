package deployment

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/node/portable/api"
	"meshnode/node/workers/reconcile"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// tick is the duration of one simulation round.
const tick = time.Second

// simCluster runs the real state machine and planners against simulated servers, each with at most one worker per app.
type simCluster struct {
	t       *testing.T
	rand    *rand.Rand
	machine *fsm.Machine
	servers []*simServer
	memory  *Tracker
	now     time.Duration
	broken  map[string]string // by app and version: the server on which it fails, or "all"
	ended   map[string]int    // successful step runs, by "version/release/" plus the server if the step runs on all
	running map[string]bool   // steps with a live process, by the same keys
}

type simServer struct {
	name, token string
	down        time.Duration
	seen        *spec.Cluster // last applied configuration
	slots       map[string]*simSlot
	started     map[string]uint64
}

type simSlot struct {
	release   uint64
	state     string // starting, ready, running, ended, asleep or failed
	key       string // identifies a step's run; ends in "!" if it will fail
	ticksLeft int
}

func newSimCluster(t *testing.T, seed uint64) *simCluster {
	c := &simCluster{t: t, rand: rand.New(rand.NewPCG(seed, 47)), machine: fsm.New(nil), memory: new(Tracker),
		broken: map[string]string{}, ended: map[string]int{}, running: map[string]bool{}}
	for _, name := range []string{"a", "b", "c"} {
		s := &simServer{name: name}
		c.servers = append(c.servers, s)
		c.reboot(s)
	}
	return c
}

func (c *simCluster) state() *spec.Cluster { return c.machine.State() }

func (c *simCluster) apply(command fsm.Command) error {
	c.t.Helper()
	command, err := command.Prepare()
	if err != nil {
		c.t.Fatal(err)
	}
	raw, err := fsm.Encode(command)
	if err != nil {
		c.t.Fatal(err)
	}
	return c.machine.Apply(c.state().Index+1, raw).Err
}

func (c *simCluster) reboot(s *simServer) {
	for _, slot := range s.slots {
		delete(c.running, slot.key)
	}
	s.slots, s.started, s.token, s.seen = map[string]*simSlot{}, map[string]uint64{}, fmt.Sprint(c.rand.Uint64()), c.state()
}

// project returns a migration step and four apps at the given version. With stepTotal 0 the step runs on every server.
func project(version int, stepTotal int) (apps []spec.App) {
	for _, name := range []string{"migrate", "web", "api", "worker", "bot"} {
		app := spec.App{Name: name, Command: []string{"node", name}, Dir: spec.InRelease, Env: map[string]string{"V": fmt.Sprint(version)}}
		app.Bundle = spec.Bundle{Name: fmt.Sprintf("%064d", version), Project: "web"}
		switch name {
		case "migrate":
			app.Restart.Off, app.Placement.Total = true, stepTotal
		case "bot":
			app.Placement.Total = 1
		}
		apps = append(apps, app.WithDefaults())
	}
	return apps
}

// propose composes and commits a deployment. It returns 0 if nothing would change.
func (c *simCluster) propose(r Request) uint64 {
	c.t.Helper()
	r.Deployment.Project, r.Deployment.Time = "web", 1
	r.Deployment.Parallel = max(r.Deployment.Parallel, 1)
	all := make(map[string]api.LocalStatus)
	for _, s := range c.view().Servers {
		if s.Report != nil {
			all[s.Name] = *s.Report
		}
	}
	d, err := Compose(r, c.state(), all)
	if err == nil && len(d.Items) == 0 {
		return 0
	} else if err == nil {
		err = c.apply(fsm.Command{Deploy: &fsm.Deploy{Deployment: d}})
	}
	if err != nil {
		c.t.Fatal(err)
	}
	return c.state().Index
}

func requestFor(apps []spec.App) (r Request) {
	for _, app := range apps {
		r.Apps = append(r.Apps, DesiredApp{App: app})
	}
	r.RunsSteps = true
	return r
}

func (s *simServer) wants(app spec.App) bool {
	return !app.Stopped && (app.Placement.Total == 0 || app.Placed[s.name] > 0)
}

// tickServer applies the configuration on a server for one tick, as node/workers does.
func (c *simCluster) tickServer(s *simServer) {
	if c.rand.IntN(4) > 0 { // else it lags
		s.seen = c.state()
	}
	for name, slot := range s.slots {
		if app, exists := s.seen.Apps.Lookup(name); !exists || !s.wants(app) {
			delete(c.running, slot.key)
			delete(s.slots, name)
		}
	}
	for name, app := range s.seen.Apps.All() {
		app, _ = s.seen.For(app, s.name)
		slot, fails := s.slots[name], slices.Contains([]string{"all", s.name}, c.broken[name+app.Env["V"]])
		switch {
		case !s.wants(app):
		case slot != nil && slot.state == "running":
			c.runStep(slot)
		case (slot == nil || slot.release != app.Release) && !app.Step.IsZero():
			c.beginStep(s, app, fails)
		case slot == nil || slot.release != app.Release:
			s.slots[name] = &simSlot{release: app.Release, state: "starting"}
		case slot.state == "starting" && fails:
			slot.state = "failed"
		case slot.state == "starting":
			slot.state = "ready"
		}
	}
}

func (c *simCluster) beginStep(s *simServer, app spec.App, fails bool) {
	run, claimed := app.Step.RunOn(s.name)
	switch {
	case claimed &&
		run.Token == s.token &&
		!run.Ended &&
		app.Step.State != spec.Failed &&
		s.started[app.Name] < app.Release:
		key := fmt.Sprint(app.Env["V"], "/", app.Release, "/")
		if app.Placement.Total == 0 {
			key += s.name
		}
		if fails {
			key += "!"
		}
		s.started[app.Name], c.running[key] = app.Release, true
		s.slots[app.Name] = &simSlot{release: app.Release, state: "running", key: key, ticksLeft: c.rand.IntN(4)}
	case !app.IsStepDue(s.name):
		s.slots[app.Name] = &simSlot{release: app.Release, state: "asleep"}
	case app.MayClaimStep(s.name):
		_ = c.apply(fsm.Command{Claim: &fsm.Claim{App: app.Name, Created: app.Created, Release: app.Release, Node: s.name, Token: s.token}})
	}
}

func (c *simCluster) runStep(slot *simSlot) {
	if slot.ticksLeft--; slot.ticksLeft >= 0 {
		return
	}
	delete(c.running, slot.key)
	if slot.state = "failed"; !strings.HasSuffix(slot.key, "!") {
		slot.state = "ended"
		c.ended[slot.key]++
	}
}

func (s *simServer) report() *api.LocalStatus {
	r := &api.LocalStatus{Member: api.MemberStatus{Node: s.name, AppliedIndex: s.seen.Index}, Progress: map[string]api.NodeProgress{}}
	for name, app := range s.seen.Apps.All() {
		app, _ = s.seen.For(app, s.name)
		p, slot := api.NodeProgress{State: api.StateDone}, s.slots[name]
		if slot != nil && (slot.state == "running" || slot.state == "ready") {
			r.Workers = append(r.Workers, api.WorkerStatus{App: name, PID: 1, Status: api.WorkerReady, Uptime: 10})
		}
		if s.wants(app) {
			p.Want = 1
		}
		switch {
		case p.Want == 0:
		case slot == nil || slot.release != app.Release || slot.state == "starting":
			p.State = api.StateWorking
		case slot.state == "failed":
			p.State, p.Error = api.StateFailed, "exited with code 1"
		case slot.state == "asleep":
			p.Ended, p.Waits = 1, 1
		case slot.state == "ended":
			p.Ended = 1
		default:
			p.Ready = 1
		}
		r.Progress[name] = p
	}
	return r
}

func (c *simCluster) view() View {
	v := View{Config: c.state(), Now: c.now}
	for _, s := range c.servers {
		server := Server{Name: s.name, Down: s.down}
		if s.down == 0 {
			server.Report = s.report()
		}
		v.Servers = append(v.Servers, server)
	}
	return v
}

// tickLeader runs the leader's tasks for one tick. Each command is lost with probability loss, as if the leader died before the commit.
func (c *simCluster) tickLeader(loss float64) {
	v := c.view()
	var commands []fsm.Command
	for _, app := range v.Config.Apps.All() {
		commands = append(commands, planPlacement(app, v)...)
		if app.Rollout.Open() {
			commands = append(commands, planRollout(app, v)...)
		}
	}
	for _, d := range v.Config.Deployments {
		if d.IsOpen() {
			for _, step := range Plan(d, v, c.memory) {
				commands = append(commands, fsm.Command{Proceed: &step})
			}
		}
	}
	for _, command := range commands {
		if c.rand.Float64() < loss {
			c.memory = new(Tracker)
			return
		}
		_ = c.apply(command) // after a conflict, the next tick plans again
	}
}

func planPlacement(app spec.App, v View) []fsm.Command {
	var hosts []reconcile.Host
	for _, s := range v.Servers {
		if s.Down <= 7*tick && app.Placement.Allows(s.Name, "", nil) {
			hosts = append(hosts, reconcile.Host{Name: s.Name, Unavailable: s.Down > 0})
		}
	}
	placed := reconcile.Spread(app.Placement.Total, app.Placed, hosts)
	if fmt.Sprint(placed) == fmt.Sprint(app.Placed) {
		return nil
	}
	return []fsm.Command{{Place: &fsm.Place{App: app.Name, PrevModified: app.Modified, Placed: placed}}}
}

func planRollout(app spec.App, v View) []fsm.Command {
	r := reconcile.Rolling{Turns: app.Rollout.Nodes, Leader: "a", Hold: app.Rollout.Hold, Wave: 2}
	for _, s := range v.Servers {
		peer := reconcile.Peer{Name: s.Name, Down: s.Down, Wave: 1, Limit: time.Hour}
		if s.Report != nil && s.Report.Member.AppliedIndex >= app.Modified {
			p := s.Report.Progress[app.Name]
			peer.Wave, peer.Done, peer.Failed, peer.Why = p.Want, p.State == api.StateDone, p.State == api.StateFailed, p.Error
		}
		r.Peers = append(r.Peers, peer)
	}
	switch move, nodes, why := reconcile.Next(r); move {
	case reconcile.Refuse:
		return []fsm.Command{{Refuse: &fsm.Refuse{App: app.Name, Release: app.Release, Node: nodes[0], Why: why}}}
	case reconcile.Turn, reconcile.Finish:
		return []fsm.Command{{Advance: &fsm.Advance{App: app.Name, Release: app.Release, Nodes: nodes, Done: move == reconcile.Finish}}}
	}
	return nil
}

// round advances the whole cluster by one tick.
func (c *simCluster) round(loss float64) {
	c.now += tick
	for _, s := range c.servers {
		if s.down > 0 {
			s.down += tick
		} else {
			c.tickServer(s)
		}
	}
	c.tickLeader(loss)
}

// finish calls advance until the deployment has ended, and returns the deployment.
func (c *simCluster) finish(id uint64, advance func()) spec.Deployment {
	c.t.Helper()
	for range 300 {
		if d, _ := c.state().Deployment(id); !d.IsOpen() {
			return d
		}
		advance()
	}
	d, _ := c.state().Deployment(id)
	c.t.Fatalf("the deployment does not end: %+v", d)
	return d
}

func (c *simCluster) deploy(r Request) spec.Deployment {
	c.t.Helper()
	return c.finish(c.propose(r), func() { c.round(0) })
}

// versions formats the configured version of each app, like "api=2 bot=2".
func (c *simCluster) versions() string {
	var all []string
	for name, app := range c.state().Apps.All() {
		all = append(all, name+"="+app.Env["V"])
	}
	return strings.Join(all, " ")
}

func allAt(version int) string {
	return fmt.Sprintf("api=%[1]d bot=%[1]d migrate=%[1]d web=%[1]d worker=%[1]d", version)
}

// runsOf counts the successful runs of a version's step.
func (c *simCluster) runsOf(version int) (runs int) {
	for key, count := range c.ended {
		if strings.HasPrefix(key, fmt.Sprint(version, "/")) {
			runs += count
		}
	}
	return runs
}
