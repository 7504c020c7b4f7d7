package telemetry

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/armon/go-metrics"
	successor "github.com/hashicorp/go-metrics"
)

// bridge is a sink of the successor module that emits to an instance of the module we use. Keys come with their type before them, which tells times from
// other samples.
type bridge struct {
	to         *metrics.Metrics
	timers     *sync.Map
	pauses     *sync.Map
	ignorePeer func(id string) bool
}

// isIgnored reports whether Raft's labels name a peer that gets no series.
func (b bridge) isIgnored(labels []successor.Label) bool {
	return len(labels) > 0 && labels[0].Name == "peer_id" && b.ignorePeer(labels[0].Value)
}

// sample takes the type off a key, and notes which are times.
func (b bridge) sample(key []string) []string {
	if key[0] == "timer" {
		b.timers.LoadOrStore(strings.Join(key[1:], "_"), true)
	}
	return key[1:]
}

// SetGauge implements the successor's MetricSink.
func (b bridge) SetGauge(key []string, val float32) { b.to.SetGauge(key[1:], val) }

// SetGaugeWithLabels implements the successor's MetricSink.
func (b bridge) SetGaugeWithLabels(key []string, val float32, labels []successor.Label) {
	b.to.SetGaugeWithLabels(key[1:], val, convert(labels))
}

// SetPrecisionGauge implements the successor's PrecisionGaugeMetricSink; without it such gauges would be dropped.
func (b bridge) SetPrecisionGauge(key []string, val float64) { b.to.SetGauge(key[1:], float32(val)) }

// SetPrecisionGaugeWithLabels implements the successor's PrecisionGaugeMetricSink.
func (b bridge) SetPrecisionGaugeWithLabels(key []string, val float64, labels []successor.Label) {
	b.to.SetGaugeWithLabels(key[1:], float32(val), convert(labels))
}

// EmitKey implements the successor's MetricSink.
func (b bridge) EmitKey(key []string, val float32) { b.to.EmitKey(key[1:], val) }

// IncrCounter implements the successor's MetricSink.
func (b bridge) IncrCounter(key []string, val float32) { b.to.IncrCounter(key[1:], val) }

// IncrCounterWithLabels implements the successor's MetricSink.
func (b bridge) IncrCounterWithLabels(key []string, val float32, labels []successor.Label) {
	if !b.isIgnored(labels) {
		b.to.IncrCounterWithLabels(key[1:], val, convert(labels))
	}
}

// AddSample implements the successor's MetricSink.
func (b bridge) AddSample(key []string, val float32) { b.to.AddSample(b.sample(key), val) }

// AddSampleWithLabels implements the successor's MetricSink.
func (b bridge) AddSampleWithLabels(key []string, val float32, labels []successor.Label) {
	if b.isIgnored(labels) {
		return
	}
	if slices.Equal(key[1:], []string{"memberlist", "queue", "broadcasts"}) {
		val = max(0, val-1) // the placeholder of mesh/queue.go is no message
	}
	task := pausedTask{name: key[len(key)-1]}
	if len(labels) > 0 {
		task.peer = labels[0].Value
	}
	if pause, ok := b.pauses.LoadAndDelete(task); ok {
		val = max(0, val-float32(pause.(time.Duration))/float32(time.Millisecond))
	}
	b.to.AddSampleWithLabels(b.sample(key), val, convert(labels))
}

func convert(labels []successor.Label) []metrics.Label {
	out := make([]metrics.Label, len(labels))
	for i, l := range labels {
		out[i] = metrics.Label{Name: l.Name, Value: l.Value}
	}
	return out
}

var _ successor.PrecisionGaugeMetricSink = bridge{}
