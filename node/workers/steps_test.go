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
