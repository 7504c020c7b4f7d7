package workers

import (
	"context"
	"time"

	"meshnode/node/cron"
	"meshnode/node/supervisor"
	"meshnode/store/fsm"
	"meshnode/store/spec"
	"meshnode/store/tick"
)

// manualRunWindow is how long an operator's start or reload triggers a job. A server that sees it later waits for the schedule.
const manualRunWindow = 10 * time.Minute

// shouldSkipRun reports whether a one-shot program must not start now: a scheduled job that is not due, or a program that already ran once
// for the whole cluster. A job runs immediately when an operator starts or reloads it, but not because of new files or settings, a move to
// another server, or a server start. app.Ran is the last finished run, and app.Since is when the release was created.
func shouldSkipRun(c *spec.Cluster, app spec.App, now time.Time) bool {
	recorded := tracksRuns(c, app) && app.Ran.Time != 0
	ranRelease := recorded && app.Ran.Release == app.Release
	if !app.Job() {
		return ranRelease && app.Restart.Off
	}
	// Catch up on a scheduled run that never finished, for example because its server was lost.
	if recorded && cron.IsDue(app.Restart.Cron, time.Unix(max(app.Ran.Time, app.Since), 0), now) {
		return false
	}
	return ranRelease || !isManualRun(c, app) || now.Sub(time.Unix(app.Since, 0)) > manualRunWindow
}

// tracksRuns reports whether the cluster records an app's last run. This covers single-worker apps that can move between servers, and
// deployed migrations pinned to one server. An app with Learned addresses (ports that it has opened itself) is not a migration.
func tracksRuns(_ *spec.Cluster, app spec.App) bool {
	return app.Placement.IsMovableSingle() || app.Placement.IsSingle() && !app.Bundle.IsZero() && app.LooksLikeStep() &&
		len(app.Learned) == 0
}

// isManualRun reports whether a job's release is an operator's request to run it: the first release, or one equal to its predecessor.
func isManualRun(c *spec.Cluster, app spec.App) bool {
	history := c.History[app.Name]
	if served, ok := c.Served(app.Name); ok { // the last previous release that was not refused
		return served.App.SameProcess(app)
	}
	return len(history) == 0 || history[len(history)-1].App.SameProcess(app)
}

type slotID struct {
	app  string
	slot int
}

// completedRuns holds, per worker slot, the last release whose program had finished when a newer release arrived. If the newer release is
// refused, the cluster rolls back, and the finished migration must not run again.
type completedRuns map[slotID]uint64

// recordSlot updates the entry of a slot that is about to get next's release. The map does not survive a node restart, so the entry is
// rebuilt from the supervisor's status and from the run recorded in the cluster.
func (r completedRuns) recordSlot(id slotID, next spec.App, slots []supervisor.Status) {
	if tracksRuns(nil, next) && next.Ran.Time != 0 && next.Ran.Release < next.Release {
		r[id] = max(r[id], next.Ran.Release)
	}
	for _, s := range slots {
		if s.App != id.app || s.Slot != id.slot {
			continue
		}
		r[id] = max(r[id], s.Finished)
		if s.Release < next.Release && s.Done && HasCompleted(s) {
			r[id] = s.Release
		}
	}
}

// hasCompleted reports whether the slot has already run this release of a run-once program.
func (r completedRuns) hasCompleted(id slotID, app spec.App) bool {
	return app.Restart.Off && !app.Job() && r[id] == app.Release
}

func (w *Workers) recordRunsLoop(ctx context.Context) {
	for {
		select {
		case <-time.After(tick.Until(renewInterval)):
			w.recordRuns(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// recordRuns commits finished runs to the cluster, so that the app's next server does not repeat them. A skipped (Asleep) migration is
// included: it has run before, but the run of a refused release may have overwritten its record.
func (w *Workers) recordRuns(ctx context.Context) {
	c := w.cluster.Store.State()
	var slots []supervisor.Status
	for _, name := range w.tracked.Filter(c, tracksRuns) {
		slots = append(slots, w.plane.Supervisor.StatusOf(name)...)
	}
	for _, s := range slots {
		app := c.Apps.Get(s.App)
		adopted := HasCompleted(s) && !s.Asleep && !app.Job() && s.Release == app.Release // finished under the previous node process
		if s.StartedAt.IsZero() && adopted {
			s.StartedAt = time.Unix(max(app.Since, 1), 0)
		}
		// Skip restarting apps, deploy steps, unfinished runs, unused (Spare) slots, and jobs that await their first run.
		if !app.Restart.Off || !app.Step.IsZero() || !s.Done || s.Spare || s.Asleep && app.Job() || s.StartedAt.IsZero() {
			continue
		}
		if app.Placement.Pinned && !HasCompleted(s) { // failed; a restart retries it
			continue
		}
		if startedAt := s.StartedAt.Unix(); app.Ran.Release != s.Release || app.Ran.Time < startedAt {
			if _, err := w.cluster.Propose(ctx,
				fsm.Command{Ran: &fsm.RecordRun{App: s.App, Ran: spec.Ran{Release: s.Release, Time: startedAt}}}); err != nil {
				w.log.Debug("cannot record a job run yet", "app", s.App, "err", err)
				return
			}
		}
	}
}
