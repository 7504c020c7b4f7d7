package telemetry

import (
	"fmt"

	"github.com/prometheus/client_golang/prometheus"

	"meshnode/balancer/stats"
)

// AppStats holds the metrics of one app on this server.
type AppStats struct {
	Requests *stats.Totals // nil if requests are not counted
	Workers  int           // ready workers
	Memory   uint64        // resident bytes
}

type appCollector struct{ read func() map[string]AppStats }

// CollectApps registers per-app metrics, calling read on each scrape. The app name "" stands for requests that match no app.
func (m *Metrics) CollectApps(read func() map[string]AppStats) error {
	m.Registry.Unregister(appCollector{}) // replace the stale collector after an in-process restart
	return m.Registry.Register(appCollector{read})
}

func describeApps() map[string]*prometheus.Desc {
	out := make(map[string]*prometheus.Desc)
	add := func(name, help string, labels ...string) {
		out[name] = prometheus.NewDesc(namePrefix+"app_"+name, help, append([]string{"app"}, labels...), nil)
	}
	add("requests_total", "Requests by the class of their status.", "status")
	add("request_duration_seconds", "Time of requests.")
	add("request_phase_seconds_total", "Time of requests in the phases queue, worker and client.", "phase")
	add("errors_total", "Error responses of meshnode's own, by their cause.", "cause")
	add("workers_ready", "Workers that are ready.")
	add("memory_bytes", "Resident memory of the workers.")
	return out
}

func (appCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range describeApps() {
		ch <- d
	}
}

func (c appCollector) Collect(ch chan<- prometheus.Metric) {
	descs := describeApps()
	for app, appStats := range c.read() {
		send := func(name string, kind prometheus.ValueType, value float64, labels ...string) {
			if m, err := prometheus.NewConstMetric(descs[name], kind, value, append([]string{app}, labels...)...); err == nil {
				ch <- m
			}
		}
		if app != "" {
			send("workers_ready", prometheus.GaugeValue, float64(appStats.Workers))
			send("memory_bytes", prometheus.GaugeValue, float64(appStats.Memory))
		}
		r := appStats.Requests
		if r == nil {
			continue
		}
		for i, count := range r.Classes {
			send("requests_total", prometheus.CounterValue, float64(count), fmt.Sprintf("%dxx", i+1))
		}
		for cause, count := range r.Causes {
			send("errors_total", prometheus.CounterValue, float64(count), cause)
		}
		for phase, seconds := range map[string]float64{"queue": r.Time.Queue, "worker": r.Time.Worker, "client": r.Time.Client} {
			send("request_phase_seconds_total", prometheus.CounterValue, seconds, phase)
		}
		timed, buckets := r.Durations.CountFrom(0), make(map[float64]uint64)
		for i := 0; i < stats.Buckets-1; i += 2 { // every other bound, which halves the series
			buckets[stats.Bound(i).Seconds()] = timed - r.Durations.CountFrom(i+1)
		}
		if m, err := prometheus.NewConstHistogram(descs["request_duration_seconds"], timed, r.Time.Sum(), buckets, app); err == nil {
			ch <- m
		}
	}
}
