package cli

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/e2e/lab"
)

// screen is a terminal of 80 columns and 24 lines, with what a program has printed on it.
type screen struct {
	master, slave *os.File
	mu            sync.Mutex
	text          bytes.Buffer
}

// openScreen opens a terminal as an emulator does; see pty(7).
func openScreen(t *testing.T) *screen {
	t.Helper()
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY|unix.O_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	fd := int(master.Fd())
	number, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0)
	}
	if err == nil {
		err = unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: 80})
	}
	if err != nil {
		t.Fatal(err)
	}
	s := &screen{master: master}
	if s.slave, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0); err != nil {
		t.Fatal(err)
	}
	read := make(chan struct{})
	go func() {
		defer close(read)
		b := make([]byte, 4096)
		for {
			n, err := master.Read(b) // fails once nobody has the other end
			s.mu.Lock()
			s.text.Write(b[:n])
			s.mu.Unlock()
			if err != nil {
				return
			}
		}
	}()
	t.Cleanup(func() {
		s.slave.Close()
		<-read
		master.Close()
	})
	return s
}

// shown is what is on the screen.
func (s *screen) shown() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.String()
}

// Whoever types the bare command where nothing was ever set up reads how to begin, and no port is opened. Scripts, and servers that have a data
// folder, run the node with it.
func TestBareCommand(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 1)
	h := l.Host(1)
	if !l.Spaces() {
		t.Skip("needs network namespaces: the bare command listens on all addresses")
	}
	// The server has an empty disk: what ip netns exec starts sees mounts of its own.
	bare := func(before string) *exec.Cmd {
		c := h.Command("sh", "-c", "mount -t tmpfs none /var/lib && "+before+` exec "$0"`, lab.Binary(t))
		c.Env = []string{"HOME=" + t.TempDir(), "PATH=" + os.Getenv("PATH")}
		t.Cleanup(func() {
			if c.Process != nil {
				_ = c.Process.Kill() // it has ended, unless the test failed
			}
		})
		return c
	}
	typed := func(c *exec.Cmd) *screen {
		s := openScreen(t)
		c.Stdin, c.Stdout, c.Stderr = s.slave, s.slave, s.slave
		c.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
		return s
	}
	first := bare("")
	s := typed(first)
	if err := first.Wait(); err != nil {
		t.Errorf("%v", err)
	}
	for _, want := range []string{"meshnode run server.js", "meshnode -bind ", "meshnode -join "} {
		lab.Eventually(t, 5*time.Second, func() error { return contains(s.shown(), want) })
	}
	runs := func(name string, c *exec.Cmd, said func() string) {
		lab.Eventually(t, 20*time.Second, func() error { return contains(said(), "-join ") })
		if strings.Contains(said(), "To begin") {
			t.Errorf("%s: it shows how to begin", name)
		}
		if err := c.Process.Signal(syscall.SIGTERM); err != nil {
			t.Error(err)
		}
		if err := c.Wait(); err != nil {
			t.Errorf("%s: %v\n%s", name, err, said())
		}
	}
	known := bare("mkdir /var/lib/meshnode &&")
	s = typed(known)
	runs("a data folder", known, s.shown)

	script := bare("")
	out := &screen{}
	script.Stdout, script.Stderr = out, out
	if err := script.Start(); err != nil {
		t.Fatal(err)
	}
	runs("a script", script, out.shown)
}

// Write makes a screen the output of a program that has no terminal.
func (s *screen) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(p)
}

func contains(text, want string) error {
	if !strings.Contains(text, want) {
		return fmt.Errorf("%q is not in %q", want, text)
	}
	return nil
}
