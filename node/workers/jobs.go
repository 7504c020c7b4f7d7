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

// askedFor is for how long a job is run because an operator has started or reloaded it. A server that comes later leaves it to the clock.
const askedFor = 10 * time.Minute

// waits reports whether a program that ends by itself is not to be started now: a job whose time has not come, or what has run once for the whole cluster. A job runs at once
// when an operator starts or reloads it. New files or settings, another server and a start of this one are no reason to run it.
func waits(c *spec.Cluster, app spec.App, now time.Time) bool {
	once := keepsRuns(c, app) && app.Ran.Time != 0
	has := once && app.Ran.Release == app.Release
	if !app.Job() {
		return has && app.Restart.Off
	}
	if once && cron.Due(app.Restart.Cron, time.Unix(max(app.Ran.Time, app.Since), 0), now) { // its server was lost before it ran, or in the middle
		return false
	}
	return has || !asked(c, app) || now.Sub(time.Unix(app.Since, 0)) > askedFor
}

// keepsRuns reports whether the cluster notes the last run of an app. Shared paths pin a deployed migration, which still runs only once.
func keepsRuns(_ *spec.Cluster, app spec.App) bool {
	return app.Placement.Once() || app.Placement.Single() && !app.Bundle.IsZero() && app.LooksLikeStep() && len(app.Learned) == 0
}

// asked reports whether the release of a job came because an operator wanted it to run: it is the first one, or the same as the one before.
func asked(c *spec.Cluster, app spec.App) bool {
	history := c.History[app.Name]
	if served, ok := c.Served(app.Name); ok { // a refused release with the same files is no reason
		return served.App.SameProcess(app)
	}
	return len(history) == 0 || history[len(history)-1].App.SameProcess(app)
}

// slotID names a worker's slot on this server.
type slotID struct {
	app  string
	slot int
}

// endedRuns holds, for each slot, the last release whose program had ended by itself when a newer release came.
// If the newer release is refused, the cluster returns to that release, and its migration must not run again.
type endedRuns map[slotID]uint64

// note looks at a slot that is about to get the release of next. This table is lost when the node restarts. The slot's status
// outlives the node's process, and the cluster's note of the last run outlives the server.
func (e endedRuns) note(id slotID, next spec.App, all []supervisor.Status) {
	if keepsRuns(nil, next) && next.Ran.Time != 0 && next.Ran.Release < next.Release {
		e[id] = max(e[id], next.Ran.Release)
	}
	for _, s := range all {
		if s.App != id.app || s.Slot != id.slot {
			continue
		}
		e[id] = max(e[id], s.Finished)
		if s.Release < next.Release && s.Done && HasRun(s) {
			e[id] = s.Release
		}
	}
}

// has reports whether the slot has already run this release of a program that starts only once.
func (e endedRuns) has(id slotID, app spec.App) bool {
	return app.Restart.Off && !app.Job() && e[id] == app.Release
}

// keepRuns notes what has run once for the whole cluster.
func (w *Workers) keepRuns(ctx context.Context) {
	for {
		select {
		case <-time.After(tick.Until(renewEvery)):
			w.noteRuns(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// noteRuns tells the cluster what has run, so that another server which has it next does not run it again. A migration that is asleep
// has run before; the run of a refused release may have replaced its note.
func (w *Workers) noteRuns(ctx context.Context) {
	c := w.cluster.Store.State()
	var slots []supervisor.Status
	for _, name := range w.noted.In(c, keepsRuns) {
		slots = append(slots, w.plane.Supervisor.StatusOf(name)...)
	}
	for _, s := range slots {
		app := c.Apps.Named(s.App)
		adopted := HasRun(s) && !s.Asleep && !app.Job() && s.Release == app.Release // it has ended under the former process
		if s.StartedAt.IsZero() && (adopted || w.former.hasRun(app)) {
			s.StartedAt = time.Unix(max(app.Since, 1), 0)
		}
		if !app.Restart.Off || !app.Step.IsZero() || !s.Done || s.Spare || s.Asleep && app.Job() || s.StartedAt.IsZero() {
			continue
		}
		if app.Placement.Pinned && !HasRun(s) { // it has failed, and a restart tries it again
			continue
		}
		if began := s.StartedAt.Unix(); app.Ran.Release != s.Release || app.Ran.Time < began {
			if _, err := w.cluster.Propose(ctx, fsm.Command{Ran: &fsm.Ran{App: s.App, Ran: spec.Ran{Release: s.Release, Time: began}}}); err != nil {
				w.log.Debug("a run is not noted yet", "app", s.App, "err", err)
				return
			}
		}
	}
}
