package policy

import (
	"fmt"
	"time"
)

// StuckTime is how long a worker's event loop may be blocked before the worker stops getting connections.
const StuckTime = 2 * time.Second

// HangSample is one measurement of a Node.js worker's responsiveness.
type HangSample struct {
	Silent     time.Duration // how long a ping has gone unanswered
	CPUWait    time.Duration // total wait for a CPU core; needed only if Silent > 0
	Limit      time.Duration // blocked time after which the worker is replaced
	StickyWait time.Duration // how long clients wait before they go to another worker
}

// Hang is the policy that replaces a worker whose event loop is blocked. Each worker has its own.
type Hang struct {
	baseCPUWait time.Duration // CPUWait when the silence was first seen
}

// Check evaluates a sample. CPU wait is deducted, but only up to half of the silence, or an endless loop could run for minutes.
func (h *Hang) Check(s HangSample) (v Verdict) {
	if s.Silent == 0 || h.baseCPUWait == 0 {
		h.baseCPUWait = s.CPUWait
	}
	blocked := s.Silent - min(max(s.CPUWait-h.baseCPUWait, 0), s.Silent/2)
	if blocked < max(StuckTime, min(s.Limit, s.StickyWait)) {
		return v
	}
	if v.Unfit = fmt.Sprintf("its event loop is blocked for %s", blocked.Round(time.Second)); blocked >= s.Limit {
		v.Replace, v.IsUrgent = v.Unfit, true
	}
	return v
}
