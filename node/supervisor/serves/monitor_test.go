package serves

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestMonitor(t *testing.T) {
	for _, c := range []struct{ name, answers, want string }{
		{"a replica is promoted", "no no yes", "standby reset standby serves"},
		{"a primary is demoted twice", "yes no yes no", "serves standby reset serves standby reset"},
		{"slow checks change nothing", "yes slow slow yes slow slow yes", "serves serves serves"},
		{"three slow checks are a no", "yes slow slow slow", "serves standby reset"},
		{"a slow first check keeps adopted connections", "slow yes", "standby serves"},
		{"a refusal keeps open connections", "refuses yes", "serves standby serves"},
		{"the only instance survives slow checks", "sole yes slow slow slow no", "serves serves serves serves standby reset"},
		{"the only instance still needs a first yes", "sole slow yes", "standby serves"},
		{"a yes needs an open port", "closed yes", "standby serves"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if got := play(t.Context(), strings.Fields(c.answers)); got != c.want {
					t.Errorf("got %q, want %q", got, c.want)
				}
			})
		})
	}
}

// play runs a monitor through the answers and returns what it did.
func play(ctx context.Context, answers []string) string {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var events []string
	m, answer, sole := New(), "", answers[0] == "sole"
	if sole {
		answers = answers[1:]
	}
	m.Run(ctx, Options{Interval: time.Second, Timeout: time.Second, Fall: 3, Sole: func() bool { return sole },
		Check: func(ctx context.Context) error {
			if len(answers) == 0 {
				cancel()
				return nil
			}
			switch answer, answers = answers[0], answers[1:]; answer {
			case "no":
				return errors.New("no")
			case "slow":
				<-ctx.Done()
			case "refuses":
				m.Refused()
			}
			return ctx.Err()
		},
		Confirm: func(context.Context) error { return map[string]error{"closed": errNoAnswer}[answer] },
		Report: func(why string) {
			events = append(events, map[bool]string{true: "serves", false: "standby"}[why == ""])
		},
		OnReset: func() { events = append(events, "reset") },
	})
	return strings.Join(events, " ")
}

func TestSlowCheckKeepsItsInterval(t *testing.T) {
	for _, interval := range []time.Duration{time.Second, 5 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			var before, last time.Time
			New().Run(ctx, Options{Interval: interval, Timeout: time.Second, Report: func(string) {}, Check: func(context.Context) error {
				before, last = last, time.Now()
				<-time.After(400 * time.Millisecond)
				return nil
			}})
			if gap := last.Sub(before); gap != interval {
				t.Errorf("the checks begin %s apart, want %s", gap, interval)
			}
		})
	}
}
