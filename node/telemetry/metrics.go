package telemetry

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/armon/go-metrics"
	armonprom "github.com/armon/go-metrics/prometheus"
	successor "github.com/hashicorp/go-metrics"
	"github.com/prometheus/client_golang/prometheus"
)

// metricCrowded counts connections to -http that were ended because too many others came.
var metricCrowded = []string{"http", "crowded_out"}

// Metrics is the instance that all packages emit to, with what /metrics serves.
type Metrics struct {
	*metrics.Metrics
	Registry *prometheus.Registry
	// IgnorePeer names the peers that get no series of their own, because none can be deleted. Set it before BridgeLibraries.
	IgnorePeer func(id string) bool
	timers     *sync.Map // names of times that libraries measure, without the prefix; they are in milliseconds

	runtime sync.Mutex // go-metrics does not guard its count of collections
}

// NewMetrics returns an instance whose names begin with "meshnode", kept in a registry of its own.
func NewMetrics() (*Metrics, error) {
	reg := prometheus.NewRegistry()
	// Expiration 0: the default drops a series that was not written for a minute.
	sink, err := armonprom.NewPrometheusSinkFrom(armonprom.PrometheusOpts{Registerer: reg})
	if err != nil {
		return nil, fmt.Errorf("make the metrics sink: %w", err)
	}
	c := metrics.DefaultConfig("meshnode")
	c.EnableHostname = false
	c.EnableRuntimeMetrics = false // Gather reads them: the library would stop the world each second
	m, err := metrics.New(c, sink)
	if err != nil {
		return nil, fmt.Errorf("make the metrics: %w", err)
	}
	return &Metrics{Metrics: m, Registry: reg, timers: &sync.Map{}, IgnorePeer: func(string) bool { return false }}, nil
}

// Count is one figure that is kept as a plain number, and read when somebody asks, perhaps from several goroutines at once.
type Count struct {
	name, help string
	grows      bool
	read       func() float64
}

// Total is a figure that never falls. Its name ends in "_total".
func Total(name, help string, read func() float64) Count { return Count{name, help, true, read} }

// Gauge is a figure that rises and falls.
func Gauge(name, help string, read func() float64) Count { return Count{name, help, false, read} }

// Collect adds a figure to what is scraped.
func (m *Metrics) Collect(n Count) error {
	o := prometheus.Opts{Namespace: "meshnode", Name: n.name, Help: n.help}
	var c prometheus.Collector
	if n.grows {
		c = prometheus.NewCounterFunc(prometheus.CounterOpts(o), n.read)
	} else {
		c = prometheus.NewGaugeFunc(prometheus.GaugeOpts(o), n.read)
	}
	m.Registry.Unregister(c) // a node that began anew reads from its present parts
	if err := m.Registry.Register(c); err != nil {
		return fmt.Errorf("register metric %s: %w", n.name, err)
	}
	return nil
}

var bridgeOnce sync.Once

// BridgeLibraries takes the metrics of raft and memberlist into m. It must run before either starts; the first call in a process wins,
// because the libraries emit to global instances.
func BridgeLibraries(m *Metrics) error {
	var err error
	bridgeOnce.Do(func() {
		sink := bridge{m.Metrics, m.timers, m.IgnorePeer}
		// No host name and no runtime metrics, or they would come twice. The bridge takes the type prefix off.
		_, forRaft := metrics.NewGlobal(
			&metrics.Config{EnableTypePrefix: true, FilterDefault: true, TimerGranularity: time.Millisecond}, sink)
		_, forMemberlist := successor.NewGlobal(
			&successor.Config{EnableTypePrefix: true, FilterDefault: true, TimerGranularity: time.Millisecond}, successorBridge{sink})
		err = errors.Join(forRaft, forMemberlist)
	})
	if err != nil {
		return fmt.Errorf("bridge the libraries' metrics: %w", err)
	}
	return nil
}
