package monitor

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"meshnode/balancer/stats"
	"meshnode/mesh"
	"meshnode/node/cluster"
	"meshnode/node/monitor/history"
	"meshnode/node/portable/api"
)

// maxTroubled limits how many troubled (failing or slow) routes per app are included in a status report.
const maxTroubled = 16

func topByWeight(weights map[string]uint64, count int) []string {
	names := slices.SortedFunc(maps.Keys(weights),
		func(a, b string) int { return cmp.Or(cmp.Compare(weights[b], weights[a]), cmp.Compare(a, b)) })
	return names[:min(len(names), count)]
}

// listTroubled returns the worst routes with a weight for ranking. A request is slow from 2/5 of the slow requests' median latency.
func (a *appState) listTroubled() map[string]uint64 {
	var slowThreshold time.Duration
	if a.detector.SlowSteps() > 0 {
		slowThreshold = a.verdict.SlowP50 * 2 / 5
	}
	weights := a.counter.Routes.ListUnhealthy(slowThreshold)
	top := topByWeight(weights, maxTroubled)
	maps.DeleteFunc(weights, func(name string, _ uint64) bool { return !slices.Contains(top, name) })
	return weights
}

func (m *Monitor) readRoutes(_ context.Context, _ api.Request, q api.RouteNames) (map[string][]stats.Route, error) {
	out := make(map[string][]stats.Route)
	for app, counter := range m.opts.Plane.Counters.List(m.opts.Cluster.State()) {
		if names, isWanted := q[app]; isWanted {
			out[app] = counter.Routes.Report(names)
		}
	}
	for app, names := range q {
		if len(names) > 0 { // findings ask by name, and judge only what happens now
			continue
		}
		for _, w := range m.listEarlierRoutes(m.opts.Cluster.State().Apps.Get(app).Created) {
			out[app] = append(out[app], stats.Route{Name: w.Route, HalfHour: w.Counts, Failures: w.Failures})
		}
	}
	return out, nil
}

// fetchRoutes returns route statistics by server and app. They are nil for peers that do not respond.
func (m *Monitor) fetchRoutes(ctx context.Context, peers []mesh.Member, q api.RouteNames) map[string]map[string][]stats.Route {
	ctx, cancel := context.WithTimeout(ctx, m.opts.Cluster.PeerTimeout())
	defer cancel()
	out := make(map[string]map[string][]stats.Route)
	for _, a := range cluster.FanOut(ctx, m.opts.Cluster, peers,
		func(ctx context.Context) (map[string][]stats.Route, error) {
			return m.readRoutes(ctx, api.Request{}, q)
		},
		func(ctx context.Context, peer *api.Client) (map[string][]stats.Route, error) {
			return api.Ask(ctx, peer, api.OpLocalRoutes, q)
		}) {
		out[a.Node] = a.Value
	}
	return out
}

// AddRoutes adds every server's statistics for the routes that any server reports as troubled, since they may work elsewhere.
func (m *Monitor) AddRoutes(ctx context.Context, servers map[string]api.LocalStatus) {
	weights, q := make(map[string]map[string]uint64), api.RouteNames{}
	for _, status := range servers {
		for app, t := range status.Traffic {
			for name, weight := range t.Troubled {
				if weights[app] == nil {
					weights[app] = make(map[string]uint64)
				}
				weights[app][name] += weight
			}
		}
	}
	for app, routes := range weights {
		q[app] = topByWeight(routes, maxTroubled)
	}
	if len(q) == 0 {
		return
	}
	peers := slices.DeleteFunc(m.opts.Cluster.LivePeers(), func(peer mesh.Member) bool { return servers[peer.Name].Traffic == nil })
	for node, apps := range m.fetchRoutes(ctx, peers, q) {
		for app, routes := range apps {
			if t, known := servers[node].Traffic[app]; known {
				t.Routes = routes
				servers[node].Traffic[app] = t
			}
		}
	}
}

// routeSum sums one HTTP route's statistics over all servers. Its Comparison sets the current release against the previous one.
type routeSum struct {
	stats.Route
	perServer []stats.Route
}

func sumRoutes(all []stats.Route, release uint64) map[string]*routeSum {
	sums := make(map[string]*routeSum)
	for _, r := range all {
		s := cmp.Or(sums[r.Name], &routeSum{})
		s.HalfHour.Add(&r.HalfHour)
		s.Recent.Add(&r.Recent)
		if r.Release == release {
			s.Comparison = s.Comparison.Plus(r.Comparison)
		}
		s.FailureStreak += r.FailureStreak
		sums[r.Name], s.perServer, s.Failures = s, append(s.perServer, r), stats.KeepNewest(append(s.Failures, r.Failures...))
	}
	return sums
}

// gatherRoutes returns an app's cluster-wide route statistics, sorted by failures and then by total time, highest first.
func (m *Monitor) gatherRoutes(ctx context.Context, _ api.Request, q api.RoutesQuery) ([]api.SiteRoute, error) {
	app, exists := m.opts.Cluster.State().Apps.Lookup(q.App)
	if !exists {
		return nil, api.Errorf(api.CodeNotFound, "see: meshnode list", "there is no app %q", q.App)
	}
	var all []stats.Route
	for _, apps := range m.fetchRoutes(ctx, m.opts.Cluster.LivePeers(), api.RouteNames{q.App: nil}) {
		all = append(all, apps[q.App]...)
	}
	out := []api.SiteRoute{}
	for name, s := range sumRoutes(all, app.Release) {
		if h := &s.HalfHour; h.Requests > 0 || len(s.Failures) > 0 {
			out = append(out, api.SiteRoute{App: q.App, Route: name, Requests: h.Requests, Failed: h.Failed, Seconds: h.Time.Seconds(),
				P50: h.Durations.Quantile(0.5).Seconds(), P99: h.Durations.Quantile(0.99).Seconds(), Release: s.Comparison.Now,
				Before: s.Comparison.Baseline(), Abandoned: h.Abandoned, Cached: h.Cached,
				Failures: append([]stats.Failure{}, s.Failures...)})
		}
	}
	slices.SortFunc(out, func(a, b api.SiteRoute) int {
		return cmp.Or(cmp.Compare(b.Failed, a.Failed), cmp.Compare(b.Seconds, a.Seconds), cmp.Compare(a.Route, b.Route))
	})
	return out, nil
}

// addWorkerOnlyApps adds the sites whose requests have all come through other servers.
func (m *Monitor) addWorkerOnlyApps(traffic map[string]api.LocalTraffic, scope api.Scope) {
	for name, counter := range m.counters {
		if m.apps[name] == nil && scope.Has(name) && counter.Totals().Served > 0 {
			traffic[name] = api.LocalTraffic{Troubled: (&appState{counter: counter}).listTroubled()}
		}
	}
}

// advanceRoutes ages the route statistics every history.Step. Failure streaks are reset during an app-wide outage. m.mu must be held.
func (m *Monitor) advanceRoutes() {
	m.steps++
	for name, counter := range m.counters {
		if m.steps%int(stats.RouteTick/history.Step) == 0 {
			counter.Routes.Advance()
		}
		if a := m.apps[name]; a != nil && a.failing != nil && a.failing.Share >= outageShare {
			counter.Routes.ResetStreaks()
		}
	}
}
