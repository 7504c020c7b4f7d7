package traffic

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

func findIncident(name string) Incident {
	all := Incidents()
	return all[slices.IndexFunc(all, func(in Incident) bool { return in.Name == name })]
}

func (c *cluster) listConfined() string {
	return strings.Join(slices.Sorted(maps.Keys(c.confined)), ", ")
}

func (r *Results) addRun(other *Results) {
	for i, o := range other {
		r[i].Sent, r[i].Succeeded, r[i].latencies = r[i].Sent+o.Sent, r[i].Succeeded+o.Succeeded, append(r[i].latencies, o.latencies...)
	}
}

func countRuns() uint64 {
	if testing.Short() {
		return 1
	}
	return seeds
}

func TestIncidentsMeetTheirGoals(t *testing.T) {
	for _, in := range Incidents() {
		t.Run(in.Name, func(t *testing.T) {
			var ours, haproxy Results
			for seed := range uint64(seeds) { // also with -short: the p95 of a single run depends on its first jam
				run := Run{Length: 30 * time.Second, Seed: seed, AllServers: seed < 2}
				c := newCluster(newIncidentSim(in, run))
				ours.addRun(c.runRequests())
				haproxy.addRun(runHAProxy(newIncidentSim(in, run)))
				if c.listConfined() != in.Confines {
					t.Errorf("seed %d: confined %q, want %q", seed, c.listConfined(), in.Confines)
				}
			}
			t.Logf("good %.3f, p95 %v; HAProxy's p95 %v", ours[During].SuccessRate(), ours[During].P95(), haproxy[During].P95())
			missed := in.Check(&ours, &haproxy)
			if missed != "" {
				t.Errorf("%s: %.3f good, p95 %v", missed, ours[During].SuccessRate(), ours[During].P95())
			}
		})
	}
}

func withWord(request Request) func(*rand.Rand) Request {
	return func(r *rand.Rand) Request {
		named := request
		for range 6 {
			named.Path += string(rune('a' + r.IntN(26)))
		}
		return named
	}
}

// variant is an incident with other requests, or on fewer workers.
type variant struct {
	Incident
	workers       int
	good, trouble float64 // at least
	change        func(*Request, *rand.Rand)
}

func listVariants() []variant {
	of := func(name, confines string, rate float64, senders int, next func(*rand.Rand) Request) Incident {
		return Incident{Name: name, Confines: confines, rate: rate, senders: senders, newRequest: next}
	}
	like := func(name, suffix string) Incident {
		in := findIncident(name)
		in.Name, in.IsSticky = name+", "+suffix, suffix == "sticky"
		return in
	}
	throw := func(path string) Request { return Request{Path: path, Query: 10 * ms, Throws: true} }
	slowDatabase := func(r *Request, _ *rand.Rand) {
		if r.At > Margin+12*time.Second && r.Query > 0 {
			r.Wait, r.Query = time.Second, 0
		}
	}
	return []variant{
		{Incident: of("one product throws", "GET /products/666", 2, swarm, repeat(throw("/products/666"))), good: 0.99},
		{Incident: of("one client throws", "GET /products/* from 10.0.61.9", 2, 1, withID(throw("/products/"))), good: 0.99},
		{Incident: of("named pages throw", "GET /wiki/*", 2, swarm, withWord(throw("/wiki/"))), good: 0.99},
		{Incident: of("one product spins", "GET /products/666", 0.5, swarm, repeat(Request{Path: "/products/666", Block: Forever})),
			good: 0.98},
		{Incident: of("named pages query", "GET /wiki/*", 30, swarm, withWord(Request{Path: "/wiki/", Query: 2000 * ms})), good: 0.97},
		{Incident: of("named pages compute", "GET /wiki/*", 30, swarm, withWord(Request{Path: "/wiki/", Block: 300 * ms})), good: 0.99},
		{Incident: of("render", "GET /search", 30, swarm, repeat(Request{Path: "/search", Query: 10 * ms, BlockAfter: 300 * ms})),
			good: 0.98},
		{Incident: of("short queries", "GET /search", 400, swarm, repeat(Request{Path: "/search", Query: 150 * ms})), good: 0.98},
		{Incident: of("swarm on a cheap route", "", 200, swarm, repeat(Request{Path: "/search", Block: 50 * ms})),
			good: 0.98, trouble: 0.3},
		{Incident: of("one client queries", "GET /products/* from 10.0.61.9", 30, 1, withID(Request{Path: "/products/", Query: 2000 * ms})),
			good: 0.95},
		{Incident: of("long exports", "", 0.5, swarm, repeat(Request{Path: "/export", Block: 1500 * ms})), good: 1, trouble: 1},
		{Incident: of("a route throws at times", "GET /search/:id", 10, swarm, withID(throw("/search/"))), good: 0.99, trouble: 0.2,
			change: func(r *Request, random *rand.Rand) { r.Throws = r.Throws && random.IntN(5) == 0 }},
		{Incident: of("two routes query", "GET /report/:id, GET /search/:id", 40, swarm, func(r *rand.Rand) Request {
			return withID(Request{Path: []string{"/search/", "/report/"}[r.IntN(2)], Query: 2000 * ms})(r)
		}), good: 0.95},
		{Incident: like("chat", "slow database"), good: 1, trouble: 1, change: slowDatabase},
		{Incident: like("office", "slow database"), good: 1, trouble: 1, change: slowDatabase},
		{Incident: like("crash", "sticky"), good: 0.99}, {Incident: like("pool", "sticky"), good: 0.95},
		{Incident: like("search", "sticky"), good: 0.95}, {Incident: like("crawler", "sticky"), good: 0.98},
		{Incident: like("crash", "one worker"), workers: 1, good: 0.95}, {Incident: like("crash", "two workers"), workers: 2, good: 0.98},
		{Incident: like("pool", "one worker"), workers: 1, good: 0.9}, {Incident: like("pool", "two workers"), workers: 2, good: 0.9},
		{Incident: like("search", "one worker"), workers: 1, good: 0.95}, {Incident: like("search", "two workers"), workers: 2, good: 0.98},
	}
}

func TestVariantsOfIncidents(t *testing.T) {
	for _, v := range listVariants() {
		t.Run(v.Name, func(t *testing.T) {
			s := newIncidentSim(v.Incident, Run{Length: 30 * time.Second, Seed: 2, AllServers: v.workers == 0, Workers: v.workers})
			s.requests = slices.DeleteFunc(s.requests, func(r Request) bool { // the load shrinks with the cluster
				return !r.Throws && s.rng.IntN(Servers*Workers) >= len(s.workers)
			})
			for i := 0; v.change != nil && i < len(s.requests); i++ {
				v.change(&s.requests[i], s.rng)
			}
			c := newCluster(s)
			r := c.runRequests()
			good, trouble := r[During].SuccessRate(), r[Trouble].SuccessRate()
			t.Logf("good %.3f, p95 %v, after %.3f, trouble %.3f", good, r[During].P95(), r[After].SuccessRate(), trouble)
			if good < v.good ||
				trouble < v.trouble ||
				r[After].SuccessRate() < 0.99 ||
				c.listConfined() != v.Confines {
				t.Errorf("confined %q, want %q; want %.2f good and %.2f of the trouble", c.listConfined(), v.Confines, v.good, v.trouble)
			}
		})
	}
}

func TestIncidentsWithALatencyTail(t *testing.T) {
	for _, in := range Incidents() {
		if in.Goal.SuccessRate == 0 {
			continue
		}
		t.Run(in.Name, func(t *testing.T) {
			var results Results
			for seed := range countRuns() {
				s := newIncidentSim(in, Run{Length: 30 * time.Second, Seed: seed, AllServers: true})
				for i := range s.requests {
					if s.requests[i].Group != Trouble && s.rng.IntN(10) == 0 {
						s.requests[i].Wait = time.Second
					}
				}
				results.addRun(newCluster(s).runRequests())
			}
			good := results[During].SuccessRate()
			t.Logf("good %.3f", good)
			if good < 0.98 || (in.IsHarmless && results[Trouble].SuccessRate() < 1) {
				t.Errorf("good %.3f, and %.3f of the trouble", good, results[Trouble].SuccessRate())
			}
		})
	}
}

func TestRecoveredRouteIsReleased(t *testing.T) {
	const recoversAt = Margin + 10*time.Second
	for _, name := range []string{"crash", "pool", "search"} {
		in := findIncident(name)
		s := newIncidentSim(in, Run{Length: 40 * time.Second, AllServers: true})
		for i := range s.requests {
			r := &s.requests[i]
			if r.Group == Trouble && r.At > recoversAt {
				r.Throws, r.Block, r.Query = false, ms, 10*ms
			}
		}
		c := newCluster(s)
		c.runRequests()
		last := c.confined[in.Confines]
		if last < recoversAt || last > recoversAt+20*time.Second {
			t.Errorf("%s recovers at %v, and is confined until %v", name, recoversAt, last)
		}
	}
}

func TestLeaksAndTimersConvictNoRoute(t *testing.T) {
	for seed := range 6 * countRuns() {
		site := GenerateSite(seed)
		s := newSim(Scenario{Timeout: SitePatience}, Run{Seed: seed, Workers: site.Workers, AllServers: true})
		s.requests = site.Requests
		isLeak := seed%2 == 0
		if isLeak {
			s.leakAfter = 200
		}
		for i := 0; !isLeak && i < site.Workers; i++ {
			s.runEvery(drawTime(s.rng, 8*time.Second, 16*time.Second), func() { s.workers[i].exit(true) })
		}
		c := newCluster(s)
		c.runRequests()
		if c.blamesCrash {
			t.Errorf("site %d (%s) confines %s", seed, site.Name, c.listConfined())
		}
	}
}
