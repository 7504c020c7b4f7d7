package serves

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

type recordingArbiter struct {
	status Status
	role   Role
	veto   error
}

func (a *recordingArbiter) Confirm(_ context.Context, status Status, role Role) error {
	a.status, a.role = status, role
	return a.veto
}

func TestWhatTheArbiterIsTold(t *testing.T) {
	no, veto := errors.New("no"), errors.New("veto")
	for _, c := range []struct {
		results []error
		builtIn bool
		status  Status
		verdict error
	}{
		{[]error{nil}, false, StatusYes, veto},
		{[]error{no}, false, StatusNo, no},
		{[]error{errInconclusive}, false, StatusDown, errInconclusive},
		{[]error{nil, errInconclusive}, false, StatusYes, veto},
		{[]error{nil, errInconclusive, errInconclusive}, false, StatusUnsure, veto},
		{[]error{nil, errInconclusive, errInconclusive}, true, StatusYes, veto},
	} {
		a := &recordingArbiter{veto: veto}
		w := newEvaluator(New(), Options{Fall: 2, Arbiter: a})
		if c.builtIn {
			w.opts.Role = func() Role { return Role{Epoch: 3, Promoted: true} }
		}
		for _, err := range c.results {
			w.recordResult(err)
		}
		if err := w.decideServing(t.Context(), false); !errors.Is(err, c.verdict) || a.status != c.status || a.role.Promoted != c.builtIn {
			t.Errorf("%+v: got %v, and the arbiter heard %+v", c, err, a)
		}
		if _ = w.decideServing(t.Context(), false); a.role.Promoted || (a.role.Epoch == 3) != c.builtIn {
			t.Errorf("%+v: got role %+v at the renewal, want the epoch without the promotion", c, a.role)
		}
	}
}

func TestPauseAndRejoinHaveTheirTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var state State
		m, resets, isolated := New(), 0, false
		w := newEvaluator(m, Options{Fall: 3, Previous: &State{Epoch: 7}, Report: func(s State) { state = s }, OnReset: func() { resets++ },
			Isolated: func() bool { return isolated }})
		step := func(after time.Duration, result error, want string) {
			t.Helper()
			time.Sleep(after)
			w.recordResult(result)
			w.applyResult(t.Context())
			if got := fmt.Sprint(m.isServing(), m.IsPaused(), resets, state.Epoch, state.LastResort); got != want {
				t.Fatalf("got serving, paused, resets, epoch, last resort %q, want %q", got, want)
			}
		}
		step(0, ErrCutOff, "true false 0 7 false")
		step(time.Second, ErrCutOff, "false true 1 0 false")
		step(30*time.Second, ErrCutOff, "false true 1 0 false")
		step(1, ErrCutOff, "false true 2 0 false")
		if _, since := m.Standby(); time.Since(since) != 30*time.Second+1 {
			t.Errorf("got standby for %v, want it counted from its beginning", time.Since(since))
		}
		isolated = true
		step(0, nil, "true false 2 7 true")
		isolated = false
		step(5*time.Second-1, nil, "true false 2 7 true")
		step(1, nil, "true false 2 7 false")
		step(0, ErrCutOff, "true false 2 7 false")
		step(0, ErrCutOff, "false true 3 0 false")
	})
}
