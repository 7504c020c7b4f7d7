package control

import (
	"testing"

	"meshnode/node/portable/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// withStep runs test on a server that has a step named migrate, with earlier releases and a finished deployment.
func withStep(t *testing.T, test func(*testing.T, fixture)) {
	t.Helper()
	withServer(t, func(t *testing.T, f fixture) {
		for _, command := range []string{"one", "two"} {
			step := newApp("migrate", command)
			step.Restart.Off = true
			f.commit(fsm.Command{Put: &fsm.Put{App: step, PrevModified: fsm.Any, Time: 1000}})
		}
		got, err := f.renewStep(t.Context(), f.app("migrate").Clone(), requestFor(), f.cluster.State())
		must(t, err)
		for _, action := range []fsm.Action{fsm.Begin, fsm.Finish} {
			f.commit(fsm.Command{Proceed: &fsm.Proceed{Deployment: got.Deployment, Action: action, App: "migrate"}})
		}
		test(t, f)
	})
}

func TestReloadRunsAStepAgain(t *testing.T) {
	withStep(t, func(t *testing.T, f fixture) {
		got, err := f.handleReload(t.Context(), api.Request{App: "migrate"}, api.ReloadRequest{})
		must(t, err)
		if d, _ := f.cluster.State().Deployment(got.Deployment); !d.IsOpen() || d.Rollback || !d.Items[0].Role.RunsStep() {
			t.Errorf("got %+v, want an open deployment that runs the step", d)
		}
	})
}

func TestRollbackOfAStepDoesNotRunIt(t *testing.T) {
	withStep(t, func(t *testing.T, f fixture) {
		got, err := f.rollback(t.Context(), api.Request{App: "migrate"}, api.RollbackRequest{Release: 1})
		must(t, err)
		d, _ := f.cluster.State().Deployment(got.Deployment)
		if !d.IsOpen() ||
			!d.Rollback ||
			d.Items[0].Role != spec.RoleIdleStep ||
			d.Items[0].Want.Command[0] != "one" {
			t.Errorf("got %+v, want an open rollback to the first command, without a run", d)
		}
	})
}
