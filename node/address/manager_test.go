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

	"meshnode/node/api"
	"meshnode/store/spec"
)

// These tests stay clear of the kernel: no address has a socket, and none is renewed or removed.

func quietManager(o Options) *Manager {
	o.Logger = hclog.NewNullLogger()
	return New(o)
}

func TestConfigureKeepsKnownAddresses(t *testing.T) {
	m := quietManager(Options{})
	a, b := spec.FloatingAddress{IP: netip.MustParseAddr("192.0.2.1")}, spec.FloatingAddress{IP: netip.MustParseAddr("2001:db8::1")}
	m.lastBeat = time.Now()
	m.configure([]spec.FloatingAddress{a, b})
	before := slices.Clone(m.all)
	if !m.lastBeat.IsZero() {
		t.Error("a new address waits for the next inspection")
	}
	if m.configure([]spec.FloatingAddress{a, b}); before[0].rerouted {
		t.Error("an unchanged address is added again")
	}
	a.Bits, b.Bits = 24, 64
	m.configure([]spec.FloatingAddress{a, b})
	m.configure([]spec.FloatingAddress{a, b})
	if !slices.Equal(m.all, before) || !before[0].rerouted || before[1].rerouted || before[0].Bits != 24 {
		t.Errorf("got %+v and %+v, want the same entries, and only the first rerouted", m.all[0], m.all[1])
	}
	if m.configure([]spec.FloatingAddress{b}); !slices.Equal(m.all, before[1:]) {
		t.Errorf("got %v, want only the second address", m.all)
	}
}

func TestUnfitServerSaysWhy(t *testing.T) {
	for bind, want := range map[string]string{"": "CAP_NET_ADMIN", "0.0.0.0": "CAP_NET_ADMIN", "127.0.0.1": "-app-bind"} {
		m, now := quietManager(Options{AppBind: bind, Privileged: func() error { return unix.EPERM }}), time.Now()
		m.all = []*floating{{election: election{role: owner}}, {retryAt: now.Add(time.Second)}}
		m.step(now)
		m.publish()
		if got := m.Status()[0]; !strings.Contains(got.Problem, want) || got.Remedy == "" || m.Held() != 0 {
			t.Errorf("bind %q: got %+v with %d held, want a problem with %s", bind, got, m.Held(), want)
		}
		if m.all[1].problem != nil {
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
			m, begun := quietManager(Options{Alone: func() bool { return tc.alone }}), time.Now()
			m.all = []*floating{{election: election{role: owner}}}
			m.publish()
			defer time.AfterFunc(tc.moves, func() {
				m.all = nil
				m.publish()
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
		m := quietManager(Options{})
		renewed := func(r role, ago time.Duration) *floating {
			return &floating{election: election{role: r, tenure: tenure{renewed: time.Now().Add(-ago)}}}
		}
		m.all = []*floating{renewed(owner, lifetime), renewed(standby, 0), renewed(owner, lifetime-1)}
		if got := m.owned(); !slices.Equal(got, m.all[2:]) {
			t.Errorf("got %v, want %v", got, m.all[2:])
		}
	})
}

func TestOnlyNewAddressesCountAsTakeovers(t *testing.T) {
	var taken []string
	m := quietManager(Options{Taken: func(ip string) { taken = append(taken, ip) }})
	m.logRenewal(&floating{present: true}, claimant)
	m.logRenewal(&floating{}, owner)
	m.logRenewal(&floating{FloatingAddress: spec.FloatingAddress{IP: netip.MustParseAddr("192.0.2.1")}}, claimant)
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
		"owner":       {election{role: owner, answer: seen}, api.LocalAddress{Owner: true}},
		"handed over": {election{role: owner, tenure: tenure{succeeded: now}}, api.LocalAddress{}},
		"peer":        {election{answer: seen, heartbeat: seen}, api.LocalAddress{Holder: holder}},
		"stranger":    {election{answer: seen}, api.LocalAddress{Holder: holder, Foreign: true}},
		"long ago":    {election{answer: sighting{other, now.Add(-silence - fresh)}}, api.LocalAddress{}},
		"contested":   {election{role: owner, answer: seen, tenure: tenure{contested: now.Add(-silence)}}, api.LocalAddress{Owner: true}},
		"still contested": {election{role: owner, answer: seen, tenure: tenure{contested: now.Add(-silence - 1)}},
			api.LocalAddress{Owner: true, Holder: holder, Foreign: true}},
	} {
		got := (&floating{election: tc.election, link: link{carrier: true}}).report(now)
		if got.Owner != tc.want.Owner || got.Holder != tc.want.Holder || got.Foreign != tc.want.Foreign || got.Problem != "" {
			t.Errorf("%s: got %+v, want %+v", name, got, tc.want)
		}
	}
	if got := (&floating{link: link{name: "eth0"}, unrouted: true}).report(now); got.Problem != "eth0 has no carrier" || !got.Unrouted {
		t.Errorf("got %+v, want no carrier and no route", got)
	}
}

func TestLocateRefusesUnusableAddresses(t *testing.T) {
	all := []assigned{{prefix: netip.MustParsePrefix("192.0.2.5/24"), index: 1}, {prefix: netip.MustParsePrefix("192.0.0.5/16"), index: 2}}
	for ip, want := range map[string]string{"192.0.2.5": "another program", "198.51.100.1": "no interface",
		"192.0.2.255": "broadcast address of 192.0.2.0/24"} {
		f := floating{FloatingAddress: spec.FloatingAddress{IP: netip.MustParseAddr(ip)}, present: true}
		_, err := f.locate(nil, all)
		if o, ok := errors.AsType[obstacle](err); !ok || !strings.Contains(o.what, want) || f.present {
			t.Errorf("%s: got %v, present %v; want %q", ip, err, f.present, want)
		}
	}
}
