package control

import (
	"path/filepath"
	"slices"
	"time"

	"meshnode/node/api/findings"

	"golang.org/x/sys/unix"

	"meshnode/node/api"
	"meshnode/node/supervisor"
	"meshnode/store/spec"
)

// What is left of a release that was refused: workers whose former release does not start again, and its files.

// wayBack is how many starts in a row of the former release may fail before the way back to it counts as failed. It is tried again all the same.
const wayBack = 5

// takenBack reports whether the app's newest release was refused, and a former one is to run everywhere.
func takenBack(app spec.App) bool { return app.Newest > app.Release && !app.Rollout.Open() }

// patient is a node's progress on the way back to a former release, which the first failure does not end.
func patient(back bool, p api.NodeProgress, slots []supervisor.Status) api.NodeProgress {
	if !back || p.State != api.StateFailed {
		return p
	}
	for _, s := range slots {
		if s.Failures >= wayBack || s.State == supervisor.StateFailed {
			return p
		}
	}
	p.State = api.StateWorking
	return p
}

// outlived reports whether a refused release still serves on a node, where the one that is to run there does not start.
func outlived(app spec.App, p api.NodeProgress) bool {
	return takenBack(app) && p.Error != "" && p.Release > app.Release
}

// refusedWarnings say where a refused release serves on, and where its files lie in wait for the next start of a worker.
func (c *local) refusedWarnings(l api.LocalStatus, scope api.Scope) []api.Warning {
	var out []api.Warning
	state := c.cluster.State()
	for name, app := range scope.In(state) {
		refused, known := state.Past(name, app.Newest)
		if !takenBack(app) || app.Stopped || !known {
			continue
		}
		if p := l.Progress[name]; outlived(app, p) {
			out = append(out, findings.RefusedReleaseServes.New(findings.App(name, c.cluster.Node), p.Release, app.Release, p.Error))
		}
		if !app.Bundle.IsZero() || c.o.Workers.Given(app) == 0 || !refused.App.SameProcess(app) && !rewritten(app) {
			continue
		}
		kind := findings.RefusedFilesWait
		if startedAfter(l.Workers, app, refused.App.Since) {
			kind = findings.RefusedFilesRun
		}
		out = append(out, kind.New(findings.App(name), app.Newest, app.Release))
	}
	return out
}

// rewritten reports whether a file that the app's command names has changed since its release came.
func rewritten(app spec.App) bool {
	for _, word := range app.Command {
		if !filepath.IsAbs(word) {
			word = filepath.Join(app.Dir, word)
		}
		var s unix.Stat_t
		if unix.Stat(word, &s) == nil && s.Mode&unix.S_IFMT == unix.S_IFREG && time.Unix(s.Ctim.Unix()).After(time.Unix(app.Since+1, 0)) {
			return true
		}
	}
	return false
}

// startedAfter reports whether a worker of an app's release was started after a moment of Unix time, which is known in whole seconds.
func startedAfter(workers []api.WorkerStatus, app spec.App, since int64) bool {
	return slices.ContainsFunc(workers, func(w api.WorkerStatus) bool {
		up := time.Duration(w.Uptime * float64(time.Second))
		return w.App == app.Name && w.Release == app.Release && w.PID > 0 && time.Now().Add(-up).After(time.Unix(since+1, 0))
	})
}
