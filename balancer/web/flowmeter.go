package web

import (
	"math"
	"time"
)

const (
	// flowMemory is after how long a part of a body counts a third.
	flowMemory = 20 * time.Second
	// minFlow is reached by a part every 5 s, and by no usual heartbeat. A fast answer may pause for most of a minute.
	minFlow, maxFlow = 4, 80
	// flowUnit is how many bytes count as one more part.
	flowUnit = 4 << 10
)

// flowMeter tells an answer that flows from a subscription with a heartbeat. A subscription must leave a replaced worker, which may no
// longer get the news.
type flowMeter struct {
	bytes      int64
	score      float64
	measuredAt time.Duration
}

// measure takes the bytes that have moved so far. It is called at each tick.
func (m *flowMeter) measure(bytes int64, now time.Duration) {
	if m.score > 0 {
		m.score *= math.Exp(-float64(now-m.measuredAt) / float64(flowMemory))
	}
	if bytes > m.bytes {
		m.score = min(m.score+1+float64(bytes-m.bytes)/flowUnit, maxFlow)
	}
	m.bytes, m.measuredAt = bytes, now
}

// isFlowing also counts a client that reads slowly from the kernel's buffers.
func (x *exchange) isFlowing() bool {
	isReading := x.resp.flow == stalled && x.progress.acks.lastAck > 0 && x.client.shard.now()-x.progress.acks.lastAck < 2*ackPollInterval
	return x.progress.meter.score >= minFlow || isReading
}
