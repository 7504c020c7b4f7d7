package process

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// Process is a program that runs.
type Process interface {
	// Wait returns when nothing of it is left, or false when handOver is closed first. It calls onExit as soon as it cannot serve.
	Wait(handOver <-chan struct{}, onExit func()) (Exit, bool)
	// Stop begins an orderly end, in which its children may outlive it. The signal 0 is not sent.
	Stop(unix.Signal)
	// Signal leaves its children out.
	Signal(unix.Signal) error
	Kill()
	// MeasureMemory returns the resident bytes, with those of its children.
	MeasureMemory() uint64
}

// Exit is how a Process has ended.
type Exit struct {
	Status      unix.WaitStatus
	Err         error // in place of a status
	WasKilled   bool  // by Process.Kill
	OutOfMemory bool
}

func (e Exit) String() string {
	switch {
	case e.Err != nil:
		return fmt.Sprintf("ended: %v", e.Err)
	case e.OutOfMemory:
		return "ended by the kernel: out of memory"
	case e.Status.Signaled():
		return fmt.Sprintf("ended by signal %d (%s)", int(e.Status.Signal()), e.Status.Signal())
	}
	return fmt.Sprintf("exited with code %d", e.Status.ExitStatus())
}

// Code is -1 without an exit code.
func (e Exit) Code() int {
	if e.Err != nil {
		return -1
	}
	return e.Status.ExitStatus()
}

// SignalName is empty unless a signal has ended it.
func (e Exit) SignalName() string { return unix.SignalName(e.Status.Signal()) }
