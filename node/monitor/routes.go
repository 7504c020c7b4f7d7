package monitor

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"meshnode/balancer/stats"
	"meshnode/mesh"
	"meshnode/node/api"
	"meshnode/node/cluster"
	"meshnode/node/monitor/history"
)

// maxTroubled is how many routes of an app status looks at.
const maxTroubled = 16

// listHeaviest returns at most so many names, the one with the highest weight first.
func listHeaviest(weights map[string]uint64, count int) []string {
	names := slices.SortedFunc(maps.Keys(weights),
		func(a, b string) int { return cmp.Or(cmp.Compare(weights[b], weights[a]), cmp.Compare(a, b)) })
	return names[:min(len(names), count)]
}

func (a *appState) listTroubled() map[string]uint64 {
	var slow time.Duration
	if a.detector.SlowSteps() > 0 {
		slow = a.verdict.Takes * 2 / 5
	}
	weights := a.counter.Routes.ListTroubled(slow)
	heaviest := listHeaviest(weights, maxTroubled)
	maps.DeleteFunc(weights, func(name string, _ uint64) bool { return !slices.Contains(heaviest, name) })
	return weights
}

func (m *Monitor) readRoutes(_ context.Context, _ api.Request, q api.RouteNames) (map[string][]stats.Route, error) {
	out := make(map[string][]stats.Route)
	for app, counter := range m.o.Plane.Counters.List(m.o.Cluster.State()) {
		if names, isWanted := q[app]; isWanted {
			out[app] = counter.Routes.Report(names)
		}
	}
	return out, nil
}

// askForRoutes returns them by server and app. A server that is older, or does not answer, has none.
func (m *Monitor) askForRoutes(ctx context.Context, peers []mesh.Member, q api.RouteNames) map[string]map[string][]stats.Route {
	ctx, cancel := context.WithTimeout(ctx, cluster.PeerTimeout)
	defer cancel()
	out := make(map[string]map[string][]stats.Route)
	for _, a := range cluster.Ask(ctx, m.o.Cluster, peers,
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

// AddRoutes completes the servers' reports. A route that fails on one server may work on the others, which would not mention it.
func (m *Monitor) AddRoutes(ctx context.Context, servers map[string]api.LocalStatus) {
	weights, q := make(map[string]map[string]uint64), api.RouteNames{}
	for _, l := range servers {
		for app, t := range l.Traffic {
			for name, weight := range t.Troubled {
				if weights[app] == nil {
					weights[app] = make(map[string]uint64)
				}
				weights[app][name] += weight
			}
		}
	}
	for app, routes := range weights {
		q[app] = listHeaviest(routes, maxTroubled)
	}
	if len(q) == 0 {
		return
	}
	peers := slices.DeleteFunc(m.o.Cluster.Others(), func(peer mesh.Member) bool { return servers[peer.Name].Traffic == nil })
	for node, apps := range m.askForRoutes(ctx, peers, q) {
		for app, routes := range apps {
			if t, known := servers[node].Traffic[app]; known {
				t.Routes = routes
				servers[node].Traffic[app] = t
			}
		}
	}
}

// routeSum is a route on all servers.
type routeSum struct {
	stats.Route
	parts []stats.Route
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
		sums[r.Name], s.parts, s.Failures = s, append(s.parts, r), stats.KeepNewest(append(s.Failures, r.Failures...))
	}
	return sums
}

// gatherRoutes puts first what fails most, and then what takes most time.
func (m *Monitor) gatherRoutes(ctx context.Context, _ api.Request, q api.RoutesQuery) ([]api.SiteRoute, error) {
	app, exists := m.o.Cluster.State().Apps.Lookup(q.App)
	if !exists {
		return nil, api.Errorf(api.CodeNotFound, "see: meshnode list", "there is no app %q", q.App)
	}
	var all []stats.Route
	for _, apps := range m.askForRoutes(ctx, m.o.Cluster.Others(), api.RouteNames{q.App: nil}) {
		all = append(all, apps[q.App]...)
	}
	out := []api.SiteRoute{}
	for name, s := range sumRoutes(all, app.Release) {
		if h := &s.HalfHour; h.Requests > 0 || len(s.Failures) > 0 {
			out = append(out, api.SiteRoute{App: q.App, Route: name, Requests: h.Requests, Failed: h.Failed, Seconds: h.Time.Seconds(),
				P50: h.Durations.Quantile(0.5).Seconds(), P99: h.Durations.Quantile(0.99).Seconds(), Release: s.Comparison.Now,
				Before: s.Comparison.Before(), Failures: append([]stats.Failure{}, s.Failures...)})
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

// advanceRoutes is called for each step of the history.
func (m *Monitor) advanceRoutes() {
	m.steps++
	for name, counter := range m.counters {
		if m.steps%int(stats.RouteStep/history.Step) == 0 {
			counter.Routes.Advance()
		}
		if a := m.apps[name]; a != nil && a.failing != nil && a.failing.Share >= outageShare {
			counter.Routes.ForgetStreaks()
		}
	}
}
