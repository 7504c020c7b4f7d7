package balancer

import (
	"testing"
	"time"
)

func TestLoopThatIsBehindGetsItsNextRequestAhead(t *testing.T) {
	for name, c := range map[string]struct {
		requests, waiting int // served in a second, and queued
		want              int // requests at the worker
	}{
		"saturated, long line":  {50, 2 * burstPerWorker, 2},
		"saturated, short line": {50, burstPerWorker / 2, 1},
		"half idle, long line":  {25, 2 * burstPerWorker, 1},
	} {
		r, request := newRig(t), PickInfo{Request: true}
		r.addLoop("w", 20*ms)
		times := LoopTimes{Active: 20 * ms, Idle: 2 * time.Second}
		for range 5 {
			for range c.requests {
				r.must(request, "w").Done(DoneInfo{Now: r.n})
			}
			active := time.Duration(c.requests) * 20 * ms
			times = LoopTimes{Active: times.Active + active, Idle: times.Idle + time.Second - active}
			r.p.SetLoop("w", times)
		}
		r.must(request, "w")
		var line []*waiter
		for range c.waiting {
			line = append(line, r.newWaiter(request))
			r.waitsOn(line[len(line)-1], ErrFull)
		}
		r.p.SetLoop("w", times)
		got := 1
		for _, w := range line {
			if r.next(w).Err == nil {
				got++
			}
		}
		if got != c.want {
			t.Errorf("%s: the worker has %d requests, want %d", name, got, c.want)
		}
	}
}
