package reconcile

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestWavesOfOneServer(t *testing.T) {
	for wave, want := range map[int][]int{1: {1, 1, 1, 1, 1, 1, 1, 1}, 4: {1, 3, 4}, 2: {1, 2, 2, 2, 1}} {
		wanted := []Want{{App: "a", Workers: 8, Wave: wave, Release: 2, Trial: true}}
		var have []Have
		for i := range 8 {
			have = append(have, slot(i, 1))
		}
		var sizes []int
		for steps := Plan(wanted, have); len(steps) > 0; steps = Plan(wanted, have) {
			sizes, have = append(sizes, len(steps)), apply(wanted, have, steps)
		}
		if !slices.Equal(sizes, want) {
			t.Errorf("at most %d: %v, want %v", wave, sizes, want)
		}
	}
}

func TestFirstWorkerIsAloneAlsoWhereSlotsAreEmptyOrDown(t *testing.T) {
	wanted := []Want{{App: "a", Workers: 4, Wave: 4, Release: 2, Trial: true}}
	have := []Have{{App: "a", Release: 1}, {App: "a", Slot: 1, Release: 1}}
	if steps := Plan(wanted, have); len(steps) != 1 {
		t.Errorf("at first: %v", steps)
	}
	have[0].Release = 2
	if steps := Plan(wanted, have); len(steps) != 0 {
		t.Errorf("while it starts: %v", steps)
	}
}

func TestWavesOfServers(t *testing.T) {
	for _, c := range []struct {
		wave int
		want string
	}{{1, "b c d e f g a idle"}, {2, "b c,d e,f g a idle"}, {100, "b c,d,e f,g a idle"}} {
		r := Rolling{Leader: "a", Wave: c.wave, Peers: []Peer{{Name: "idle"}}}
		for _, name := range strings.Fields("a b c d e f g") {
			r.Peers = append(r.Peers, Peer{Name: name, Wave: 1})
		}
		var waves []string
		for move, nodes, _ := Next(r); move == Turn; move, nodes, _ = Next(r) {
			waves, r.Turns = append(waves, strings.Join(nodes, ",")), append(r.Turns, nodes...)
			if move, more, _ := Next(r); move != Wait {
				t.Errorf("at most %d: %v follow before %v have proved the release", c.wave, more, nodes)
			}
			for i, p := range r.Peers {
				r.Peers[i].Done = slices.Contains(r.Turns, p.Name)
			}
		}
		if got := strings.Join(waves, " "); got != c.want {
			t.Errorf("at most %d: %s, want %s", c.wave, got, c.want)
		}
	}
}

func TestFewAnswersOfTheFormerReleaseProveLittle(t *testing.T) {
	if IsWorse(ResponseCounts{200, 10}, ResponseCounts{20, 0}) || !IsWorse(ResponseCounts{200, 60}, ResponseCounts{20, 0}) {
		t.Error("a rate of 5 % may be missed in 20 requests, and one of 30 % may not")
	}
}

func TestNeedsAnswers(t *testing.T) {
	for _, c := range []struct {
		now, before ResponseCounts
		waited      time.Duration
		want        bool
	}{
		{ResponseCounts{}, ResponseCounts{}, 0, false},
		{ResponseCounts{}, ResponseCounts{5, 0}, time.Second, true},
		{ResponseCounts{5, 0}, ResponseCounts{5, 0}, normalWait, false},
		{ResponseCounts{100, 0}, ResponseCounts{5, 0}, 0, false},
		{ResponseCounts{3, 3}, ResponseCounts{5, 0}, normalWait, true},
		{ResponseCounts{3, 3}, ResponseCounts{5, 0}, elevatedRateWait, false},
	} {
		if got := NeedsResponses(c.now, c.before, c.waited); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

func TestCanaryIsNotOnATemporaryServer(t *testing.T) {
	r := Rolling{Hold: 2, Wave: 9, Peers: []Peer{{Name: "a", Wave: 1, Temporary: true}, {Name: "b", Wave: 1}, {Name: "c", Wave: 1}}}
	if _, got, _ := Next(r); !slices.Equal(got, []string{"b"}) {
		t.Errorf("got %v first, want b", got)
	}
	r.Turns, r.Peers[1].Proven = []string{"b"}, true
	if _, got, _ := Next(r); !slices.Equal(got, []string{"c"}) {
		t.Errorf("got %v next, want only c", got)
	}
}
