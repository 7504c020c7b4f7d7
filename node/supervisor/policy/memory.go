package policy

import (
	"fmt"
	"time"
)

// A worker that exceeds its limit from the start would be replaced without end. So each successor may stay longer, within these bounds.
const minGrace, maxGrace = 30 * time.Second, 30 * time.Minute

// Memory replaces the workers of one slot that exceed their limit.
type Memory struct {
	worker           string
	exceededAt       time.Duration // at which age; 0 = it is within its limit
	grace, nextGrace time.Duration
	reason           string
}

// Sample takes a measurement. It returns the successor's grace when the worker has exceeded its limit early.
func (m *Memory) Sample(worker string, age time.Duration, used, limit uint64) (nextGrace time.Duration) {
	if m.worker != worker {
		*m = Memory{worker: worker, grace: m.nextGrace, nextGrace: m.nextGrace}
	}
	if used <= limit {
		m.exceededAt, m.reason = 0, ""
		return 0
	} else if m.exceededAt == 0 {
		m.exceededAt = age
	}
	if isLeak := used > 2*limit && age >= minGrace; m.reason != "" || age < m.grace && !isLeak {
		return 0
	}
	m.reason, m.nextGrace = fmt.Sprintf("it uses %d MiB of memory, more than %d MiB", used>>20, limit>>20), 0
	if m.exceededAt < max(m.grace, minGrace) {
		m.nextGrace = min(max(2*m.grace, minGrace), maxGrace)
	}
	return m.nextGrace
}

// Check returns why the worker is to be replaced, or "".
func (m *Memory) Check(worker string) string {
	if m.worker != worker {
		return ""
	}
	return m.reason
}
