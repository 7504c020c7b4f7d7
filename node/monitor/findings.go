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
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
)

// minSlowShare is the share of an app's requests that must be slow cluster-wide, so that one quiet server cannot raise a warning.
const minSlowShare = 0.1

// outageShare is the failure rate at which the whole app counts as down, rather than individual routes.
const outageShare = 0.5

// Summarize sums an app's request statistics over all servers. It returns nil if no server has any.
func Summarize(servers map[string]api.LocalStatus, app string) *api.Traffic {
	var all stats.Requests
	var t *api.Traffic
	for _, status := range servers {
		local, ok := status.Traffic[app]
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

// clusterEpisode sums an episode (a period of slow or failing requests) over all servers.
type clusterEpisode struct {
	api.Episode
	requests, affectedNow float64 // recent requests on all servers, and the affected part
	nodes, routes         []string
	isPartial             bool // at least one server with traffic is unaffected
}

func (e *clusterEpisode) addServer(node string, requests uint64, local *api.Episode) {
	if e.requests += float64(requests); local == nil {
		e.isPartial = e.isPartial || requests > 0
		return
	}
	e.Age, e.Affected, e.affectedNow = max(e.Age, local.Age), e.Affected+local.Affected, e.affectedNow+local.Share*float64(requests)
	e.nodes = append(e.nodes, node)
}

func (e *clusterEpisode) affectedShare() float64 { return e.affectedNow / max(e.requests, 1) }

func (e *clusterEpisode) describeScope() string {
	const minAge = 30 * time.Second // until then, other servers may be about to report the episode too
	if !e.isPartial ||
		len(e.nodes) == 0 ||
		len(e.nodes) > maxInspectedServers ||
		e.Age < minAge {
		return ""
	}
	return " for clients of " + strings.Join(e.nodes, ", ")
}

// FindProblems returns cluster-wide warnings about an app's slow requests, failures, failing routes and a worse release.
func FindProblems(servers map[string]api.LocalStatus, app api.AppStatus, now time.Time) (out []api.Warning) {
	var all []stats.Route
	for _, status := range servers {
		all = append(all, status.Traffic[app.App].Routes...)
	}
	routes := sumRoutes(all, app.Release)
	if e, worst := mergeSlowness(servers, app.App); e.affectedShare() >= minSlowShare && app.Ready > 0 { // without workers the app is down
		// Rank the routes by slow requests. Throughout this file, a request is slow from 2/5 of the slow requests' median latency.
		e.routes = topRoutes(routes, func(t *stats.TimedOutcomes) uint64 {
			return t.Durations.CountFrom(stats.BucketOf(worst.Median * 2 / 5))
		})
		out = append(out, describeSlowness(app.App, e, worst))
		out[0].Since, out[0].Routes = now.Add(-e.Age), e.routes
	}
	e, cause := mergeFailures(servers, app.App)
	if e.affectedShare() >= failingShare/2 && cause != stats.CauseConfined { // that has its own finding
		e.routes = topRoutes(routes, func(t *stats.TimedOutcomes) uint64 { return t.Failed })
		out = append(out, describeFailures(app.App, e, cause))
		out[len(out)-1].Since = now.Add(-e.Age)
	}
	if e.affectedShare() < outageShare {
		out = append(out, findFailingRoutes(app.App, routes)...)
	}
	if len(out) == 0 && app.Ready > 0 { // else those findings give the reason
		out = findAbandoned(app.App, routes)
	}
	return append(out, findWorseRelease(app, routes)...)
}

func mergeSlowness(servers map[string]api.LocalStatus, app string) (e *clusterEpisode, worst api.Slowness) {
	var causes []api.SlowCause
	recovering := true
	for _, status := range servers {
		if slow := status.Traffic[app].Slow; slow != nil {
			recovering = recovering && slow.Recovering
			if causes = append(causes, slow.Cause); slow.Affected >= worst.Affected {
				worst = *slow
			}
		}
	}
	e, worst.Cause, worst.Recovering = &clusterEpisode{}, findMajorityCause(causes), recovering
	for _, node := range slices.Sorted(maps.Keys(servers)) {
		t := servers[node].Traffic[app]
		durations := t.Recent.WithOverdue()
		all, slowCount := durations.CountFrom(0), durations.CountFrom(stats.BucketOf(worst.Median*2/5))
		switch {
		case t.Slow != nil && all == 0 && t.Slow.Median > stats.OverdueTime: // hung requests, all older than t.Recent
			e.addServer(node, max(t.Slow.Affected, 1), &t.Slow.Episode)
		case t.Slow != nil:
			e.addServer(node, all, &t.Slow.Episode)
		case len(causes) > 0 && 2*slowCount > all: // mostly slow, but too few requests for the server to detect it
			e.addServer(node, all, &api.Episode{Affected: slowCount, Share: float64(slowCount) / float64(all)})
		default:
			e.addServer(node, all, nil)
		}
	}
	return e, worst
}

func mergeFailures(servers map[string]api.LocalStatus, app string) (e *clusterEpisode, cause string) {
	e = &clusterEpisode{}
	var failed uint64
	var failureBits uint8
	for _, node := range slices.Sorted(maps.Keys(servers)) {
		t := servers[node].Traffic[app]
		if failed, failureBits = failed+t.Recent.Failed(), failureBits|t.FailedSteps; t.Failing == nil {
			e.addServer(node, t.Recent.Total(), nil)
		} else {
			e.addServer(node, t.Recent.Total(), &t.Failing.Episode)
			cause = cmp.Or(cause, t.Failing.Cause)
		}
	}
	// Failures can be too few for any one server to report, yet significant in total. failureBits has one bit per 5-second interval.
	if len(e.nodes) == 0 &&
		failed >= minFailures &&
		float64(failed) >= 2*failingShare*e.requests &&
		isSustained(failureBits) {
		e.Affected, e.affectedNow = failed, float64(failed)
	}
	return e, cause
}

// findMajorityCause returns the cause named by at least two thirds of the servers that found one.
func findMajorityCause(all []api.SlowCause) api.SlowCause {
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

func describeSlowness(app string, e *clusterEpisode, worst api.Slowness) api.Warning {
	cause := worst.Cause
	latency := "about " + api.FormatLatency(worst.Median)
	if worst.Median > stats.OverdueTime {
		latency = "more than 4 s"
	}
	usual := "its p50 is usually " + api.FormatLatency(worst.Usual)
	if worst.Usual == 0 {
		usual = "it has not responded to any of them"
	}
	state, delay := e.describeScope(), ", which responds after about "+api.FormatLatency(cause.Delay)
	if worst.Recovering { // cause.Delay, estimated as twice the observed wait, is then stale
		state, delay = ", but recovering", ""
	} else if cause.Delay > 2*stats.OverdueTime {
		delay = ", which has not responded for " + api.FormatLatency(cause.Delay/2)
	}
	kind, detail := findSlowKind(cause.Kind), cause.Node
	if cause.Kind == api.CauseDependency {
		detail = describeDependency(cause) + delay
	}
	w := kind.New(findings.About{App: app, Requests: e.Affected}, state, math.Round(100*e.affectedShare()), latency, usual, detail)
	if w.Cause = cause.Kind; len(e.routes) > 0 {
		w.What += "; most are " + strings.Join(e.routes, ", ")
	}
	if worst.Median >= time.Second && e.affectedShare() >= outageShare {
		w.Severity = api.SeverityCritical
	}
	return w
}

func findSlowKind(cause string) findings.Kind {
	kinds := map[string]findings.Kind{api.CauseDependency: findings.SlowDependency, api.CauseCPU: findings.SlowCPU,
		api.CauseQueue: findings.SlowQueue, api.CauseClients: findings.SlowClients, api.CauseNeighbours: findings.SlowNeighbours}
	return cmp.Or(kinds[cause], findings.Slow)
}

// FindClues returns the dependencies that apps are waiting for, for findings.Explain.
func FindClues(servers map[string]api.LocalStatus) (clues []api.Warning) {
	slowApps := make(map[string]bool)
	for _, status := range servers {
		for app, traffic := range status.Traffic {
			if traffic.Slow != nil {
				slowApps[app] = true
			}
		}
	}
	for app := range slowApps {
		_, worst := mergeSlowness(servers, app)
		if worst.Cause.Kind == api.CauseDependency && !worst.Recovering {
			clues = append(clues, findings.AwaitsDependency.New(findings.App(app), describeDependency(worst.Cause)))
		}
	}
	return clues
}

func describeDependency(cause api.SlowCause) string {
	address, _ := netip.ParseAddrPort(cause.Address) // an invalid address gives port 0
	knownPorts := map[uint16]string{5432: "PostgreSQL", 3306: "MySQL", 6379: "Redis", 27017: "MongoDB", 11211: "Memcached",
		9200: "Elasticsearch"}
	if cause.Service != "" {
		return fmt.Sprintf("the service %s at %s", cause.Service, cause.Address)
	} else if name := knownPorts[address.Port()]; name != "" {
		return fmt.Sprintf("%s (%s)", cause.Address, name)
	}
	return cause.Address
}

func describeFailures(app string, e *clusterEpisode, cause string) api.Warning {
	about, percent := findings.About{App: app, Requests: e.Affected}, math.Round(100*e.affectedShare())
	w := findings.Failing.New(about, e.describeScope(), percent)
	if cause != "" {
		w = findings.FailingInNode.New(about, e.describeScope(), percent, cause)
	} else if len(e.routes) > 0 {
		w = findings.FailingRoutes.New(about, e.describeScope(), percent, strings.Join(e.routes, ", "), api.ShellQuote(e.routes[0]))
	}
	if w.Routes = e.routes; e.affectedShare() >= outageShare {
		w.Severity = api.SeverityCritical
	}
	return w
}
