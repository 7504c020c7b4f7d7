package balancer

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"meshnode/balancer/confine"
)

// newSampledRig returns a node without workers that follows some of 40 hosts.
func newSampledRig(t *testing.T, followed ...int) *rig {
	r := newRig(t)
	var hosts []Host
	for i := range 40 {
		hosts = append(hosts, Host{Name: node(i), Workers: 1})
	}
	r.p.SetHosts(NewHosts(hosts, true))
	for _, i := range followed {
		r.peer(node(i))
	}
	return r
}

func belongsTo(peer string) func(Target) bool {
	return func(to Target) bool { return to == Target{KindPeer, peer} }
}

func TestStickyClientReachesAServerThatIsNotFollowed(t *testing.T) {
	r := newSampledRig(t, 0, 1)
	info := PickInfo{Belongs: belongsTo(node(30)), Patient: true}
	first := r.must(info, node(30))
	if first.TravelTime() < MaxDistance {
		t.Errorf("the time for a way of unknown length is %v", first.TravelTime())
	}
	first.Done(DoneInfo{Now: r.n, Failed: true})
	r.refused(info, ErrBusy) // it may be restarting
	r.n = r.n.Add(probeEvery)
	r.must(info, node(30)).Done(DoneInfo{Now: r.n})

	r.b.SetLink(node(1), false)
	r.b.Unfollow(node(1))
	r.must(PickInfo{Belongs: belongsTo(node(1)), Patient: true}, node(1)).Done(DoneInfo{Now: r.n})
	r.settled()
}

func TestReportCountsBeforeTheConfiguration(t *testing.T) {
	r := newSampledRig(t, 0, 1)
	r.p.SetReport(node(1), Report{}, r.n)
	r.must(PickInfo{Belongs: belongsTo(node(1))}, node(0))
}

func TestHashChoosesTheSameServerWhicheverAreFollowed(t *testing.T) {
	a, b, chosen := newSampledRig(t, 0, 1, 2), newSampledRig(t, 20, 21, 2), make(map[string]bool)
	for i := range 1000 {
		info := PickInfo{ByAddress: true, Client: netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)})}
		first, err := a.pick(info)
		if err != nil {
			t.Fatal(err)
		}
		b.must(info, first.Target.ID)
		chosen[first.Target.ID] = true
	}
	if len(chosen) != 40 {
		t.Errorf("%d of 40 servers have clients", len(chosen))
	}
}

func TestHashFindsAWorkerWhileMostHostsHaveNone(t *testing.T) {
	r := newSampledRig(t, 0)
	for i := range 200 {
		info := PickInfo{ByAddress: true, Client: netip.AddrFrom4([4]byte{10, 0, 0, byte(i)})}
		claim, _ := r.pick(info)
		for claim.Target.ID != node(0) && len(info.Tried) <= maxGuesses {
			claim.Done(DoneInfo{Now: r.n, Refused: true})
			info.Tried = append(info.Tried, claim.Target.ID)
			claim, _ = r.pick(info)
		}
		if claim.Target.ID != node(0) || (i > 100 && len(info.Tried) > 0) {
			t.Fatalf("client %d has tried %v, and gets %q", i, info.Tried, claim.Target.ID)
		}
	}
}

func TestDialThatWasNeverSentLeavesAnEjection(t *testing.T) {
	r := newRig(t)
	r.peer("b")
	first, second := r.must(PickInfo{}, "b"), r.must(PickInfo{}, "b")
	first.Done(DoneInfo{Now: r.n, Failed: true})
	second.Done(DoneInfo{Now: r.n, Refused: true, IsUnsent: true})
	r.refused(PickInfo{}, ErrNoTarget)
}

func TestConfinementIsPlannedAlikeWhicheverAreFollowed(t *testing.T) {
	plan := func(r *rig) []confine.Server {
		servers, _ := r.p.confiner.plan(&view{peers: &r.p.peers})
		return slices.DeleteFunc(servers, func(s confine.Server) bool { return s.Name == "self" })
	}
	a, b := plan(newSampledRig(t, 0, 1)), plan(newSampledRig(t, 38, 39))
	if !slices.Equal(a, b) || len(a) != 40/3 {
		t.Errorf("the plans are %v and %v", a, b)
	}
}

func TestSearchIsWantedWhileClientsFindNoWorker(t *testing.T) {
	r := newSampledRig(t, 0)
	r.p.SetReport(node(0), Report{}, r.n)
	if r.p.NeedsSearch(r.n) || r.p.IsUnreachable(r.n) {
		t.Error("without a client there is nothing to search or report")
	}
	r.refused(PickInfo{}, ErrNoTarget)
	if len(r.b.TargetMissed()) != 1 ||
		!r.p.NeedsSearch(r.n) ||
		!r.p.IsUnreachable(r.n) ||
		r.p.NeedsSearch(r.n.Add(time.Minute)) {
		t.Error("want a search for as long as the client may wait")
	}
	r.peer(node(7))
	if r.p.NeedsSearch(r.n) || !slices.Equal(r.p.ListServing(), []string{node(7)}) {
		t.Errorf("the search goes on, or has found %v", r.p.ListServing())
	}
}

// A busy peer misses a few load records, and its link is down for a moment. Clients still get there.
func TestShortSilenceIsNotUnreachable(t *testing.T) {
	r := newRig(t)
	r.peer("far")
	r.b.MarkPeerSeen("far", r.n)
	for _, isUp := range []bool{false, true, false} {
		r.b.SetLink("far", isUp)
	}
	if r.p.IsUnreachable(r.n.Add(time.Second)) {
		t.Error("a second of silence counts as unreachable")
	}
	r.n = r.n.Add(10 * time.Second)
	r.b.MarkPeerSeen("far", r.n) // gossip brings records around a cut link
	r.p.SetReport("far", Report{Ready: 1}, r.n)
	if !r.p.IsUnreachable(r.n) {
		t.Error("a link that stays down does not count as unreachable")
	}
}
