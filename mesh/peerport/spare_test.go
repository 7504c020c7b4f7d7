package peerport

import (
	"net"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sys/unix"
)

func TestStreamsAreTurnedAwayWithoutDescriptors(t *testing.T) {
	l, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	m := &Mux{tcp: l, admission: newAdmission(1, 1), log: hclog.NewNullLogger()}
	s := &m.admission.spare
	s.take()
	defer s.give()
	expectShortage := func(wantTotal, wantRecent uint64) {
		t.Helper()
		if total, recent, _ := m.Shortage(); total != wantTotal || recent != wantRecent {
			t.Errorf("got %d in all and %d recently, want %d and %d", total, recent, wantTotal, wantRecent)
		}
	}
	turnAway := func(cause error) {
		t.Helper()
		c, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		before := s.turned
		waitFor(t, func() bool { return m.turnAway(cause) && s.turned > before }) // one try waits only a moment
	}
	if m.turnAway(unix.ENOMEM) || !m.turnAway(unix.EMFILE) {
		t.Error("want only a lack of descriptors to be handled, also if nobody waits")
	}
	turnAway(unix.EMFILE)
	turnAway(unix.ENFILE)
	expectShortage(2, 2)
	s.last = s.last.Add(-time.Minute - time.Second)
	expectShortage(2, 0)
	turnAway(unix.EMFILE)
	expectShortage(3, 1)
	if s.fd < 0 || m.refused.Load() != 3 {
		t.Errorf("got spare descriptor %d and %d refusals, want one again and 3", s.fd, m.refused.Load())
	}
}
