package doctor

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"meshnode/node/cluster/join"
	"meshnode/node/portable/api"
)

func TestServerThatAnswersWhereItWasSeen(t *testing.T) {
	key := newKey(t)
	a, b := open(t, "a", key), open(t, "b", key)
	serve(t, b)
	seen := netip.MustParseAddrPort(b.addr)
	advertised := netip.AddrPortFrom(seen.Addr().Next(), seen.Port()).String() // it is never dialed
	got := a.checkObservedAddr(t.Context(), "b", advertised, seen.Addr())
	if len(got) != 1 || got[0].Node != "b" || got[0].Remedy != "start b with -advertise 127.0.0.79" {
		t.Errorf("got %+v, want a finding that names the address to advertise", got)
	}
	if got := a.checkObservedAddr(t.Context(), "c", advertised, seen.Addr()); got != nil {
		t.Errorf("another server answers there: got %+v", got)
	}
	if got := a.checkObservedAddr(t.Context(), "b", b.addr, seen.Addr()); got != nil {
		t.Errorf("seen at its own address: got %+v", got)
	}
}

func TestFindingsComeFirstAndOnce(t *testing.T) {
	want := []api.Check{failed("disk", "b", "1", ""), failed("tcp", "a", "4", ""), failed("tcp", "b", "3", ""),
		inconclusive("clock", "a", "2"), passed("cgroups", "a", "0")}
	all := slices.Concat(want, want)
	slices.Reverse(all)
	if got := sortChecks(all); !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestOnlyAFewJoinAddressesAreLookedAt(t *testing.T) {
	var all []join.Seed
	for i := range maxSeeds {
		all = append(all, join.Seed{Resolved: []string{fmt.Sprint("a:", i), fmt.Sprint("b:", i)}})
	}
	if got := seedAddrs(all); len(got) != maxSeeds || got["b:0"] != "b:0" {
		t.Errorf("got %v, want the first %d", got, maxSeeds)
	}
}
