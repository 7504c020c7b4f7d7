package address

import (
	"slices"
	"testing"
	"time"
)

func (n *network) others(except *server) []*server {
	return slices.DeleteFunc(slices.Clone(n.servers), func(s *server) bool { return s == except })
}

func TestOwnerYieldsToTheBestServerWithoutAGap(t *testing.T) {
	eachNetwork(t, 5, 1, func(n *network) {
		previous := n.owner(t, 0)
		others := n.others(previous)
		previous.handicap, others[0].handicap, others[1].handicap, others[2].handicap, others[3].old = 4, 4, 3, 2, true
		if minOwners, maxOwners := n.run(yieldDelay + 1500*time.Millisecond); minOwners != 1 || maxOwners != 2 ||
			n.owner(t, 0) != others[2] {
			t.Errorf("%d to %d owners; the last has the handicap %d", minOwners, maxOwners, n.owner(t, 0).handicap)
		}
		previous.handicap, others[2].handicap = 0, 0
		if _, maxOwners := n.run(10 * time.Second); maxOwners != 1 || n.owner(t, 0) != others[2] {
			t.Error("the address has moved again")
		}
	})
}

func TestOwnerYieldsWhilePacketsAreLost(t *testing.T) {
	eachNetwork(t, 2, 2, func(n *network) {
		previous := n.owner(t, 0)
		previous.handicap, n.loss = 1, 0.05
		if minOwners, _ := n.run(3 * yieldDelay); minOwners != 1 || n.owner(t, 0) == previous || n.owner(t, 1) == previous {
			t.Errorf("at least %d owners; want all addresses on the other server", minOwners)
		}
	})
}

func TestOwnerStaysUnlessAnotherServerIsBetterForAWhile(t *testing.T) {
	eachNetwork(t, 2, 1, func(n *network) {
		owner := n.owner(t, 0)
		for i, phase := range []struct {
			own, other penalty
			lasts      time.Duration
		}{
			{2, 0, yieldDelay - tick}, {0, 0, time.Second}, // a brief outage
			{2, 2, 10 * time.Second}, {2, 4, 10 * time.Second}, // the other server is no better
			{2, 0, renewInterval + tick}, {0, 0, time.Second}, // the other server learns first that an app is back
		} {
			owner.handicap, n.others(owner)[0].handicap = phase.own, phase.other
			if minOwners, maxOwners := n.run(phase.lasts); minOwners != 1 || maxOwners != 1 || n.owner(t, 0) != owner {
				t.Fatalf("phase %d: %d to %d owners, or another one", i, minOwners, maxOwners)
			}
		}
	})
}

func TestVacantAddressGoesToTheBestServer(t *testing.T) {
	eachNetwork(t, 4, 1, func(n *network) {
		dead := n.owner(t, 0)
		others := n.others(dead)
		dead.dead, others[0].handicap, others[1].handicap, others[2].handicap = true, 3, 2, 4
		if _, maxOwners := n.run(3500 * time.Millisecond); maxOwners != 1 || n.owner(t, 0) != others[1] {
			t.Errorf("up to %d owners; the last has the handicap %d", maxOwners, n.owner(t, 0).handicap)
		}
	})
}

func TestWorseServerSucceedsAnOwnerThatDiesWhileItYields(t *testing.T) {
	now := time.Now()
	e := election{self: mac{2}}
	e.handleMessage(message{kindYielding, mac{1}, 2}, now)
	for after, want := range []role{standby, standby, standby, candidate} {
		if e.step(stepInput{now: now.Add(time.Duration(after) * time.Second), carrier: true, eligible: true, penalty: 2}); e.role != want {
			t.Errorf("after %d s: role %d, want %d", after, e.role, want)
		}
	}
}

func TestMinorityNeverOutranksAMajorityThatServes(t *testing.T) {
	bestFirst := []Reach{{}, {IsDrained: true}, {Impaired: 1000}, {Unserved: 1}, {WithoutDatabase: 2}, {Unserved: 1000, Impaired: 1000},
		{IsMinority: true}, {IsMinority: true, Unserved: 1000}, {ServesNone: true}, {ServesNone: true, IsMinority: true, Unserved: 1000},
		{HasLostLink: true}}
	for i, worse := range bestFirst[1:] {
		if bestFirst[i].Penalty() >= worse.Penalty() {
			t.Errorf("%+v is no better than %+v", bestFirst[i], worse)
		}
	}
}

func TestOwnerThatLacksOnlyTheMajorityStays(t *testing.T) {
	eachNetwork(t, 3, 1, func(n *network) {
		owner := n.owner(t, 0)
		owner.handicap = Reach{IsMinority: true}.toPenalty()
		n.run(3 * yieldDelay)
		if n.owner(t, 0) != owner {
			t.Fatal("it has yielded, although it serves every app")
		}
		owner.handicap = Reach{IsMinority: true, Impaired: 1}.toPenalty()
		for _, other := range n.others(owner) {
			other.handicap = Reach{Unserved: 1}.toPenalty()
		}
		n.run(3 * yieldDelay)
		if n.owner(t, 0) == owner {
			t.Error("it stays, although it lacks an app")
		}
	})
}
