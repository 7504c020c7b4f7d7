package shares

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// testTable numbers its entries in the order of their arrival, and records the evicted ones.
type testTable struct {
	Table
	limit   int
	entries []*Entry
	evicted []int
}

func (t *testTable) admit(client string, count int) (admitted int) {
	for range count {
		e, number := new(Entry), len(t.entries)
		t.entries = append(t.entries, e)
		if t.Admit(e, netip.MustParseAddr(client), t.limit, func() { t.evicted = append(t.evicted, number) }) {
			admitted++
		}
	}
	return admitted
}

func TestLargestHolderYieldsItsOldestEntries(t *testing.T) {
	table := testTable{limit: 12}
	got := []int{table.admit("10.0.0.1", 1), table.admit("10.0.0.2", 20), table.admit("10.0.0.3", 20), table.admit("10.0.0.2", 1)}
	if !slices.Equal(got, []int{1, 11, 4, 0}) || !slices.Equal(table.evicted, []int{1, 2, 3, 4}) {
		t.Errorf("admitted %v, evicted %v", got, table.evicted)
	}
	if table.Remove(table.entries[1]) || !table.Remove(table.entries[0]) {
		t.Error("want only the entry that was not evicted to be in the table")
	}
	if table.Stats() != (Stats{Held: 11, Evicted: 4, Refused: 26}) {
		t.Errorf("got %+v", table.Stats())
	}
}

func TestNetworkOfIPv6IsOneClient(t *testing.T) {
	table := testTable{limit: 4}
	for i := range 8 {
		table.admit(fmt.Sprint("2001:db8::", i+1), 1)
	}
	if len(table.evicted) != 0 || table.admit("2001:db8:0:1::1", 1) != 1 {
		t.Errorf("evicted %v, want one entry, for the other network", table.evicted)
	}
}

func TestStaleEntryYieldsToAnyone(t *testing.T) {
	for name, clients := range map[string][]string{
		"one office":     {"10.0.0.1", "10.0.0.1", "10.0.0.1"},
		"many addresses": {"10.0.0.1", "10.0.0.2", "10.0.0.3"},
	} {
		synctest.Test(t, func(t *testing.T) {
			table := testTable{Table: Table{StaleAfter: time.Second}, limit: 2}
			table.admit(clients[0], 1)
			time.Sleep(time.Second / 2)
			table.admit(clients[1], 1)
			early := table.admit(clients[2], 1)
			time.Sleep(time.Second / 2)
			late := table.admit(clients[2], 2)
			if early != 0 || late != 1 || !slices.Equal(table.evicted, []int{0}) {
				t.Errorf("%s: admitted %d and %d, evicted %v", name, early, late, table.evicted)
			}
		})
	}
}

func TestVictimMatchesAScanOfAllEntries(t *testing.T) {
	type held struct {
		entry  *Entry
		client netip.Addr
	}
	var table Table
	var all []held // oldest first
	counts := make(map[netip.Addr]int)
	random := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		if len(all) > random.IntN(60) {
			i := random.IntN(len(all))
			table.Remove(all[i].entry)
			counts[all[i].client]--
			all = slices.Delete(all, i, i+1)
		} else {
			h := held{new(Entry), netip.AddrFrom4([4]byte{10, 0, 0, byte(random.IntN(9))})}
			table.Add(h.entry, h.client, func() {})
			counts[h.client]++
			all = append(all, h)
		}
		var want *Entry
		most := 1
		for _, h := range all {
			if counts[h.client] > most {
				want, most = h.entry, counts[h.client]
			}
		}
		if table.findVictim(netip.MustParseAddr("10.0.1.1")) != want || table.Stats().Held != len(all) {
			t.Fatalf("wrong victim or size with %v", counts)
		}
	}
	for _, h := range all {
		table.Remove(h.entry)
	}
	if len(table.clients)+len(table.ranking) != 0 {
		t.Error("clients without entries are kept")
	}
}

func BenchmarkAddAndRemove(b *testing.B) {
	var table Table
	entries := make([]Entry, 10_000)
	for i := 0; b.Loop(); i++ {
		e := &entries[i%len(entries)]
		table.Remove(e)
		table.Add(e, netip.AddrFrom4([4]byte{10, byte(i >> 16), byte(i >> 8), byte(i)}), nil)
	}
}

func TestProxiesAndLocalProgramsLoseNoEntry(t *testing.T) {
	for _, client := range []string{"127.0.0.1", "::1", "10.0.0.7", "2001:db8::7"} {
		table := testTable{limit: 20}
		table.admit(client, 12)
		table.SetProxies([]netip.Prefix{netip.MustParsePrefix("10.0.0.0/24"), netip.MustParsePrefix("2001:db8::7/128")})
		table.admit("192.0.2.1", 8)
		admitted := table.admit("192.0.2.2", 1) + table.admit(client, 1)
		if admitted != 2 || !slices.Equal(table.evicted, []int{12, 13}) {
			t.Errorf("beside %s: %d admitted, and %v evicted", client, admitted, table.evicted)
		}
	}
}

func TestStaleEntryYieldsBeforeAVisitorsFreshOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := testTable{Table: Table{StaleAfter: time.Second}, limit: 206}
		for i := range 200 {
			table.admit(fmt.Sprint("10.0.0.", i), 1)
		}
		time.Sleep(time.Second)
		table.admit("192.0.2.1", 5)
		table.admit("192.0.2.2", 2)
		if len(table.evicted) != 1 || table.evicted[0] >= 200 {
			t.Errorf("evicted %v", table.evicted)
		}
	})
}
