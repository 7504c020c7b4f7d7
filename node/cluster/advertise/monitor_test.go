package advertise

import (
	"context"
	"errors"
	"net/netip"
	"testing"

	"github.com/hashicorp/go-hclog"
)

// The keeper (parent process) refuses a restart while the node is starting. Meanwhile the node must not join with its wrong address.
func TestAddressStaysUnusableAfterAFailedChange(t *testing.T) {
	f := New(Options{Current: parseIP("192.0.2.3"), Host: parseHost("eth0=192.0.2.3/24 tun0=10.0.0.3/24"), Logger: hclog.NewNullLogger(),
		IsAlone: func() bool { return true }, Change: func(context.Context, netip.Addr) error { return errors.New("refused") }})
	tunnel := Contact{Local: parseIP("10.0.0.3")}
	for try := range maxFailedChanges {
		if f.RecordContact(tunnel) {
			t.Fatalf("the address is usable after %d failed changes", try)
		}
		f.changeAddress(t.Context(), tunnel.Local)
	}
	if !f.RecordContact(tunnel) {
		t.Error("a server that cannot change its address stays out for ever")
	}
}

func TestDoubtLastsUntilTheAddressHasAContact(t *testing.T) {
	o := Options{Current: parseIP("192.0.2.3"), Host: parseHost("eth0=192.0.2.3/24 tun0=10.0.0.3/24"), IsAlone: func() bool {
		return false
	}}
	f := New(o)
	for _, ip := range []string{"10.0.0.3", "192.0.2.3"} {
		if usable := f.RecordContact(Contact{Local: parseIP(ip)}); !usable || f.IsMissing() || f.IsInDoubt() != (ip == "10.0.0.3") {
			t.Errorf("after a contact at %s: usable %v, missing %v, in doubt %v", ip, usable, f.IsMissing(), f.IsInDoubt())
		}
	}
	o.Host = o.Host[1:]
	if f = New(o); !f.IsMissing() ||
		!f.IsInDoubt() ||
		f.RecordContact(Contact{Local: parseIP("10.0.0.3")}) ||
		len(f.wake) == 0 {
		t.Error("want a missing address to be in doubt and unusable, and a contact to wake the follower")
	}
}
