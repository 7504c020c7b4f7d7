package policy

import (
	"fmt"
	"time"
)

// StuckTime is for how long a worker's event loop may be blocked before it gets no connections.
const StuckTime = 2 * time.Second

// HangSample is a look at a Node.js worker.
type HangSample struct {
	Silent  time.Duration // since it owes an answer
	CPUWait time.Duration // in its whole life; only needed while it is silent
	Limit   time.Duration // the app's health.hang
	Tie     time.Duration // how long its clients would rather wait than go to another worker
}

// Hang replaces one worker whose event loop is blocked.
type Hang struct {
	cpuWait time.Duration // when it was first found silent
}

// Check does not count the wait for a CPU, up to half of the time. Without that bound, an endless loop would last for minutes.
func (h *Hang) Check(s HangSample) (v Verdict) {
	if s.Silent == 0 || h.cpuWait == 0 {
		h.cpuWait = s.CPUWait
	}
	blocked := s.Silent - min(max(s.CPUWait-h.cpuWait, 0), s.Silent/2)
	if blocked < max(StuckTime, min(s.Limit, s.Tie)) {
		return v
	}
	if v.Unfit = fmt.Sprintf("its event loop is blocked for %s", blocked.Round(time.Second)); blocked >= s.Limit {
		v.Replace, v.IsUrgent = v.Unfit, true
	}
	return v
}
