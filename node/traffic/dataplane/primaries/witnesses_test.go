package primaries

import (
	"context"
	"slices"
	"syscall"
	"testing"
	"time"

	"meshnode/node/portable/api"
)

func TestCollectReplies(t *testing.T) {
	all := []witness{{rival: true, voter: true}, {voter: true}}
	for name, tc := range map[string]struct {
		rival, other     error
		hearAll          bool
		claims           int
		cutOff, complete bool
	}{
		"a majority is enough": {nil, nil, false, 1, false, true},
		"all are heard":        {nil, nil, true, 2, false, true},
		"the rival is silent":  {context.DeadlineExceeded, nil, false, 1, false, true},
		"both are silent":      {context.DeadlineExceeded, context.DeadlineExceeded, false, 0, true, false},
		"the rival is down":    {syscall.ECONNREFUSED, context.DeadlineExceeded, false, 0, false, true},
	} {
		replies := make(chan reply, len(all))
		for i, err := range []error{tc.rival, tc.other} {
			replies <- reply{all[i], []api.PrimaryClaim{{}}, err}
		}
		got := collectReplies(replies, all, 3, tc.hearAll)
		if len(got.claims) != tc.claims ||
			got.cutOff != tc.cutOff ||
			got.complete != tc.complete ||
			!got.hasRivals {
			t.Errorf("%s: got %+v, want %+v", name, got, tc)
		}
	}
}

func TestBoardForgetsAfterAResetOrANewApp(t *testing.T) {
	for name, tc := range map[string]struct {
		reset string
		appID uint64
		want  []int
	}{"same app": {"other", 1, []int{rankReplaced, rankGone}}, "reset": {"db", 1, nil}, "new app": {"other", 2, nil}} {
		b, now := NewBoard(nil), time.Now()
		b.recordClaim(api.PrimaryClaim{App: "db", AppID: 1, Node: "b", Epoch: 2, Rank: rankServing}, now)
		b.recordClaim(api.PrimaryClaim{App: "db", AppID: 1, Node: "a", Rank: rankReplaced}, now)
		b.Reset(tc.reset)
		var got []int
		for _, c := range b.recordClaim(api.PrimaryClaim{App: "db", AppID: tc.appID, Node: "a", Rank: rankWaiting}, now.Add(time.Hour)) {
			got = append(got, c.Rank)
		}
		if !slices.Equal(got, tc.want) {
			t.Errorf("%s: got ranks %v, want %v", name, got, tc.want)
		}
	}
}
