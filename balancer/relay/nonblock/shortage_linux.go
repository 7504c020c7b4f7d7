package nonblock

import (
	"errors"
	"slices"

	"golang.org/x/sys/unix"
)

// IsLocalShortage reports whether a dial has failed for lack of this server's descriptors, memory or ports. That is not the peer's failure.
func IsLocalShortage(err error) bool {
	shortages := []error{unix.EMFILE, unix.ENFILE, unix.ENOBUFS, unix.ENOMEM, unix.EADDRNOTAVAIL}
	return slices.ContainsFunc(shortages, func(shortage error) bool { return errors.Is(err, shortage) })
}
