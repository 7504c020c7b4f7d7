package mesh_test

import (
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"meshnode/mesh"
	"meshnode/mesh/meshtest"
)

// alteringConn precedes each packet with a copy whose encryption version is set to 0.
type alteringConn struct{ net.PacketConn }

func (c alteringConn) WriteTo(b []byte, to net.Addr) (int, error) {
	altered := slices.Clone(b)
	altered[0] = 0
	if _, err := c.PacketConn.WriteTo(altered, to); err != nil {
		return 0, err
	}
	return c.PacketConn.WriteTo(b, to)
}

// An attacker that sees a packet on the network can send such a copy without the key.
func TestPacketWithAnAlteredVersionIsDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, meshtest.Options{})
		peers := w.cluster(2)
		p := w.start(node(2), func(o *mesh.Options) { o.Packets = alteringConn{o.Packets} })
		w.join(p, peers[0])
		time.Sleep(10 * time.Second)
		for _, p := range append(peers, p) {
			if alive := p.count(mesh.Alive); alive != 3 {
				t.Errorf("%s sees %d members alive", p.name, alive)
			}
		}
	})
}
