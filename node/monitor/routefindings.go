package monitor

import (
	"math"
	"slices"
	"strings"
	"time"

	"meshnode/balancer/stats"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
	"meshnode/node/workers/reconcile"
)

const maxReportedRoutes = 3

// isAlwaysFailing reports whether an HTTP route has failed at least stats.MaxFailures times since its last success on any server.
func (s *routeSum) isAlwaysFailing() bool {
	sinceSuccess, failures := time.Duration(math.MaxInt64), 0
	for _, r := range s.perServer {
		sinceSuccess = min(sinceSuccess, r.Time.Sub(r.LastSuccess))
	}
	for _, r := range s.perServer {
		for i, f := range r.Failures {
			if uint64(i) < r.FailureStreak && r.Time.Sub(f.Time) < sinceSuccess {
				failures++
			}
		}
	}
	const burst = 5 * time.Second // a crash fails several requests at once
	return failures >= stats.MaxFailures && sinceSuccess >= burst && s.HalfHour.Failed > 0
}

func (s *routeSum) isStillFailing() bool {
	return slices.ContainsFunc(s.perServer, func(r stats.Route) bool {
		return r.HalfHour.Failed > 0 && !s.Comparison.HasRecovered(r.SuccessStreak)
	})
}

func findFailingRoutes(app string, routes map[string]*routeSum) (out []api.Warning) {
	streaks := make(map[string]uint64)
	for name, s := range routes {
		if s.isAlwaysFailing() {
			streaks[name] = s.FailureStreak
		}
	}
	for _, name := range topByWeight(streaks, maxReportedRoutes) {
		w := findings.RouteFailing.New(findings.About{App: app, Subject: name, Requests: streaks[name]}, routes[name].Failures[0].Status)
		w.Routes = []string{name}
		if c := routes[name].Comparison; c.HalfHour.Failed > 0 && c.Now.Requests == 0 { // only a success ends the finding
			w.Severity = api.SeverityNote
			w.What += "; the new release has had no request there yet"
		}
		out = append(out, w)
	}
	return out
}

// findAbandoned names the routes whose clients give up after a wait, either most of them or many more than before. Some always do, as
// with long polls or suggestions while typing.
func findAbandoned(app string, routes map[string]*routeSum) []api.Warning {
	const minAbandoned = 50
	weights := make(map[string]uint64)
	for name, s := range routes {
		now, earlier := s.Recent, s.HalfHour.Requests-s.Recent.Requests
		wasRare := earlier >= minAbandoned && 20*(s.HalfHour.Abandoned-now.Abandoned) < earlier
		if now.Abandoned >= minAbandoned &&
			4*now.Abandoned >= now.Requests &&
			(wasRare || 2*now.Abandoned >= now.Requests) &&
			now.Time >= time.Duration(now.Abandoned)*time.Second/2 {
			weights[name] = now.Abandoned
		}
	}
	names := topByWeight(weights, maxReportedRoutes)
	if len(names) == 0 {
		return nil
	}
	var sum stats.TimedOutcomes
	for _, name := range names {
		sum.Add(&routes[name].Recent)
	}
	w := findings.Abandoned.New(findings.About{App: app, Requests: sum.Abandoned}, sum.Requests, strings.Join(names, ", "))
	w.Routes = names
	return []api.Warning{w}
}

// findWorseRelease warns if the current release (Comparison.Now) fails more than the previous one, naming a route that is itself worse.
func findWorseRelease(app api.AppStatus, routes map[string]*routeSum) []api.Warning {
	isWorse := func(s *routeSum) bool {
		before := s.Comparison.Baseline()
		return before.Requests > before.Failed &&
			reconcile.LooksWorse(reconcile.ResponseCounts(s.Comparison.Now), reconcile.ResponseCounts(before))
	}
	worse, ongoing := make(map[string]uint64), false
	for name, s := range routes {
		if s.Comparison.Now.Failed > 0 && s.isStillFailing() {
			if ongoing = true; isWorse(s) {
				worse[name] = s.Comparison.Now.Failed
			}
		}
	}
	names, s, where := topByWeight(worse, 1), routes[stats.WholeSite], ""
	if len(names) > 0 {
		s, where = routes[names[0]], " to "+names[0]
	} else if !ongoing || !isWorse(s) {
		return nil
	}
	cur, before := s.Comparison.Now, s.Comparison.Baseline()
	w := findings.ReleaseWorse.New(findings.About{App: app.App, Requests: cur.Failed}, app.Release, cur.Requests, where, before.Failed,
		before.Requests)
	w.Routes = names
	return []api.Warning{w}
}

func topRoutes(routes map[string]*routeSum, affected func(recent *stats.TimedOutcomes) uint64) []string {
	weights := make(map[string]uint64)
	for name, s := range routes {
		weights[name] = affected(&s.Recent)
	}
	names := topByWeight(weights, maxReportedRoutes)
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return 10*weights[name] <= weights[names[0]] })
}
