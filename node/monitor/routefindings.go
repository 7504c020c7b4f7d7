package monitor

import (
	"math"
	"slices"
	"time"

	"meshnode/balancer/stats"
	"meshnode/node/api"
	"meshnode/node/api/findings"
	"meshnode/node/reconcile"
)

// namedRoutes is how many routes a finding names, and how many have a finding of their own.
const namedRoutes = 3

// alwaysFails reports whether enough failures are newer than the last success on any server.
func (s *routeSum) alwaysFails() bool {
	sinceSuccess, failures := time.Duration(math.MaxInt64), 0
	for _, r := range s.parts {
		sinceSuccess = min(sinceSuccess, r.Time.Sub(r.LastSuccess))
	}
	for _, r := range s.parts {
		for i, f := range r.Failures {
			if uint64(i) < r.FailureStreak && r.Time.Sub(f.Time) < sinceSuccess {
				failures++
			}
		}
	}
	const burst = 5 * time.Second // a crash fails several requests at once
	return failures >= stats.KeptFailures && sinceSuccess >= burst && s.HalfHour.Failed > 0
}

func (s *routeSum) stillFails() bool {
	return slices.ContainsFunc(s.parts, func(r stats.Route) bool {
		return r.HalfHour.Failed > 0 && !s.Comparison.HasRecovered(r.SuccessStreak)
	})
}

func findFailingRoutes(app string, routes map[string]*routeSum) (out []api.Warning) {
	streaks := make(map[string]uint64)
	for name, s := range routes {
		if s.alwaysFails() {
			streaks[name] = s.FailureStreak
		}
	}
	for _, name := range listHeaviest(streaks, namedRoutes) {
		w := findings.RouteFailing.New(findings.About{App: app, Subject: name, Requests: streaks[name]}, routes[name].Failures[0].Status)
		w.Routes = []string{name}
		out = append(out, w)
	}
	return out
}

// findWorseRelease names a route if one alone shows it.
func findWorseRelease(app api.AppStatus, routes map[string]*routeSum) []api.Warning {
	isWorse := func(s *routeSum) bool {
		before := s.Comparison.Before()
		return before.Requests > before.Failed && reconcile.LooksWorse(reconcile.Answered(s.Comparison.Now), reconcile.Answered(before))
	}
	worse, lasts := make(map[string]uint64), false
	for name, s := range routes {
		if s.Comparison.Now.Failed > 0 && s.stillFails() {
			if lasts = true; isWorse(s) {
				worse[name] = s.Comparison.Now.Failed
			}
		}
	}
	names, s, where := listHeaviest(worse, 1), routes[stats.WholeSite], ""
	if len(names) > 0 {
		s, where = routes[names[0]], " to "+names[0]
	} else if !lasts || !isWorse(s) {
		return nil
	}
	now, before := s.Comparison.Now, s.Comparison.Before()
	w := findings.ReleaseWorse.New(findings.About{App: app.App, Requests: now.Failed}, app.Release, now.Requests, where, before.Failed,
		before.Requests)
	w.Routes = names
	return []api.Warning{w}
}

// nameRoutes returns those with the most affected requests.
func nameRoutes(routes map[string]*routeSum, affected func(recent *stats.Timed) uint64) []string {
	weights := make(map[string]uint64)
	for name, s := range routes {
		weights[name] = affected(&s.Recent)
	}
	names := listHeaviest(weights, namedRoutes)
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return 10*weights[name] <= weights[names[0]] })
}
