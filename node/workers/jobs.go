package workers

import (
	"context"
	"time"

	"meshnode/node/portable/cron"
	"meshnode/node/workers/supervisor"
	"meshnode/store/fsm"
	"meshnode/store/spec"
	"meshnode/store/tick"
)

// manualRunWindow is how long an operator's start or reload triggers a job. A server that sees it later waits for the schedule.
const manualRunWindow = 10 * time.Minute

// clockTolerance is how far the clocks of the servers that create a release and that run it may differ.
const clockTolerance = 5 * time.Second

// shouldSkipRun reports whether a one-shot program must not start now: a scheduled job that is not due, or a program that already ran once
// for the whole cluster. A job runs immediately when an operator reloads it, but not because of new files or settings, a move to another
// server, or a server start. app.Ran is the last run, and app.Since is when the release was created.
func shouldSkipRun(c *spec.Cluster, app spec.App, now time.Time) bool {
	recorded := tracksRuns(c, app) && app.Ran.Time != 0
	if !app.Job() {
		return recorded && app.Ran.Release == app.Release && app.Restart.Off
	}
	if hasMissedRun(app, now) {
		return false
	}
	hasRun := recorded && app.Ran.Release >= app.Release // a newer release may have run, and been refused
	return hasRun || !isManualRun(c, app) || now.Sub(time.Unix(app.Since, 0)) > manualRunWindow
}

// hasMissedRun reports whether a scheduled run has never begun, for example because its server was down. For a pinned job, stored
// records cannot show that: they may be from before its runs were recorded.
func hasMissedRun(app spec.App, now time.Time) bool {
	since := max(app.Ran.Time, app.Since)
	return app.Placement.IsMovableSingle() && !app.IsScheduleOff() && since != 0 &&
		cron.IsDue(app.Restart.Cron, time.Unix(since, 0), now)
}

// mayRepeatRun reports whether a job that is new on this server may have begun its requested run before, here or elsewhere.
func mayRepeatRun(c *spec.Cluster, app spec.App, nodeStart, now time.Time) bool {
	requestedAt := time.Unix(app.Since, 0)
	switch {
	case !app.IsJobWithoutClients() || hasMissedRun(app, now):
		return false
	case tracksRuns(c, app):
		return app.Ran.IsOpen() && requestedAt.Sub(time.Unix(app.Ran.Time, 0)) < clockTolerance
	}
	return nodeStart.Sub(requestedAt) > clockTolerance
}

// tracksRuns reports whether the cluster records an app's last run. This covers single-worker apps that can move between servers, and
// jobs and deployed migrations pinned to one server. An app with Learned addresses (ports that it has opened itself) is not a migration.
func tracksRuns(_ *spec.Cluster, app spec.App) bool {
	isMigration := !app.Bundle.IsZero() && app.LooksLikeStep() && len(app.Learned) == 0
	return app.Placement.IsMovableSingle() ||
		(app.Placement.IsSingle() && (isMigration || app.IsJobWithoutClients()))
}

// isManualRun reports whether a job's release is an operator's request to run it, as one equal to its predecessor is. PM2 also runs a job
// when it is started, and so does a server that is only restarted on a schedule.
func isManualRun(c *spec.Cluster, app spec.App) bool {
	runsAtStart := (app.Process.PM2 || !app.IsJobWithoutClients()) && !app.IsScheduleOff()
	history := c.History[app.Name]
	if app.IsRunRequested() || len(history) == 0 {
		return app.IsRunRequested() || runsAtStart
	}
	previous, ok := c.Served(app.Name) // the last previous release that was not refused
	if !ok {
		previous = history[len(history)-1]
	}
	isResumed := (previous.App.Stopped && !runsAtStart) || previous.App.IsScheduleOff() != app.IsScheduleOff()
	return previous.App.SameProcess(app) && !isResumed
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
		case <-w.slotsChanged:
			w.recordRuns(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// recordRuns commits runs to the cluster, so that the app's next server does not repeat them.
func (w *Workers) recordRuns(ctx context.Context) {
	c := w.cluster.Store.State()
	var slots []supervisor.Status
	for _, name := range w.tracked.Filter(c, tracksRuns) {
		slots = append(slots, w.plane.Supervisor.StatusOf(name)...)
	}
	for _, s := range slots {
		ran, isNews := findUnrecordedRun(c.Apps.Get(s.App), s)
		if !isNews {
			continue
		}
		_, err := w.cluster.Propose(ctx, fsm.Command{Ran: &fsm.RecordRun{App: s.App, Ran: ran}})
		if err != nil {
			w.log.Debug("cannot record a job run yet", "app", s.App, "err", err)
			return
		}
	}
}

// findUnrecordedRun returns what the cluster has yet to learn of a slot. A job is recorded when it begins, so that an interrupted run is
// not repeated. A skipped (Asleep) migration is included: it has run before, but a refused release may have overwritten its record.
func findUnrecordedRun(app spec.App, s supervisor.Status) (ran spec.Ran, isNews bool) {
	adopted := HasCompleted(s) &&
		!s.Asleep &&
		!app.Job() &&
		s.Release == app.Release // finished under the previous node process
	if s.StartedAt.IsZero() && adopted {
		s.StartedAt = time.Unix(max(app.Since, 1), 0)
	}
	ran = spec.Ran{Release: s.Release, Time: s.StartedAt.Unix()}
	switch {
	case !app.Restart.Off ||
		!app.Step.IsZero() ||
		s.Spare ||
		s.StartedAt.IsZero():
		return ran, false
	case app.IsJobWithoutClients() && s.Runs():
		return spec.Ran{Time: ran.Time}, app.Ran.Time < ran.Time
	case awaitsEndRecord(app, s):
		return ran, true
	case !s.Done || (s.Asleep && app.Job()): // unfinished, or awaiting its first run
		return ran, false
	case app.Placement.Pinned && !app.Job() && !HasCompleted(s): // failed; a restart retries it
		return ran, false
	}
	return ran, app.Ran.Release != s.Release || app.Ran.Time < ran.Time
}

// awaitsEndRecord reports whether the run that the cluster takes for open has ended in this slot.
func awaitsEndRecord(app spec.App, s supervisor.Status) bool {
	return app.Ran.IsOpen() &&
		s.Done &&
		!s.Runs() &&
		s.StartedAt.Unix() == app.Ran.Time
}
