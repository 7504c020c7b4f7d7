package api

import (
	"net"
	"syscall"
)

// SocketCaller returns the credentials that the client of a Unix socket had when it connected. UID is -1 if they are unknown.
func SocketCaller(c net.Conn) Caller {
	caller := Caller{UID: -1}
	unixConn, ok := c.(*net.UnixConn)
	if !ok {
		return caller
	}
	caller.Via = ViaSocket
	raw, err := unixConn.SyscallConn()
	if err != nil {
		return caller
	}
	var cred *syscall.Ucred
	var credErr error
	err = raw.Control(func(fd uintptr) {
		cred, credErr = syscall.GetsockoptUcred(int(fd), syscall.SOL_SOCKET, syscall.SO_PEERCRED)
	})
	if err != nil || credErr != nil {
		return caller // unidentified, but admitted by the socket's file mode
	}
	caller.UID, caller.PID = int(cred.Uid), int(cred.Pid)
	return caller
}
