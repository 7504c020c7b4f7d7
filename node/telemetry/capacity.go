package telemetry

import "github.com/prometheus/client_golang/prometheus"

// CapacityFigures are those of the whole cluster.
type CapacityFigures struct {
	Cores, Used        float64
	LoadWithoutLargest *float64 // nil with one server
	Servers, Wanted    int
	Limit              string
}

// capacityCollector reads all figures at once, so that they fit together.
type capacityCollector struct{ read func() *CapacityFigures }

// CollectCapacity adds the cluster's capacity to what is scraped. read returns nil where there is none.
func (m *Metrics) CollectCapacity(read func() *CapacityFigures) error {
	m.Registry.Unregister(capacityCollector{}) // a node that began anew reads from its present parts
	return m.Registry.Register(capacityCollector{read})
}

func describeCapacity() map[string]*prometheus.Desc {
	out := make(map[string]*prometheus.Desc)
	add := func(name, help string, labels ...string) {
		out[name] = prometheus.NewDesc(prefix+"capacity_"+name, help, labels, nil)
	}
	add("cores", "Cores of all servers that take workers.")
	add("cores_used", "Cores that their workers and nodes use.")
	add("load_without_largest", "Share of the cores that would be in use after the loss of the largest server.")
	add("servers", "Servers that take workers.")
	add("servers_wanted", "Servers that the load needs.")
	add("limit", "1 for what limits the cluster.", "limit")
	return out
}

func (capacityCollector) Describe(to chan<- *prometheus.Desc) {
	for _, d := range describeCapacity() {
		to <- d
	}
}

func (c capacityCollector) Collect(to chan<- prometheus.Metric) {
	f, all := c.read(), describeCapacity()
	if f == nil {
		return
	}
	send := func(name string, value float64, labels ...string) {
		to <- prometheus.MustNewConstMetric(all[name], prometheus.GaugeValue, value, labels...)
	}
	send("cores", f.Cores)
	send("cores_used", f.Used)
	send("servers", float64(f.Servers))
	send("servers_wanted", float64(f.Wanted))
	send("limit", 1, f.Limit)
	if f.LoadWithoutLargest != nil {
		send("load_without_largest", *f.LoadWithoutLargest)
	}
}
