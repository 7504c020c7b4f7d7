package handshake

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/netip"
)

// Answers to a forward. Queued comes before one of the others: somebody is there, and a busy worker will say.
const (
	Accepted byte = 1
	Refused  byte = 2
	Queued   byte = 3
)

// ErrLine means that a stream is to be a relay.PeerStream, and ErrRequests that it carries requests.
var (
	ErrLine     = errors.New("the stream is a line")
	ErrRequests = errors.New("the stream carries requests")
)

// ErrPreamble is returned for a stream that does not begin with a forward's preamble.
var ErrPreamble = errors.New("not a forward's preamble")

// The preamble of a forward, before any byte of the client: magic, version, the client's address (16 bytes, 4 in 6 for IPv4, :: if unknown) and port,
// in version 2 the same of the address that the client connected to, then the app's name and the listener's key, each behind its length in one byte. All
// numbers are big-endian. Version 2 is written only where that address is known. Version 3 makes
// the stream a peer stream: nothing but zeros follows in the place of the address, and then the frames of package relay.
// A name beyond maxName bytes stands behind a zero and its length in two bytes.
const (
	preambleMagic   = "MF"
	preamblePlain   = 1
	preambleLocal   = 2
	preambleLine    = 3 // no connection: the stream is a peer stream from here on
	preambleAsk     = 4 // no connection either: requests of HTTP/1.1 follow
	preambleAddress = 16 + 2
	preambleFixed   = len(preambleMagic) + 1 + preambleAddress
	maxName         = 255
	maxLongName     = 512
)

// Preamble says which connection a forward carries.
type Preamble struct {
	App    string
	Key    string
	Client netip.AddrPort
	Local  netip.AddrPort // Local is the address that the client connected to; unset where nobody asks for it.
}

// Append encodes p. A name beyond maxLongName bytes and a key beyond maxName bytes are cut; configuration allows neither.
func (p Preamble) Append(b []byte) []byte {
	b = append(b, preambleMagic...)
	if p.Local.IsValid() {
		b = appendAddress(append(b, preambleLocal), p.Client)
		b = appendAddress(b, p.Local)
	} else {
		b = appendAddress(append(b, preamblePlain), p.Client)
	}
	app, key := p.App[:min(len(p.App), maxLongName)], p.Key[:min(len(p.Key), maxName)]
	if len(app) > maxName || app == "" {
		b = binary.BigEndian.AppendUint16(append(b, 0), uint16(len(app)))
	} else {
		b = append(b, byte(len(app)))
	}
	b = append(append(b, app...), byte(len(key)))
	return append(b, key...)
}

// Line is what a peer stream begins with: as long as what every Preamble has in common.
func Line() []byte { return bare(preambleLine) }

// Requests is what a stream begins with that carries requests.
func Requests() []byte { return bare(preambleAsk) }

func bare(kind byte) []byte {
	return append([]byte(preambleMagic), append([]byte{kind}, make([]byte, preambleAddress)...)...)
}

func appendAddress(b []byte, p netip.AddrPort) []byte {
	addr := p.Addr()
	if !addr.IsValid() {
		addr = netip.IPv6Unspecified()
	}
	a := addr.As16()
	return binary.BigEndian.AppendUint16(append(b, a[:]...), p.Port())
}

// readAddress reads what appendAddress wrote; unset for an unspecified one.
func readAddress(b []byte) netip.AddrPort {
	addr := netip.AddrFrom16([16]byte(b[:16])).Unmap()
	if addr.IsUnspecified() {
		return netip.AddrPort{}
	}
	return netip.AddrPortFrom(addr, binary.BigEndian.Uint16(b[16:]))
}

// Read reads exactly the preamble, no byte more: what follows is the client's.
func Read(r io.Reader) (Preamble, error) {
	var fixed [preambleFixed]byte
	if _, err := io.ReadFull(r, fixed[:]); err != nil {
		return Preamble{}, fmt.Errorf("read a forward's preamble: %w", err)
	}
	if string(fixed[:2]) == preambleMagic && fixed[2] == preambleLine {
		return Preamble{}, ErrLine
	}
	if string(fixed[:2]) == preambleMagic && fixed[2] == preambleAsk {
		return Preamble{}, ErrRequests
	}
	if string(fixed[:2]) != preambleMagic || fixed[2] != preamblePlain && fixed[2] != preambleLocal {
		return Preamble{}, ErrPreamble
	}
	p := Preamble{Client: readAddress(fixed[3:])}
	if fixed[2] == preambleLocal {
		var local [preambleAddress]byte
		if _, err := io.ReadFull(r, local[:]); err != nil {
			return Preamble{}, fmt.Errorf("read a forward's preamble: %w", err)
		}
		p.Local = readAddress(local[:])
	}
	var err error
	if p.App, err = readText(r, 1); err == nil && p.App == "" {
		p.App, err = readText(r, 2)
	}
	if err == nil && p.App == "" {
		err = ErrPreamble
	}
	if err == nil {
		p.Key, err = readText(r, 1)
	}
	if err != nil {
		return Preamble{}, fmt.Errorf("read a forward's preamble: %w", err)
	}
	return p, nil
}

// readText reads a text behind its length, which takes one or two bytes.
func readText(r io.Reader, lengthBytes int) (string, error) {
	var length [2]byte
	if _, err := io.ReadFull(r, length[2-lengthBytes:]); err != nil {
		return "", err
	}
	n := binary.BigEndian.Uint16(length[:])
	if n > maxLongName {
		return "", ErrPreamble
	}
	text := make([]byte, n)
	_, err := io.ReadFull(r, text)
	return string(text), err
}
