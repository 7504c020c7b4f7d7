package control

import (
	"fmt"
	"testing"
	"time"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func TestOpenDeploymentLocksItsApps(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		ctx, web := t.Context(), api.Request{App: "web"}
		propose := func(app spec.App) (api.Deployment, error) {
			return f.commitDeploy(ctx, requestFor(app), f.cluster.State(), nil)
		}
		wantError(t, errorOf(f.handleDeploy(ctx, web, api.DeployRequest{})), api.CodeInvalid, "and not 0")
		f.put(newApp("web", "one"), false)
		got, err := propose(f.app("web"))
		must(t, err)
		equal(t, "deployment without a change", got, api.Deployment{State: string(spec.Done)})
		next := newApp("web", "two")
		wantError(t, errorOf(propose(next)), api.CodeConflict, "somebody else")

		next.Modified = f.app("web").Modified
		got, err = propose(next)
		must(t, err)
		stored, _ := f.cluster.State().Deployment(got.ID)
		equal(t, "time", stored.Time, time.Now().Unix())
		equal(t, "open deployments", openDeployments(f.cluster.State()), []api.Deployment{got})
		const locked = "of web is still being rolled out"
		wantError(t, errorOf(propose(newApp("web", "three"))), api.CodeConflict, locked)
		wantError(t, errorOf(f.handleReload(ctx, web, api.ReloadRequest{})), api.CodeConflict, locked)
		wantError(t, errorOf(f.createOrReplace(ctx, api.StartRequest{App: newApp("web", "three"), Replace: true})),
			api.CodeConflict, locked)

		client, future := f.serve(f.routes()), fmt.Sprint(f.cluster.State().Index+1)
		wantError(t, errorOf(api.Ask(ctx, client, api.OpDeployment, api.None{}, future)), api.CodeUnavailable, "yet")
		wantError(t, errorOf(api.Ask(ctx, client, api.OpDeployment, api.None{}, "1")), api.CodeNotFound, "no deployment 1")
		wantError(t, errorOf(api.Ask(ctx, client, api.OpRollbackProject, api.ProjectRollbackRequest{}, "x")),
			api.CodeNotFound, "no project")
	})
}

func TestDescribeDeployment(t *testing.T) {
	failed := spec.Item{App: "db", Role: spec.RoleIdleStep, State: spec.Failed, Release: 3, Index: 8,
		Failure: spec.Failure{Why: "exit 1", Node: "a", Tail: []string{"oops"}}}
	d := spec.Deployment{ID: 7, Project: "shop", State: spec.Running, Items: []spec.Item{failed}}
	equal(t, "deployment", describeDeployment(d, &spec.Cluster{}), api.Deployment{ID: 7, Project: "shop", State: string(spec.Running),
		Atomic: d.IsAtomic(),
		Apps: []api.DeploymentItem{{App: "db", Step: spec.RoleIdleStep.RunsStep(), Idle: true, State: string(spec.Failed),
			Release: 3, Index: 8, Why: "exit 1", Node: "a", Tail: []string{"oops"}}}})

	d.Hold, d.Items = 1, []spec.Item{{App: "db", State: spec.Done}, {App: "web", State: spec.Running, Release: 4}}
	equal(t, "state before the canary runs", describeDeployment(d, &spec.Cluster{}).State, string(spec.Running))
	wantError(t, deployInProgressError(d), api.CodeConflict, "release 4 of web is a canary")
	wantError(t, deployInProgressError(d), api.CodeConflict, "meshnode promote shop")
	d.Items[1].Deferred = true
	equal(t, "state when the rest is deferred", describeDeployment(d, &spec.Cluster{}).State, api.DeploymentHeld)
	d.State = spec.Done
	equal(t, "state at the end", describeDeployment(d, &spec.Cluster{}).State, string(spec.Done))
	equal(t, "open deployments", openDeployments(&spec.Cluster{Deployments: []spec.Deployment{d}}), nil)
}

func TestDeploymentNotes(t *testing.T) {
	once := spec.App{}
	once.Placement.Total = 1
	notes := untriedStepNotes(spec.Deployment{Items: []spec.Item{{App: "once", Role: spec.RoleUntriedStep, Want: &once},
		{App: "same", Role: spec.RoleUntriedStep}, {App: "web", Want: &spec.App{}},
		{App: "all", Role: spec.RoleUntriedStep, Want: &spec.App{}}}})
	if len(notes) != 1 || notes[0][:4] != "all " {
		t.Errorf("got %q, want one note about all", notes)
	}
	apart := []spec.App{{Name: "web"}, {Name: "mailer"}}
	for i, app := range apart {
		apart[i].Bundle = spec.Bundle{Project: app.Name, SharedPaths: []string{"uploads"}}
	}
	equal(t, "notes", separateFolderNotes(apart),
		[]string{"web and mailer were first deployed separately, so each keeps its own uploads: in shared/web and shared/mailer"})
	running, stopped := spec.App{Name: "web"}, spec.App{Name: "web", Stopped: true}
	equal(t, "notes", rollbackNotes(running, stopped), []string{"web did not run before the last deployment, and is stopped"})
	equal(t, "notes", rollbackNotes(stopped, stopped), nil)
	equal(t, "notes", rollbackNotes(running, running), nil)
	equal(t, "changed keys",
		keysOf([]spec.Difference{{Key: "bundle.name"}, {Key: "bundle.bytes"}, {Key: "bundle.shared_paths"}, {Key: "dir"}}),
		[]string{"files", "bundle.shared_paths", "dir"})
}

func TestDeletedProjectFindsItsSharedFiles(t *testing.T) {
	all := map[string]api.LocalStatus{"a": {SharedFolders: []string{"web"}}}
	for _, c := range []struct{ project, app, want string }{{"", "web", ""}, {"shop", "web", "web"}, {"shop", "api", "shop"}} {
		got := guessProject(api.DeployRequest{Project: c.project, Apps: []spec.App{{Name: c.app}}}, &spec.Cluster{}, all)
		equal(t, "project", got, c.want)
	}
}
