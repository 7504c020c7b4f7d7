package address

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sys/unix"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// These tests stay clear of the kernel: no address has a socket, and none is renewed or removed.

func newTestManager(o Options) *Manager {
	o.Logger = hclog.NewNullLogger()
	return New(o)
}

func TestConfigureKeepsKnownAddresses(t *testing.T) {
	m := newTestManager(Options{})
	a, b := spec.FloatingAddress{IP: netip.MustParseAddr("192.0.2.1")}, spec.FloatingAddress{IP: netip.MustParseAddr("2001:db8::1")}
	m.lastRenewal = time.Now()
	m.setAddresses([]spec.FloatingAddress{a, b})
	before := slices.Clone(m.addrs)
	if !m.lastRenewal.IsZero() {
		t.Error("a new address waits for the next inspection")
	}
	if m.setAddresses([]spec.FloatingAddress{a, b}); before[0].prefixChanged {
		t.Error("an unchanged address is added again")
	}
	a.Bits, b.Bits = 24, 64
	m.setAddresses([]spec.FloatingAddress{a, b})
	m.setAddresses([]spec.FloatingAddress{a, b})
	if !slices.Equal(m.addrs, before) ||
		!before[0].prefixChanged ||
		before[1].prefixChanged ||
		before[0].Bits != 24 {
		t.Errorf("got %+v and %+v, want the same entries, and only the first rerouted", m.addrs[0], m.addrs[1])
	}
	if m.setAddresses([]spec.FloatingAddress{b}); !slices.Equal(m.addrs, before[1:]) {
		t.Errorf("got %v, want only the second address", m.addrs)
	}
}

func TestUnfitServerSaysWhy(t *testing.T) {
	for bind, want := range map[string]string{"": "CAP_NET_ADMIN", "0.0.0.0": "CAP_NET_ADMIN", "127.0.0.1": "-app-bind"} {
		m, now := newTestManager(Options{AppBind: bind, CheckPrivileges: func() error { return unix.EPERM }}), time.Now()
		m.addrs = []*floatingIP{{election: election{role: owner}}, {retryAt: now.Add(time.Second)}}
		m.step(now)
		m.publishSnapshot()
		if got := m.Status()[0]; !strings.Contains(got.Problem, want) || got.Remedy == "" || m.Held() != 0 {
			t.Errorf("bind %q: got %+v with %d held, want a problem with %s", bind, got, m.Held(), want)
		}
		if m.addrs[1].problem != nil {
			t.Error("a refused address is inspected before its pause is over")
		}
	}
}

func TestLeaveWaitsForAddressesToMove(t *testing.T) {
	for name, tc := range map[string]struct {
		alone       bool
		moves, want time.Duration
	}{"moves": {false, time.Second, time.Second}, "stays": {false, time.Minute, 2 * time.Second}, "alone": {true, time.Minute, 0}} {
		synctest.Test(t, func(t *testing.T) {
			m, begun := newTestManager(Options{IsAlone: func() bool { return tc.alone }}), time.Now()
			m.addrs = []*floatingIP{{election: election{role: owner}}}
			m.publishSnapshot()
			defer time.AfterFunc(tc.moves, func() {
				m.addrs = nil
				m.publishSnapshot()
			}).Stop()
			m.Leave()
			m.Leave()
			if got := time.Since(begun); got != tc.want {
				t.Errorf("%s: waited %v, want %v", name, got, tc.want)
			}
		})
	}
}

func TestOnlyUnexpiredAddressesPassToTheSuccessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestManager(Options{})
		renewed := func(r role, ago time.Duration) *floatingIP {
			return &floatingIP{election: election{role: r, ownership: ownership{renewedAt: time.Now().Add(-ago)}}}
		}
		m.addrs = []*floatingIP{renewed(owner, addrLifetime), renewed(standby, 0), renewed(owner, addrLifetime-1)}
		if got := m.ownedAddresses(); !slices.Equal(got, m.addrs[2:]) {
			t.Errorf("got %v, want %v", got, m.addrs[2:])
		}
	})
}

func TestOnlyNewAddressesCountAsTakeovers(t *testing.T) {
	var taken []string
	m := newTestManager(Options{OnTakeover: func(ip string) { taken = append(taken, ip) }})
	m.logRenewal(&floatingIP{present: true}, claimant)
	m.logRenewal(&floatingIP{}, owner)
	m.logRenewal(&floatingIP{FloatingAddress: spec.FloatingAddress{IP: netip.MustParseAddr("192.0.2.1")}}, claimant)
	if m.Takeovers() != 1 || !slices.Equal(taken, []string{"192.0.2.1"}) {
		t.Errorf("got %d takeovers of %v, want one of 192.0.2.1", m.Takeovers(), taken)
	}
}

func TestReportNamesTheHolder(t *testing.T) {
	now, other := time.Now(), mac{2}
	seen, holder := sighting{other, now}, other.String()
	for name, tc := range map[string]struct {
		election election
		want     api.LocalAddress
	}{
		"owner":       {election{role: owner, reply: seen}, api.LocalAddress{Owner: true}},
		"handed over": {election{role: owner, ownership: ownership{replacedAt: now}}, api.LocalAddress{}},
		"peer":        {election{reply: seen, heartbeat: seen}, api.LocalAddress{Holder: holder}},
		"stranger":    {election{reply: seen}, api.LocalAddress{Holder: holder, Foreign: true}},
		"long ago":    {election{reply: sighting{other, now.Add(-heartbeatTimeout - messageTTL)}}, api.LocalAddress{}},
		"contested": {election{role: owner, reply: seen, ownership: ownership{conflictSince: now.Add(-heartbeatTimeout)}},
			api.LocalAddress{Owner: true}},
		"still contested": {election{role: owner, reply: seen, ownership: ownership{conflictSince: now.Add(-heartbeatTimeout - 1)}},
			api.LocalAddress{Owner: true, Holder: holder, Foreign: true}},
	} {
		got := (&floatingIP{election: tc.election, link: link{carrier: true}}).localStatus(now)
		if got.Owner != tc.want.Owner ||
			got.Holder != tc.want.Holder ||
			got.Foreign != tc.want.Foreign ||
			got.Problem != "" {
			t.Errorf("%s: got %+v, want %+v", name, got, tc.want)
		}
	}
	if got := (&floatingIP{link: link{name: "eth0"}, unrouted: true}).localStatus(now); got.Problem != "eth0 has no carrier" ||
		!got.Unrouted {
		t.Errorf("got %+v, want no carrier and no route", got)
	}
}

func TestLocateRefusesUnusableAddresses(t *testing.T) {
	all := []InterfaceAddress{{Prefix: netip.MustParsePrefix("192.0.2.5/24"), Index: 1},
		{Prefix: netip.MustParsePrefix("192.0.0.5/16"), Index: 2}}
	for ip, want := range map[string]string{"192.0.2.5": "another program", "198.51.100.1": "no interface",
		"192.0.2.255": "broadcast address of 192.0.2.0/24"} {
		f := floatingIP{FloatingAddress: spec.FloatingAddress{IP: netip.MustParseAddr(ip)}, present: true}
		_, err := f.findLink(nil, all)
		if o, ok := errors.AsType[fixableError](err); !ok || !strings.Contains(o.problem, want) || f.present {
			t.Errorf("%s: got %v, present %v; want %q", ip, err, f.present, want)
		}
	}
}
