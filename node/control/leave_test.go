package control

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"meshnode/mesh"
	"meshnode/node/portable/api"
)

func TestServerWithoutASuccessorStays(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		f.view.drain = func() { t.Error("a server that may not leave is drained") }
		f.view.shutdown = func(why error) { t.Errorf("a server that may not leave is ended: %v", why) }
		c := f.newControl()
		for want, other := range map[string]mesh.Member{
			"this is the last server": member("h1", mesh.Failed),
			"h2 has the only vote":    temporaryMember("spot", mesh.Alive),
		} {
			f.setOthers(other)
			wantError(t, errorOf(f.view.handleLeave(t.Context(), api.Request{}, api.None{})), api.CodeInvalid, want)
			wantError(t, errorOf(f.view.handleLocalLeave(t.Context(), api.Request{}, api.None{})), api.CodeInvalid, want)
			equal(t, "leaving", c.IsLeaving(), false)
			equal(t, "needed for the majority", c.IsNeededForMajority(), other.Status.Up())
		}
	})
}

func TestServerWithoutAVoteMayLeave(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		var ended error
		f.view.shutdown = func(why error) { ended = why }
		f.cluster.ID = "h2-3" // the only voter has a different ID
		f.setOthers(member("h1", mesh.Alive))
		c := f.newControl()
		must(t, errorOf(f.view.handleLocalLeave(t.Context(), api.Request{}, api.None{})))
		if !errors.Is(ended, ErrLeaveRequested) || !c.IsLeaving() || c.IsNeededForMajority() {
			t.Errorf("ended with %v, leaving %v, needed %v", ended, c.IsLeaving(), c.IsNeededForMajority())
		}
	})
}

func TestLeaveOutlastsItsRequest(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		f.openGossip("h2-3")
		f.setOthers(member("h1", mesh.Alive))
		f.cluster.ID = "h2-3" // the only voter has a different ID
		ended := make(chan error, 1)
		f.view.drain = func() { time.Sleep(70 * time.Second) } // as for browsers; the clock is synctest's
		f.view.shutdown = func(why error) { ended <- why }
		err := errorOf(api.Ask(t.Context(), f.serve(f.view.routes()), api.OpLeave, api.None{}))
		why := <-ended
		if err != nil || !errors.Is(why, ErrLeft) {
			t.Errorf("the request gave %v, and the node ended with %v", err, why)
		}
	})
}

func TestLeaveOfAnotherServer(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		spot := temporaryMember("spot", mesh.Failed)
		f.setOthers(member("left", mesh.Left), member("down", mesh.Failed), member("up", mesh.Alive), spot)
		client := f.serve(f.view.routes())
		leave := func(node string) error {
			return errorOf(api.Ask(t.Context(), client, api.OpLeaveMember, api.None{}, node))
		}
		must(t, leave("left"))
		wantError(t, leave("nobody"), api.CodeNotFound, `there is no server "nobody"`)
		wantError(t, leave("spot"), api.CodeConflict, "the temporary server spot cannot be reached")
		wantError(t, leave("down"), api.CodeConflict, "down is down")
		wantError(t, leave("h2"), api.CodeInvalid, "h2 has the only vote")
	})
}

func TestLeavingServerKeepsItsDataWhileItHasAVote(t *testing.T) {
	for _, tt := range []struct {
		id    string
		why   error
		waits bool
	}{{"h2-2", nil, true}, {"h2-3", ErrLeft, false}} {
		withServer(t, func(t *testing.T, f fixture) {
			f.openGossip(tt.id)
			f.setOthers(member("h1", mesh.Alive))
			var steps []string
			// Start as a non-voter so that the leave is accepted; the drain then switches to the ID under test.
			f.cluster.ID = "h2-3"
			f.view.drain = func() { steps, f.cluster.ID = append(steps, "drain"), tt.id }
			f.view.shutdown = func(why error) { steps = append(steps, fmt.Sprint("end: ", why)) }
			begun := time.Now()
			must(t, errorOf(f.view.handleLeave(t.Context(), api.Request{}, api.None{})))
			equal(t, "steps", steps, []string{"drain", fmt.Sprint("end: ", tt.why)})
			equal(t, "waited for the vote to be taken", time.Since(begun) >= demoteTimeout, tt.waits)
		})
	}
}

func TestRecoveryIsRefusedWithAQuorum(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		c := f.newRecovery()
		_, err := c.handleRecover(t.Context(), api.Request{}, api.RecoverRequest{})
		wantError(t, err, api.CodeConflict, "a quorum, with h2 as the leader")
		got, err := c.handleRecoveryStatus(t.Context(), api.Request{}, api.None{})
		must(t, err)
		equal(t, "last recovery", got, api.Recovery{})
	})
}
