package policy

import (
	"testing"
	"time"
)

func TestReprieveEnds(t *testing.T) {
	const grace = 10 * time.Second
	var r Reprieve
	now := time.Now()
	step := func(after time.Duration, isInspected, wantSpared, wantNew bool) {
		t.Helper()
		now = now.Add(after)
		if isSpared, isNew := r.Check(isInspected, grace, now); isSpared != wantSpared || isNew != wantNew {
			t.Fatalf("spared: %v, new: %v", isSpared, isNew)
		}
	}
	step(0, false, false, false)
	step(time.Second, true, true, true)
	step(grace, false, true, false)
	step(time.Second, false, false, false)
	step(time.Second, true, true, true)
	for range MaxReprieve/time.Second - 1 {
		step(time.Second, true, true, false)
	}
	step(time.Second, true, false, false)
}
