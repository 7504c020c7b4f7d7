package workers

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"meshnode/node/workers/supervisor"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

const claimRetryDelay = 200 * time.Millisecond

// stepAction says how a worker slot handles a new release of a step: a program that runs once during a deploy, like a migration.
type stepAction int

const (
	stepWait  stepAction = iota // leave the slot unchanged
	stepStart                   // run the program
	stepSkip                    // accept the release without running it
)

// stepRunner starts each step at most once on this server, normally after committing a claim (a record that this server is about to run it)
// through Raft. The reconcile loop owns all fields except claims.
type stepRunner struct {
	token   string // identifies this node process in its claims
	claims  chan fsm.Claim
	started map[slotID]releaseID // the last step that each slot has started
	// markerDir records the runs of a temporary server; it is empty on other servers. Claims would not work there: they are keyed by server
	// name, which temporary servers reuse, and each new server would grow the configuration.
	markerDir string
	marked    map[string]releaseID // markers created by this process, by app
}

type releaseID struct{ appID, release uint64 }

func newStepRunner() *stepRunner {
	return &stepRunner{token: rand.Text()[:12], claims: make(chan fsm.Claim, spec.MaxOpenDeployments), started: make(map[slotID]releaseID),
		marked: make(map[string]releaseID)}
}

// chooseAction decides what a slot does with a step's release, and queues a claim if one is needed.
func (r *stepRunner) chooseAction(app spec.App, node string, slot int, slots []supervisor.Status) stepAction {
	id := slotID{app.Name, slot}
	last := r.started[id]
	run, claimed := app.Step.RunOn(node)
	switch {
	case last == releaseID{app.Created, app.Release} && slices.ContainsFunc(slots, func(s supervisor.Status) bool {
		return s.Slot == slot && s.Release < app.Release
	}):
		return stepWait // started, but the supervisor has not acted on it yet
	case last.appID == app.Created && last.release >= app.Release:
		return stepSkip
	case claimed &&
		run.Token == r.token &&
		!run.Ended &&
		app.Step.State != spec.Failed:
		r.markRun(app)
		r.started[id] = releaseID{app.Created, app.Release}
		return stepStart
	// A temporary server catches up on a finished step that runs on every server (Total == 0).
	case r.markerDir != "" && app.Step.State == spec.Done && app.Placement.Total == 0:
		if r.marked[app.Name] != (releaseID{app.Created, app.Release}) && slices.ContainsFunc(slots, supervisor.Status.Runs) {
			return stepWait
		} else if !r.markRun(app) {
			return stepSkip
		}
		r.started[id] = releaseID{app.Created, app.Release}
		return stepStart
	case !app.IsStepDue(node):
		return stepSkip
	case app.MayClaimStep(node) && !slices.ContainsFunc(slots, supervisor.Status.Runs):
		select {
		case r.claims <- fsm.Claim{App: app.Name, Created: app.Created, Release: app.Release, Node: node, Token: r.token}:
		default: // queue full; the next reconcile round retries
		}
	}
	return stepWait
}

// markRun creates a step's marker on a temporary server, and reports whether this process was the first to do so.
func (r *stepRunner) markRun(app spec.App) bool {
	step := releaseID{app.Created, app.Release}
	if r.markerDir != "" && r.marked[app.Name] != step && os.MkdirAll(r.markerDir, 0o700) == nil &&
		os.Mkdir(filepath.Join(r.markerDir, fmt.Sprint(app.Created, "-", app.Release)), 0o700) == nil {
		r.marked[app.Name] = step
	}
	return r.marked[app.Name] == step
}

func (w *Workers) proposeClaimsLoop(ctx context.Context) {
	for {
		select {
		case claim := <-w.steps.claims:
			if !w.cluster.State().Apps.Get(claim.App).MayClaimStep(claim.Node) {
				continue // queued twice
			}
			if _, err := w.cluster.Propose(ctx, fsm.Command{Claim: &claim}); err != nil {
				w.log.Debug("a step cannot be claimed yet", "app", claim.App, "err", err)
				time.AfterFunc(claimRetryDelay, w.plane.Supervisor.Poke)
			}
		case <-ctx.Done():
			return
		}
	}
}
