package deployment

import (
	"testing"

	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// setStopped simulates the stop and start commands.
func (c *simCluster) setStopped(stopped bool, names ...string) {
	c.t.Helper()
	for _, name := range names {
		app := c.state().Apps.Get(name).Clone()
		app.Stopped = stopped
		if err := c.apply(fsm.Command{Put: &fsm.Put{App: app, PrevModified: fsm.Any, Time: 2}}); err != nil {
			c.t.Fatal(err)
		}
	}
	c.converge()
}

// change deploys new settings without new files.
func (c *simCluster) change(edit func(*spec.App)) {
	c.t.Helper()
	var r Request
	for _, app := range c.state().AppsOf("web") {
		app = app.Clone()
		edit(&app)
		r.Apps = append(r.Apps, DesiredApp{App: app})
	}
	c.expect(c.deploy(r), spec.Done, c.versions())
}

func TestRollbackAfterAChangeOfSettings(t *testing.T) {
	c := deployed(t, 1, 2)
	c.change(func(app *spec.App) { app.Env["LOG"] = "debug" })
	if c.expect(c.rollback(), spec.Done, allAt(2)); c.state().Apps.Get("web").Env["LOG"] != "" {
		t.Error("the change is not undone")
	}
	wanted, err := PlanRollback("web", c.state(), true)
	if err != nil {
		t.Fatal(err)
	}
	c.expect(c.deploy(Request{Apps: wanted, Deployment: spec.Deployment{Rollback: true}}), spec.Done, allAt(1))
}

// A rollback keeps newly added secrets, so it skips a deployment that only added one.
func TestRollbackPassesOverANewSecret(t *testing.T) {
	c, apps := deployed(t, 1), project(2, 1)
	added := apps[2]
	added.Name = "added"
	c.expect(c.deploy(requestFor(append(apps, added))), spec.Done, "added=2 "+allAt(2))
	c.change(func(app *spec.App) { app.Process.SecretEnv = map[string]string{"KEY": spec.SealedPrefix + "x"} })
	if c.expect(c.rollback(), spec.Done, "added=2 "+allAt(1)); !c.state().Apps.Get("added").Stopped {
		t.Error("the app that came with the deploy runs on")
	}
}

func TestStoppedStepStaysAStep(t *testing.T) {
	c := deployed(t, 1, 2)
	c.setStopped(true, "migrate")
	c.expect(c.rollback(), spec.Done, allAt(1))
	if c.setStopped(false, "migrate"); c.state().Apps.Get("migrate").Step.State != spec.Skipped {
		t.Errorf("the former migration starts as an ordinary program: %+v", c.state().Apps.Get("migrate").Step)
	}
}

func TestStoppedStepStaysFailed(t *testing.T) {
	c := deployed(t)
	c.broken["migrate1"] = "all"
	c.expect(c.deploy(requestFor(project(1, 1))), spec.Failed, "migrate=1")
	c.setStopped(true, "migrate")
	c.change(func(app *spec.App) { app.Env["LOG"] = "debug" })
	if step := c.state().Apps.Get("migrate").Step; step.State != spec.Failed {
		t.Errorf("the step is %+v", step)
	}
}

func TestSecondRollbackTakesAStoppedAppAlong(t *testing.T) {
	c := deployed(t, 1, 2)
	c.setStopped(true, "worker")
	c.expect(c.rollback(), spec.Done, allAt(1))
	c.setStopped(false, "worker")
	if c.expect(c.rollback(), spec.Done, allAt(2)); c.state().Apps.Get("worker").Stopped {
		t.Error("the worker was stopped")
	}
}
