package streams

import (
	"math"
	"testing"
	"time"
)

const step = 100 * time.Millisecond

var start = time.Unix(1000, 0)

// worker is an event loop whose streams offer it some load. What it cannot do at once becomes its backlog.
type worker struct {
	offered, backlog, utilization float64
	mover                         Mover
}

// simulateMoves runs a minute, in which moved clients return to the least loaded worker after 1.5 s. It returns the part of the load that
// has moved, and the longest backlog after the first 20 s.
func simulateMoves(offered ...float64) (moved, backlog float64) {
	workers, total := make([]worker, len(offered)), 0.0
	for i, load := range offered {
		workers[i], total = worker{offered: load, utilization: min(load, 1), backlog: 20 * max(load-1, 0)}, total+load
	}
	returning := make([]float64, 15)
	for now := start; now.Sub(start) < time.Minute; now = now.Add(step) {
		mean, least := 0.0, &workers[0]
		for i := range workers {
			w := &workers[i]
			done := min(w.backlog+w.offered*step.Seconds(), step.Seconds())
			w.backlog += w.offered*step.Seconds() - done
			w.utilization += (1 - math.Exp(-step.Seconds())) * (done/step.Seconds() - w.utilization)
			mean += w.utilization / float64(len(workers))
			if w.offered < least.offered {
				least = w
			}
			if now.Sub(start) > 20*time.Second {
				backlog = max(backlog, w.backlog)
			}
		}
		least.offered += returning[0]
		leaving := 0.0
		for i := range workers {
			w := &workers[i]
			part, _ := w.mover.Step(Load{Utilization: w.utilization, Share: w.utilization, Mean: mean}, now)
			leaving, w.offered = leaving+part*w.offered, (1-part)*w.offered
		}
		returning, moved = append(returning[1:], leaving), moved+leaving/total
	}
	return moved, backlog
}

func TestOverloadEndsWithFewMoves(t *testing.T) {
	for name, c := range map[string]struct {
		offered []float64
		most    float64
	}{
		// From 1.1 down to the resting level, 0.32 must move.
		"two servers are added": {[]float64{1.1, 1.1, 1.1, 1.1, 0, 0, 0, 0}, 0.4},
		"a server returns":      {[]float64{1.1, 1.1, 1.1, 1.1, 0, 0}, 0.4},
		"one worker is unlucky": {[]float64{1.05, 0.6, 0.6, 0.6}, 0.1},
	} {
		moved, backlog := simulateMoves(c.offered...)
		if moved == 0 || moved > c.most || backlog > 0.01 {
			t.Errorf("%s: %.2f of the load has moved, and a backlog of %.2f s is left", name, moved, backlog)
		}
	}
}

func TestNothingMovesWithoutOverloadOrRoom(t *testing.T) {
	for _, offered := range [][]float64{{0.85, 0.85, 0, 0}, {1.1, 1.1, 1.1}, {1.1, 1.1, 1.1, 0.7}} {
		moved, _ := simulateMoves(offered...)
		if moved > 0 {
			t.Errorf("%v: %.2f of the load has moved", offered, moved)
		}
	}
	var m Mover
	for now := start; now.Sub(start) < time.Minute; now = now.Add(step) {
		part, _ := m.Step(Load{Utilization: 1, Share: 0.1, Mean: 0.3}, now)
		if part > 0 {
			t.Fatal("streams move although requests are the load")
		}
	}
}

func TestDrainSpreadsItsEnds(t *testing.T) {
	for _, c := range []struct {
		open        int
		utilization float64
		takes       time.Duration
	}{{1, 0, step}, {20, 0, 2 * time.Second}, {600, 0.5, 15 * time.Second}, {600, 0.9, 27 * time.Second}} {
		d, open, now := NewDrain(c.open, start, start.Add(30*time.Second)), c.open, start
		for open > 0 {
			now = now.Add(step)
			due := d.CountDue(open, c.utilization, now)
			if due > 2+c.open/100 {
				t.Errorf("%+v: %d end at once", c, due)
			}
			open -= due
		}
		if (now.Sub(start) - c.takes).Abs() > 5*step {
			t.Errorf("%+v: it takes %v", c, now.Sub(start))
		}
	}
}
