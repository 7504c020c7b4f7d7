package telemetry

import (
	"slices"
	"strings"
	"sync"

	"github.com/armon/go-metrics"
	successor "github.com/hashicorp/go-metrics"
)

// bridge is the sink of a global instance, and emits to ours. Keys come with their type before them, which tells times from other samples.
type bridge struct {
	to         *metrics.Metrics
	timers     *sync.Map
	ignorePeer func(id string) bool
}

// isIgnored reports whether Raft's labels name a peer that gets no series.
func (b bridge) isIgnored(labels []metrics.Label) bool {
	return len(labels) > 0 && labels[0].Name == "peer_id" && b.ignorePeer(labels[0].Value)
}

// sample takes the type off a key, and notes which are times.
func (b bridge) sample(key []string) []string {
	if key[0] == "timer" {
		b.timers.LoadOrStore(strings.Join(key[1:], "_"), true)
	}
	return key[1:]
}

// SetGauge implements metrics.MetricSink.
func (b bridge) SetGauge(key []string, val float32) { b.to.SetGauge(key[1:], val) }

// SetGaugeWithLabels implements metrics.MetricSink.
func (b bridge) SetGaugeWithLabels(key []string, val float32, labels []metrics.Label) {
	b.to.SetGaugeWithLabels(key[1:], val, labels)
}

// EmitKey implements metrics.MetricSink.
func (b bridge) EmitKey(key []string, val float32) { b.to.EmitKey(key[1:], val) }

// IncrCounter implements metrics.MetricSink.
func (b bridge) IncrCounter(key []string, val float32) { b.to.IncrCounter(key[1:], val) }

// IncrCounterWithLabels implements metrics.MetricSink.
func (b bridge) IncrCounterWithLabels(key []string, val float32, labels []metrics.Label) {
	if !b.isIgnored(labels) {
		b.to.IncrCounterWithLabels(key[1:], val, labels)
	}
}

// AddSample implements metrics.MetricSink.
func (b bridge) AddSample(key []string, val float32) { b.to.AddSample(b.sample(key), val) }

// AddSampleWithLabels implements metrics.MetricSink.
func (b bridge) AddSampleWithLabels(key []string, val float32, labels []metrics.Label) {
	if b.isIgnored(labels) {
		return
	}
	if slices.Equal(key[1:], []string{"memberlist", "queue", "broadcasts"}) {
		val = max(0, val-1) // the placeholder of mesh/queue.go is no message
	}
	b.to.AddSampleWithLabels(b.sample(key), val, labels)
}

// successorBridge is the bridge as a sink of the successor module, whose labels are a type of their own.
type successorBridge struct{ bridge }

// SetGaugeWithLabels implements the successor's MetricSink.
func (b successorBridge) SetGaugeWithLabels(key []string, val float32, labels []successor.Label) {
	b.bridge.SetGaugeWithLabels(key, val, convert(labels))
}

// SetPrecisionGauge implements the successor's PrecisionGaugeMetricSink; without it such gauges would be dropped.
func (b successorBridge) SetPrecisionGauge(key []string, val float64) { b.SetGauge(key, float32(val)) }

// SetPrecisionGaugeWithLabels implements the successor's PrecisionGaugeMetricSink.
func (b successorBridge) SetPrecisionGaugeWithLabels(key []string, val float64, labels []successor.Label) {
	b.SetGaugeWithLabels(key, float32(val), labels)
}

// IncrCounterWithLabels implements the successor's MetricSink.
func (b successorBridge) IncrCounterWithLabels(key []string, val float32, labels []successor.Label) {
	b.bridge.IncrCounterWithLabels(key, val, convert(labels))
}

// AddSampleWithLabels implements the successor's MetricSink.
func (b successorBridge) AddSampleWithLabels(key []string, val float32, labels []successor.Label) {
	b.bridge.AddSampleWithLabels(key, val, convert(labels))
}

func convert(labels []successor.Label) []metrics.Label {
	out := make([]metrics.Label, len(labels))
	for i, l := range labels {
		out[i] = metrics.Label{Name: l.Name, Value: l.Value}
	}
	return out
}

var _ successor.PrecisionGaugeMetricSink = successorBridge{}
