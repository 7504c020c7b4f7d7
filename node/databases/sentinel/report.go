package sentinel

import (
	"maps"

	"meshnode/node/portable/api"
)

// LostFiles is the problem of an instance that runs without its files.
const LostFiles = "the files of Redis are gone"

// Report returns what a node tells the others of its member. isRunning means that the instance has answered.
func Report(f Facts, isRunning bool) api.LocalReplica {
	primary, epoch := f.FindPrimary()
	r := api.LocalReplica{IsRunning: isRunning, IsPrimary: primary == f.Self && f.IsSettled(), Timeline: epoch, Lags: f.Own.Lags,
		Problem: describeProblem(f, isRunning), Blocked: maps.Clone(f.Views[f.Self].Blocked)}
	r.IsSynchronous = f.IsSettled() && f.IsCandidate(f.Self)
	delete(r.Blocked, f.Self)
	return r
}

// describeProblem names a cause before its effects.
func describeProblem(f Facts, isRunning bool) string {
	primary, _ := f.FindPrimary()
	view, hasSentinel := f.Views[f.Self]
	switch {
	case !isRunning:
		return "Redis does not answer"
	case f.Own.CannotStore:
		return "the disk takes no writes"
	case f.Own.HasLostFiles:
		return LostFiles
	case f.Own.IsLoading:
		return "the data is being loaded"
	case !hasSentinel:
		return "Sentinel does not answer"
	case primary == "":
		return "the other Sentinels do not answer"
	case view.IsTilted:
		return "Sentinel waits 30 s, after a pause or a jump of the clock"
	case primary == f.Self && !f.Own.IsOpen && f.mayHaveLostData():
		return "Redis has started without its data"
	case !f.Own.IsOpen:
		return "Redis has restarted, and waits for its role"
	case view.Blocked[f.Self] != 0:
		return "Sentinel does not reach Redis"
	}
	return ""
}
