package policy

import "time"

// MaxReprieve limits how long a heap snapshot or a debugger keeps a worker from being replaced.
const MaxReprieve = 10 * time.Minute

// Reprieve is the policy that spares a worker while an operator inspects it. Each worker has its own.
type Reprieve struct {
	first, last time.Time // when the present inspection was seen; zero = there is none
}

// Check evaluates a worker that has failed its checks. The worker has grace to recover after an inspection. isNew is set once for each.
func (r *Reprieve) Check(isInspected bool, grace time.Duration, now time.Time) (isSpared, isNew bool) {
	if now.Sub(r.last) > grace {
		r.first = time.Time{}
	}
	if isInspected {
		r.last = now
	}
	if isInspected && r.first.IsZero() {
		r.first, isNew = now, true
	}
	return !r.first.IsZero() && now.Sub(r.first) < MaxReprieve, isNew
}
