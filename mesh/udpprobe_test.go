package mesh_test

import (
	"testing"
	"testing/synctest"
	"time"

	"meshnode/mesh"
	"meshnode/mesh/meshtest"
)

// A mark (a numbered UDP probe) arrives only where the network path is open, so each direction can be tested separately.
func TestMarksTellDirections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, meshtest.Options{})
		a, b := w.start(node(0), nil), w.start(node(1), nil)
		w.net.Cut(a.host, b.host)
		for _, dir := range []struct {
			from, to *peer
			addr     string
			want     bool
		}{{a, b, addrOf(1), false}, {b, a, addrOf(0), true}} {
			arrived, cancel, err := dir.to.UDPProber().Expect(7)
			if err != nil {
				t.Fatal(err)
			}
			if err := dir.from.UDPProber().Send(dir.addr, 8); err != nil { // a different number must be ignored
				t.Fatal(err)
			}
			if err := dir.from.UDPProber().Send(dir.addr, 7); err != nil {
				t.Fatal(err)
			}
			got := false
			select {
			case <-arrived:
				got = true
			case <-time.After(time.Second):
			}
			cancel()
			if got != dir.want {
				t.Errorf("a mark to %s: came %v, want %v", dir.addr, got, dir.want)
			}
		}
	})
}

func TestMarksTakeNothingElse(t *testing.T) {
	m := mesh.NewUDPProber(nil)
	for _, packet := range []string{"", "meshmark", "meshmark1234567", "meshmark123456789", "\x0012345678901234", "\xf4eshmark12345678"} {
		if m.HandlePacket([]byte(packet)) {
			t.Errorf("%q is taken for a mark", packet)
		}
	}
	if !m.HandlePacket([]byte("meshmark12345678")) {
		t.Error("a mark that nobody waits for is not taken out")
	}
}
