//go:build linux && !client

package privilege

import (
	"fmt"
	"runtime"

	"golang.org/x/sys/unix"
)

const networkMask = 1<<unix.CAP_NET_ADMIN | 1<<unix.CAP_NET_RAW

// ebpfMask applies to the second element of capSets. An operator may grant these to a node that is not root.
const ebpfMask = 1<<(unix.CAP_BPF-32) | 1<<(unix.CAP_PERFMON-32)

// capSets holds the capability sets of a thread. The first element covers capabilities 0 to 31.
type capSets [2]unix.CapUserData

func readCapSets() (s capSets, err error) {
	if err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &s[0]); err != nil {
		return s, fmt.Errorf("read the capabilities: %w", err)
	}
	return s, nil
}

func (s capSets) applyToThread() error {
	return unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &s[0])
}

// CheckNetwork returns EPERM unless this process has both CAP_NET_ADMIN and CAP_NET_RAW.
func CheckNetwork() error {
	s, err := readCapSets()
	if err == nil && s[0].Effective&networkMask != networkMask {
		return fmt.Errorf("no CAP_NET_ADMIN or CAP_NET_RAW: %w", unix.EPERM)
	}
	return err
}

// Withhold calls start. Programs started on the calling goroutine inherit no network or eBPF capabilities, unless they run as root.
// It explains a failed change of user.
func Withhold(start func() error) error {
	runtime.LockOSThread() // capabilities belong to a thread
	defer runtime.UnlockOSThread()
	before, err := readCapSets()
	if err != nil {
		return err
	}
	if before[0].Inheritable&networkMask == 0 && before[1].Inheritable&ebpfMask == 0 {
		return ExplainDenial(start())
	}
	var ambient []uintptr
	for _, c := range []uintptr{unix.CAP_NET_ADMIN, unix.CAP_NET_RAW, unix.CAP_BPF, unix.CAP_PERFMON} {
		if set, _ := unix.PrctlRetInt(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_IS_SET, c, 0, 0); set == 1 {
			ambient = append(ambient, c)
		}
	}
	reduced := before
	reduced[0].Inheritable &^= networkMask // also lowers the ambient set; see capabilities(7)
	reduced[1].Inheritable &^= ebpfMask
	if err := reduced.applyToThread(); err != nil {
		return fmt.Errorf("withhold the network capabilities: %w", err)
	}
	// Restore the capabilities, because the keeper (the node's parent process) starts the next node from this thread. Errors are ignored:
	// the program has already started, and the next node would report missing capabilities.
	defer func() {
		_ = before.applyToThread()
		for _, c := range ambient {
			_ = unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_RAISE, c, 0, 0)
		}
	}()
	return ExplainDenial(start())
}
