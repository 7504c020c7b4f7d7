package primaries

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"meshnode/node/portable/api"
	"meshnode/node/workers/supervisor/serves"
)

// instance simulates a database. Its arbiter, which decides whether it may serve as primary, posts claims to one witness.
type instance struct {
	arbiter      *Arbiter
	status       serves.Status
	role         serves.Role
	disconnected bool // cannot reach the witness
	alone        bool // disconnected but not counted as cut off, as in a cluster of two
	paused       bool // its node does not run
	verdict      error
}

func (i *instance) String() string {
	switch {
	case i.status < serves.StatusUnsure || i.paused:
		return "-"
	case i.verdict == nil:
		return "serves"
	case errors.Is(i.verdict, serves.ErrCutOff), errors.Is(i.verdict, serves.ErrUndecided):
		return "waits"
	}
	return "conflict"
}

func (i *instance) start(board *Board, node, worker string) {
	i.arbiter = board.newArbiter(api.PrimaryClaim{App: "db", Node: node, Worker: worker})
	i.arbiter.announce = func(_ context.Context, claim api.PrimaryClaim, _ bool) roundResult {
		if i.disconnected {
			return roundResult{cutOff: !i.alone}
		}
		return roundResult{claims: board.recordClaim(claim, time.Now()), complete: true, hasRivals: true}
	}
}

func (i *instance) apply(board *Board, node, event string) {
	switch event {
	case "yes", "no", "down", "unsure":
		i.status = map[string]serves.Status{"yes": serves.StatusYes, "down": serves.StatusDown, "unsure": serves.StatusUnsure}[event]
	case "promoted":
		i.status, i.role.Promoted = serves.StatusYes, true
	case "timeline":
		i.status, i.role.Epoch = serves.StatusYes, 2
	case "cut", "alone", "mended":
		i.disconnected, i.alone = event != "mended", event == "alone"
	case "paused", "resumed":
		i.paused = event == "paused"
	case "reset":
		board.Reset("db")
	case "reloaded":
		i.start(board, node, "next")
	}
}

func TestArbiter(t *testing.T) {
	// Each step is an event of instance a or b ("a.down"), a duration to wait ("1s"), or the expected states of both ("-,serves").
	for name, steps := range map[string]string{
		"a former primary returns":                 "a.down b.yes 1s -,serves a.yes 1s conflict,serves",
		"and stays out during a restart":           "a.down b.yes 1s a.yes 8s b.down 9s conflict,- b.yes 1s conflict,serves",
		"until it was a replica":                   "a.down b.yes 1s a.yes 8s a.no 1s b.down a.yes 1s serves,-",
		"or is reset, for a reload is no decision": "a.down b.yes 1s a.yes 8s b.down 1s a.reloaded 5s conflict,- a.reset 2s serves,-",
		"an unseen promotion wins in the end":      "b.yes 10s serves,conflict a.no 2s -,serves",
		"a no of the winner is no way back":        "b.promoted 10s conflict,serves b.no 2s conflict,- a.reset 1s serves,-",
		"an old timeline meets no primary":         "a.down b.timeline 2s b.down 9s a.yes 1s conflict,- a.reset 2s serves,-",
		"also after a reload":                      "a.down b.timeline 2s b.down 9s a.yes 1s a.reloaded 9s conflict,-",
		"two that start together":                  "a.down 5s a.reloaded b.reloaded a.yes 1s b.yes 9s conflict,conflict",
		"a promotion wins":                         "b.promoted 2s conflict,serves 20s conflict,serves",
		"a newer timeline wins for good":           "b.timeline 2s conflict,serves b.down 5s conflict,-",
		"a dead server's claim only waits":         "a.paused b.yes 1s -,conflict 3s -,serves",
		"a paused node has lost its turn":          "a.paused b.yes 5s a.resumed 1s conflict,serves",
		"one slow round changes nothing":           "a.cut 1s serves,-",
		"it does not guess after a pause":          "a.cut 2s waits,- a.alone 2s waits,-",
		"a pause of the link":                      "a.cut 2s waits,- a.mended 1s serves,-",
		"a failover during a partition":            "a.cut b.yes 4s waits,serves a.mended 1s conflict,serves",
		"two servers meet again":                   "a.alone b.yes 5s serves,serves a.mended 20s conflict,conflict a.no 2s -,serves",
		"a reload keeps the primary":               "b.yes 1s a.reloaded 1s serves,conflict 9s serves,conflict",
		"an unsure primary serves on":              "a.unsure 9s serves,- a.yes 1s serves,-",
		"but yields to a sure one":                 "a.unsure 1s b.yes 2s conflict,serves",
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { playSteps(t, strings.Fields("a.yes 3s serves,- "+steps)) })
		})
	}
}

func playSteps(t *testing.T, steps []string) {
	t.Helper()
	board, all := NewBoard(nil), map[string]*instance{"a": {}, "b": {}}
	for node, i := range all {
		i.start(board, node, "first")
	}
	for n, step := range steps {
		span, parseErr := time.ParseDuration(step)
		for ; span > 0; span -= 500 * time.Millisecond {
			time.Sleep(500 * time.Millisecond)
			for _, i := range []*instance{all["a"], all["b"]} {
				if !i.paused {
					i.verdict, i.role.Promoted = i.arbiter.Confirm(t.Context(), i.status, i.role), false
				}
			}
		}
		if node, event, found := strings.Cut(step, "."); found {
			all[node].apply(board, node, event)
		} else if got := all["a"].String() + "," + all["b"].String(); parseErr != nil && got != step {
			t.Fatalf("after %v: %s, want %s", steps[:n], got, step)
		}
	}
}

func TestIsCutOff(t *testing.T) {
	rival, voter := witness{rival: true}, witness{voter: true}
	both := witness{rival: true, voter: true}
	for i, c := range []struct {
		all, silent []witness
		want        bool
	}{
		{[]witness{rival}, []witness{rival}, false}, // one of two servers may be all that is left
		{[]witness{rival, voter}, []witness{rival}, false},
		{[]witness{rival, voter}, []witness{rival, voter}, true},
		{[]witness{rival, voter, voter, voter}, []witness{voter, voter, voter}, false},
		{[]witness{rival, voter, voter}, []witness{rival, voter}, false}, // this half has two of the three voters
		{[]witness{both, voter, voter}, []witness{both, voter}, true},
	} {
		if got := isCutOff(c.all, c.silent, 3); got != c.want {
			t.Errorf("case %d: %v", i, got)
		}
	}
}

// A claim to be serving that was delayed by a broken link must not rank equal to the successor's claim.
func TestClaimFromBeforeACutDoesNotTie(t *testing.T) {
	b, now := NewBoard(nil), time.Now()
	successor, stale := api.PrimaryClaim{App: "db", Node: "b", Rank: rankServing}, api.PrimaryClaim{App: "db", Node: "a", Rank: rankServing}
	rankOfA := func(after time.Duration) int {
		claims := b.recordClaim(successor, now.Add(after))
		return claims[slices.IndexFunc(claims, func(c api.PrimaryClaim) bool { return c.Node == "a" })].Rank
	}
	b.recordClaim(successor, now)
	b.recordClaim(stale, now)
	if b.recordClaim(stale, now.Add(time.Millisecond)); rankOfA(time.Millisecond) >= rankServing {
		t.Error("a late claim counts as much as the successor's")
	}
	if b.recordClaim(stale, now.Add(time.Second)); rankOfA(time.Second) != rankServing {
		t.Error("a claim that is renewed does not count")
	}
}
