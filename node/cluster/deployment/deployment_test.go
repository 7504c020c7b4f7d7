package deployment

import (
	"errors"
	"maps"
	"slices"
	"testing"

	"meshnode/node/portable/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

func deployed(t *testing.T, versions ...int) *simCluster {
	t.Helper()
	c := newSimCluster(t, 1)
	for _, version := range versions {
		if d := c.deploy(requestFor(project(version, 1))); d.State != spec.Done {
			t.Fatalf("version %d: %+v", version, d)
		}
	}
	return c
}

func (c *simCluster) expect(d spec.Deployment, state spec.Outcome, versions string) {
	c.t.Helper()
	if d.State != state || c.versions() != versions {
		c.t.Fatalf("it is %s with %s, want %s with %s: %+v", d.State, c.versions(), state, versions, d.Items)
	}
	c.converge()
}

func (c *simCluster) rollback() spec.Deployment {
	c.t.Helper()
	wanted, err := PlanRollback("web", c.state(), false)
	if err != nil {
		c.t.Fatal(err)
	}
	return c.deploy(Request{Apps: wanted, Deployment: spec.Deployment{Rollback: true, Parallel: 10}})
}

func TestRepeatedDeployRunsOnlyAFailedStep(t *testing.T) {
	c := deployed(t, 1)
	c.broken["migrate2"] = "all"
	c.expect(c.deploy(requestFor(project(2, 1))), spec.RolledBack, allAt(1))
	c.broken = map[string]string{"api2": "all"}
	c.expect(c.deploy(requestFor(project(2, 1))), spec.RolledBack, allAt(1))
	clear(c.broken)
	c.expect(c.deploy(requestFor(project(2, 1))), spec.Done, allAt(2))
	if id := c.propose(requestFor(project(2, 1))); id != 0 || c.runsOf(1) != 1 || c.runsOf(2) != 1 {
		t.Errorf("deployment %d; the steps have ended %v", id, c.ended)
	}
}

func TestFailedStepOfAFirstDeployIsNeverPassed(t *testing.T) {
	c := deployed(t)
	c.broken["migrate1"] = "all"
	c.expect(c.deploy(requestFor(project(1, 1))), spec.Failed, "migrate=1")
	for _, s := range c.servers {
		c.reboot(s)
	}
	c.converge()
	c.expect(c.deploy(requestFor(project(1, 1))), spec.Failed, "migrate=1")
	clear(c.broken)
	c.expect(c.deploy(requestFor(project(1, 1))), spec.Done, allAt(1))
}

func TestFailureRestoresSettingsAndDeletesNewApps(t *testing.T) {
	c := deployed(t, 1)
	apps := project(2, 1)
	apps[1].Workers = 7
	added := apps[1]
	added.Name, c.broken["added2"] = "added", "all"
	c.expect(c.deploy(requestFor(append(apps, added))), spec.RolledBack, allAt(1))
	if web := c.state().Apps.Get("web"); web.Workers != 0 || web.Release != 1 || web.Newest != 2 {
		t.Errorf("%d workers of release %d, newest %d", web.Workers, web.Release, web.Newest)
	}
}

func TestRollbackRestoresAllAppsAndRunsNoStep(t *testing.T) {
	c := deployed(t, 1)
	apps := project(2, 1)
	apps[1].Process.SecretEnv = map[string]string{"KEY": spec.SealedPrefix + "x"}
	added := apps[2]
	added.Name = "added"
	c.expect(c.deploy(requestFor(append(apps, added))), spec.Done, "added=2 "+allAt(2))
	c.expect(c.rollback(), spec.Done, "added=2 "+allAt(1))
	if all := c.state().Apps; !all.Get("added").Stopped || all.Get("web").Process.SecretEnv["KEY"] == "" {
		t.Errorf("added: %+v\nweb: %+v", all.Get("added"), all.Get("web"))
	}
	c.expect(c.rollback(), spec.Done, "added=2 "+allAt(2))
	if c.state().Apps.Get("added").Stopped || c.runsOf(1) != 1 || c.runsOf(2) != 1 {
		t.Errorf("the steps have ended %v; added: %+v", c.ended, c.state().Apps.Get("added"))
	}
}

func TestRollbackKeepsLaterSharedPaths(t *testing.T) {
	var past, now spec.App
	past.Bundle = spec.Bundle{Name: "old", Project: "shop", SharedPaths: []string{"db.json"}}
	now.Bundle = spec.Bundle{Name: "new", Project: "shop", SharedPaths: []string{"db.json", "uploads"}}
	if back := RestoreRelease(past, now).Bundle; back.Name != "old" || !slices.Equal(back.SharedPaths, now.Bundle.SharedPaths) {
		t.Errorf("the rollback has %+v", back)
	}
}

func TestScalingDuringADeployment(t *testing.T) {
	c := deployed(t, 1)
	c.propose(requestFor(project(2, 1)))
	app := c.state().Apps.Get("web").Clone()
	app.Placement.Total += 2
	if err := c.apply(fsm.Command{Put: &fsm.Put{App: app, PrevModified: fsm.Any, Time: 1}}); err != nil {
		t.Fatal(err)
	}
	if got := c.state().Apps.Get("web").Placement.Total; got != app.Placement.Total {
		t.Errorf("the total is %d, want %d", got, app.Placement.Total)
	}
}

func TestFirstDeploymentHasNoRollback(t *testing.T) {
	if wanted, err := PlanRollback("web", deployed(t, 1).state(), false); err == nil {
		t.Errorf("it would lead to %+v", wanted)
	}
}

func TestNewStepIsRememberedWhenTheOthersGoBack(t *testing.T) {
	c := deployed(t)
	c.expect(c.deploy(requestFor(project(1, 1)[1:])), spec.Done, "api=1 bot=1 web=1 worker=1")
	c.broken["api2"] = "all"
	c.expect(c.deploy(requestFor(project(2, 1))), spec.RolledBack, "api=1 bot=1 migrate=2 web=1 worker=1")
	clear(c.broken)
	if c.expect(c.deploy(requestFor(project(2, 1))), spec.Done, allAt(2)); c.runsOf(2) != 1 {
		t.Errorf("the steps have ended %v", c.ended)
	}
}

func TestPinnedAppReturnsToItsServer(t *testing.T) {
	c, apps := deployed(t), project(1, 1)
	apps[4].Placement.Pinned = true
	c.expect(c.deploy(requestFor(apps)), spec.Done, allAt(1))
	home, other := c.state().Apps.Get("bot").Placed, "a"
	if home[other] > 0 {
		other = "b"
	}
	apps[4].Placement.Nodes, c.broken["bot1"] = []string{other}, other
	c.expect(c.deploy(requestFor(apps)), spec.RolledBack, allAt(1))
	if now := c.state().Apps.Get("bot").Placed; !maps.Equal(now, home) {
		t.Errorf("it is on %v, and its files are on %v", now, home)
	}
}

func TestServiceGoesBackOnOneServerAtATime(t *testing.T) {
	c := deployed(t)
	for version := 1; version <= 2; version++ {
		apps := project(version, 1)
		apps[1].Mode, apps[1].Listen, apps[1].Service.Serves = spec.ModePort, []string{":5432"}, "true"
		c.broken["bot2"] = "all"
		c.deploy(requestFor(apps))
	}
	if web := c.state().Apps.Get("web"); web.Release != 1 || web.Rollout.Stable != 2 {
		t.Errorf("release %d, %+v", web.Release, web.Rollout)
	}
	c.converge()
}

func TestCanaryIsNeverIgnored(t *testing.T) {
	c, apps := deployed(t, 1), project(2, 0)
	r := requestFor([]spec.App{apps[0], apps[4]})
	r.Deployment.Hold = 1
	if _, err := Compose(r, c.state(), map[string]api.LocalStatus{"a": *c.servers[0].report(), "b": *c.servers[1].report(),
		"c": *c.servers[2].report()}); !errors.Is(err, ErrNoCanary) {
		t.Errorf("the bot would change at once: %v", err)
	}
}

// Apps without a project record, as early versions have stored them, still roll back together.
func TestAppsWithoutARecordAreAProject(t *testing.T) {
	c := deployed(t)
	for version := 1; version <= 2; version++ {
		for _, app := range project(version, 1)[1:] {
			if err := c.apply(fsm.Command{Put: &fsm.Put{App: app, PrevModified: fsm.Any, Serves: true, Time: 1}}); err != nil {
				t.Fatal(err)
			}
		}
		for range 30 {
			c.round(0)
		}
	}
	c.expect(c.rollback(), spec.Done, "api=1 bot=1 web=1 worker=1")
	if _, recorded := c.state().Projects["web"]; !recorded {
		t.Error("the project has no record")
	}
}

func TestCanaryRunsTheStepAndDefersSingleApps(t *testing.T) {
	c := deployed(t, 1)
	r := requestFor(project(2, 1))
	r.Deployment.Hold, r.Deployment.Parallel = 1, 10
	id := c.propose(r)
	for range 50 {
		c.round(0)
	}
	if got := c.versions(); got != "api=2 bot=1 migrate=2 web=2 worker=2" || !c.state().Apps.Get("web").Rollout.Held() ||
		c.runsOf(2) != 1 {
		t.Fatalf("%s; the steps have ended %v", got, c.ended)
	}
	if open, _ := c.state().Deployment(id); !IsDuplicate(r, open, c.state()) || IsDuplicate(requestFor(project(3, 1)), open, c.state()) {
		t.Error("the same request is not told from another one")
	}
	if err := c.apply(fsm.Command{Proceed: &fsm.Proceed{Deployment: id, Action: fsm.Promote}}); err != nil {
		t.Fatal(err)
	}
	c.expect(c.finish(id, func() { c.round(0) }), spec.Done, allAt(2))
}

func TestOperatorsDuringADeployment(t *testing.T) {
	c := deployed(t, 1)
	id := c.propose(requestFor(project(2, 1)))
	put := func(change func(*spec.App)) error {
		app := c.state().Apps.Get("web").Clone()
		change(&app)
		return c.apply(fsm.Command{Put: &fsm.Put{App: app, PrevModified: fsm.Any, Time: 1}})
	}
	if err := put(func(a *spec.App) { a.Env["X"] = "1" }); !errors.Is(err, fsm.ErrRollout) {
		t.Errorf("another release: %v", err)
	}
	if err := put(func(a *spec.App) { a.Workers = 5 }); err != nil {
		t.Errorf("scale: %v", err)
	}
	for c.state().Apps.Get("web").Release == 1 {
		c.round(0)
	}
	before := c.state()
	if snapshot := before.WithoutDeployments(); snapshot.Apps.Get("web").Release != 1 ||
		snapshot.Apps.Get("migrate").Project != "" || !snapshot.Apps.Get("migrate").Step.IsZero() {
		t.Errorf("a snapshot has %+v", snapshot.Apps)
	}
	if err := c.apply(fsm.Command{Delete: &fsm.Delete{Name: "bot"}}); err != nil {
		t.Fatal(err)
	}
	if changed := c.state().ChangedApps(before); !slices.Contains(changed, "web") || !slices.Contains(changed, "bot") {
		t.Errorf("readers see changes of %v", changed)
	}
	d, _ := c.state().Deployment(id)
	if c.expect(d, spec.RolledBack, "api=1 migrate=1 web=1 worker=1"); c.state().Apps.Get("web").Workers != 5 {
		t.Error("the scale is lost")
	}
}

func TestOpenDeploymentSurvivesASnapshotAndANewKey(t *testing.T) {
	c := deployed(t)
	apps := project(1, 1)
	apps[1].Process.SecretEnv = map[string]string{"KEY": spec.SealedPrefix + "old"}
	id := c.propose(requestFor(apps))
	values := map[string]string{spec.SealedPrefix + "old": spec.SealedPrefix + "new"}
	if err := c.apply(fsm.Command{Reseal: &fsm.Reseal{App: "web", Values: values}}); err != nil {
		t.Fatal(err)
	}
	raw, err := new(fsm.StateEncoder).Encode(c.state())
	if err != nil {
		t.Fatal(err)
	}
	if restored, err := fsm.DecodeState(raw); err != nil || restored.Hash() != c.state().Hash() {
		t.Fatalf("version %d: %v", raw[1], err)
	}
	c.expect(c.finish(id, func() { c.round(0) }), spec.Done, allAt(1))
	if got := c.state().Apps.Get("web").Process.SecretEnv["KEY"]; got != spec.SealedPrefix+"new" {
		t.Errorf("the secret is %s", got)
	}
}

func TestOrderOfApps(t *testing.T) {
	running, waiting := spec.Item{App: "a", State: spec.Running}, spec.Item{App: "b", State: spec.Waiting}
	exclusive := func(i spec.Item) spec.Item { i.Exclusive = true; return i }
	step := func(i spec.Item) spec.Item { i.Role = spec.RoleStep; return i }
	for name, c := range map[string]struct {
		items    []spec.Item
		parallel int
		first    phase
		begins   bool
	}{
		"independent apps overlap":      {[]spec.Item{running, waiting}, 2, phaseWorking, true},
		"not beyond the limit":          {[]spec.Item{running, waiting}, 1, phaseReady, false},
		"a start waits for earlier":     {[]spec.Item{running, exclusive(waiting)}, 2, phaseWorking, false},
		"until they are ready":          {[]spec.Item{running, exclusive(waiting)}, 2, phaseReady, true},
		"later apps wait for a start":   {[]spec.Item{exclusive(running), waiting}, 2, phaseWorking, false},
		"a step waits for their end":    {[]spec.Item{running, step(waiting)}, 2, phaseReady, false},
		"no app passes a step":          {[]spec.Item{step(running), waiting}, 2, phaseReady, false},
		"a held canary holds no one up": {[]spec.Item{running, step(waiting)}, 1, phaseHeld, true},
	} {
		if _, begins := nextToBegin(spec.Deployment{Items: c.items, Parallel: c.parallel},
			map[string]phase{"a": c.first}); begins != c.begins {
			t.Errorf("%s: begins %v", name, begins)
		}
	}
}

func TestProgramThatMayHoldItsPortChangesAlone(t *testing.T) {
	program := spec.App{Name: "db", Order: spec.OrderStopFirst}
	balanced, forked, job := program, program, program
	balanced.Listen, forked.Process.Fork = []string{":5432"}, true
	job.Restart.Cron, job.Restart.Off = "0 3 * * *", true
	if isIndependent(program, program) {
		t.Error("later apps restart while its port is closed")
	}
	for i, app := range []spec.App{balanced, forked, job} {
		if !isIndependent(app, app) {
			t.Errorf("app %d holds the others up", i)
		}
	}
}

func TestRenewAndStartMakeNewWorkers(t *testing.T) {
	for _, tc := range []struct{ job, wasStopped, stopped, asked, want bool }{
		{asked: true, want: true}, {asked: true, stopped: true}, {asked: true, job: true}, {wasStopped: true},
		{job: true, wasStopped: true, want: true},
	} {
		app := project(1, 1)[1]
		if tc.job {
			app.Restart.Cron, app.Restart.Off = "0 3 * * *", true
		}
		app.Stopped = tc.wasStopped
		c := &spec.Cluster{Apps: spec.NewApps(map[string]spec.App{"web": app})}
		app.Stopped = tc.stopped
		if item, _ := composeItem(DesiredApp{App: app, Renew: tc.asked}, c, Activity{}, true, true); item.Renew != tc.want {
			t.Errorf("%+v: got renew %v", tc, item.Renew)
		}
	}
}

func TestNewAppMustStayUp(t *testing.T) {
	app := spec.App{Name: "web"}
	app.Release = 2
	r := &api.LocalStatus{Progress: map[string]api.NodeProgress{"web": {State: api.StateDone}},
		Exits: []api.Exit{{App: "web", Release: 2, Failed: true}}, // before it was ready
		Workers: []api.WorkerStatus{{App: "web", PID: 1, Status: api.WorkerReady, Uptime: 4},
			{App: "web", PID: 2, Status: api.WorkerReady, Uptime: 9}, {App: "other", PID: 3, Status: api.WorkerReady}}}
	v, m := View{Config: &spec.Cluster{Apps: spec.NewApps(map[string]spec.App{"web": app})}, Servers: []Server{{Report: r}}}, new(Tracker)
	check := func(want fsm.Action) {
		t.Helper()
		if got := evaluateItem(spec.Deployment{Settle: 5}, spec.Item{App: "web"}, v, m).action; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	check("")
	r.Workers[0].Uptime = 5
	r.Exits = append(r.Exits, api.Exit{App: "web", Release: 1, Failed: true}, api.Exit{App: "web", Release: 2},
		api.Exit{App: "other", Release: 2, Failed: true})
	check(fsm.Finish)
	r.Exits = append(r.Exits, r.Exits[0])
	check(fsm.Fail)
}

func TestRollbackTurnsAllLivingServersAtOnce(t *testing.T) {
	item, v := spec.Item{Want: &project(1, 1)[1]}, View{Servers: []Server{{Name: "c"}, {Name: "b", Down: tick}, {Name: "a"}}}
	for rollback, want := range map[bool][]string{true: {"a", "c"}, false: nil} {
		if got := rollbackServers(spec.Deployment{Rollback: rollback}, item, v); !slices.Equal(got, want) {
			t.Errorf("rollback %v: got %v, want %v", rollback, got, want)
		}
	}
}

func TestRollbackKeepsScaleAndRestoresVariables(t *testing.T) {
	past, now := project(1, 1)[1], project(2, 1)[1]
	past.Stopped, past.Process.SecretEnv = true, map[string]string{"KEY": "old"}
	now.Workers, now.Process.SecretEnv = 7, map[string]string{"KEY": "new", "V": "secret", "LATER": "x"}
	back, want := RestoreRelease(past, now), map[string]string{"KEY": "old", "LATER": "x"}
	if back.Stopped ||
		back.Workers != 7 ||
		back.Env["V"] != "1" ||
		!maps.Equal(back.Process.SecretEnv, want) {
		t.Errorf("got %+v, want 7 running workers, V=1 and the secrets %v", back, want)
	}
}

func TestRollbackOfFilesSkipsRefusedReleases(t *testing.T) {
	at := func(release uint64, version int) spec.App {
		app := project(version, 1)[1]
		app.Release = release
		return app
	}
	c := &spec.Cluster{Apps: spec.NewApps(map[string]spec.App{"web": at(5, 4)}), History: map[string][]spec.Past{
		"web": {{App: at(1, 1)}, {App: at(2, 2)}, {App: at(3, 3), Refused: "it fell"}, {App: at(4, 4)}}}}
	if got := undoLastBundle("web", c); len(got) != 1 || got[0].Release != 2 {
		t.Errorf("got %+v, want release 2", got)
	}
}
