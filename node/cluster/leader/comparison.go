package leader

import (
	"maps"
	"slices"

	"meshnode/balancer/stats"
	"meshnode/node/workers/reconcile"
)

// minBaselineRequests is how many successful requests the previous release needs to be a reliable baseline.
const minBaselineRequests = 20

// chooseComparison returns the request counts of a new release and the baseline to judge them against. old holds the counts of the previous
// release's workers during the rollout. suffix is " to ROUTE" if a single route is compared.
func chooseComparison(current, old reconcile.ResponseCounts,
	routes map[string]stats.Comparison) (_, baseline reconcile.ResponseCounts, suffix string) {
	if baseline = old; isReliable(old) && reconcile.IsWorse(current, old) { // regardless of earlier outages
		return current, old, ""
	}
	// Prefer the site's history if it has more requests, unless the old workers have failed repeatedly and more often than usual.
	if usual := routes[stats.WholeSite].Baseline(); usual.Requests > old.Requests &&
		(old.Failed < 2 || stats.Outcomes(old).FailedShare() <= usual.FailedShare()) {
		baseline = reconcile.ResponseCounts(usual)
	}
	for _, name := range slices.Sorted(maps.Keys(routes)) {
		if name != stats.WholeSite && isRouteBroken(routes[name]) && !reconcile.IsWorse(current, baseline) {
			return reconcile.ResponseCounts(routes[name].Now), reconcile.ResponseCounts(routes[name].Baseline()), " to " + name
		}
	}
	return current, baseline, ""
}

func isReliable(a reconcile.ResponseCounts) bool { return a.Requests >= a.Failed+minBaselineRequests }

// isRouteBroken requires every request of a previously working route to fail, so that a visitor's bad requests cannot reject a release.
func isRouteBroken(route stats.Comparison) bool {
	current, baseline := reconcile.ResponseCounts(route.Now), reconcile.ResponseCounts(route.Baseline())
	return isReliable(baseline) && current.Failed == current.Requests && reconcile.IsWorse(current, baseline)
}
