package policy

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func expect(t *testing.T, what string, got, want any) {
	t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func TestScheduleWhenTheClockIsSet(t *testing.T) {
	noon := time.Date(2026, 11, 30, 12, 0, 30, 0, time.UTC)
	for name, c := range map[string]struct {
		offsets []time.Duration // the clock's distance from noon at each check
		want    []bool
	}{
		"in order": {[]time.Duration{time.Second, 29 * time.Second, 30 * time.Second, 31 * time.Second, 90 * time.Second},
			[]bool{false, false, true, false, true}},
		"set ahead":          {[]time.Duration{24 * time.Hour, 24*time.Hour + time.Second}, []bool{true, false}},
		"set ahead and back": {[]time.Duration{10 * 365 * 24 * time.Hour, time.Second, 30 * time.Second}, []bool{true, false, true}},
		"set back": {[]time.Duration{-time.Hour, -time.Hour + 29*time.Second, -time.Hour + 31*time.Second},
			[]bool{false, false, true}},
	} {
		s, patterns := Schedule{Due: map[string]DueTime{}}, map[string]string{"a": "* * * * *", "never": "0 0 31 2 *", "b": "nonsense"}
		s.Check(patterns, noon)
		for i, d := range c.offsets {
			now := noon.Add(d)
			if due := len(s.Check(patterns, now)) > 0; due != c.want[i] {
				t.Errorf("%s: at %s due is %v", name, now, due)
			}
		}
	}
}

// Each letter is a check that passes (p) or fails (f). Only checks in a row count.
func TestHealthCountsChecksInARow(t *testing.T) {
	cases := map[string]bool{"ff": false, "fff": true, "ffpffpff": false, "fffp": true, "fffpp": false, "fffpfp": true}
	for checks, wantIll := range cases {
		h := Health{Fall: 3, Rise: 2}
		for _, check := range checks {
			var err error
			if check == 'f' {
				err = errors.New("status 500")
			}
			h.Record(err)
		}
		if ill := !h.IsHealthy(); ill != wantIll {
			t.Errorf("after the checks %s: ill is %v", checks, ill)
		}
	}
}

func TestReadiness(t *testing.T) {
	expect(t, "an unasked message", AwaitsStart.Next(ReadyMessage).Next(MessageOverdue), AwaitsStart)
	expect(t, "wait_ready, and it listens", AwaitsBoth.Next(Started) == Up, false)
	expect(t, "wait_ready, and nothing comes", AwaitsBoth.Next(MessageOverdue) == Up, false)
	for i, state := range []Readiness{AwaitsStart.Next(Started), AwaitsBoth.Next(ReadyMessage),
		AwaitsBoth.Next(Started).Next(MessageOverdue),
		AwaitsBoth.Next(MessageOverdue).Next(Started), AwaitsBoth.Next(MessageOverdue).Next(ReadyMessage)} {
		expect(t, fmt.Sprint("way ", i), state, Up)
	}
}

func TestWaitForACPUExcusesHalfOfAHang(t *testing.T) {
	for silent, want := range map[time.Duration]bool{19 * time.Second: false, 20 * time.Second: true} {
		var h Hang
		h.Check(HangSample{Silent: time.Second, CPUWait: time.Hour})
		expect(t, "replaced", h.Check(HangSample{Silent: silent, CPUWait: time.Hour + silent, Limit: 10 * time.Second}).IsUrgent, want)
	}
}

func TestReplacementsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewReplacementQueue()
		all := []Candidate{{ID: "large", App: "a", Verdict: Verdict{Replace: "x"}}, {ID: "well", App: "a"},
			{ID: "hung", App: "a", Verdict: Verdict{Replace: "x", IsUrgent: true}}, {ID: "other", App: "b", Verdict: Verdict{Replace: "x"}}}
		step := func(what string, after time.Duration, isBusy bool, want ...string) {
			time.Sleep(after)
			chosen, _ := q.Next(all, func(app string) bool { return isBusy && app == "a" })
			expect(t, what, slices.EqualFunc(chosen, want, func(c Candidate, id string) bool { return c.ID == id }), true)
		}
		step("while a slot starts", 0, true, "other")
		all = all[:3]
		step("the urgent one first", 0, false, "hung")
		step("before its slot has begun", beginTimeout-1, false)
		step("during the replacement", 1, true)
		step("after it has failed", 0, false, "large")
		step("soon after both have failed", retryDelay-beginTimeout-1, false)
		step("a minute later", 1, false, "hung")
		all = all[1:2]
		q.BeginRound("a", Round{Since: time.Now()})
		step("a round", 1, false, "well")
		step("a round tries each worker once", time.Hour, false)
		expect(t, "rounds and failures that are kept", []int{len(q.rounds), len(q.failed)}, "[0 1]")
	})
}
