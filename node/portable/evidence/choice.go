package evidence

import (
	"slices"

	"meshnode/node/portable/appfile"
	"meshnode/store/spec"
)

const orderKey = "rollout.order"

// Applies reports whether an app is a deployed program that keeps running. A service, such as a database, looks after its own state.
func Applies(app spec.App) bool { return !app.Bundle.IsZero() && KeepsRunning(app) }

// KeepsRunning is Applies, also for an app that runs in place.
func KeepsRunning(app spec.App) bool {
	ends := app.Job() || app.LooksLikeStep()
	return !ends && !app.IsFileServer() && app.Service.IsZero()
}

// LimitToOne gives an app one worker, as a choice of meshnode.
func LimitToOne(app spec.App) spec.App { return applyChoice(app, spec.OneWorker, "") }

// Choose gives an app the settings that its clues call for.
func Choose(app spec.App) spec.App {
	app = Withdraw(app)
	spread := chooseSpread(app)
	_, limiting := Judge(app.Scaling.Clues)
	app = applyChoice(app, spread, chooseSticky(app, limiting))
	if spread != spec.OneWorker {
		return app
	}
	app.Placement.Pinned = len(app.Bundle.SharedPaths) > 0
	return appfile.MarkDefault(app, spec.PinnedOverride) // also if false: the app then stays with its data once it has any
}

// chooseSpread returns the step that an app takes without being told. An app whose records are not in a database server probably holds
// them in variables, like its sessions.
func chooseSpread(app spec.App) spec.Spread {
	clues := app.Scaling.Clues
	needed, limiting := Judge(clues)
	hasServer := hasDatabaseServer(clues)
	mayBecomeSticky := app.Web.Sticky != spec.StickyNone && app.Balance.Policy == ""
	takesCookie := app.Web.IsHTTP() && (mayBecomeSticky || isSticky(app))
	losesSessions := hasKind(limiting, sessions) && (!hasServer || !takesCookie)
	if needed == spec.OneServer || losesSessions {
		return spec.OneWorker
	}
	return needed
}

// chooseSticky returns the affinity that these clues need, or "". A client that is to be limited could drop a cookie.
func chooseSticky(app spec.App, limiting []spec.Clue) spec.Sticky {
	switch {
	case hasKind(limiting, sessions) && app.Web.IsHTTP():
		return spec.StickyCookie
	case slices.ContainsFunc(limiting, func(c spec.Clue) bool { return findRule(c).spread == spec.Affinity }):
		return spec.StickyAddress
	}
	return ""
}

// HasOutgrownChoice reports whether an app would get more today than meshnode has chosen for it.
func HasOutgrownChoice(app spec.App) bool {
	spread := chooseSpread(app)
	if app.IsLimited() && spread != spec.OneWorker {
		return true
	}
	return app.Scaling.Chosen == spec.Affinity && spread == spec.EveryCore
}

// MayOverlap reports whether the only worker of an app may go on while its successor starts. Its stored order is stop-first all the same.
func MayOverlap(app spec.App) bool {
	if !app.IsLimited() || !KeepsRunning(app) || !slices.Contains(app.Defaults, orderKey) {
		return false
	}
	// A disproved timer or bot may only have been loaded late.
	return !slices.ContainsFunc(app.Scaling.Clues, func(c spec.Clue) bool {
		r := findRule(c)
		return r.spread != "" && !r.mayOverlap
	})
}

// MayRunTwice reports whether an app has one worker only for what it keeps in memory, such as sessions or rooms. A second copy on another
// server then does no harm that outlasts it.
func MayRunTwice(app spec.App) bool {
	return MayOverlap(app) && len(app.Bundle.SharedPaths) == 0 && !slices.ContainsFunc(app.Scaling.Clues, isOnDisk)
}

// StopsFirst reports whether an app's old worker must have ended before its successor begins.
func StopsFirst(app spec.App) bool { return app.Alone() && !MayOverlap(app) }

// Carry gives a version of an app that has no choice the one that old has.
func Carry(app, old spec.App) spec.App {
	spread := old.Scaling.Chosen
	if spread == spec.OneWorker && !old.IsLimited() { // a command has set the total
		spread = ""
	}
	sticky := spec.StickyAddress
	if old.Web.Sticky == spec.StickyCookie && app.Web.IsHTTP() {
		sticky = spec.StickyCookie
	}
	return KeepPin(applyChoice(app, spread, sticky), old)
}

func applyChoice(app spec.App, spread spec.Spread, sticky spec.Sticky) spec.App {
	switch {
	case spread == spec.OneWorker:
		if app.Order != spec.OrderStopFirst {
			app = appfile.MarkDefault(app, orderKey)
		}
		app.Placement.Total, app.Order = 1, spec.OrderStopFirst
		app = appfile.MarkDefault(app, spec.TotalOverride)
	case spread == spec.Affinity && app.Web.Sticky == "" && app.Balance.Policy == "":
		app.Web.Sticky = sticky
		app = appfile.MarkDefault(app, spec.StickyOverride)
	case spread == spec.Affinity: // the operator has said how to balance
		spread = spec.EveryCore
	}
	app.Scaling.Chosen = spread
	return app
}

// Withdraw returns an app with only the settings that its operator has given it.
func Withdraw(app spec.App) spec.App {
	var keys []string
	switch {
	case app.IsLimited():
		keys = []string{spec.TotalOverride, spec.PinnedOverride, orderKey}
		app.Placement.Total, app.Placement.Pinned = 0, false
		if slices.Contains(app.Defaults, orderKey) {
			app.Order = spec.OrderStartFirst
		}
	case app.Scaling.Chosen == spec.Affinity:
		keys, app.Web.Sticky = []string{spec.StickyOverride}, ""
	case app.Scaling.Chosen == "":
		return app
	}
	app.Scaling.Chosen = ""
	return unmarkDefaults(app, keys...)
}

// Yield withdraws the choice if the flags of a change name what it has set.
func Yield(app spec.App, flags *appfile.Flags) spec.App {
	isNamed := flags.IsSet("i") || flags.IsSet("total")
	if isNamed && app.Placement.IsSingle() && slices.Contains(app.Overrides, spec.TotalOverride) {
		return dropTotal(app, flags.IsSet("total"))
	}
	if app.Scaling.Chosen == spec.Affinity {
		isNamed = flags.IsSet("sticky")
	}
	if isNamed {
		return Withdraw(app)
	}
	if flags.IsSet("pinned") && app.IsLimited() {
		return Unpin(app)
	}
	return app
}

// dropTotal undoes an earlier -total 1, with the order that it has implied. Beside it, -i would have no effect.
func dropTotal(app spec.App, getsAnother bool) spec.App {
	if !app.Process.Fork {
		app.Order = spec.OrderStartFirst
	}
	if getsAnother {
		return app
	}
	app = Withdraw(app.WithOverride(spec.TotalOverride, false).WithOverride(spec.PinnedOverride, false))
	app.Placement.Total, app.Placement.Pinned = 0, false
	return app
}

// KeepPin keeps a single worker with its data as was chosen for old, even if the operator has named that number since.
func KeepPin(app, old spec.App) spec.App {
	if !old.IsLimited() || !app.Placement.IsSingle() {
		return app
	}
	app.Placement.Pinned = app.Placement.Pinned || old.Placement.Pinned
	if old.FollowsData() {
		return appfile.MarkDefault(app, spec.PinnedOverride)
	}
	return app
}

// Unpin lets a limited app move without its data, also after later deploys.
func Unpin(app spec.App) spec.App {
	app.Placement.Pinned = false
	return unmarkDefaults(app, spec.PinnedOverride)
}

func unmarkDefaults(app spec.App, keys ...string) spec.App {
	app.Defaults = slices.DeleteFunc(slices.Clone(app.Defaults), func(key string) bool { return slices.Contains(keys, key) })
	return app
}
