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

// screen is an 80x24 terminal that records a program's output.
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
			n, err := master.Read(b) // fails once the other end is closed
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

func (s *screen) output() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.String()
}

// At a terminal on a fresh server, meshnode without arguments prints how to begin and exits. In a script, or if a data folder exists, it
// runs the node.
func TestBareCommand(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 1)
	h := l.Host(1)
	if !l.Spaces() {
		t.Skip("needs network namespaces: the bare command listens on all addresses")
	}
	// The tmpfs simulates an empty disk. It is private because ip netns exec creates a mount namespace.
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
	startInTerminal := func(c *exec.Cmd) *screen {
		s := openScreen(t)
		c.Stdin, c.Stdout, c.Stderr = s.slave, s.slave, s.slave
		c.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
		return s
	}
	first := bare("")
	s := startInTerminal(first)
	if err := first.Wait(); err != nil {
		t.Errorf("%v", err)
	}
	for _, want := range []string{"meshnode run server.js", "meshnode -bind ", "meshnode -join "} {
		lab.Eventually(t, 5*time.Second, func() error { return contains(s.output(), want) })
	}
	expectNodeRuns := func(name string, c *exec.Cmd, output func() string) {
		lab.Eventually(t, 20*time.Second, func() error { return contains(output(), "-join ") })
		if strings.Contains(output(), "To begin") {
			t.Errorf("%s: it shows how to begin", name)
		}
		if err := c.Process.Signal(syscall.SIGTERM); err != nil {
			t.Error(err)
		}
		if err := c.Wait(); err != nil {
			t.Errorf("%s: %v\n%s", name, err, output())
		}
	}
	withDataDir := bare("mkdir /var/lib/meshnode &&")
	s = startInTerminal(withDataDir)
	expectNodeRuns("a data folder", withDataDir, s.output)

	script := bare("")
	out := &screen{}
	script.Stdout, script.Stderr = out, out
	if err := script.Start(); err != nil {
		t.Fatal(err)
	}
	expectNodeRuns("a script", script, out.output)
}

// Write records the output of a program that has no terminal.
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
