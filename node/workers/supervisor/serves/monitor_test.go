package serves

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestMonitor(t *testing.T) {
	for _, c := range []struct{ name, steps, want string }{
		{"a replica is promoted", "no no yes", "standby reset standby serves"},
		{"a primary is demoted twice", "yes no yes no", "serves standby reset serves standby reset"},
		{"slow checks change nothing", "yes slow slow yes slow slow yes", "serves serves serves serves serves serves serves"},
		{"the only instance outlasts slow checks", "yes slow slow slow slow yes", "serves serves serves last last serves"},
		{"a successor ends it", "yes slow slow slow +other slow", "serves serves serves last standby reset"},
		{"a successor does not end it at once", "yes +other slow yes", "serves serves serves"},
		{"a full replica among others keeps its connections", "+other yes slow slow slow", "serves serves serves last"},
		{"a slow first check keeps adopted connections", "+other slow yes", "standby serves"},
		{"a refusal keeps open connections", "refuses yes", "serves standby serves"},
		{"a closed port keeps them until another serves", "yes +closed slow slow slow +other slow",
			"serves standby standby standby standby reset"},
		{"no answer is no first yes", "slow slow slow slow", "standby standby standby standby"},
		{"an upgrade needs no new yes", "adopted slow slow slow", "serves serves last"},
		{"a yes needs an open port", "+closed yes -closed yes", "standby serves"},
		{"one round without the Sentinels changes nothing", "yes cut yes", "serves serves serves"},
		{"two pause the connections", "yes cut cut cut yes", "serves serves standby reset standby serves"},
		{"only a yes ends the pause", "yes cut cut slow yes", "serves serves standby reset standby serves"},
		{"an isolated server does not guess", "yes +isolated slow slow slow", "serves last last standby reset"},
		{"an isolated instance that shuts down pauses its sessions", "yes down +isolated down", "serves standby standby reset"},
		{"after its return others are preferred", "+isolated yes -isolated yes", "last last"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if got := runSteps(t.Context(), strings.Fields(c.steps)); got != c.want {
					t.Errorf("got %q, want %q", got, c.want)
				}
			})
		})
	}
}

func TestClientsWaitOnlyForAnAutomaticFailover(t *testing.T) {
	for _, failsOver := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			m, lost := New(), time.Now().Add(5*time.Minute)
			ctx, cancel := context.WithDeadline(t.Context(), lost.Add(30*time.Second))
			defer cancel()
			m.Run(ctx, Options{Interval: time.Second, Timeout: time.Second, FailsOver: failsOver, Report: func(State) {},
				OnReset: func() {}, OtherServes: func() bool { return time.Now().Before(lost) },
				Check: func(context.Context) error { return errors.New("no") }})
			_, since := m.Standby()
			if (lost.Sub(since).Abs() <= time.Second) != failsOver {
				t.Errorf("FailsOver %t: on standby since %s before the loss", failsOver, lost.Sub(since))
			}
		})
	}
}

// runSteps runs a monitor through the steps and returns what it did. A step is the result of a check, or turns a condition on (+) or off
// (-).
func runSteps(ctx context.Context, steps []string) string {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var events []string
	m, conditions := New(), make(map[string]bool)
	var previous *State
	if steps[0] == "adopted" {
		previous, steps = &State{}, steps[1:]
	}
	m.Run(ctx, Options{Interval: time.Second, Timeout: time.Second, Fall: 3, Previous: previous,
		OtherServes: func() bool { return conditions["other"] }, Isolated: func() bool { return conditions["isolated"] },
		Check: func(ctx context.Context) error {
			for ; len(steps) > 0 && strings.ContainsAny(steps[0], "+-"); steps = steps[1:] {
				conditions[steps[0][1:]] = steps[0][0] == '+'
			}
			if len(steps) == 0 {
				cancel()
				return nil
			}
			step := steps[0]
			switch steps = steps[1:]; step {
			case "no":
				return errors.New("no")
			case "down":
				return downError{"it is shutting down"}
			case "cut":
				return ErrCutOff
			case "slow":
				<-ctx.Done()
			case "refuses":
				m.ReportRefused()
			}
			return ctx.Err()
		},
		Confirm: func(context.Context) error { return map[bool]error{true: downError{"closed"}}[conditions["closed"]] },
		Report: func(state State) {
			events = append(events, map[State]string{{}: "serves", {LastResort: true}: "last", {Standby: "-"}: "standby"}[State{
				Standby: map[bool]string{true: "-"}[state.Standby != ""], LastResort: state.LastResort}])
		},
		OnReset: func() { events = append(events, "reset") },
	})
	return strings.Join(events, " ")
}

// A check that fails at once must not use up health.fall in a fraction of the time that the manual gives.
func TestUnansweredChecksKeepTheirInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		failsFrom := time.Now().Add(time.Minute)
		New().Run(ctx, Options{Interval: time.Second, Timeout: time.Second, Fall: 3,
			Check: func(context.Context) error { return map[bool]error{true: errInconclusive}[time.Now().After(failsFrom)] },
			Report: func(state State) {
				if state.Doubt != "" {
					cancel()
				}
			}})
		if took := time.Since(failsFrom); took < 2*time.Second || took > 3*time.Second {
			t.Errorf("the worker was doubted after %s", took)
		}
	})
}

type countingArbiter struct{ calls int }

func (a *countingArbiter) Confirm(context.Context, Status, Role) error {
	a.calls++
	return nil
}

func TestRareChecksDoNotLetAClaimExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		arbiter := &countingArbiter{}
		New().Run(ctx, Options{Interval: 10 * time.Second, Timeout: 5 * time.Second, Fall: 3, Arbiter: arbiter, Report: func(State) {},
			Check: func(context.Context) error {
				time.Sleep(4 * time.Second)
				return nil
			}})
		if minCalls := int(55 * time.Second / RenewInterval); arbiter.calls < minCalls {
			t.Errorf("%d renewals in a minute, want %d", arbiter.calls, minCalls)
		}
	})
}

func TestSlowCheckKeepsItsInterval(t *testing.T) {
	for _, interval := range []time.Duration{time.Second, 5 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			var before, last time.Time
			New().Run(ctx, Options{Interval: interval, Timeout: time.Second, Report: func(State) {}, Check: func(context.Context) error {
				before, last = last, time.Now()
				time.Sleep(400 * time.Millisecond)
				return nil
			}})
			if gap := last.Sub(before); gap != interval {
				t.Errorf("the checks begin %s apart, want %s", gap, interval)
			}
		})
	}
}

func TestPromotionIsSeenSoonAfterThePrimaryHasGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		gone := time.Now().Add(time.Minute)
		for offset := range 5 {
			ctx, cancel := context.WithCancel(ctx)
			promoted := gone.Add(3*time.Second + time.Duration(offset)*200*time.Millisecond)
			New().Run(ctx, Options{Interval: time.Second, Timeout: time.Second, Fall: 3, OnReset: func() {},
				OtherServes: func() bool { return time.Now().Before(gone) },
				Check: func(context.Context) error {
					return map[bool]error{true: errors.New("no")}[time.Now().Before(promoted)]
				},
				Report: func(state State) {
					if state.Standby == "" {
						cancel()
					}
				}})
			if took := time.Since(promoted); took > promotionInterval {
				t.Errorf("it served %s after its promotion", took)
			}
			cancel()
			gone = time.Now().Add(time.Minute)
		}
	})
}

func TestStalledServerServesOnlyAfterANewCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, checks := New(), 0
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		stall := sync.OnceFunc(func() { time.Sleep(2 * maxStall) })
		m.Run(ctx, Options{Interval: time.Second, Timeout: time.Second, Fall: 3, PausesAfterStall: true, OnReset: func() {},
			Report: func(State) { stall() },
			Check: func(context.Context) error {
				checks++
				if checks == 1 {
					return nil
				}
				return errInconclusive
			}})
		if m.isServing() || !m.IsPaused() {
			t.Errorf("after %d checks, of which only the first has passed: %+v", checks, m.State())
		}
	})
}
