package sockdiag

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"
)

// Fate is what has become of a connection that was dialed.
type Fate uint8

const (
	Gone     Fate = iota // Gone: nothing is known of it any more
	Waits                // Waits: the kernel has made it, and nobody has accepted it
	Accepted             // Accepted: somebody has it, or had
)

// States of a TCP socket.
const (
	tcpListen      = 10
	tcpEstablished = 1
	tcpSynRecv     = 3
	tcpCloseWait   = 8
	tcpNewSynRecv  = 12
)

// Path is a connection by its addresses: the worker's end and ours.
type Path struct{ Worker, Ours netip.AddrPort }

// Fates asks the kernel about single connections, which costs some 5 us each, whatever the number of sockets. The kernel has answered when it has taken the question, so
// nothing is waited for, and no goroutine either, which the library for netlink starts three of for each question. One goroutine may ask.
type Fates struct {
	fd  int
	seq uint32
	buf [512]byte // more than an answer has
}

// OpenFates returns a way to ask; it needs Close.
func OpenFates() (*Fates, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return nil, fmt.Errorf("open a socket to ask the kernel about others: %w", err)
	}
	return &Fates{fd: fd}, nil
}

// ask returns the answer to a request, without its header; nil if there is none.
func (f *Fates) ask(req []byte) []byte {
	f.seq++
	size := unix.SizeofNlMsghdr + len(req)
	msg := f.buf[:0]
	msg = binary.NativeEndian.AppendUint32(msg, uint32(size))
	msg = binary.NativeEndian.AppendUint16(msg, sockDiagByFamily)
	msg = binary.NativeEndian.AppendUint16(msg, unix.NLM_F_REQUEST)
	msg = binary.NativeEndian.AppendUint32(msg, f.seq)
	msg = binary.NativeEndian.AppendUint32(msg, 0) // the kernel knows who asks
	msg = append(msg, req...)
	if _, err := unix.Write(f.fd, msg); err != nil {
		return nil
	}
	for {
		n, err := unix.Read(f.fd, f.buf[:])
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil || n < unix.SizeofNlMsghdr {
			return nil
		}
		if binary.NativeEndian.Uint32(f.buf[8:]) != f.seq {
			continue // of an earlier request
		}
		if binary.NativeEndian.Uint16(f.buf[4:]) != sockDiagByFamily {
			return nil // an error
		}
		return f.buf[unix.SizeofNlMsghdr:n]
	}
}

// describe returns the struct inet_diag_msg of the worker's end.
func (f *Fates) describe(p Path) []byte {
	req := make([]byte, 56) // struct inet_diag_req_v2
	req[0], req[1] = unix.AF_INET, unix.IPPROTO_TCP
	if p.Worker.Addr().Is6() {
		req[0] = unix.AF_INET6
	}
	binary.NativeEndian.PutUint32(req[4:], ^uint32(0))
	binary.BigEndian.PutUint16(req[8:], p.Worker.Port())
	binary.BigEndian.PutUint16(req[10:], p.Ours.Port())
	copy(req[12:28], p.Worker.Addr().AsSlice())
	copy(req[28:44], p.Ours.Addr().AsSlice())
	for i := range 8 { // any cookie
		req[48+i] = 0xff
	}
	return f.ask(req)
}

// Of tells what has become of the worker's end. A connection that nobody has accepted is a socket without an inode. So is one that its program has
// closed, but that one is in another state.
func (f *Fates) Of(p Path) Fate {
	m := f.describe(p)
	if len(m) < diagMessageSize {
		return Gone
	}
	switch m[diagStateOffset] {
	case tcpListen: // the kernel's answer where there is no such connection
		return Gone
	case tcpSynRecv, tcpNewSynRecv: // there is no room in the accept queue
		return Waits
	case tcpEstablished, tcpCloseWait:
		if binary.NativeEndian.Uint32(m[diagInodeOffset:]) == 0 {
			return Waits
		}
	}
	return Accepted
}

// HasUnreadData reports whether the worker's end has received bytes that its program has not read.
func (f *Fates) HasUnreadData(p Path) bool {
	m := f.describe(p)
	return len(m) >= diagMessageSize && m[diagStateOffset] == tcpEstablished && binary.NativeEndian.Uint32(m[diagUnreadOffset:]) > 0
}

// Close ends the asking.
func (f *Fates) Close() { unix.Close(f.fd) }
