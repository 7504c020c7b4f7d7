package quorum

import (
	"fmt"
	"testing"
	"time"
)

func temporary(m Member) Member {
	m.Temporary = true
	return m
}

func TestPlanTemporaryServers(t *testing.T) {
	x, y := temporary(alive("x", time.Hour)), temporary(alive("y", time.Hour))
	leader := temporary(alive("a", time.Hour))
	checkPlans(t, []planCase{
		{"it gets the log", servers("a*"), append(stable("a"), x), "add-nonvoter x"},
		{"and no vote", servers("a*", "x", "y"), append(stable("a"), x, y), ""},
		{"it is no third server", servers("a*", "b", "x"), append(stable("a", "b"), x), ""},
		{"it keeps no second vote alive", servers("a*", "b*", "x"), append(stable("a", "b"), x), "demote b"},
		{"it succeeds no dead voter", servers("a*", "b*", "c*", "x"), append(stable("a", "b"), dead("c", time.Hour), x), ""},
		{"dead for a moment", servers("a*", "x"), append(stable("a"), temporary(dead("x", 9*time.Second))), ""},
		{"dead", servers("a*", "x"), append(stable("a"), temporary(dead("x", 10*time.Second))), "remove x"},
		{"a vote from an older leader", servers("a*", "x*", "y*"), append(stable("a"), x, y), "demote x"},
		{"it leads alone", servers("a*", "x"), []Member{leader, x}, ""},
		{"it leads, and a permanent server comes", servers("a*", "b", "x"), append(stable("b"), leader, x), "add-voter b"},
		{"it hands over", servers("a*", "b*", "x"), append(stable("b"), leader, x), "transfer b"},
	})
}

func TestPlanDeadVotersWithoutSuccessor(t *testing.T) {
	five := servers("a*", "b*", "c*", "d*", "e*")
	checkPlans(t, []planCase{
		{"a reboot", five, append(stable("a", "b", "c"), dead("d", 59*time.Second), dead("e", 59*time.Second)), ""},
		{"three remain", five, append(stable("a", "b", "c"), dead("d", time.Minute), dead("e", 0)), "demote d"},
		{"two remain", servers("a*", "b*", "c*"), append(stable("a", "b"), dead("c", time.Hour)), ""},
	})
}

func TestElevenServersShrinkToThreeVoters(t *testing.T) {
	w := &world{servers: make(map[string]Server), members: make(map[string]Member), leader: "n0", now: now()}
	for i := range 11 {
		id := fmt.Sprint("n", i)
		w.servers[id], w.members[id] = Server{ID: id, Addr: id + ":1", Voter: i < 5}, alive(id, time.Hour)
	}
	for i := 10; i >= 3; i-- {
		m := w.members[fmt.Sprint("n", i)]
		m.Alive, m.Since = false, w.now
		w.members[m.ID], w.now = m, w.now.Add(10*time.Minute)
		for range 20 {
			w.step(t)
		}
	}
	for id, s := range w.servers {
		if s.Voter != w.members[id].Alive {
			t.Errorf("%s: voter %v, alive %v", id, s.Voter, w.members[id].Alive)
		}
	}
}
