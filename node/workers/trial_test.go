package workers

import (
	"testing"

	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

func TestPlanTrial(t *testing.T) {
	site := func(release uint64, command string) spec.App {
		app := spec.App{Name: "api", Command: []string{command}}
		app.Release, app.Web.Hosts, app.Web.Paths, app.Web.Rules.StripPath = release, []string{"shop.test"}, []string{"/api/"}, true
		app.Web.Protocol, app.Rollout.Stable = spec.ProtocolHTTP, release-1
		return app
	}
	refusing := supervisor.Trial{URL: "https://shop.test/api/", Mount: "/api", Strip: "/api"}
	for name, c := range map[string]struct {
		app  spec.App
		want supervisor.Trial
	}{
		"a new release":           {site(3, "v3"), refusing},
		"a reload":                {site(3, "v2"), refusing},
		"a rollback":              {site(3, "v1"), supervisor.Trial{}},
		"with the flag":           {site(3, "v3").WithoutTrial(site(2, "v2")), supervisor.Trial{}},
		"after one with the flag": {site(3, "v3").WithoutTrial(site(1, "v1")), refusing},
	} {
		cluster := &spec.Cluster{History: map[string][]spec.Past{"api": {{App: site(1, "v1")}, {App: site(2, "v2")}}}}
		cluster.Apps = cluster.Apps.With("api", c.app)
		if got := planTrial(cluster, c.app); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}
