package address

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// server is a simulated server that competes for floating addresses. Its slices are indexed by address; expires holds the time at which the
// kernel removes each address.
type server struct {
	mac                     mac
	elections               []*election
	expires                 []time.Time
	inbox                   [][]message
	nextTick, lastBeat      time.Time
	dead, detached, leaving bool
	isolatedUntil           time.Time
	handicap                penalty
	old                     bool // runs an old version that ignores handicaps
}

// network runs servers in simulated time, with uneven ticks and lost packets.
type network struct {
	random  *rand.Rand
	now     time.Time
	loss    float64
	servers []*server
	clients []mac // the clients' ARP cache, by address
}

func eachNetwork(t *testing.T, servers, addresses int, test func(*network)) {
	t.Helper()
	for seed := range uint64(30) {
		n := &network{random: rand.New(rand.NewPCG(seed, 0)), now: time.Unix(1e9, 0), clients: make([]mac, addresses)}
		for i := range servers {
			s := &server{mac: mac{2, byte(n.random.Uint32()), byte(i)}, expires: make([]time.Time, addresses),
				inbox: make([][]message, addresses), nextTick: n.now.Add(time.Duration(n.random.Int64N(int64(2 * tick))))}
			for range addresses {
				s.elections = append(s.elections, &election{self: s.mac})
			}
			n.servers = append(n.servers, s)
		}
		if _, maxOwners := n.run(2 * time.Second); maxOwners != 1 {
			t.Fatalf("seed %d: %d owners at the start", seed, maxOwners)
		}
		if test(n); t.Failed() {
			t.Fatalf("with seed %d", seed)
		}
	}
}

func (n *network) owners(address int) []*server {
	return slices.DeleteFunc(slices.Clone(n.servers), func(s *server) bool { return !n.now.Before(s.expires[address]) })
}

// run returns the smallest and largest number of owners that an address had.
func (n *network) run(d time.Duration) (minOwners, maxOwners int) {
	minOwners = len(n.servers)
	for end := n.now.Add(d); n.now.Before(end); n.now = n.now.Add(10 * time.Millisecond) {
		for _, s := range n.servers {
			if !s.dead && !n.now.Before(s.nextTick) {
				n.step(s)
			}
		}
		for i := range n.clients {
			count := len(n.owners(i))
			minOwners, maxOwners = min(minOwners, count), max(maxOwners, count)
		}
	}
	return minOwners, maxOwners
}

func (n *network) step(s *server) {
	s.nextTick = n.now.Add(tick + time.Duration(n.random.IntN(2))*10*time.Millisecond)
	beat := n.now.Sub(s.lastBeat) >= renewInterval
	if beat {
		s.lastBeat = n.now
	}
	for i, e := range s.elections {
		for _, m := range s.inbox[i] {
			e.handleMessage(m, n.now)
		}
		s.inbox[i] = nil
	}
	for i, preferred := range spreadAddresses(s.elections, s.handicap, n.now) {
		a := s.elections[i].step(stepInput{now: n.now, renewDue: beat, present: n.now.Before(s.expires[i]), carrier: true,
			eligible: true, isolated: n.now.Before(s.isolatedUntil), leaving: s.leaving, preferred: preferred,
			warmedUp: true, penalty: s.handicap})
		if a.renew {
			s.expires[i] = n.now.Add(addrLifetime + time.Duration(n.random.Int64N(int64(time.Second/2))))
		}
		if a.removeReason != "" {
			s.expires[i] = time.Time{}
		}
		for _, k := range a.send {
			n.send(s, i, k)
		}
	}
}

func (n *network) send(from *server, address int, k messageKind) {
	if k == kindReply && !from.detached {
		n.clients[address] = from.mac
	}
	for _, to := range n.servers {
		if to == from ||
			from.detached ||
			to.detached ||
			n.random.Float64() < n.loss {
			continue
		}
		switch {
		case to.dead:
		case k < kindDegraded:
			to.inbox[address] = append(to.inbox[address], message{kind: k, from: from.mac})
		case !to.old:
			to.inbox[address] = append(to.inbox[address], message{k, from.mac, from.handicap})
		}
		if k != kindReply && n.now.Before(to.expires[address]) {
			from.inbox[address] = append(from.inbox[address], message{kind: kindReply, from: to.mac})
		}
	}
}

// owner returns the only owner of an address, to which the clients send.
func (n *network) owner(t *testing.T, address int) *server {
	t.Helper()
	all := n.owners(address)
	if len(all) != 1 || n.clients[address] != all[0].mac {
		t.Fatalf("address %d has %d owners, and clients send to %s", address, len(all), n.clients[address])
	}
	return all[0]
}

func TestAddressesAreSpread(t *testing.T) {
	eachNetwork(t, 3, 6, func(n *network) {
		count := make(map[mac]int)
		for i := range n.clients {
			if owner := n.owner(t, i).mac; count[owner] == 2 {
				t.Errorf("%s has more than two of six addresses", owner)
			} else {
				count[owner]++
			}
		}
	})
}

func TestOwnersDieOneByOneWhilePacketsAreLost(t *testing.T) {
	eachNetwork(t, 5, 2, func(n *network) {
		n.loss = 0.05
		for range 4 {
			n.owner(t, 0).dead = true
			if _, maxOwners := n.run(3500 * time.Millisecond); maxOwners > 1 || n.owner(t, 0).dead || n.owner(t, 1).dead {
				t.Errorf("up to %d owners; want one that lives", maxOwners)
			}
		}
	})
}

func TestPausedOwnerDoesNotTakeTheAddressBack(t *testing.T) {
	eachNetwork(t, 2, 1, func(n *network) {
		paused := n.owner(t, 0)
		paused.dead = true
		n.run(4 * time.Second)
		paused.dead = false
		if minOwners, maxOwners := n.run(4 * time.Second); minOwners != 1 || maxOwners != 1 || n.owner(t, 0) == paused {
			t.Errorf("%d to %d owners", minOwners, maxOwners)
		}
	})
}

func TestPlannedMoveLeavesNoGap(t *testing.T) {
	eachNetwork(t, 4, 1, func(n *network) {
		previous := n.owner(t, 0)
		previous.leaving = true
		if minOwners, maxOwners := n.run(leaveTimeout); minOwners != 1 || maxOwners != 2 || n.owner(t, 0) == previous {
			t.Errorf("%d to %d owners", minOwners, maxOwners)
		}
	})
}

func TestShortCutMovesNothing(t *testing.T) {
	eachNetwork(t, 3, 1, func(n *network) {
		n.owner(t, 0).detached = true
		if minOwners, maxOwners := n.run(addrLifetime); minOwners != 1 || maxOwners != 1 {
			t.Errorf("%d to %d owners", minOwners, maxOwners)
		}
	})
}

func TestOneOwnerRemainsAfterASplit(t *testing.T) {
	for _, noticed := range []bool{false, true} {
		eachNetwork(t, 3, 1, func(n *network) {
			cutOff := n.owner(t, 0)
			if cutOff.detached = true; noticed {
				cutOff.isolatedUntil = n.now.Add(11 * time.Second)
			}
			n.run(10 * time.Second)
			cutOff.detached = false
			if minOwners, _ := n.run(time.Second); minOwners == 0 || (n.owner(t, 0) == cutOff && noticed) {
				t.Errorf("noticed %v: no owner, or the isolated one", noticed)
			}
		})
	}
}

func TestOnlyTheLowerOfTwoClaimantsGoesOn(t *testing.T) {
	for rival, want := range map[mac]role{{1}: candidate, {3}: claimant} {
		e := election{self: mac{2}, role: claimant}
		if e.handleMessage(message{kind: kindClaim, from: rival}, time.Now()); e.role != want {
			t.Errorf("against %s: role %d, want %d", rival, e.role, want)
		}
	}
}

func TestChatterOfASwitchIsIsolation(t *testing.T) {
	for perSecond, want := range map[uint64]bool{0: true, 1: true, 8: false} {
		var r rxMonitor
		now := time.Now()
		for i := range uint64(20) {
			now = now.Add(renewInterval)
			r.addSample(1000+i*perSecond/4, now)
		}
		if got := now.Before(r.isolatedUntil); got != want {
			t.Errorf("%d packets a second: isolated %v", perSecond, got)
		}
	}
}

func TestBiddersAreLimited(t *testing.T) {
	var e election
	for i := range maxBidders + 1 {
		if kept := e.handleMessage(message{kind: kindBid, from: mac{byte(i), byte(i >> 8)}}, time.Now()); kept != (i < maxBidders) {
			t.Fatalf("bidder %d: kept %v", i, kept)
		}
	}
}
