package control

import (
	"testing"
	"time"

	"meshnode/node/cluster/deployment"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func requestFor(apps ...spec.App) deployment.Request {
	r := deployment.Request{Deployment: spec.Deployment{Parallel: 1}}
	for _, app := range apps {
		r.Apps = append(r.Apps, deployment.DesiredApp{App: app})
	}
	return r
}

func TestDeploymentIsProposedOnce(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		propose := func(apps ...spec.App) (api.Deployment, error) {
			return f.commitDeploy(t.Context(), requestFor(apps...), f.cluster.State(), nil)
		}
		f.put(newApp("web", "old"), false)
		changed := f.app("web").Clone()
		changed.Command = []string{"new"}
		outdated := changed
		outdated.Modified--
		wantError(t, errorOf(propose(outdated)), api.CodeConflict, "web was changed by somebody else")

		d, err := propose(changed)
		must(t, err)
		record, _ := f.cluster.State().Deployment(d.ID)
		if !record.IsOpen() || record.Time != time.Now().Unix() || len(d.Apps) != 1 {
			t.Errorf("got %+v, stored as %+v; want an open deployment of one app, proposed now", d, record)
		}
		wantError(t, errorOf(propose(newApp("api", "x"), newApp("web", "third"))), api.CodeConflict, "of web is still being rolled out")
		_, err = f.handleReload(t.Context(), api.Request{App: "web"}, api.ReloadRequest{})
		wantError(t, err, api.CodeConflict, "still being rolled out")
		equal(t, "web is changing", isChanging(f.cluster.State(), "web"), true)
		equal(t, "api is changing", isChanging(f.cluster.State(), "api"), false)

		must(t, errorOf(f.rollback(t.Context(), api.Request{App: "web"}, api.RollbackRequest{})))
		equal(t, "changing after a rollback", isChanging(f.cluster.State(), "web"), false)
		equal(t, "command", f.app("web").Command, []string{"old"})
	})
}

func TestDeploymentDoesNotCrossARollout(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		f.put(newApp("web", "one"), false)
		f.put(newApp("web", "two"), true)
		app := f.app("web").Clone()
		app.Command = []string{"three"}
		wantError(t, errorOf(f.commitDeploy(t.Context(), requestFor(app), f.cluster.State(), nil)), api.CodeConflict, "release 2 of web")
		equal(t, "deployments", len(f.cluster.State().Deployments), 0)
	})
}

func TestDeployRefusesTooFewOrTooManyApps(t *testing.T) {
	for _, count := range []int{0, spec.MaxItems + 1} {
		_, err := new(appController).handleDeploy(t.Context(), api.Request{}, api.DeployRequest{Apps: make([]spec.App, count)})
		wantError(t, err, api.CodeInvalid, "a deployment has 1 to")
	}
}

func TestStageMayNotTakeTheHostOfASite(t *testing.T) {
	site := func(name, host string, staged bool, paths ...string) spec.App {
		app := spec.App{Name: name}
		app.Web.Hosts, app.Web.Paths = []string{name + ".test", host}, paths
		if staged {
			app.Stage = "test"
		}
		return app
	}
	state := &spec.Cluster{Apps: spec.NewApps(map[string]spec.App{"shop": site("shop", "a.test", false),
		"try": site("try", "b.test", true)})}
	wantError(t, checkStageHosts(site("new", "a.test", true), state), api.CodeConflict, "shop has the host a.test")
	for _, app := range []spec.App{site("new", "a.test", false), site("new", "b.test", true), site("new", "a.test", true, "/api")} {
		must(t, checkStageHosts(app, state))
	}
}

func TestStepGetsANewReleaseByADeployment(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		step := newApp("migrate", "x")
		step.Restart.Off = true
		f.put(step, false)
		got, err := f.renewStep(t.Context(), f.app("migrate").Clone(), deployment.Request{RunsSteps: true}, f.cluster.State())
		must(t, err)
		d, open := f.cluster.State().Deploying("migrate")
		if !open ||
			got.App != "migrate" ||
			got.Deployment != d.ID ||
			got.Index != d.ID ||
			!d.Items[0].Renew {
			t.Errorf("got %+v with the deployment %+v, want one that renews the step", got, d)
		}
	})
}
