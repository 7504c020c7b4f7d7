package dashboard

import (
	"cmp"
	"slices"

	"meshnode/node/portable/api"
)

// chooseSite returns the site with the most urgent route warning, or else the busiest site.
func chooseSite(status api.Status) (name string) {
	if i := slices.IndexFunc(status.Warnings, func(w api.Warning) bool { return len(w.Routes) > 0 }); i >= 0 {
		return status.Warnings[i].App
	}
	var maxRequests uint64
	for _, a := range status.Apps {
		if len(a.URLs) > 0 && a.Requests != nil && a.Requests.Total >= maxRequests {
			name, maxRequests = a.App, a.Requests.Total
		}
	}
	return name
}

// RankRoutes orders routes so that a list that is cut keeps what matters. It takes turns among the route that fails most, the one
// that takes the most time in all, and the slowest, however rare that is.
func RankRoutes(routes []api.SiteRoute) []api.SiteRoute {
	measures := []func(api.SiteRoute) float64{
		func(r api.SiteRoute) float64 { return float64(r.Failed) },
		func(r api.SiteRoute) float64 { return r.Seconds },
		func(r api.SiteRoute) float64 { return r.P99 },
	}
	rest := slices.Clone(routes)
	var ranked []api.SiteRoute
	for turn := 0; len(rest) > 0; turn++ {
		measure := measures[turn%len(measures)]
		slices.SortStableFunc(rest, func(a, b api.SiteRoute) int {
			return cmp.Or(cmp.Compare(measure(b), measure(a)), cmp.Compare(b.Seconds, a.Seconds), cmp.Compare(a.Route, b.Route))
		})
		ranked = append(ranked, rest[0])
		rest = rest[1:]
	}
	return ranked
}

// ChooseRoutes keeps the count routes that matter most, in their given order.
func ChooseRoutes(routes []api.SiteRoute, count int) []api.SiteRoute {
	chosen := RankRoutes(routes)[:min(count, len(routes))]
	return slices.DeleteFunc(slices.Clone(routes), func(r api.SiteRoute) bool {
		return !slices.ContainsFunc(chosen, func(c api.SiteRoute) bool { return c.Route == r.Route })
	})
}
