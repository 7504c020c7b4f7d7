package control

import (
	"path/filepath"
	"slices"
	"time"

	"meshnode/node/portable/api/findings"

	"golang.org/x/sys/unix"

	"meshnode/node/portable/api"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// maxRollbackFailures is the number of consecutive failed starts at which a rollback is reported as failed. Retries continue.
const maxRollbackFailures = 5

// isRolledBack reports whether the app's newest release was refused (its rollout failed or was canceled), leaving an earlier one active.
func isRolledBack(app spec.App) bool { return app.Newest > app.Release && !app.Rollout.Open() }

func tolerateRollbackFailures(rolledBack bool, p api.NodeProgress, slots []supervisor.Status) api.NodeProgress {
	if !rolledBack || p.State != api.StateFailed {
		return p
	}
	for _, s := range slots {
		if s.Failures >= maxRollbackFailures || s.State == supervisor.StateFailed {
			return p
		}
	}
	p.State = api.StateWorking
	return p
}

// isRefusedStillServing reports whether a refused release still serves on a node because the previous release fails to start.
func isRefusedStillServing(app spec.App, p api.NodeProgress) bool {
	return isRolledBack(app) && p.Error != "" && p.Release > app.Release
}

// refusedWarnings reports refused releases that still serve, or whose files remain in the app's folder for a restarted worker to run.
func (c *localController) refusedWarnings(status api.LocalStatus, scope api.Scope) []api.Warning {
	var out []api.Warning
	state := c.cluster.State()
	for name, app := range scope.Select(state) {
		refused, known := state.Past(name, app.Newest)
		if !isRolledBack(app) || app.Stopped || !known {
			continue
		}
		if p := status.Progress[name]; isRefusedStillServing(app, p) {
			out = append(out, findings.RefusedReleaseServes.New(findings.App(name, c.cluster.Node), p.Release, app.Release, p.Error))
		}
		// Only an app that runs in place (no deployed bundle) shares its folder with the refused release.
		if !app.Bundle.IsZero() ||
			c.workers.AssignedCount(app) == 0 ||
			(!refused.App.SameProcess(app) && !hasCommandFileChanged(app)) {
			continue
		}
		kind := findings.RefusedFilesWait
		if hasWorkerStartedAfter(status.Workers, app, refused.App.Since) {
			kind = findings.RefusedFilesRun
		}
		out = append(out, kind.New(findings.App(name), app.Newest, app.Release))
	}
	return out
}

// hasCommandFileChanged reports whether a file in the app's command is newer than its release. app.Since is rounded down, hence the +1.
func hasCommandFileChanged(app spec.App) bool {
	for _, arg := range app.Command {
		if !filepath.IsAbs(arg) {
			arg = filepath.Join(app.Dir, arg)
		}
		var s unix.Stat_t
		if unix.Stat(arg, &s) == nil && s.Mode&unix.S_IFMT == unix.S_IFREG && time.Unix(s.Ctim.Unix()).After(time.Unix(app.Since+1, 0)) {
			return true
		}
	}
	return false
}

func hasWorkerStartedAfter(workers []api.WorkerStatus, app spec.App, since int64) bool {
	return slices.ContainsFunc(workers, func(w api.WorkerStatus) bool {
		uptime := time.Duration(w.Uptime * float64(time.Second))
		return w.App == app.Name &&
			w.Release == app.Release &&
			w.PID > 0 &&
			time.Now().Add(-uptime).After(time.Unix(since+1, 0))
	})
}
