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
	if turn := r.turnOf(app, "h1", 0, nil); turn != stepWaits || len(r.claims) != 1 {
		t.Fatalf("without a claim: turn %d and %d claims, want it to wait for one claim", turn, len(r.claims))
	}
	claim := <-r.claims
	app.Step.Runs = []spec.StepRun{{Node: claim.Node, Token: claim.Token}}
	if newStepRunner().turnOf(app, "h1", 0, nil) == stepStarts {
		t.Error("a restarted node starts the step again")
	}
	if newStepRunner().turnOf(app, "h2", 0, nil) == stepStarts {
		t.Error("another server starts the step too")
	}
	if turn := r.turnOf(app, "h1", 0, nil); turn != stepStarts {
		t.Errorf("with its claim: turn %d, want a start", turn)
	}
	if turn := r.turnOf(app, "h1", 0, nil); turn != stepSleeps {
		t.Errorf("after its start: turn %d, want no second start", turn)
	}
}

func TestTemporaryServerRunsAStepOnceWhateverItsNameHasRun(t *testing.T) {
	app := spec.App{Name: "prepare"}
	app.Created, app.Release = 5, 2
	app.Step = spec.Step{State: spec.Done, Runs: []spec.StepRun{{Node: "scale-1", Token: "of a former server", Ended: true}}}
	folder := t.TempDir()
	for process, want := range []stepTurn{stepStarts, stepSleeps} {
		r := newStepRunner()
		r.folder = folder
		if turn := r.turnOf(app, "scale-1", 0, nil); turn != want || len(r.claims) > 0 {
			t.Errorf("process %d: turn %d and %d claims, want turn %d and none", process, turn, len(r.claims), want)
		}
	}
}
