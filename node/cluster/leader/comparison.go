package leader

import (
	"maps"
	"slices"

	"meshnode/balancer/stats"
	"meshnode/node/reconcile"
)

// provenRequests is how many requests the former release must have served well before they count against the new one.
const provenRequests = 20

// chooseComparison returns the figures by which a release is judged, and their route. beside are the former workers' during the rollout.
func chooseComparison(now, beside reconcile.Answered, routes map[string]stats.Comparison) (_, before reconcile.Answered, where string) {
	if before = beside; isProven(beside) && reconcile.Worse(now, beside) { // an earlier outage is no excuse
		return now, beside, ""
	}
	if usual := routes[stats.WholeSite].Before(); usual.Requests > beside.Requests &&
		(beside.Failed < 2 || stats.Outcomes(beside).FailedShare() <= usual.FailedShare()) {
		before = reconcile.Answered(usual)
	}
	for _, name := range slices.Sorted(maps.Keys(routes)) {
		if name != stats.WholeSite && isBroken(routes[name]) && !reconcile.Worse(now, before) {
			return reconcile.Answered(routes[name].Now), reconcile.Answered(routes[name].Before()), " to " + name
		}
	}
	return now, before, ""
}

func isProven(a reconcile.Answered) bool { return a.Requests >= a.Failed+provenRequests }

// isBroken asks for a route that has worked and now never does. Else a visitor with malformed requests could have a release refused.
func isBroken(route stats.Comparison) bool {
	now, before := reconcile.Answered(route.Now), reconcile.Answered(route.Before())
	return isProven(before) && now.Failed == now.Requests && reconcile.Worse(now, before)
}
