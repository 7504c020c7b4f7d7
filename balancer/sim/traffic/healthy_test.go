package traffic

import (
	"flag"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

var (
	siteCount = flag.Int("sites", 30, "how many healthy sites to generate; a fifth of that with -short")
	firstSite = flag.Int("first-site", 0, "the seed of the first one")
)

func runSite(site Site, run Run) *cluster {
	run.Workers = site.Workers
	s := newSim(Scenario{Timeout: SitePatience}, run)
	s.requests, s.isSticky = site.Requests, site.IsSticky
	c := newCluster(s)
	c.runRequests()
	return c
}

// compareSite returns what is reported as confined, and fails the test if a request is lost only with confinement.
func compareSite(t *testing.T, site Site, run Run) string {
	t.Helper()
	with := runSite(site, run)
	if !slices.Contains(with.succeeded, false) {
		return with.listConfined()
	}
	run.NoConfine = true
	lost, lostAnyway := 0, 0
	for i, isServed := range runSite(site, run).succeeded {
		if !isServed {
			lostAnyway++
		} else if !with.succeeded[i] {
			lost++
		}
	}
	if lost > 0 {
		t.Errorf("site %d (%s) loses %d requests that it serves without confinement, when it loses %d",
			run.Seed, site.Name, lost, lostAnyway)
	}
	return with.listConfined()
}

// This guards a sample against regressions. It does not hold for every healthy site: see docs/measurements.md for the first 1,000.
func TestSampleOfHealthySitesLosesNothing(t *testing.T) {
	findings, count := 0, *siteCount
	if testing.Short() {
		count /= 5
	}
	for seed := uint64(*firstSite); seed < uint64(*firstSite+count); seed++ {
		confined := compareSite(t, GenerateSite(seed), Run{Seed: seed, AllServers: seed%4 > 0})
		if confined != "" {
			findings++
			t.Logf("site %d has a finding: %s", seed, confined)
		}
	}
	if 100*findings > count {
		t.Errorf("%d of %d sites have a finding, which is more than 1 %%", findings, count)
	}
}

func TestSuspiciousSitesLoseNothing(t *testing.T) {
	for _, site := range ListSuspiciousSites() {
		c := runSite(site, Run{AllServers: true})
		if slices.Contains(c.succeeded, false) || c.listConfined() != "" {
			t.Errorf("%s loses requests, or has a finding: %q", site.Name, c.listConfined())
		}
	}
}

// A limit that leaves one connection to the victims would make the route's 85 % an overload.
func TestBusyPoolIsNotLimitedBelowItsDemand(t *testing.T) {
	const length, peakAt = 2 * time.Minute, 12 * time.Second
	for seed := range 2 * countRuns() {
		r := rand.New(rand.NewPCG(seed, 5))
		var requests []Request
		add := func(request Request, gap, from, to time.Duration) {
			for request.At = from; request.At < to; request.At += randExp(gap, r) {
				request.Client = 1 + r.IntN(visitors)
				request.Ingress = request.Client % Servers
				requests = append(requests, withID(request)(r))
			}
		}
		report, gap := Request{Path: "/report/", Query: 2 * time.Second}, 2*time.Second*100/(85*Servers*Workers*poolSize)
		add(Request{Path: "/page/", Query: 5 * ms}, 50*ms, 0, length)
		add(report, gap, 8*time.Second, length)
		if seed%2 == 1 {
			add(report, gap, peakAt, peakAt+3*time.Second)
		}
		s := newSim(Scenario{Timeout: 10 * time.Second}, Run{Seed: seed, AllServers: true}) // without confinement, some take over 5 s
		s.requests = requests
		newCluster(s).runRequests()
		if slices.Contains(s.succeeded, false) {
			t.Errorf("seed %d loses requests", seed)
		}
	}
}
