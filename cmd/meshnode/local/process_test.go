//go:build linux && !client

package local

import (
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"testing"
	"time"
)

func TestEndProcess(t *testing.T) {
	for _, end := range []func(context.Context, int, time.Duration, time.Duration) error{TerminateProcess, terminateByPID} {
		c := exec.Command("sleep", "1000")
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
		ended := make(chan error, 1)
		go func() { ended <- c.Wait() }()
		if err := end(t.Context(), c.Process.Pid, time.Minute, time.Millisecond); err != nil {
			t.Error(err)
		}
		if err := <-ended; err == nil {
			t.Error("it ended by itself")
		}
	}
}

func TestProcessMayFinishItsWork(t *testing.T) {
	for _, end := range []func(context.Context, int, time.Duration, time.Duration) error{TerminateProcess, terminateByPID} {
		c := exec.CommandContext(t.Context(), "sh", "-c", "trap '' TERM; echo; read line")
		in, inErr := c.StdinPipe()
		out, outErr := c.StdoutPipe()
		if err := errors.Join(inErr, outErr, c.Start()); err != nil {
			t.Fatal(err)
		}
		if _, err := out.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		if err := end(t.Context(), c.Process.Pid, 10*time.Millisecond, time.Millisecond); !errors.Is(err, errStillRunning) {
			t.Errorf("got %v, want %v", err, errStillRunning)
		}
		if _, err := in.Write([]byte("\n")); errors.Join(err, c.Wait()) != nil {
			t.Errorf("the process did not end by itself: %v", c.ProcessState)
		}
	}
}

func TestFindListener(t *testing.T) {
	l, err := new(net.ListenConfig).Listen(t.Context(), "unix", t.TempDir()+"/s")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	conn, err := new(net.Dialer).DialContext(t.Context(), "unix", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if got, err := PeerPID(conn); got != os.Getpid() || err != nil {
		t.Errorf("got %d, %v, want %d", got, err, os.Getpid())
	}
}
