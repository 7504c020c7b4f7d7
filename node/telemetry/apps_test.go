package telemetry

import (
	"fmt"
	"strings"
	"testing"

	"meshnode/balancer/stats"
)

func TestAppAndCapacityFiguresAreExported(t *testing.T) {
	m, r := newMetrics(t), &stats.Totals{Causes: map[string]uint64{"x": 6}}
	r.Classes[4], r.Time.Queue, r.Time.Worker, r.Time.Client = 7, 1, 2, 4
	r.Durations[0], r.Durations[1], r.Durations[stats.Buckets-1] = 1, 2, 4
	for _, workers := range []int{1, 2} { // the later reader replaces the earlier one
		apps := map[string]AppStats{"web": {Requests: r, Workers: workers, Memory: 3}, "": {Workers: 9}}
		if err := m.CollectApps(func() map[string]AppStats { return apps }); err != nil {
			t.Fatal(err)
		}
		figures := &CapacityStats{Cores: 8, Used: 3, LoadWithoutLargest: new(0.5), Servers: workers, Wanted: 4, Limit: "cpu"}
		if err := m.CollectCapacity(func() *CapacityStats { return figures }); err != nil {
			t.Fatal(err)
		}
	}
	all, err := m.Gather()
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]float64{}
	for _, family := range all {
		for _, s := range family.Metric {
			key, h := strings.TrimPrefix(family.GetName(), namePrefix), s.GetHistogram()
			for _, label := range s.Label {
				key += " " + label.GetValue()
			}
			got[key] = s.GetGauge().GetValue() + s.GetCounter().GetValue() + h.GetSampleSum()
			for _, b := range h.GetBucket() {
				got[fmt.Sprint(key, " ", b.GetUpperBound())] = float64(b.GetCumulativeCount())
			}
		}
	}
	const duration, phase = "app_request_duration_seconds web", "app_request_phase_seconds_total web "
	bucket := func(i int) string { return fmt.Sprint(duration, " ", stats.Bound(i).Seconds()) }
	for key, want := range map[string]float64{"app_workers_ready web": 2, "app_workers_ready ": 0, "app_memory_bytes web": 3,
		"app_requests_total web 5xx": 7, "app_errors_total web x": 6, phase + "queue": 1, phase + "worker": 2, phase + "client": 4,
		duration: 7, bucket(0): 1, bucket(2): 3, "capacity_cores": 8, "capacity_cores_used": 3, "capacity_servers": 2,
		"capacity_servers_wanted": 4, "capacity_limit cpu": 1, "capacity_load_without_largest": 0.5} {
		if got[key] != want {
			t.Errorf("%s: got %v, want %v", key, got[key], want)
		}
	}
}
