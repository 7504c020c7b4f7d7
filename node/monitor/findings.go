package monitor

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"
	"time"

	"meshnode/balancer/stats"
	"meshnode/node/api"
	"meshnode/node/api/findings"
)

// minShare is the share of an app's requests in the whole cluster that must be slow. One server with a few requests is not enough.
const minShare = 0.1

// outageShare is the share of failed requests from which the whole app is down, and no single route is to blame.
const outageShare = 0.5

// Summarize returns an app's requests on all servers, or nil if none has counted any.
func Summarize(servers map[string]api.LocalStatus, app string) *api.Traffic {
	var all stats.Requests
	var t *api.Traffic
	for _, l := range servers {
		local, ok := l.Traffic[app]
		if !ok {
			continue
		}
		t = cmp.Or(t, &api.Traffic{Causes: make(map[string]uint64)})
		all.Add(&local.Recent)
		t.PerSecond += float64(local.Recent.Total()) / max(local.Seconds, 1)
		for cause, count := range local.Causes {
			t.Causes[cause] += count
		}
	}
	if t != nil {
		mean := all.Mean()
		t.Total, t.Failed, t.P50, t.P99 = all.Total(), all.Failed(), all.Durations.Quantile(0.5).Seconds(),
			all.Durations.Quantile(0.99).Seconds()
		t.Queue, t.Worker, t.Client = mean.Queue, mean.Worker, mean.Client
	}
	return t
}

// spread adds up an episode over the servers.
type spread struct {
	api.Episode
	requests, hit float64 // of all servers, and those among them that are affected
	nodes, routes []string
	spared        bool // a server with requests is not affected
}

func (s *spread) add(node string, requests uint64, e *api.Episode) {
	if s.requests += float64(requests); e == nil {
		s.spared = s.spared || requests > 0
		return
	}
	s.Age, s.Affected, s.hit = max(s.Age, e.Age), s.Affected+e.Affected, s.hit+e.Share*float64(requests)
	s.nodes = append(s.nodes, node)
}

func (s *spread) share() float64 { return s.hit / max(s.requests, 1) }

func (s *spread) where() string {
	const settled = 30 * time.Second // before, the other servers may be about to follow
	if !s.spared || len(s.nodes) == 0 || len(s.nodes) > inspected || s.Age < settled {
		return ""
	}
	return " for clients of " + strings.Join(s.nodes, ", ")
}

// FindProblems returns whether an app is slow and whether it fails, each once for the cluster.
func FindProblems(servers map[string]api.LocalStatus, app api.AppStatus, now time.Time) (out []api.Warning) {
	var all []stats.Route
	for _, l := range servers {
		all = append(all, l.Traffic[app.App].Routes...)
	}
	routes := sumRoutes(all, app.Release)
	if s, worst := mergeSlowness(servers, app.App); s.share() >= minShare && app.Ready > 0 { // without workers it is not slow, but away
		s.routes = nameRoutes(routes, func(t *stats.Timed) uint64 { return t.Durations.CountFrom(stats.BucketOf(worst.Takes * 2 / 5)) })
		out = append(out, describeSlowness(app.App, s, worst))
		out[0].Since, out[0].Routes = now.Add(-s.Age), s.routes
	}
	s, cause := mergeFailures(servers, app.App)
	if s.share() >= failingShare/2 {
		s.routes = nameRoutes(routes, func(t *stats.Timed) uint64 { return t.Failed })
		out = append(out, describeFailures(app.App, s, cause))
		out[len(out)-1].Since = now.Add(-s.Age)
	}
	if s.share() < outageShare {
		out = append(out, findFailingRoutes(app.App, routes)...)
	}
	return append(out, findWorseRelease(app, routes)...)
}

func mergeSlowness(servers map[string]api.LocalStatus, app string) (s *spread, worst api.Slowness) {
	var causes []api.SlowCause
	recovering := true
	for _, l := range servers {
		if slow := l.Traffic[app].Slow; slow != nil {
			recovering = recovering && slow.Recovering
			if causes = append(causes, slow.Cause); slow.Affected >= worst.Affected {
				worst = *slow
			}
		}
	}
	s, worst.Cause, worst.Recovering = &spread{}, agreeOnCause(causes), recovering
	for _, node := range slices.Sorted(maps.Keys(servers)) {
		t := servers[node].Traffic[app]
		known := t.Recent.Known()
		all, long := known.CountFrom(0), known.CountFrom(stats.BucketOf(worst.Takes*2/5))
		switch {
		case t.Slow != nil && all == 0 && t.Slow.Takes > stats.OverdueTime: // they have hung for longer than Recent reaches back
			s.add(node, max(t.Slow.Affected, 1), &t.Slow.Episode)
		case t.Slow != nil:
			s.add(node, all, &t.Slow.Episode)
		case len(causes) > 0 && 2*long > all: // it has had too few requests for a verdict of its own
			s.add(node, all, &api.Episode{Affected: long, Share: float64(long) / float64(all)})
		default:
			s.add(node, all, nil)
		}
	}
	return s, worst
}

func mergeFailures(servers map[string]api.LocalStatus, app string) (s *spread, cause string) {
	s = &spread{}
	var failed uint64
	var steps uint8
	for _, node := range slices.Sorted(maps.Keys(servers)) {
		t := servers[node].Traffic[app]
		if failed, steps = failed+t.Recent.Failed(), steps|t.FailedSteps; t.Failing == nil {
			s.add(node, t.Recent.Total(), nil)
		} else {
			s.add(node, t.Recent.Total(), &t.Failing.Episode)
			cause = cmp.Or(cause, t.Failing.Cause)
		}
	}
	// few on each server
	if len(s.nodes) == 0 && failed >= minFailures && float64(failed) >= 2*failingShare*s.requests && isLasting(steps) {
		s.Affected, s.hit = failed, float64(failed)
	}
	return s, cause
}

// agreeOnCause returns the cause that two thirds of the servers name that name any.
func agreeOnCause(all []api.SlowCause) api.SlowCause {
	all = slices.DeleteFunc(all, func(c api.SlowCause) bool { return c.Kind == "" })
	for _, cause := range all {
		others := slices.DeleteFunc(slices.Clone(all),
			func(c api.SlowCause) bool { return c.Kind == cause.Kind && c.Address == cause.Address })
		if 3*len(others) <= len(all) {
			return cause
		}
	}
	return api.SlowCause{}
}

func describeSlowness(app string, s *spread, worst api.Slowness) api.Warning {
	cause := worst.Cause
	takes := "about " + api.FormatLatency(worst.Takes)
	if worst.Takes > stats.OverdueTime {
		takes = "more than 4 s"
	}
	usual := "its p50 is usually " + api.FormatLatency(worst.Usual)
	if worst.Usual == 0 {
		usual = "it has not responded to any of them"
	}
	state, delay := s.where(), ", which responds after about "+api.FormatLatency(cause.Delay)
	if worst.Recovering { // the delay was measured before
		state, delay = ", but recovering", ""
	} else if cause.Delay > 2*stats.OverdueTime {
		delay = ", which has not responded for " + api.FormatLatency(cause.Delay/2)
	}
	kind, detail := findSlowKind(cause.Kind), cause.Node
	if cause.Kind == api.CauseDependency {
		detail = nameAddress(cause) + delay
	}
	w := kind.New(findings.About{App: app, Requests: s.Affected}, state, math.Round(100*s.share()), takes, usual, detail)
	if w.Cause = cause.Kind; len(s.routes) > 0 {
		w.What += "; most are " + strings.Join(s.routes, ", ")
	}
	if worst.Takes >= time.Second && s.share() >= outageShare {
		w.Severity = api.SeverityCritical
	}
	return w
}

func findSlowKind(cause string) findings.Kind {
	kinds := map[string]findings.Kind{api.CauseDependency: findings.SlowDependency, api.CauseCPU: findings.SlowCPU,
		api.CauseQueue: findings.SlowQueue, api.CauseClients: findings.SlowClients, api.CauseNeighbours: findings.SlowNeighbours}
	return cmp.Or(kinds[cause], findings.Slow)
}

// ExplainHungWorkers names the dependency that an app waits for. A worker that takes one request at a time accepts nothing meanwhile.
func ExplainHungWorkers(all []api.Warning, servers map[string]api.LocalStatus) {
	for i, w := range all {
		if w.Code != api.FindingWorkerHung {
			continue
		}
		if _, worst := mergeSlowness(servers, w.App); worst.Cause.Kind == api.CauseDependency && !worst.Recovering {
			all[i].What += "; the app's workers wait for " + nameAddress(worst.Cause)
			all[i].Remedy = findings.SlowDependency.Remedy
		}
	}
}

func nameAddress(cause api.SlowCause) string {
	address, _ := netip.ParseAddrPort(cause.Address) // one that is not valid has no known port
	usual := map[uint16]string{5432: "PostgreSQL", 3306: "MySQL", 6379: "Redis", 27017: "MongoDB", 11211: "Memcached",
		9200: "Elasticsearch"}
	if cause.Service != "" {
		return fmt.Sprintf("the service %s at %s", cause.Service, cause.Address)
	} else if name := usual[address.Port()]; name != "" {
		return fmt.Sprintf("%s (%s)", cause.Address, name)
	}
	return cause.Address
}

func describeFailures(app string, s *spread, cause string) api.Warning {
	about, percent := findings.About{App: app, Requests: s.Affected}, math.Round(100*s.share())
	w := findings.Failing.New(about, s.where(), percent)
	if cause != "" {
		w = findings.FailingInNode.New(about, s.where(), percent, cause)
	} else if len(s.routes) > 0 {
		w = findings.FailingRoutes.New(about, s.where(), percent, strings.Join(s.routes, ", "), api.Word(s.routes[0]))
	}
	if w.Routes = s.routes; s.share() >= outageShare {
		w.Severity = api.SeverityCritical
	}
	return w
}
