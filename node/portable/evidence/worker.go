package evidence

import (
	"cmp"
	"slices"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// ChooseServer returns the server for an app's first worker, or "" if none may run it. The worker may have to stay there, so it goes to
// the project's data, or else to the project's other workers, or else to the server with the fewest placed workers.
func ChooseServer(app spec.App, c *spec.Cluster, reports []*api.LocalStatus) string {
	siblings, load := make(map[string]int), make(map[string]int)
	for _, other := range c.Apps.All() {
		for node, workers := range other.Placed {
			load[node] += workers
			if other.Bundle.Project == app.Bundle.Project {
				siblings[node]++
			}
		}
	}
	able := slices.DeleteFunc(slices.Clone(reports), func(r *api.LocalStatus) bool {
		return r.Member.NoWorkers || r.Member.Temporary || !r.Member.MayRun(app)
	})
	if len(able) == 0 {
		return ""
	}
	rank := func(r *api.LocalStatus) []int {
		return []int{-len(r.Data[app.Bundle.Project]), -siblings[r.Member.Node], load[r.Member.Node]}
	}
	return slices.MinFunc(able, func(a, b *api.LocalStatus) int {
		return cmp.Or(slices.Compare(rank(a), rank(b)), cmp.Compare(a.Member.Node, b.Member.Node))
	}).Member.Node
}

// Conclude ends the observation of an app. data is what its project has written. A new app gets its final choice.
func Conclude(app spec.App, seen api.Observation, data []string, project []spec.App) spec.App {
	if ListensLate(app) {
		app = Withdraw(app).WithScaling(spec.Scaling{Chosen: spec.EveryCore, Clues: app.Scaling.Clues})
	}
	s := app.Scaling
	clues := weigh(s.Clues, seen, data)
	isExplained := hasKind(clues, queue) || hasKind(clues, bot)
	// An operator who names a number of workers for a program without a port knows what it is.
	if seen.HasNoPort && s.Chosen != "" && !isExplained {
		clues = addFact(clues, noPort, "")
	}
	s.Clues = DropHandled(clues, app, project)
	app = app.WithScaling(s)
	if s.Chosen != "" && app.Placement.Total == 0 {
		app = Choose(app)
	}
	hasData := len(data) > 0 || seen.Database != "" || seen.NamedData != ""
	if app.IsLimited() && app.FollowsData() && hasData {
		app.Placement.Pinned = true
	}
	return app.WithObserving(false)
}

// ListensLate reports whether a first release was taken for a program without a port, but was only slow to start.
func ListensLate(app spec.App) bool {
	wasTakenForPortless := app.IsLimited() && hasKind(app.Scaling.Clues, noPort)
	return app.Release == 1 && len(app.Learned) > 0 && wasTakenForPortless
}
