package workers

import (
	"slices"
	"time"

	"meshnode/node/reconcile"
	"meshnode/node/supervisor"
	"meshnode/store/spec"
)

// State implements reconcile.Actuator.
func (w *Workers) State() (want []reconcile.Want, have []reconcile.Have, ok bool) {
	c := w.cluster.State()
	if c.ID == "" || w.cluster.Draining.Load() {
		return nil, nil, false
	}
	resync := w.review.begin(c, w.plane.Supervisor.Status)
	deleted, memory := false, memoryBudget{}
	for name := range w.review.apps {
		app, exists := c.Apps.Lookup(name)
		wanted, slots := reconcile.Want{App: name, Stopped: true}, w.slotsOf(name)
		if exists && !w.RunsDeleted(app) {
			wanted = w.wantOf(c, app)
			wanted.Wave = memory.limit(wanted, w.plane.Supervisor.StatusOf(name))
		}
		deleted = deleted || !exists
		if resync && reconcile.AtRest(wanted, slots) && !app.Placement.Once() { // a lease may end at any time
			delete(w.review.apps, name)
			continue
		}
		want, have = append(want, wanted), append(have, slots...)
	}
	if resync || deleted {
		w.plane.Tidy(func(app string) bool {
			return c.Apps.Has(app) || slices.ContainsFunc(have, func(h reconcile.Have) bool { return h.App == app })
		})
	}
	return want, have, true
}

func (w *Workers) wantOf(c *spec.Cluster, app spec.App) reconcile.Want {
	trial := app.Rollout.Open() && slices.Contains(app.Rollout.Nodes, w.cluster.Node)
	app, _ = c.For(app, w.cluster.Node)
	workers := w.Wanted(app)
	if workers > 1 && w.holdsSharedFile(app, -1) { // one former worker serves while the others drain, and is replaced last
		workers = 1
	}
	return reconcile.Want{App: app.Name, Workers: workers, Wave: app.WaveSize(workers), Release: app.Release, Stopped: app.Stopped,
		Trial: trial}
}

func (w *Workers) slotsOf(app string) (have []reconcile.Have) {
	for _, s := range w.plane.Supervisor.StatusOf(app) {
		have = append(have, reconcile.Have{App: s.App, Slot: s.Slot, Release: s.Release, Replacing: s.Replacing, Refused: s.Refused, Resting: time.Now().Before(s.RetryAt),
			Ready:  s.State == supervisor.StateReady && !s.Unproven || s.Done || HasRun(s),
			Ending: s.Replacing == 0 && !s.Done && (s.State == supervisor.StateDraining || s.State == supervisor.StateStopping || s.State == supervisor.StateStopped)})
	}
	return have
}

// Do implements reconcile.Actuator.
func (w *Workers) Do(s reconcile.Step) {
	if s.Kind == reconcile.Stop {
		delete(w.ended, slotID{s.App, s.Slot})
		w.plane.Supervisor.Stop(s.App, s.Slot)
		return
	}
	c := w.cluster.State()
	app, ok := c.Apps.Lookup(s.App)
	if planned := w.review.seen; !ok || planned != nil && app.Created != planned.Apps.Named(s.App).Created {
		return // the next round sees it gone
	}
	app, _ = c.For(app, w.cluster.Node)
	if _, here := w.Files.Prepared(app); !here {
		return // the round after their arrival starts it
	}
	started, err := w.SpecOf(app)
	if err != nil {
		w.log.Error("a worker cannot be started", "app", s.App, "err", err)
		return
	}
	if app.Service.IsZero() { // its checks belong to a process
		started.Account.Embedded = staticServer(started)
	}
	all := w.plane.Supervisor.StatusOf(s.App)
	if s.Kind == reconcile.Start && besideAlone(c, app, all) {
		return // a later round starts it
	}
	order := orderOf(app, s.Slot, all)
	if w.holdsSharedFile(app, s.Slot) {
		return // the end of that worker brings the next round
	}
	sharesFile, _ := w.Files.NeedsStopFirst(app)
	if runsAlone(c, s, all) || sharesFile {
		order = supervisor.StopFirst
	}
	started.Restart.Alone = started.Restart.Alone || sharesFile
	w.ended.note(slotID{s.App, s.Slot}, app, all)
	started.Restart.Asleep = waits(c, app, time.Now()) || w.ended.has(slotID{s.App, s.Slot}, app) || w.former.hasRun(app)
	if !app.Step.IsZero() {
		turn := w.steps.turnOf(app, w.cluster.Node, s.Slot, all)
		if turn == stepWaits {
			return // the commit of the claim, or the end of the former run, brings the next round
		}
		started.Restart.Asleep = turn == stepSleeps
	}
	w.plane.Supervisor.Start(s.Slot, started, order)
}

// holdsSharedFile reports whether a worker in another folder still uses a file that the app's release is to take over. The worker of
// the slot except does not count, but a predecessor that drains there does.
func (w *Workers) holdsSharedFile(app spec.App, except int) bool {
	if app.Bundle.IsZero() {
		return false
	}
	held := false
	former := slices.DeleteFunc(w.plane.Supervisor.Releases(app.Name), func(release uint64) bool { return release == app.Release })
	for _, s := range w.plane.Supervisor.StatusOf(app.Name) {
		if s.Slot == except {
			former = slices.DeleteFunc(former, func(release uint64) bool { return release == s.Release || release == s.Replacing })
		} else if s.Release != app.Release { // also one that waits to be restarted
			held = true
		}
	}
	if !held && len(former) == 0 {
		return false
	}
	_, moves := w.Files.NeedsStopFirst(app)
	return moves
}

// runsAlone reports whether a slot runs a release that cannot run beside another one, whatever the next one can.
func runsAlone(c *spec.Cluster, s reconcile.Step, all []supervisor.Status) bool {
	i := slices.IndexFunc(all, func(st supervisor.Status) bool { return st.App == s.App && st.Slot == s.Slot })
	return i >= 0 && ofAlone(c, all[i])
}

// besideAlone reports whether a worker in an empty slot would run beside one of a former release that cannot run beside another: a program of its own may hold
// ports that the workers of the next release are to share.
func besideAlone(c *spec.Cluster, app spec.App, all []supervisor.Status) bool {
	return slices.ContainsFunc(all, func(st supervisor.Status) bool {
		return st.App == app.Name && st.Release != app.Release && ofAlone(c, st)
	})
}

func ofAlone(c *spec.Cluster, st supervisor.Status) bool {
	past, ok := c.Past(st.App, st.Release)
	return ok && past.App.Alone()
}

// orderOf is the order in which a slot is replaced. A restart stops a worker first only while another of the app serves on this node: the last
// one stays until its successor is ready. An app that is always to be replaced stop-first cannot run twice, so it has its gap.
func orderOf(app spec.App, slot int, all []supervisor.Status) supervisor.Order {
	another := slices.ContainsFunc(all, func(s supervisor.Status) bool {
		return s.App == app.Name && s.Slot != slot && s.State == supervisor.StateReady
	})
	if app.Alone() || app.Order == spec.OrderRestart && another {
		return supervisor.StopFirst
	}
	return supervisor.StartFirst
}

// HasRun reports whether a slot's worker has ended and is done with that, whether or not it runs again by now.
func HasRun(s supervisor.Status) bool {
	switch s.State {
	case supervisor.StateStopped:
		return s.Done && !s.Spare && (s.Ran || s.Error == "")
	case supervisor.StateBackoff, supervisor.StateStarting:
		return s.Ran
	}
	return false
}

var _ reconcile.Actuator = (*Workers)(nil)
