package streams

import (
	"testing"
	"time"
)

// pacedLoop is an event loop that reads all that it has got in each turn, and reports at most ten times a second.
type pacedLoop struct {
	rate        float64 // messages a second
	messageTime time.Duration
	otherWork   func(turn int) time.Duration
}

// run returns the longest turn after the first 5 s, the longest time that a message is held, and the share of the time that was idle.
func (l pacedLoop) run(length time.Duration) (longestTurn, longestHold time.Duration, idleShare float64) {
	var pacer Pacer
	var idle time.Duration
	held, window := 0.0, 0
	for now, turn := start, 0; now.Sub(start) < length; turn++ {
		reads := int(held)
		if window > 0 {
			reads = min(reads, window)
		}
		held -= float64(reads)
		longestHold = max(longestHold, time.Duration(held/l.rate*float64(time.Second)))
		active := time.Duration(reads) * l.messageTime
		if l.otherWork != nil {
			active += l.otherWork(turn)
		}
		took := max(active, step)
		now, idle = now.Add(took), idle+took-active
		if now.Sub(start) > 5*time.Second {
			longestTurn = max(longestTurn, active)
		}
		held += l.rate * took.Seconds()
		window = pacer.Step(Turn{Active: active, Idle: took - active, Share: 1, Reads: reads, Held: max(int(held)-window, 0)}, now)
	}
	return longestTurn, longestHold, float64(idle) / float64(length)
}

func TestOverloadedLoopKeepsShortTurnsAndNeverIdles(t *testing.T) {
	for _, load := range []float64{1.1, 1.5, 3} {
		longestTurn, _, idleShare := pacedLoop{rate: 200 * load, messageTime: 5 * time.Millisecond}.run(30 * time.Second)
		if longestTurn > 2*slowTurn || idleShare > 0.01 {
			t.Errorf("at %.1f times its capacity, a turn takes %v, and it idles for %.2f of the time", load, longestTurn, idleShare)
		}
	}
}

func TestPacingEndsIfMessagesAreNotTheCause(t *testing.T) {
	for name, work := range map[string]func(int) time.Duration{
		"a slow tick":           func(int) time.Duration { return 450 * time.Millisecond },
		"a tick of 300 ms":      func(int) time.Duration { return 300 * time.Millisecond },
		"a tick near the limit": func(turn int) time.Duration { return time.Duration(180+70*(turn%2)) * time.Millisecond },
		"a block now and then":  func(turn int) time.Duration { return time.Duration(turn%3/2) * time.Second },
		"one long block":        func(turn int) time.Duration { return time.Duration(max(1-max(turn-9, 9-turn), 0)) * time.Second },
	} {
		_, longestHold, _ := pacedLoop{rate: 1000, messageTime: 10 * time.Microsecond, otherWork: work}.run(50 * time.Second)
		if longestHold > 2*time.Second {
			t.Errorf("%s: a message is held for %v", name, longestHold)
		}
	}
}

func TestLoopWithRoomIsNotPaced(t *testing.T) {
	_, longestHold, _ := pacedLoop{rate: 190, messageTime: 5 * time.Millisecond}.run(time.Minute)
	if longestHold > step/10 {
		t.Errorf("a message is held for %v", longestHold)
	}
}
