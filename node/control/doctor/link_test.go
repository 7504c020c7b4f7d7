package doctor

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"meshnode/node/api"
	"meshnode/node/cluster/join"
)

func TestServerThatAnswersWhereItWasSeen(t *testing.T) {
	key := newKey(t)
	a, b := open(t, "a", key), open(t, "b", key)
	serve(t, b)
	seen := netip.MustParseAddrPort(b.addr)
	advertised := netip.AddrPortFrom(seen.Addr().Next(), seen.Port()).String() // it is never dialed
	got := a.checkSighting(t.Context(), "b", advertised, seen.Addr())
	if len(got) != 1 || got[0].Node != "b" || got[0].Remedy != "start b with -advertise 127.0.0.79" {
		t.Errorf("got %+v, want a finding that names the address to advertise", got)
	}
	if got := a.checkSighting(t.Context(), "c", advertised, seen.Addr()); got != nil {
		t.Errorf("another server answers there: got %+v", got)
	}
	if got := a.checkSighting(t.Context(), "b", b.addr, seen.Addr()); got != nil {
		t.Errorf("seen at its own address: got %+v", got)
	}
}

func TestFindingsComeFirstAndOnce(t *testing.T) {
	want := []api.Check{finding("disk", "b", "1", ""), finding("tcp", "a", "4", ""), finding("tcp", "b", "3", ""),
		unknown("clock", "a", "2"), well("cgroups", "a", "0")}
	all := slices.Concat(want, want)
	slices.Reverse(all)
	if got := sorted(all); !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestOnlyAFewJoinAddressesAreLookedAt(t *testing.T) {
	var all []join.Seed
	for i := range seeds {
		all = append(all, join.Seed{Forms: []string{fmt.Sprint("a:", i), fmt.Sprint("b:", i)}})
	}
	if got := seedsOf(all); len(got) != seeds || got["b:0"] != "b:0" {
		t.Errorf("got %v, want the first %d", got, seeds)
	}
}
