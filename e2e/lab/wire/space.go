package wire

import (
	"os"
	"path/filepath"
	"runtime"

	"golang.org/x/sys/unix"
)

// Inside runs f on a dedicated thread in a network namespace. Sockets and devices belong to the namespace of the thread that opens them.
func Inside(namespace string, f func() error) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // never unlocked: the thread ends with the goroutine, with its namespace
		err := Enter(namespace)
		if err == nil {
			err = f()
		}
		done <- err
	}()
	return <-done
}

// Enter moves the calling thread into a network namespace permanently.
func Enter(namespace string) error {
	f, err := os.Open(filepath.Join("/run/netns", namespace))
	if err != nil {
		return err
	}
	defer f.Close()
	return os.NewSyscallError("setns", unix.Setns(int(f.Fd()), unix.CLONE_NEWNET))
}
