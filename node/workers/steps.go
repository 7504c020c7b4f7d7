package workers

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"meshnode/node/supervisor"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// claimAgain is the pause after a claim that was not committed.
const claimAgain = 200 * time.Millisecond

// stepTurn is what a slot does with the release of a step.
type stepTurn int

const (
	stepWaits  stepTurn = iota // the slot stays as it is
	stepStarts                 // it starts the program
	stepSleeps                 // it takes the release, and starts nothing
)

// stepRunner starts each step at most once on this server. Only the reconcile loop uses it, but for claims.
type stepRunner struct {
	token   string // identifies this process
	claims  chan fsm.Claim
	started map[slotID]stepID // the last step that each slot has started
	// folder is where a temporary server notes its runs; empty on other servers. The configuration goes by names, which such servers
	// reuse, and would grow with each of them.
	folder string
	noted  map[string]stepID // by app: what this process has noted there
}

type stepID struct{ created, release uint64 }

func newStepRunner() *stepRunner {
	return &stepRunner{token: rand.Text()[:12], claims: make(chan fsm.Claim, spec.MaxOpenDeployments), started: make(map[slotID]stepID),
		noted: make(map[string]stepID)}
}

// turnOf decides about a slot that is to get the release of a step, and asks for a claim where one is needed.
func (r *stepRunner) turnOf(app spec.App, node string, slot int, slots []supervisor.Status) stepTurn {
	id := slotID{app.Name, slot}
	last := r.started[id]
	run, claimed := app.Step.RunOn(node)
	switch {
	case last == stepID{app.Created, app.Release} && slices.ContainsFunc(slots, func(s supervisor.Status) bool {
		return s.Slot == slot && s.Release < app.Release
	}):
		return stepWaits // the slot has not read its command yet
	case last.created == app.Created && last.release >= app.Release:
		return stepSleeps
	case claimed && run.Token == r.token && !run.Ended && app.Step.State != spec.Failed:
		r.noteRun(app)
		r.started[id] = stepID{app.Created, app.Release}
		return stepStarts
	case r.folder != "" && app.Step.State == spec.Done && app.Placement.Total == 0:
		if r.noted[app.Name] != (stepID{app.Created, app.Release}) && slices.ContainsFunc(slots, supervisor.Status.Runs) {
			return stepWaits
		} else if !r.noteRun(app) {
			return stepSleeps
		}
		r.started[id] = stepID{app.Created, app.Release}
		return stepStarts
	case !app.StepIsDue(node):
		return stepSleeps
	case app.MayClaimStep(node) && !slices.ContainsFunc(slots, supervisor.Status.Runs):
		select {
		case r.claims <- fsm.Claim{App: app.Name, Created: app.Created, Release: app.Release, Node: node, Token: r.token}:
		default: // each proposal ends with another round, which asks again
		}
	}
	return stepWaits
}

// noteRun reports whether this process is the first of a temporary server to begin a step.
func (r *stepRunner) noteRun(app spec.App) bool {
	step := stepID{app.Created, app.Release}
	if r.folder != "" && r.noted[app.Name] != step && os.MkdirAll(r.folder, 0o700) == nil &&
		os.Mkdir(filepath.Join(r.folder, fmt.Sprint(app.Created, "-", app.Release)), 0o700) == nil {
		r.noted[app.Name] = step
	}
	return r.noted[app.Name] == step
}

// keepClaims proposes the claims of this server.
func (w *Workers) keepClaims(ctx context.Context) {
	for {
		select {
		case claim := <-w.steps.claims:
			if !w.cluster.State().Apps.Named(claim.App).MayClaimStep(claim.Node) {
				continue // it was asked for twice
			}
			if _, err := w.cluster.Propose(ctx, fsm.Command{Claim: &claim}); err != nil {
				w.log.Debug("a step cannot be claimed yet", "app", claim.App, "err", err)
				time.AfterFunc(claimAgain, w.plane.Supervisor.Poke)
			}
		case <-ctx.Done():
			return
		}
	}
}
