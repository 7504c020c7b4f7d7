package telemetry

import "github.com/prometheus/client_golang/prometheus"

// CapacityStats holds the capacity metrics of the whole cluster.
type CapacityStats struct {
	Cores, Used        float64  // CPU cores: total and in use
	LoadWithoutLargest *float64 // nil with one server
	Servers, Wanted    int      // current and needed server counts
	Limit              string   // the bottleneck, such as "cpu"
}

// capacityCollector reads all values at once, so that they are consistent.
type capacityCollector struct{ read func() *CapacityStats }

// CollectCapacity registers the capacity metrics. read is called on each scrape, and returns nil if there is no estimate.
func (m *Metrics) CollectCapacity(read func() *CapacityStats) error {
	m.Registry.Unregister(capacityCollector{}) // replace the stale collector after an in-process restart
	return m.Registry.Register(capacityCollector{read})
}

func describeCapacity() map[string]*prometheus.Desc {
	out := make(map[string]*prometheus.Desc)
	add := func(name, help string, labels ...string) {
		out[name] = prometheus.NewDesc(namePrefix+"capacity_"+name, help, labels, nil)
	}
	add("cores", "Cores of all servers that take workers.")
	add("cores_used", "Cores that their workers and nodes use.")
	add("load_without_largest", "Share of the cores that would be in use after the loss of the largest server.")
	add("servers", "Servers that take workers.")
	add("servers_wanted", "Servers that the load needs.")
	add("limit", "1 for what limits the cluster.", "limit")
	return out
}

func (capacityCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range describeCapacity() {
		ch <- d
	}
}

func (c capacityCollector) Collect(ch chan<- prometheus.Metric) {
	s, descs := c.read(), describeCapacity()
	if s == nil {
		return
	}
	send := func(name string, value float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(descs[name], prometheus.GaugeValue, value, labels...)
	}
	send("cores", s.Cores)
	send("cores_used", s.Used)
	send("servers", float64(s.Servers))
	send("servers_wanted", float64(s.Wanted))
	send("limit", 1, s.Limit)
	if s.LoadWithoutLargest != nil {
		send("load_without_largest", *s.LoadWithoutLargest)
	}
}
