package peerport

import (
	"testing"
	"time"
)

func TestBothEndsKnowThePeersName(t *testing.T) {
	modes(t, func(t *testing.T, key *Key) {
		a, b := open(t, key, "a/1"), open(t, key, "b %2")
		l := b.Listen(API)
		c := dial(t, a, API, b)
		s, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		named, ok := c.(interface{ PeerName() string })
		if !ok ||
			named.PeerName() != "b %2" ||
			NameOf(c) != "b %2" ||
			NameOf(s) != "a/1" {
			t.Errorf("got %q and %q, want the names of the other ends", NameOf(c), NameOf(s))
		}
	})
}

func TestPassIsValidFromAnHourAgoUntilItsTTL(t *testing.T) {
	now := time.Unix(2e9, 0)
	_, p, err := newKey(t).NewPass("ann", RoleViewer, 48*time.Hour, now)
	if err != nil {
		t.Fatal(err)
	}
	if from := p.config.Certificates[0].Leaf.NotBefore; now.Sub(from) != time.Hour || p.Expires.Sub(now) != 48*time.Hour {
		t.Errorf("got %v to %v for a pass made at %v", from, p.Expires, now)
	}
}
