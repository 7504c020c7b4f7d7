package leader

import (
	"testing"

	"meshnode/balancer/stats"
	"meshnode/node/workers/reconcile"
)

func TestWhichReleasesAreRefused(t *testing.T) {
	of := func(failed, requests uint64) stats.Outcomes {
		return stats.Outcomes{Requests: requests, Failed: failed}
	}
	healthy := stats.Comparison{Now: of(10, 5000), HalfHour: of(0, 30000)}
	outage := stats.Comparison{Now: of(10, 10), OldWorkers: of(15, 15), HalfHour: of(0, 30000), LastMinute: of(0, 1000)}
	for name, c := range map[string]struct {
		site, route stats.Comparison
		want        bool
	}{
		"a quiet site":                 {site: stats.Comparison{Now: of(10, 50), OldWorkers: of(0, 4), HalfHour: of(0, 900)}, want: true},
		"an outage during the rollout": {site: outage, route: outage},
		"an outage before the rollout": {site: stats.Comparison{Now: of(75, 500), OldWorkers: of(0, 500), HalfHour: of(300, 3000)},
			want: true},
		"a broken route":                {healthy, stats.Comparison{Now: of(10, 10), HalfHour: of(0, 60)}, true},
		"bad requests to a rare route":  {healthy, stats.Comparison{Now: of(10, 10), HalfHour: of(0, 3)}, false},
		"bad requests beside good ones": {healthy, stats.Comparison{Now: of(10, 12), HalfHour: of(0, 600)}, false},
	} {
		now, before, _ := chooseComparison(reconcile.ResponseCounts(c.site.Now), reconcile.ResponseCounts(c.site.OldWorkers),
			map[string]stats.Comparison{stats.WholeSite: c.site, "POST /login": c.route})
		if reconcile.IsWorse(now, before) != c.want {
			t.Errorf("%s: %+v is compared with %+v", name, now, before)
		}
	}
}
