package monitor

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"meshnode/balancer/stats"
	"meshnode/node/api"
)

// minShare is the share of an app's requests in the whole cluster that must be slow. One server with a few requests is not enough.
const minShare = 0.1

const dependencyRemedy = "look there first, at its load and at what the app asks of it; more workers would not help"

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
	nodes         []string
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
	if s, worst := mergeSlowness(servers, app.App); s.share() >= minShare && app.Ready > 0 { // without workers it is not slow, but away
		out = append(out, describeSlowness(app.App, s, worst))
		out[0].Since = now.Add(-s.Age)
	}
	if s, cause := mergeFailures(servers, app.App); s.share() >= failingShare/2 {
		out = append(out, describeFailures(app.App, s, cause))
		out[len(out)-1].Since = now.Add(-s.Age)
	}
	return out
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
	w, word, cause := api.Warning{Code: api.FindingSlow, App: app, Requests: s.Affected, Cause: worst.Cause.Kind}, api.Word(app),
		worst.Cause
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
	w.What = fmt.Sprintf("%s is slow%s: %.0f %% of its requests take %s, and %s", app, state, 100*s.share(), takes, usual)
	if worst.Takes >= time.Second && s.share() >= 0.5 {
		w.Severity = api.SeverityCritical
	}
	switch cause.Kind {
	case api.CauseDependency:
		w.What += "; its workers wait for " + nameAddress(cause) + delay
		w.Remedy = dependencyRemedy
	case api.CauseCPU:
		w.What += "; its workers are CPU-bound"
		w.Remedy = fmt.Sprintf("if a deploy has caused it: meshnode rollback %s; else add workers where cores are free, or a server", word)
	case api.CauseQueue:
		w.What += "; requests wait for a free worker"
		w.Remedy = fmt.Sprintf("raise max_connections if the workers have CPU left, else: meshnode scale %s +1", word)
	case api.CauseClients:
		w.What += "; its clients send or read slowly"
		w.Remedy = "look at the server's network, and at the size of the responses"
	case api.CauseNeighbours:
		w.What += "; other programs use the CPU of " + cause.Node
		w.Remedy = "find them there with top, and stop or limit them; meshnode list shows whether it is another app"
	default:
		w.Remedy = fmt.Sprintf("the cause is not clear; see what has changed: meshnode events; and: meshnode logs %s", word)
	}
	return w
}

// ExplainHungWorkers names the dependency that an app waits for. A worker that takes one request at a time accepts nothing meanwhile.
func ExplainHungWorkers(findings []api.Warning, servers map[string]api.LocalStatus) {
	for i, w := range findings {
		if w.Code != api.FindingWorkerHung {
			continue
		}
		if _, worst := mergeSlowness(servers, w.App); worst.Cause.Kind == api.CauseDependency && !worst.Recovering {
			findings[i].What += "; the app's workers wait for " + nameAddress(worst.Cause)
			findings[i].Remedy = dependencyRemedy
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
	w := api.Warning{Code: api.FindingFailing, App: app, Requests: s.Affected, Remedy: "see: meshnode logs " + api.Word(app),
		What: fmt.Sprintf("%s fails%s: %.0f %% of its requests get a 5xx status", app, s.where(), 100*s.share())}
	if cause != "" {
		w.What += ", mostly from meshnode, with the cause " + cause
		w.Remedy = "see: meshnode describe " + api.Word(app) + "; the manual's page Troubleshooting explains each cause"
	}
	if s.share() >= 0.5 {
		w.Severity = api.SeverityCritical
	}
	return w
}
