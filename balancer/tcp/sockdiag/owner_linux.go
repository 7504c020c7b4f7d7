package sockdiag

import (
	"encoding/binary"
	"errors"

	"golang.org/x/sys/unix"
)

const diagUIDOffset = 64 // in struct inet_diag_msg

// Owner tells who has a socket.
type Owner struct {
	UID   int
	Inode uint32 // 0 once the socket is closed; UID is then unreliable
}

// FindOwner asks the kernel who has the Worker end of a connection. It returns false if the kernel cannot say.
func FindOwner(p Path) (Owner, bool) {
	f, err := OpenFates()
	if err != nil {
		return Owner{}, errors.Is(err, unix.EMFILE) || errors.Is(err, unix.ENFILE) // a passing shortage must not misroute it
	}
	defer f.Close()
	m := f.describe(p)
	if len(m) < diagMessageSize || m[diagStateOffset] == tcpListen {
		// A caller that has reset its connection leaves no socket, though its request can still be read. Our end is then closed too.
		ours := f.describe(Path{Worker: p.Ours, Ours: p.Worker})
		return Owner{}, len(ours) >= diagMessageSize && ours[diagStateOffset] == tcpListen
	}
	return Owner{UID: int(binary.NativeEndian.Uint32(m[diagUIDOffset:])), Inode: binary.NativeEndian.Uint32(m[diagInodeOffset:])}, true
}
