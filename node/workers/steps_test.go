package workers

import (
	"testing"

	"meshnode/store/spec"
)

func TestStepStartsOnceAndOnlyForTheProcessThatClaimedIt(t *testing.T) {
	app := spec.App{Name: "migrate"}
	app.Placement.Total = 1
	app.Created, app.Release, app.Step = 5, 2, spec.Step{State: spec.Running}
	r := newStepRunner()
	if turn := r.chooseAction(app, "h1", 0, nil); turn != stepWait || len(r.claims) != 1 {
		t.Fatalf("without a claim: turn %d and %d claims, want it to wait for one claim", turn, len(r.claims))
	}
	claim := <-r.claims
	app.Step.Runs = []spec.StepRun{{Node: claim.Node, Token: claim.Token}}
	if newStepRunner().chooseAction(app, "h1", 0, nil) == stepStart {
		t.Error("a restarted node starts the step again")
	}
	if newStepRunner().chooseAction(app, "h2", 0, nil) == stepStart {
		t.Error("another server starts the step too")
	}
	if turn := r.chooseAction(app, "h1", 0, nil); turn != stepStart {
		t.Errorf("with its claim: turn %d, want a start", turn)
	}
	if turn := r.chooseAction(app, "h1", 0, nil); turn != stepSkip {
		t.Errorf("after its start: turn %d, want no second start", turn)
	}
}

func TestTemporaryServerRunsAStepOnceWhateverItsNameHasRun(t *testing.T) {
	app := spec.App{Name: "prepare"}
	app.Created, app.Release = 5, 2
	app.Step = spec.Step{State: spec.Done, Runs: []spec.StepRun{{Node: "scale-1", Token: "of a former server", Ended: true}}}
	folder := t.TempDir()
	for process, want := range []stepAction{stepStart, stepSkip} {
		r := newStepRunner()
		r.markerDir = folder
		if turn := r.chooseAction(app, "scale-1", 0, nil); turn != want || len(r.claims) > 0 {
			t.Errorf("process %d: turn %d and %d claims, want turn %d and none", process, turn, len(r.claims), want)
		}
	}
}
