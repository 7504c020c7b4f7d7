package workers

import (
	"slices"
	"time"

	"meshnode/node/portable/evidence"
	"meshnode/node/workers/appdata"
	"meshnode/node/workers/reconcile"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// State implements reconcile.Actuator. It returns the desired and actual state of the apps that may need reconciling.
func (w *Workers) State() (want []reconcile.Want, have []reconcile.Have, ok bool) {
	c := w.cluster.State()
	if c.ID == "" || w.cluster.Draining.Load() {
		return nil, nil, false
	}
	select {
	case w.slotsChanged <- struct{}{}:
	default:
	}
	resync := w.dirty.beginRound(c, w.plane.Supervisor.Status)
	deleted, memory := false, memoryBudget{}
	for name := range w.dirty.apps {
		app, exists := c.Apps.Lookup(name)
		wanted, slots := reconcile.Want{App: name, Stopped: true}, w.listSlots(name)
		if exists && !w.RunsDeletedApp(app) {
			wanted = w.desiredState(c, app)
			wanted.Wave = memory.fitWaveToMemory(wanted, w.plane.Supervisor.StatusOf(name))
		}
		deleted = deleted || !exists
		if resync && reconcile.AtRest(wanted, slots) && !app.Placement.IsMovableSingle() { // a singleton's lease to run may expire
			delete(w.dirty.apps, name)
			continue
		}
		want, have = append(want, wanted), append(have, slots...)
	}
	if resync || deleted {
		w.plane.PruneApps(func(app string) bool {
			return c.Apps.Has(app) || slices.ContainsFunc(have, func(h reconcile.Have) bool { return h.App == app })
		})
	}
	return want, have, true
}

// desiredState returns the app as this server should run it; during a rollout, c.For may select the previous release. Wave is the number of
// workers replaced at once. Trial means that a release which fails to start is refused, not retried.
func (w *Workers) desiredState(c *spec.Cluster, app spec.App) reconcile.Want {
	trial := app.Rollout.Open() && slices.Contains(app.Rollout.Nodes, w.cluster.Node)
	app, _ = c.For(app, w.cluster.Node)
	workers := w.WantedCount(app)
	if workers > 1 && w.isSharedFileInUse(app, -1) { // one old worker serves while the others drain, and is replaced last
		workers = 1
	}
	return reconcile.Want{App: app.Name, Workers: workers, Wave: app.WaveSize(workers), Release: app.Release, Stopped: app.Stopped,
		Trial: trial}
}

// listSlots converts supervisor statuses. Resting: a failed release awaits its retry. Unproven: ready, but not yet for long enough.
func (w *Workers) listSlots(app string) (have []reconcile.Have) {
	for _, s := range w.plane.Supervisor.StatusOf(app) {
		have = append(have, reconcile.Have{App: s.App, Slot: s.Slot, Release: s.Release, Replacing: s.Replacing, Refused: s.Refused,
			Resting: time.Now().Before(s.RetryAt),
			Ready: (s.State == supervisor.StateReady && !s.Unproven) ||
				s.Done ||
				HasCompleted(s),
			Ending: s.Replacing == 0 && !s.Done &&
				(s.State == supervisor.StateDraining || s.State == supervisor.StateStopping || s.State == supervisor.StateStopped)})
	}
	return have
}

// Do implements reconcile.Actuator. It starts, replaces or stops the worker in one slot (a worker's numbered place in its app).
func (w *Workers) Do(s reconcile.Step) {
	if s.Kind == reconcile.Stop {
		w.stopWorker(slotID{s.App, s.Slot})
		return
	}
	c := w.cluster.State()
	app, ok := c.Apps.Lookup(s.App)
	if planned := w.dirty.config; !ok || (planned != nil && app.Created != planned.Apps.Get(s.App).Created) {
		return // deleted or recreated; left to the next round
	}
	app, _ = c.For(app, w.cluster.Node)
	// In this order, because the loss of vanished files may be recorded in between.
	if !app.Bundle.IsZero() && (len(w.Data.FindVanished(app.Bundle.Project).Paths) > 0 || w.FindAwaitedData(app).Node != "") {
		return // a change of the record triggers another round
	}
	if _, ready := w.Files.ResolveApp(app); !ready {
		return // the arrival of the files triggers another round
	}
	worker, err := w.BuildSpec(app)
	if err != nil {
		w.log.Error("a worker cannot be started", "app", s.App, "err", err)
		return
	}
	if !w.isNumberKnown(c.Apps.Get(s.App)) {
		return
	}
	if app.Service.IsZero() { // health checks for databases and the like need a real process
		worker.Account.Embedded = newStaticServer(worker)
	}
	slots := w.plane.Supervisor.StatusOf(s.App)
	if s.Kind == reconcile.Start && hasExclusivePredecessor(c, app, slots) {
		return // retried in a later round
	}
	order := replacementOrder(app, s.Slot, slots)
	if w.isSharedFileInUse(app, s.Slot) {
		w.plane.Supervisor.EndLingering(app.Name)
		return // the old worker's exit triggers another round
	}
	if isSlotExclusive(c, s, slots) {
		order = supervisor.StopFirst
	}
	overlap := w.Data.CheckOverlap(app)
	if order == supervisor.StartFirst && w.restartToMoveData(app, s.Slot, slots, overlap) {
		return // the restarted worker triggers another round
	}
	if overlap.StopsFirst {
		order = supervisor.StopFirst
	}
	worker.Restart.Alone = worker.Restart.Alone || overlap.StopsFirst
	w.startWorker(c, app, s, worker, order)
}

// startWorker starts a worker, or installs it without running it if it is a job or a step whose turn has not come.
func (w *Workers) startWorker(c *spec.Cluster, app spec.App, s reconcile.Step, worker supervisor.Spec, order supervisor.Order) {
	slots := w.plane.Supervisor.StatusOf(s.App)
	w.completed.recordSlot(slotID{s.App, s.Slot}, app, slots)
	worker.Trial = planTrial(c, app)
	worker.Trial.ChecksState = evidence.IsGuarded(app) && isRefusable(c, app)
	worker.Restart.Asleep = shouldSkipRun(c, app, time.Now()) || w.completed.hasCompleted(slotID{s.App, s.Slot}, app) ||
		(s.Kind == reconcile.Start && mayRepeatRun(c, app, w.startedAt, time.Now()))
	// A step, such as a migration, runs only after this server has claimed it through Raft.
	if !app.Step.IsZero() {
		action := w.steps.chooseAction(app, w.cluster.Node, s.Slot, slots)
		if action == stepWait {
			return // the claim's commit or the previous run's exit triggers another round
		}
		worker.Restart.Asleep = action == stepSkip
	}
	w.plane.Supervisor.Start(s.Slot, worker, order)
}

// isSharedFileInUse reports whether a worker in another release folder still uses a shared file (data kept across releases) that app's
// release must take over. The current worker of exceptSlot is ignored, but a predecessor draining in that slot counts.
func (w *Workers) isSharedFileInUse(app spec.App, exceptSlot int) bool {
	if app.Bundle.IsZero() {
		return false
	}
	held := false
	previous := slices.DeleteFunc(w.plane.Supervisor.Releases(app.Name), func(release uint64) bool { return release == app.Release })
	for _, s := range w.plane.Supervisor.StatusOf(app.Name) {
		if s.Slot == exceptSlot {
			previous = slices.DeleteFunc(previous, func(release uint64) bool { return release == s.Release || release == s.Replacing })
		} else if s.Release != app.Release { // includes workers awaiting a restart
			held = true
		}
	}
	if !held && len(previous) == 0 {
		return false
	}
	return w.Data.CheckOverlap(app).ChangesFolder
}

// restartToMoveData restarts the running release once, if that lets the next one start beside it. Clients then wait for a start that is
// known to work. It reports whether that restart is under way.
func (w *Workers) restartToMoveData(app spec.App, slot int, slots []supervisor.Status, overlap appdata.Overlap) bool {
	i := slices.IndexFunc(slots, func(s supervisor.Status) bool { return s.Slot == slot })
	if i < 0 || slots[i].Release == app.Release || app.Restart.Off {
		return false
	}
	s := slots[i]
	if s.StoppedFor == app.Release {
		return s.State == supervisor.StateDraining ||
			s.State == supervisor.StateStopping ||
			(s.State == supervisor.StateStarting && !s.Late)
	}
	if !overlap.AwaitsMove ||
		!overlap.ChangesFolder ||
		s.State != supervisor.StateReady ||
		s.Replacing != 0 {
		return false
	}
	w.Data.RequestMove(app)
	w.plane.Supervisor.RestartFor(app.Name, slot, app.Release)
	return true
}

// isSlotExclusive reports whether the release currently in the slot must stop before its successor starts.
func isSlotExclusive(c *spec.Cluster, s reconcile.Step, slots []supervisor.Status) bool {
	i := slices.IndexFunc(slots, func(st supervisor.Status) bool { return st.App == s.App && st.Slot == s.Slot })
	return i >= 0 && isExclusiveRelease(c, slots[i])
}

// hasExclusivePredecessor reports whether any slot still runs a previous release that cannot overlap with another release. Empty slots must
// then wait, because the old program may hold ports that the new workers will share.
func hasExclusivePredecessor(c *spec.Cluster, app spec.App, slots []supervisor.Status) bool {
	return slices.ContainsFunc(slots, func(st supervisor.Status) bool {
		return st.App == app.Name && st.Release != app.Release && isExclusiveRelease(c, st)
	})
}

func isExclusiveRelease(c *spec.Cluster, st supervisor.Status) bool {
	past, ok := c.Past(st.App, st.Release)
	return ok && evidence.StopsFirst(past.App)
}

// replacementOrder decides whether a slot's worker stops before or after its successor starts. A restart stops first only while another
// local worker of the app is ready. An app that cannot run twice always stops first, at the cost of downtime.
func replacementOrder(app spec.App, slot int, slots []supervisor.Status) supervisor.Order {
	otherReady := slices.ContainsFunc(slots, func(s supervisor.Status) bool {
		return s.App == app.Name && s.Slot != slot && s.State == supervisor.StateReady
	})
	if evidence.StopsFirst(app) || (app.Order == spec.OrderRestart && otherReady) {
		return supervisor.StopFirst
	}
	return supervisor.StartFirst
}

// HasCompleted reports whether a slot's last worker ran to completion (Ran), even if it is restarting. A Spare slot is left empty.
func HasCompleted(s supervisor.Status) bool {
	switch s.State {
	case supervisor.StateStopped:
		return s.Done &&
			!s.Spare &&
			(s.Ran || s.Error == "")
	case supervisor.StateBackoff, supervisor.StateStarting:
		return s.Ran
	}
	return false
}

var _ reconcile.Actuator = (*Workers)(nil)
