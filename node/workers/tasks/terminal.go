package tasks

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/portable/api"
)

// streams are the node's ends of a process's pipes, or of its terminal.
type streams struct {
	stdin, stdout, stderr *os.File   // with a terminal, stdin == stdout and stderr is nil
	childEnds             []*os.File // the process's ends; closed once it has started
}

// openStreams sets up cmd's standard streams. The caller must close the result, even after an error.
func (p process) openStreams(cmd *exec.Cmd) (s *streams, err error) {
	s = &streams{}
	if p.terminal != nil {
		var device *os.File
		s.stdin, device, err = openTerminal(*p.terminal)
		s.stdout, s.childEnds = s.stdin, []*os.File{device}
		cmd.Stdin, cmd.Stdout, cmd.Stderr = device, device, device
	} else {
		var errs [3]error
		s.childEnds = make([]*os.File, 3)
		s.childEnds[0], s.stdin, errs[0] = os.Pipe()
		s.stdout, s.childEnds[1], errs[1] = os.Pipe()
		s.stderr, s.childEnds[2], errs[2] = os.Pipe()
		cmd.Stdin, cmd.Stdout, cmd.Stderr, err = s.childEnds[0], s.childEnds[1], s.childEnds[2], errors.Join(errs[:]...)
	}
	for _, f := range s.childEnds {
		if err == nil && p.user != nil { // else the process cannot open /dev/stdin or /dev/tty
			err = f.Chown(int(p.user.UID), -1)
		}
	}
	return s, err
}

func (s *streams) close() {
	for _, f := range append(s.childEnds, s.stdin, s.stdout, s.stderr) {
		f.Close()
	}
}

// startCopying copies between the streams and stdio. Call finish after the process exits; it returns once all output is sent.
func (s *streams) startCopying(stdio api.Stdio) (finish func()) {
	for _, f := range s.childEnds {
		f.Close()
	}
	go func() { // exits when the session closes stdio.In
		var err error
		if stdio.In != nil {
			_, err = io.Copy(s.stdin, stdio.In)
		}
		if err == nil && s.stderr != nil {
			s.stdin.Close()
		}
	}()
	var output sync.WaitGroup
	exited := make(chan struct{})
	output.Go(func() { copyOutput(stdio.Out, s.stdout, exited) })
	if s.stderr != nil {
		output.Go(func() { copyOutput(stdio.Err, s.stderr, exited) })
	} else {
		output.Go(func() { forwardResizes(s.stdout, stdio.Resized, exited) })
	}
	return func() {
		close(exited)
		for _, f := range []*os.File{s.stdout, s.stderr} {
			_ = f.SetReadDeadline(time.Now()) // wake a blocked read, so that copyOutput applies outputTimeout
		}
		output.Wait()
	}
}

// copyOutput copies until EOF, or until src is silent for outputTimeout after the process exits. A slow dst loses no data.
func copyOutput(dst io.Writer, src *os.File, exited <-chan struct{}) {
	for data := make([]byte, 32<<10); ; {
		var deadline time.Time
		select {
		case <-exited:
			deadline = time.Now().Add(outputTimeout)
			_ = src.SetReadDeadline(deadline)
		default:
		}
		n, err := src.Read(data)
		if _, writeErr := dst.Write(data[:n]); writeErr != nil {
			return
		}
		if err != nil &&
			(!errors.Is(err, os.ErrDeadlineExceeded) || (!deadline.IsZero() && !time.Now().Before(deadline))) {
			return
		}
	}
}

// openTerminal returns the two ends of a new pseudo-terminal: see pty(7).
func openTerminal(size api.WindowSize) (master, device *os.File, err error) {
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, nil, err
	}
	number, err := unix.IoctlGetUint32(fd, unix.TIOCGPTN)
	err = errors.Join(err, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	master = os.NewFile(uintptr(fd), "/dev/ptmx")
	if err == nil {
		resizeTerminal(master, size)
		device, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	}
	return master, device, err
}

func forwardResizes(master *os.File, resized <-chan api.WindowSize, exited <-chan struct{}) {
	for {
		select {
		case size := <-resized:
			resizeTerminal(master, size)
		case <-exited:
			return
		}
	}
}

func resizeTerminal(master *os.File, size api.WindowSize) {
	if raw, err := master.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			// on failure the size stays unchanged
			_ = unix.IoctlSetWinsize(int(fd), unix.TIOCSWINSZ, &unix.Winsize{Row: size.Rows, Col: size.Columns})
		})
	}
}
