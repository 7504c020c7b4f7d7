package workers

import (
	"slices"
	"time"

	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

const (
	jobPollInterval = 100 * time.Millisecond
	// recordWait is how long a finished run's slot is kept for its record, which needs a majority.
	recordWait = 3 * time.Second
)

// postponedStops holds since when the stop of a slot has been waiting for its job. The reconcile loop owns it.
type postponedStops map[slotID]postponedStop

type postponedStop struct {
	worker    string
	since     time.Time
	runningAt time.Time // when the job was last seen running
}

// shouldWait reports whether a slot is kept, because its job is running or the end of its run is about to be recorded.
func (p postponedStops) shouldWait(app spec.App, slot supervisor.Status, now time.Time) bool {
	id := slotID{slot.App, slot.Slot}
	stop := p[id]
	if stop.worker != slot.Worker && now.Sub(stop.runningAt) > 2*resyncInterval { // left over from a drain that was undone
		stop = postponedStop{since: now, runningAt: now}
	}
	stop.worker = slot.Worker
	if slot.Runs() {
		stop.runningAt = now
	}
	p[id] = stop
	isBusy := slot.Runs() || (awaitsEndRecord(app, slot) && now.Sub(stop.runningAt) < recordWait)
	return isBusy && now.Sub(stop.since) < spec.JobWait
}

// isStopPlanned tells a drain, a move or a deploy from the operator's stop or delete, which are meant to end the run.
func isStopPlanned(c *spec.Cluster, app spec.App) bool {
	_, isDeploying := c.Deploying(app.Name)
	return app.IsJobWithoutClients() && (!app.Stopped || isDeploying)
}

// stopWorker empties a slot, unless it has to wait for a job. The job's exit, its record and each resync trigger another round.
func (w *Workers) stopWorker(id slotID) {
	c, slots := w.cluster.State(), w.plane.Supervisor.StatusOf(id.app)
	app := c.Apps.Get(id.app)
	i := slices.IndexFunc(slots, func(s supervisor.Status) bool { return s.Slot == id.slot })
	mayRun := !app.Placement.IsMovableSingle() || w.canRunSingletons()
	if i >= 0 &&
		mayRun &&
		isStopPlanned(c, app) &&
		!w.RunsDeletedApp(app) &&
		w.postponed.shouldWait(app, slots[i], time.Now()) {
		return
	}
	delete(w.postponed, id)
	delete(w.completed, id)
	w.plane.Supervisor.Stop(id.app, id.slot)
}

// isScheduleOff reports whether a job's time passes without a run here.
func (w *Workers) isScheduleOff(name string) bool {
	app := w.cluster.State().Apps.Get(name)
	return app.IsScheduleOff() || (app.Job() && w.isFinishing.Load())
}

// FinishJobs lets the running jobs end before the server stops, for up to spec.JobWait. No schedule starts another from now on.
func (w *Workers) FinishJobs() {
	w.isFinishing.Store(true)
	w.finish.Do(w.awaitJobs)
}

func (w *Workers) awaitJobs() {
	stops, isLogged := make(postponedStops), false
	poll := time.NewTicker(jobPollInterval)
	defer poll.Stop()
	for ; ; <-poll.C {
		var awaited []string
		for _, slot := range w.plane.Supervisor.Status() {
			app := w.cluster.State().Apps.Get(slot.App)
			if app.IsJobWithoutClients() && stops.shouldWait(app, slot, time.Now()) {
				awaited = append(awaited, slot.App)
			}
		}
		if len(awaited) == 0 {
			return
		}
		if !isLogged {
			w.log.Info("the stop waits for running jobs", "app", awaited, "dur", spec.JobWait)
			isLogged = true
		}
	}
}
