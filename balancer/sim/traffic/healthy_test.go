package traffic

import (
	"flag"
	"slices"
	"testing"
)

var (
	siteCount = flag.Int("sites", 25, "how many healthy sites to generate")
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

func TestHealthySitesLoseNothing(t *testing.T) {
	findings := 0
	for seed := uint64(*firstSite); seed < uint64(*firstSite+*siteCount); seed++ {
		confined := compareSite(t, GenerateSite(seed), Run{Seed: seed, AllServers: seed%4 > 0})
		if confined != "" {
			findings++
			t.Logf("site %d has a finding: %s", seed, confined)
		}
	}
	if 100*findings > *siteCount {
		t.Errorf("%d of %d sites have a finding, which is more than 1 %%", findings, *siteCount)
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
