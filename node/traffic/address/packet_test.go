package address

import (
	"net/netip"
	"testing"
)

func codecs() []codec {
	return []codec{
		{ip: netip.MustParseAddr("10.0.0.100"), self: mac{2, 1}, tag: newClusterTag("ours")},
		{ip: netip.MustParseAddr("fd00::100"), self: mac{2, 1}, tag: newClusterTag("ours"), source: netip.MustParseAddr("fe80::1")},
	}
}

func TestPacketsConcernOneAddressAndCluster(t *testing.T) {
	for _, c := range codecs() {
		otherAddress, otherCluster := c, c
		otherAddress.ip, otherCluster.tag = c.ip.Next(), newClusterTag("theirs")
		for k := range kindYielding + 1 {
			packet, want := c.encodePacket(k, 2001), message{kind: k, from: c.self}
			if k > kindReleased {
				want.penalty = 2001
			}
			if m, ok := c.decodePacket(packet, c.self); !ok || m != want {
				t.Errorf("%s, kind %d: read as %v, %v", c.ip, k, m, ok)
			}
			if _, ok := otherAddress.decodePacket(packet, c.self); ok {
				t.Errorf("%s, kind %d counts for another address", c.ip, k)
			}
			if _, ok := otherCluster.decodePacket(packet, c.self); ok != (k == kindReply) {
				t.Errorf("%s, kind %d counts for another cluster: %v", c.ip, k, ok)
			}
		}
	}
}

func FuzzDecode(f *testing.F) {
	for _, c := range codecs() {
		f.Add(c.encodePacket(kindReply, 0))
		f.Add(c.encodePacket(kindClaim, 0))
		f.Add(c.encodePacket(kindOffer, 3))
	}
	f.Fuzz(func(t *testing.T, packet []byte) {
		for _, c := range codecs() {
			if m, ok := c.decodePacket(packet, mac{}); ok && m.kind > kindYielding {
				t.Errorf("accepted kind %d", m.kind)
			}
		}
	})
}
