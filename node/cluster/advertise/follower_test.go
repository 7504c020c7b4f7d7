package advertise

import (
	"context"
	"errors"
	"net/netip"
	"testing"

	"github.com/hashicorp/go-hclog"
)

// The keeper refuses a restart while the node starts. The server must not join with its wrong address meanwhile.
func TestAddressStaysUnusableAfterAFailedChange(t *testing.T) {
	f := New(Options{Current: parseIP("192.0.2.3"), Host: parseHost("eth0=192.0.2.3/24 tun0=10.0.0.3/24"), Logger: hclog.NewNullLogger(),
		Alone: func() bool { return true }, Change: func(context.Context, netip.Addr) error { return errors.New("refused") }})
	tunnel := Contact{Local: parseIP("10.0.0.3")}
	for try := range patientTries {
		if f.Note(tunnel) {
			t.Fatalf("the address is usable after %d failed changes", try)
		}
		f.change(t.Context(), tunnel.Local)
	}
	if !f.Note(tunnel) {
		t.Error("a server that cannot change its address stays out for ever")
	}
}

func TestDoubtLastsUntilTheAddressHasAContact(t *testing.T) {
	o := Options{Current: parseIP("192.0.2.3"), Host: parseHost("eth0=192.0.2.3/24 tun0=10.0.0.3/24"), Alone: func() bool { return false }}
	f := New(o)
	for _, ip := range []string{"10.0.0.3", "192.0.2.3"} {
		if usable := f.Note(Contact{Local: parseIP(ip)}); !usable || f.IsMissing() || f.IsInDoubt() != (ip == "10.0.0.3") {
			t.Errorf("after a contact at %s: usable %v, missing %v, in doubt %v", ip, usable, f.IsMissing(), f.IsInDoubt())
		}
	}
	o.Host = o.Host[1:]
	if f = New(o); !f.IsMissing() || !f.IsInDoubt() || f.Note(Contact{Local: parseIP("10.0.0.3")}) || len(f.wake) == 0 {
		t.Error("want a missing address to be in doubt and unusable, and a contact to wake the follower")
	}
}
