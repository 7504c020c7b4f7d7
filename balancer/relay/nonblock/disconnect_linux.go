package nonblock

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// Disconnect resets a TCP connection and leaves its descriptor open. Both ends read ECONNRESET. See AF_UNSPEC in connect(2).
func Disconnect(fd int) {
	addr := unix.RawSockaddr{Family: unix.AF_UNSPEC}
	_, _, _ = unix.RawSyscall(unix.SYS_CONNECT, uintptr(fd), uintptr(unsafe.Pointer(&addr)), unsafe.Sizeof(addr))
}
