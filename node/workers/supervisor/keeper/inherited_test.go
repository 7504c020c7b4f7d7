package keeper

import (
	"testing"

	"golang.org/x/sys/unix"
)

// File descriptors that the keeper inherited do not leak into the programs it starts.
func TestNothingIsPassedOn(t *testing.T) {
	for name, setCloseOnExec := range map[string]func() error{"close_range": markInheritedCloseOnExec, "one by one": markEachCloseOnExec} {
		t.Run(name, func(t *testing.T) {
			fd, err := unix.Open("/dev/null", unix.O_RDONLY, 0) // without O_CLOEXEC, as if inherited from a shell
			if err != nil {
				t.Fatal(err)
			}
			defer unix.Close(fd)
			if err := setCloseOnExec(); err != nil {
				t.Fatal(err)
			}
			if flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0); err != nil || flags&unix.FD_CLOEXEC == 0 {
				t.Errorf("flags %x, %v", flags, err)
			}
		})
	}
}
