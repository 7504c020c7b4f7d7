package admission

import (
	"slices"
	"time"

	"meshnode/node/host/processes/procfs"
	"meshnode/node/portable/api"
	"meshnode/node/portable/evidence"
	"meshnode/node/workers/appdata"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// A worker that lacks only its connection to Redis gets this long for it.
const brokerTimeout, brokerPause = 3 * time.Second, 100 * time.Millisecond

// Gate is the supervisor.Gate of a node.
type Gate struct {
	Data   *appdata.Store
	Config func() *spec.Cluster
	// CountServers returns on how many servers an app runs.
	CountServers func(spec.App) int
}

// Observe returns what a worker says, holds open, and has written.
func (g *Gate) Observe(worker supervisor.Candidate) (seen api.Observation) {
	if facts := worker.ReadFacts(); !facts.At.IsZero() {
		seen = AddFacts(seen, facts)
		seen.HasTimer = seen.HasTimer || !facts.WatchesTimers // it has the preload of 0.1.0
	}
	if worker.PID > 0 {
		seen.Database, seen.SharesDatabase = FindOpenDatabase(procfs.ListTree(worker.PID))
	}
	seen.Files, seen.DataFolder = g.Data.ListData(worker.Spec.Account.Files)
	return seen
}

// Judge returns why a worker is refused, or "".
func (g *Gate) Judge(next supervisor.Candidate, before api.Observation) string {
	c := g.Config()
	app := c.Apps.Get(next.Spec.App)
	past, isKnown := c.Past(app.Name, app.Rollout.Stable)
	if !isKnown {
		return ""
	}

	now := g.Observe(next)
	if evidence.HasNewCure(app, past.App) {
		now = awaitSubscription(next, now)
	} else { // it may connect later, as its predecessor did
		now.HasBroker, now.OnlyCaches = before.HasBroker, before.OnlyCaches
	}
	now, before = makeComparable(now, before)

	change := evidence.Change{App: evidence.WithSeen(app, now), Old: evidence.WithSeen(past.App, before), Servers: g.CountServers(app),
		Project: c.AppsOf(app.ProjectName())}
	m := change.FindNewState()
	if m.What == "" {
		return ""
	}

	if len(change.Project) == 1 && isNewRelease(c, app) { // or else the folder may have a step's files, or those of visitors
		g.Data.Discard(next.Spec.Account.Files)
	}
	return m.What + "; " + m.Remedy
}

func awaitSubscription(worker supervisor.Candidate, seen api.Observation) api.Observation {
	for begun := time.Now(); seen.HasReport && time.Since(begun) < brokerTimeout; {
		if seen.HasBroker && !seen.OnlyCaches {
			break
		}
		time.Sleep(brokerPause)
		seen = AddFacts(seen, worker.ReadFacts())
	}
	return seen
}

// makeComparable drops what may differ between two workers of the same code.
func makeComparable(now, before api.Observation) (api.Observation, api.Observation) {
	hasReports := now.HasReport && before.HasReport
	now.HasReport, before.HasReport = hasReports, hasReports
	now.HasTimer = now.HasTimer && !before.HasTimer && hasReports

	if before.DataFolder != "" { // a scan names only one of several
		delete(now.Files, now.DataFolder)
		now.DataFolder = ""
	}
	return now, before
}

// isNewRelease reports whether an app's files have never served.
func isNewRelease(c *spec.Cluster, app spec.App) bool {
	return !slices.ContainsFunc(c.History[app.Name], func(past spec.Past) bool {
		return past.Refused == "" && past.App.Bundle.Name == app.Bundle.Name
	})
}
