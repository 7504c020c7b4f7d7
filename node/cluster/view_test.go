package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"meshnode/mesh"
	"meshnode/node/cluster/clustertest"
	"meshnode/node/portable/api"
	"meshnode/store"
	"meshnode/store/fsm"
)

func someMembers() map[string]mesh.Member {
	all := map[string]mesh.Member{}
	for id, status := range map[string]mesh.Status{"a-tmp00000001": mesh.Alive, "b-1": mesh.Suspect, "c-1": mesh.Alive, "d-1": mesh.Failed,
		"e-1": mesh.Left, "f-tmp00000001": mesh.Failed} {
		all[id[:1]] = mesh.Member{Name: id[:1], ID: id, Status: status, Addr: "at " + id[:1]}
	}
	return all
}

func TestSelectionsOfMembers(t *testing.T) {
	v := &View{Node: "c", ID: "c-1"}
	v.SetMembers(someMembers())
	expect := func(what string, members []mesh.Member, want string) {
		t.Helper()
		var names []string
		for _, m := range members {
			names = append(names, m.Name)
		}
		if slices.Sort(names); strings.Join(names, "") != want {
			t.Errorf("%s: got %v, want %s", what, names, want)
		}
	}
	expect("others", v.LivePeers(), "ab")
	expect("stayed", v.ExpectedPeers(), "abd")
	expect("permanent", v.PermanentPeers(), "b")
	for count, want := range map[int]string{1: "b", 2: "b", 3: "ab", 9: "ab"} {
		others, self := v.PickDutyServers(count)
		if expect(fmt.Sprint(count, " holders of copies"), others, want); self != (count > 1) {
			t.Errorf("is one of %d holders of copies: %v", count, self)
		}
	}
	if addr, ok := v.MemberAddr("d-1"); !ok || addr != "at d" || v.CountAlive() != 3 {
		t.Errorf("got %q, %v and %d alive; want the address of d, and 3", addr, ok, v.CountAlive())
	}
}

func TestClientsAndSignalsFollowTheMembers(t *testing.T) {
	v := &View{TemporaryJoined: make(chan struct{}, 2)}
	defer v.Close()
	v.SetMembers(someMembers())
	b := v.Members()["b"]
	first := v.Client(b)
	if v.SetMembers(someMembers()); v.Client(b) != first || len(v.TemporaryJoined) != 1 {
		t.Errorf("the same members give a new client, or %d signals in place of 1", len(v.TemporaryJoined))
	}
	b.Addr = "elsewhere"
	moved := v.Client(b)
	if moved == first || v.Client(b) != moved {
		t.Error("want one new client for a new address")
	}
	if v.SetMembers(nil); v.Client(b) == moved {
		t.Error("the client outlives its member")
	}
}

func TestAskAsksAllAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v, begun := &View{Node: "b"}, time.Now()
		defer v.Close()
		got := FanOut(t.Context(), v, []mesh.Member{{Name: "c"}, {Name: "a"}}, func(context.Context) (int, error) {
			return 1, store.ErrBusy
		},
			func(context.Context, *api.Client) (int, error) { time.Sleep(2 * time.Second); return 2, nil })
		half := begun.Add(time.Second)
		want := []Response[int]{{"a", 2, nil, half}, {"b", 1, store.ErrBusy, begun}, {"c", 2, nil, half}}
		if !slices.Equal(got, want) || time.Since(begun) != 2*time.Second {
			t.Errorf("got %v after %v, want %v after 2s", got, time.Since(begun), want)
		}
	})
}

func TestErrorsGetTheirCodes(t *testing.T) {
	for err, want := range map[error]any{fsm.ErrConflict: api.CodeConflict, fsm.ErrExists: api.CodeConflict,
		fsm.ErrNotFound: api.CodeNotFound, fsm.ErrInvalid: api.CodeInvalid, fsm.ErrTooLarge: api.CodeInvalid,
		fsm.ErrTooMany: api.CodeInvalid, store.ErrTimeout: api.CodeUnavailable, store.ErrBusy: api.CodeUnavailable,
		store.ErrClosed: api.CodeUnavailable} {
		if got := api.CodeOf(ToAPIError(fmt.Errorf("x: %w", err))); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%v: got %v, want %v", err, got, want)
		}
	}
}

func TestLedWaitsOnlyForALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st, err := clustertest.Open(t.Context(), t.TempDir(), "h-1-1")
		if err != nil {
			t.Fatal(err)
		}
		defer st.Close()
		v := &View{ID: "h-1-1", Store: st}
		if err := v.CatchUp(t.Context()); err != nil || !v.IsVoter() || len(v.PermanentServers()) != 1 {
			t.Errorf("got %v, voter %v, servers %v", err, v.IsVoter(), v.PermanentServers())
		}
		for _, tt := range []struct {
			err    error
			status mesh.Status
			wait   time.Duration
		}{
			{store.ErrNoLeader, mesh.Alive, leaderWaitTimeout}, {api.Errorf(api.CodeNotLeader, "", "x"), mesh.Suspect, leaderWaitTimeout},
			{api.Errorf(api.CodeNoQuorum, "", "x"), mesh.Alive, leaderWaitTimeout}, {store.ErrNoLeader, mesh.Failed, 0},
			{store.ErrNoLeader, mesh.Left, 0}, {store.ErrTimeout, mesh.Alive, 0},
		} {
			v.SetMembers(map[string]mesh.Member{"h-1": {ID: v.ID, Status: tt.status}})
			begun := time.Now()
			err := v.WithLeader(t.Context(), func() error { return tt.err })
			if took := time.Since(begun).Truncate(time.Second); took != tt.wait ||
				(api.CodeOf(err) == api.CodeNoQuorum) == errors.Is(tt.err, store.ErrTimeout) ||
				strings.Contains(err.Error(), "missing: h-1)") == (tt.status == mesh.Alive) {
				t.Errorf("%+v: got %v after %v", tt, err, took)
			}
		}
	})
}
