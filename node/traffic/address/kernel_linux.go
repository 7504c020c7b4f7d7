package address

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/jsimonetti/rtnetlink/v2"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// kernel reads and changes this server's addresses through rtnetlink(7).
type kernel struct{ conn *netlink.Conn }

type link struct {
	index     int
	name      string
	mac       mac // zero if the interface does not use ARP over Ethernet
	carrier   bool
	rxPackets uint64
}

// IsFloating reports whether this server currently holds ip as a floating address. It needs no configuration or privileges.
func IsFloating(ip netip.Addr) bool {
	all, _ := ListInterfaceAddresses()
	return slices.ContainsFunc(all, func(a InterfaceAddress) bool { return a.IsFloating && a.Prefix.Addr() == ip })
}

func (k *kernel) ensureOpen() (err error) {
	if k.conn == nil {
		if k.conn, err = netlink.Dial(unix.NETLINK_ROUTE, nil); err != nil {
			return fmt.Errorf("open a netlink socket: %w", err)
		}
	}
	return nil
}

func (k *kernel) close() {
	if k.conn != nil {
		k.conn.Close()
		k.conn = nil
	}
}

func (k *kernel) roundTrip(m netlink.Message) ([]netlink.Message, error) {
	if err := k.ensureOpen(); err != nil {
		return nil, err
	}
	replies, err := k.conn.Execute(m)
	if err != nil && !errors.Is(err, unix.EEXIST) {
		k.close() // parts of the reply may be unread
	}
	return replies, err
}

func newRequest(t netlink.HeaderType, flags netlink.HeaderFlags, data ...[]byte) netlink.Message {
	return netlink.Message{Header: netlink.Header{Type: t, Flags: netlink.Request | flags}, Data: slices.Concat(data...)}
}

// encodeAttr is for the attributes that the library cannot write. They are padded to a multiple of 4 bytes.
func encodeAttr(t uint16, data []byte) []byte {
	b := binary.NativeEndian.AppendUint16(nil, uint16(unix.SizeofRtAttr+len(data)))
	return slices.Concat(binary.NativeEndian.AppendUint16(b, t), data, make([]byte, -len(data)&3))
}

func encodeUint32(n int) []byte { return binary.NativeEndian.AppendUint32(nil, uint32(n)) }

func newAttrDecoder(m netlink.Message, headerSize int) (*netlink.AttributeDecoder, error) {
	if len(m.Data) < headerSize {
		return nil, errors.New("the kernel's reply is too short")
	}
	return netlink.NewAttributeDecoder(m.Data[headerSize:])
}

// lookupLink reads a struct ifinfomsg (2: type, 4: index, 8: flags) itself, because the library fails when a kernel adds a counter.
func (k *kernel) lookupLink(index int, name string) (link, error) {
	query := make([]byte, unix.SizeofIfInfomsg)
	if name == "" {
		copy(query[4:], encodeUint32(index))
	} else {
		query = slices.Concat(query, encodeAttr(unix.IFLA_IFNAME, []byte(name+"\x00")))
	}
	replies, err := k.roundTrip(newRequest(unix.RTM_GETLINK, 0, query))
	if err != nil {
		return link{}, fmt.Errorf("look up the interface: %w", err)
	}
	if len(replies) == 0 {
		return link{}, unix.ENODEV
	}
	d, err := newAttrDecoder(replies[0], unix.SizeofIfInfomsg)
	if err != nil {
		return link{}, fmt.Errorf("look up the interface: %w", err)
	}
	header := replies[0].Data
	flags := binary.NativeEndian.Uint32(header[8:])
	usesARP := binary.NativeEndian.Uint16(header[2:]) == unix.ARPHRD_ETHER && flags&unix.IFF_NOARP == 0
	l := link{index: int(binary.NativeEndian.Uint32(header[4:])), carrier: flags&unix.IFF_LOWER_UP != 0}
	for d.Next() {
		switch {
		case d.Type() == unix.IFLA_IFNAME:
			l.name = d.String()
		case d.Type() == unix.IFLA_ADDRESS && usesARP:
			copy(l.mac[:], d.Bytes())
		case d.Type() == unix.IFLA_STATS64:
			l.rxPackets = binary.NativeEndian.Uint64(d.Bytes()) // rx_packets is the first field
		}
	}
	return l, nil
}

func encodeHostAddress(ip netip.Addr, index int, flags uint32) []byte {
	m := rtnetlink.AddressMessage{Family: ipFamily(ip), PrefixLength: uint8(ip.BitLen()), Index: uint32(index),
		Attributes: &rtnetlink.AddressAttributes{Local: ip.AsSlice(), Address: ip.AsSlice(), Flags: flags}}
	data, _ := m.MarshalBinary() // it fails only for an invalid address, and the kernel refuses an empty request
	return data
}

// renewAddresses adds the addresses or extends their lifetime in a single write. It returns one result per address.
func (k *kernel) renewAddresses(all []*floatingIP, ttl time.Duration) []error {
	if len(all) == 0 {
		return nil
	}
	var requests []netlink.Message
	for _, f := range all {
		flags := uint32(unix.IFA_F_NOPREFIXROUTE)
		if f.IP.Is6() {
			flags |= unix.IFA_F_NODAD // the election has already checked for duplicates
		}
		preferred, valid, timestamps := encodeUint32(0), encodeUint32(int(ttl/time.Second)), make([]byte, 8)
		requests = append(requests, newRequest(unix.RTM_NEWADDR, netlink.Create|netlink.Replace|netlink.Acknowledge,
			encodeHostAddress(f.IP, f.link.index, flags), encodeAttr(unix.IFA_CACHEINFO, slices.Concat(preferred, valid, timestamps))))
	}
	err := k.ensureOpen()
	if err == nil {
		_, err = k.conn.SendMessages(requests)
	}
	results := make([]error, len(all))
	for i := range results {
		if results[i] = err; err == nil {
			_, results[i] = k.conn.Receive()
		}
		if errors.Is(results[i], unix.ENOBUFS) { // acknowledgements were dropped: do not wait for them
			err = results[i]
			k.close()
		}
	}
	return results
}

func (k *kernel) removeAddress(ip netip.Addr, index int) error {
	_, err := k.roundTrip(newRequest(unix.RTM_DELADDR, netlink.Acknowledge, encodeHostAddress(ip, index, 0)))
	if errors.Is(err, unix.EADDRNOTAVAIL) || errors.Is(err, unix.ENODEV) {
		return nil
	}
	return err
}
