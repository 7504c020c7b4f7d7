package mesh

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
)

// udpProbePrefix starts every probe. Its first byte is neither a message type nor an encryption version of memberlist.
const udpProbePrefix = "meshmark"

const maxPendingProbes = maxMembers

var errTooManyProbes = errors.New("too many pending UDP probes")

// UDPProber tests one-way UDP reachability between servers. A probe ("mark" in error messages) is an unacknowledged datagram with an ID
// that both sides know. It uses the gossip sockets, so it gets through wherever gossip does.
type UDPProber struct {
	conn net.PacketConn

	mu       sync.Mutex
	expected map[uint64]chan struct{}
}

// NewUDPProber returns a prober for conn. The caller still owns conn and must pass each packet it reads to HandlePacket first.
func NewUDPProber(conn net.PacketConn) *UDPProber {
	return &UDPProber{conn: conn, expected: make(map[uint64]chan struct{})}
}

// UDPProber returns the prober for the mesh's gossip socket.
func (m *Mesh) UDPProber() *UDPProber { return m.transport.marks }

// Send sends one probe to addr ("ip:port"). A nil error does not mean that it arrived.
func (p *UDPProber) Send(addr string, id uint64) error {
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return fmt.Errorf("mark for %s: %w", addr, err)
	}
	_, err = p.conn.WriteTo(binary.LittleEndian.AppendUint64([]byte(udpProbePrefix), id), net.UDPAddrFromAddrPort(to))
	return err
}

// Expect returns a channel that is closed when the probe with this ID arrives. The caller must call cancel when done.
func (p *UDPProber) Expect(id uint64) (arrived <-chan struct{}, cancel func(), err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.expected) >= maxPendingProbes {
		return nil, nil, errTooManyProbes
	}
	c := make(chan struct{})
	p.expected[id] = c
	return c, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.expected, id)
	}, nil
}

// HandlePacket reports whether packet is a probe, and if so wakes its waiter.
func (p *UDPProber) HandlePacket(packet []byte) bool {
	if len(packet) != len(udpProbePrefix)+8 || string(packet[:len(udpProbePrefix)]) != udpProbePrefix {
		return false
	}
	id := binary.LittleEndian.Uint64(packet[len(udpProbePrefix):])
	p.mu.Lock()
	defer p.mu.Unlock()
	if c, ok := p.expected[id]; ok {
		close(c)
		delete(p.expected, id)
	}
	return true
}
