//go:build linux && !client

package privilege

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// ErrUserChange means that the node is root, but may not become another user. It is not fs.ErrPermission, which would blame a file.
var ErrUserChange = errors.New("the node cannot change to another user, because its service lacks CAP_SETUID or CAP_SETGID")

// UserChangeRemedy says what to do about ErrUserChange.
const UserChangeRemedy = "change User=root to an empty User= in the files that systemctl cat meshnode shows there, and restart the service"

// ExplainDenial replaces the kernel's EPERM with ErrUserChange and its remedy, if this process lacks the capabilities.
func ExplainDenial(err error) error {
	if !errors.Is(err, unix.EPERM) || os.Geteuid() != 0 {
		return err
	}
	const mask = 1<<unix.CAP_SETUID | 1<<unix.CAP_SETGID
	sets, readErr := readCapSets()
	if readErr != nil || sets[0].Effective&mask == mask {
		return err
	}
	return fmt.Errorf("%w; %s", ErrUserChange, UserChangeRemedy)
}
