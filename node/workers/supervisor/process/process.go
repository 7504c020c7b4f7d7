package process

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// Process is a running program.
type Process interface {
	// Wait blocks until the program and its children have exited. It returns false if handOver is closed first, which leaves the program to
	// the next node process. onExit is called as soon as the program can no longer serve.
	Wait(handOver <-chan struct{}, onExit func()) (Exit, bool)
	// Stop begins a graceful stop, during which children may outlive the main process. Signal 0 sends nothing.
	Stop(unix.Signal)
	// Signal signals only the main process.
	Signal(unix.Signal) error
	Kill()
	// MeasureMemory returns the resident memory in bytes, including children.
	MeasureMemory() uint64
}

// Exit describes how a Process ended.
type Exit struct {
	Status      unix.WaitStatus
	Err         error // if set, overrides Status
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

// Code returns the exit code, or -1 if there is none.
func (e Exit) Code() int {
	if e.Err != nil {
		return -1
	}
	return e.Status.ExitStatus()
}

// SignalName returns the name of the signal that ended the process, or "".
func (e Exit) SignalName() string { return unix.SignalName(e.Status.Signal()) }
