package dataplane

import (
	"testing"

	"meshnode/balancer/stats"
	"meshnode/balancer/web"
	"meshnode/store/spec"
)

func TestCountersBelongToOneLifeOfAnApp(t *testing.T) {
	var c Counters
	generation := func(created uint64) spec.App { return spec.App{Name: "web", Standing: spec.Standing{Created: created}} }
	state := func(created uint64) *spec.Cluster {
		return &spec.Cluster{Index: created, Apps: spec.NewApps(map[string]spec.App{"web": generation(created)})}
	}
	first, second := c.ForApp(generation(1)), c.ForApp(generation(2))
	check(t, "one counter for each life", first != second && c.ForApp(generation(1)) == first, true)
	check(t, "the first is listed", c.List(state(1))["web"] == first, true)
	check(t, "the second survives an older configuration", c.List(state(2))["web"] == second, true)
	check(t, "after the deletion", c.List(&spec.Cluster{Index: 2}), map[string]*stats.Counter{})
	check(t, "counters kept", len(c.byApp), 0)

	c.addReport(spec.App{}, &stats.Requests{})
	c.addReport(siteApp("site", spec.Web{Hosts: []string{"a.test"}}), &stats.Requests{})
	check(t, "counters from reports of unknown apps and sites", len(c.byApp), 0)
}

func TestIsServerError(t *testing.T) {
	for _, c := range web.Causes() {
		check(t, c.Word, IsServerError(c.Word), c.Status >= 500)
	}
	check(t, "unknown cause", IsServerError("?"), false)
}
