package release

import (
	"context"
	"slices"

	"meshnode/cmd/meshnode/deploy/kinds"
	"meshnode/cmd/meshnode/deploy/planning"
	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/portable/api"
	"meshnode/node/portable/evidence"
	"meshnode/store/spec"
)

// chooseScaling lets the evidence decide how new apps run. Other apps keep what was chosen for them, or their release is refused.
func (d *draft) chooseScaling(ctx context.Context, apps []spec.App) error {
	given := slices.Clone(apps)
	for i, app := range given {
		old := d.folder.Current[app.Name]
		if !evidence.Applies(app) {
			if !app.IsLimited() || evidence.KeepsRunning(app) { // see limitPM2Runs
				apps[i] = app.WithScaling(spec.Scaling{})
			}
			continue
		}

		clues := evidence.Accept(d.listClues(i, given), d.AcceptedRisks)
		apps[i] = d.scaleApp(app.WithScaling(spec.Scaling{Clues: clues}), old).WithFormerServer(old)
		err := d.checkNewState(ctx, apps[i], given)
		if err != nil {
			return err
		}

		d.recordScaling(apps[i])
		if len(d.AcceptedRisks) == 0 {
			d.WarnOfState(ctx, apps[i], old, d.hasSiblings())
		}
	}
	return nil
}

// listClues returns the signs of state in the release of one of the apps.
func (d *draft) listClues(i int, apps []spec.App) []spec.Clue {
	app, old := apps[i], d.folder.Current[apps[i].Name]
	isGuarded := !d.hasOwnNumber(app, old)
	if app.SameProcess(old) && app.Web.IsHTTP() == old.Web.IsHTTP() {
		if d.flags.IsSet("i") || d.flags.IsSet("total") {
			return evidence.WithGuard(old.Scaling.Clues, isGuarded)
		}
		return old.Scaling.Clues
	}

	local := d.withDatabases(d.folder.Apps[i])
	clues := project.ReadClues(d.folder.Root, local)
	if !kinds.HasFramework(local.Dir) {
		clues = evidence.AddOwnCode(clues)
	}
	clues = evidence.DropHandled(clues, app, apps)
	clues = evidence.Update(old, clues, d.id.cluster.Data.ListFound(app.Bundle.Project))
	return evidence.WithGuard(clues, isGuarded)
}

// hasOwnNumber is namesNumber, also for the flag of an earlier deploy. Without an app file, that lasts.
func (d *draft) hasOwnNumber(app, old spec.App) bool {
	switch {
	case app.Workers > 1, app.Placement.Total > 0:
		return true
	case d.flags.IsReset("i"), d.flags.IsReset("total"):
		return false
	}
	isKept := !d.isFile && evidence.IsDecided(old) && old.Placement.Total == 0
	return d.namesNumber(app) || (isKept && app.Workers == 0)
}

// checkNewState refuses a release whose packages would not work on the workers that the app has.
func (d *draft) checkNewState(ctx context.Context, app spec.App, all []spec.App) error {
	old := d.folder.Current[app.Name]
	change := evidence.Change{App: app, Old: old, Project: all}
	isNew := old.Name == "" || old.StartsAlone()
	if isNew || !evidence.IsGuarded(app) || change.FindNewState().What == "" { // saves the request
		return nil
	}

	status, err := api.Ask(ctx, d.Client, api.OpStatus, api.None{})
	if err != nil {
		return err
	}
	change.Servers = len(planning.FindHosts(status.Members, app))
	m := change.FindNewState()
	if m.What == "" {
		return nil
	}
	return api.Errorf(api.CodeConflict, m.Remedy, "nothing was changed: %s", m.What)
}

// namesNumber reports whether the operator has decided how far an app scales. One instance on each server decides nothing.
func (d *draft) namesNumber(app spec.App) bool {
	namesWorkers := d.isNamed(app, spec.WorkersOverride) && app.Workers != 1
	return namesWorkers || d.isNamed(app, spec.TotalOverride) || app.Placement.Total > 0
}

func (d *draft) scaleApp(app, old spec.App) spec.App {
	isNew, namesNumber := old.StartsAlone() || old.Name == "", d.namesNumber(app)
	switch {
	case isNew &&
		!namesNumber &&
		app.Placement.IsZero() &&
		!d.inheritsNumber:
		app = evidence.Choose(app)
	case isNew:
	case !namesNumber || old.Scaling.Chosen == spec.Affinity:
		app = evidence.Carry(app, old)
	case !d.isNamed(app, spec.PinnedOverride):
		app = evidence.KeepPin(app, old)
	}
	if app.IsLimited() && (d.flags.IsSet("pinned") || slices.Contains(d.file.keys[app.Name], "pinned")) {
		app = evidence.Unpin(app) // without a total, only false is valid
	} else if app.IsLimited() && len(app.Bundle.SharedPaths) > len(old.Bundle.SharedPaths) {
		d.PinToSharedFiles(&app, d.isNamed(app, spec.PinnedOverride))
	}
	isWatched := (isNew && app.Placement.Total == 0) ||
		(app.IsLimited() && (old.IsObserved() || !app.SameProcess(old)))
	return app.WithObserving(isWatched)
}

// hasLastingApp is false for a new project, also if its first deploy got no further than a step.
func (d *draft) hasLastingApp() bool {
	record, _ := d.id.cluster.Find(d.id.Project)
	return slices.ContainsFunc(record.Apps, func(app api.Outline) bool {
		return app.Kind != api.KindStep && !d.folder.Current[app.Name].IsObserved() &&
			(d.folder.Current[app.Name].Name != "" || !slices.Contains(spec.NamesOf(d.folder.Apps), app.Name)) // not a waiting one
	})
}

func (d *draft) isNamed(app spec.App, key string) bool {
	return d.flags.IsSet(key) || slices.Contains(d.file.keys[app.Name], key) || slices.Contains(app.Overrides, key)
}

func (d *draft) recordScaling(app spec.App) {
	s := app.Scaling
	needed, limiting := evidence.Judge(s.Clues)
	choice := evidence.DescribeSpread(s.Chosen)
	reason, _ := evidence.Explain(limiting, nil)
	switch {
	case s.Chosen == "":
		return
	case evidence.HasOutgrownChoice(app), s.Chosen == spec.Affinity && needed != spec.Affinity:
		reason = "the first deploy chose it"
	case needed == spec.EveryCore && s.Observing:
		reason = "its packages show no state; its first worker still may"
	case needed == spec.EveryCore:
		reason = "its packages show no state"
	}
	if s.Chosen == spec.EveryCore && app.Workers > 0 { // the default of app files
		choice = "every server"
	}
	d.decisions = append(d.decisions, Decision{"workers", choice + " for " + app.Name, reason})
}

// reportConclusions tells what the leader has learned from the running workers.
func (r *Release) reportConclusions(ctx context.Context) {
	d := r.draft
	current, _ := d.Client.Apps(ctx, spec.NamesOf(r.apps)) // on error, the deploy still succeeded
	for _, planned := range r.apps {
		app := current[planned.Name]
		if app.Bundle.Name != planned.Bundle.Name { // it waits for a canary
			continue
		}
		d.WarnOfState(ctx, app, planned, d.hasSiblings())
		now, before := evidence.DescribeChoice(app, d.hasSiblings()), d.folder.Current[app.Name]
		switch {
		case now.What == "" && planned.Scaling.Chosen == spec.EveryCore:
			d.Logf("%s", evidence.DescribeBlindSpot(app, d.hasSiblings()))
		case now.What != evidence.DescribeChoice(before, d.hasSiblings()).What || before.IsObserved() || evidence.HasOutgrownChoice(app):
			d.logMessage("", now)
		}
	}
}

// ReportGuesses is for a deploy that does not wait for its first workers.
func (r *Release) ReportGuesses() {
	d := r.draft
	for _, app := range r.apps {
		if app.Scaling.Chosen != d.folder.Current[app.Name].Scaling.Chosen {
			m := evidence.DescribeChoice(app, d.hasSiblings())
			d.logMessage("", evidence.Message{What: m.What, Remedy: m.Remedy})
		}
	}
}

// ReportLateChoices is for a change that has made new apps run at last, as by a missing variable.
func (c Caller) ReportLateChoices(ctx context.Context, planned []spec.App) {
	for _, app := range planned {
		if app.StartsAlone() {
			current, _ := c.Client.Apps(ctx, []string{app.Name}) // on error, doctor still tells
			c.logMessage("", evidence.DescribeChoice(current[app.Name], true))
		}
	}
}

func (d *draft) hasSiblings() bool {
	record, _ := d.id.cluster.Find(d.id.Project)
	return len(d.folder.Apps) > 1 || len(record.Apps) > 1
}

// WarnOfState warns if a change scales an app against the evidence. getsSiblings is set if its project is about to have other apps.
func (c Caller) WarnOfState(ctx context.Context, app, old spec.App, getsSiblings bool) {
	if evidence.DescribeConflict(app, old, 0, false).What == "" { // saves the request
		return
	}
	status, _ := api.Ask(ctx, c.Client, api.OpStatus, api.None{}) // in doubt, warn
	hasSiblings := slices.ContainsFunc(status.Apps, func(a api.AppStatus) bool {
		return a.App != app.Name && a.Project == app.ProjectName()
	})
	c.logMessage("warning: ",
		evidence.DescribeConflict(app, old, len(planning.FindHosts(status.Members, app)), getsSiblings || hasSiblings))
}

func (c Caller) logMessage(prefix string, m evidence.Message) {
	if m.What == "" {
		return
	}
	for _, line := range []string{prefix + m.What, m.Step, m.Remedy, m.Doubt} {
		if line != "" {
			c.Logf("%s", line)
		}
	}
}
