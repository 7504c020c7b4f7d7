package policy

import (
	"fmt"
	"time"
)

// A worker that exceeds its limit from the start would be replaced endlessly, so each successor's grace period doubles, in this range.
const minGrace, maxGrace = 30 * time.Second, 30 * time.Minute

// Memory is the policy that replaces a worker above its memory limit. One value tracks a worker and its successors.
type Memory struct {
	workerID         string
	exceededAt       time.Duration // the worker's age when it exceeded the limit; 0 = within the limit
	grace, nextGrace time.Duration // minimum age for replacing this worker, and its successor
	reason           string
}

// Sample records a measurement. If the worker exceeded its limit soon after starting, it returns the successor's grace period.
func (m *Memory) Sample(worker string, age time.Duration, used, limit uint64) (nextGrace time.Duration) {
	if m.workerID != worker {
		*m = Memory{workerID: worker, grace: m.nextGrace, nextGrace: m.nextGrace}
	}
	if used <= limit {
		m.exceededAt, m.reason = 0, ""
		return 0
	} else if m.exceededAt == 0 {
		m.exceededAt = age
	}
	if isLeak := used > 2*limit &&
		age >= minGrace; m.reason != "" || (age < m.grace && !isLeak) {
		return 0
	}
	m.reason, m.nextGrace = fmt.Sprintf("it uses %d MiB of memory, more than %d MiB", used>>20, limit>>20), 0
	if m.exceededAt < max(m.grace, minGrace) {
		m.nextGrace = min(max(2*m.grace, minGrace), maxGrace)
	}
	return m.nextGrace
}

// Check returns why the worker must be replaced, or "".
func (m *Memory) Check(worker string) string {
	if m.workerID != worker {
		return ""
	}
	return m.reason
}
