package databases

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
)

func TestOnlyAPrimaryWithoutProgressIsStuck(t *testing.T) {
	hang := func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	}
	for name, c := range map[string]struct {
		commit         func(context.Context) error
		received, step uint64
		want           bool
	}{
		"it hangs":           {hang, 7, 0, true},
		"it is busy":         {hang, 7, 1, false},
		"no standby answers": {hang, 0, 0, false},
		"it commits":         {func(context.Context) error { return nil }, 7, 0, false},
		"it refuses":         {func(context.Context) error { return errors.New("too many clients") }, 7, 0, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			got, _ := tryCommit(t.Context(), c.commit, func(context.Context) uint64 {
				c.received += c.step
				return c.received
			})
			if got != c.want {
				t.Errorf("%s: stuck is %t", name, got)
			}
		})
	}
}

func TestFullPrimaryGivesWayOnlyToRoom(t *testing.T) {
	full := memberFacts{node: "a", isSelf: true, isUp: true, isPrimary: true, isFull: true}
	standby := func(node string, hasProblem bool) memberFacts {
		return memberFacts{node: node, isUp: true, isStandby: true, hasProblem: hasProblem}
	}
	for want, members := range map[string][]memberFacts{
		"c": {full, standby("b", true), standby("c", false)},
		"":  {full, standby("b", true), standby("c", true)},
	} {
		got := decideSwitchover(members, false)
		if got.to != want {
			t.Errorf("got %+v, want %q", got, want)
		}
	}
}
