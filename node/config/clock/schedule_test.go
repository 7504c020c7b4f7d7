package clock

import (
	"testing"
	"time"
)

func TestScheduleIsDueOnce(t *testing.T) {
	at := func(minutes int) time.Time { return time.Date(2026, 5, 5, 12, minutes, 0, 0, time.UTC) }
	s := Resume("@hourly", at(60))
	for _, tt := range []struct {
		now, next    int
		setBack, due bool
	}{{59, 60, false, false}, {60, 120, false, true}, {60, 120, false, false}, {310, 360, false, true}, {10, 360, false, false},
		{10, 60, true, false}} {
		if due := s.Step(at(tt.now), tt.setBack); due != tt.due || !s.Next().Equal(at(tt.next)) {
			t.Errorf("%+v: got due %v, next %v", tt, due, s.Next())
		}
	}
	if !Due("@hourly", at(59), at(60)) || Due("@hourly", at(60), at(119)) {
		t.Error("Due must count a time at the end of the period, and none at its beginning")
	}
	for _, never := range []string{"nonsense", "0 0 30 2 *"} {
		if s := New(never, at(0)); s.Step(at(1e6), true) || Due(never, at(0), at(1e6)) || s.Text != never {
			t.Errorf("%q is due or has lost its text", never)
		}
	}
}
