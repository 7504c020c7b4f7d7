package web

import "testing"

func TestRequestsBeyondTheDialLimitAreCounted(t *testing.T) {
	s, dialing := &shard{engine: new(Engine), dials: make(map[target]*dialQueue)}, 0
	for range maxDials + 3 {
		if s.acquireDial(target{app: "shop"}, new(exchange)) {
			dialing++
		}
	}
	if waits := s.engine.Stats().DialWaits; dialing != maxDials || waits != 3 {
		t.Errorf("%d requests dial, and %d wait", dialing, waits)
	}
}
