package keeper

import (
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

const firstNonStdioFD = 3

// markInheritedCloseOnExec keeps descriptors inherited from, say, a start script from leaking to workers, which may run as other users.
func markInheritedCloseOnExec() error {
	if err := unix.CloseRange(firstNonStdioFD, ^uint(0), unix.CLOSE_RANGE_CLOEXEC); err == nil {
		return nil
	}
	return markEachCloseOnExec()
}

// markEachCloseOnExec is the fallback for kernels before 5.11.
func markEachCloseOnExec() error {
	open, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		return err
	}
	for _, f := range open {
		if fd, err := strconv.Atoi(f.Name()); err == nil && fd >= firstNonStdioFD {
			unix.CloseOnExec(fd)
		}
	}
	return nil
}
