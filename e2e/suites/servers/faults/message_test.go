package faults

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

// A misconfigured node prints one clear line with the remedy and does not disturb the cluster.
func TestStartMistakes(t *testing.T) {
	suite.Covers(t, 45, 65)
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	first := l.Host(1).Start()
	first.Voters(10*time.Second, 1, 1)
	join, key := l.Host(1).IP+":7946", l.Key
	other, err := exec.Command(lab.Binary(t), "keygen").Output()
	if err != nil {
		t.Fatal(err)
	}

	t.Run("wrong key", func(t *testing.T) {
		l.Key = strings.TrimSpace(string(other))
		begun := time.Now()
		n := l.Host(2).Start("-join", join)
		awaitRefusal(t, n, "another cluster key", "cluster.key")
		measureEnd(t, 65, begun, 2*time.Second)
		os.RemoveAll(n.Dir) // the wrong key was saved there
	})
	t.Run("mistyped key", func(t *testing.T) {
		last := "x"
		if strings.HasSuffix(key, last) {
			last = "y"
		}
		l.Key = key[:len(key)-1] + last
		n := l.Host(2).Start("-join", join)
		awaitRefusal(t, n, "MESHNODE_KEY", "copied whole")
	})
	t.Run("no key", func(t *testing.T) { // the node waits until it is stopped
		l.Key = ""
		n := l.Host(2).Start("-join", join)
		suite.AwaitAdmitCode(t, n, "")
		if out := n.Output(); !strings.Contains(out, "MESHNODE_KEY") || !strings.Contains(out, "-key-file") {
			t.Errorf("the other ways are not in:\n%s", out)
		}
		if err := n.Stop(10 * time.Second); err != nil {
			t.Error(err)
		}
	})
	l.Key = key
	os.RemoveAll(filepath.Join(filepath.Dir(first.Dir), "h2"))
	t.Run("unwritable data folder", func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(file, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		n := l.Host(2).Start("-join", join, "-data-dir", filepath.Join(file, "data"))
		awaitRefusal(t, n, "data folder", "-data-dir")
	})
	t.Run("port in use", func(t *testing.T) {
		n := l.Host(1).Prepare("-data-dir", filepath.Join(t.TempDir(), "second"), "-http", "")
		begun := time.Now()
		n.Restart()
		awaitRefusal(t, n, "7946", "in use", "-bind")
		measureEnd(t, 45, begun, time.Second)
	})
	t.Run("data folder in use", func(t *testing.T) {
		n := l.Host(1).Prepare()
		n.Restart()
		awaitRefusal(t, n, "in use by another meshnode", "-data-dir")
	})
	t.Run("unreachable seed", func(t *testing.T) {
		n := l.Host(3).Start("-join", net.JoinHostPort(l.Host(2).IP, "7946"))
		lab.Eventually(t, 10*time.Second, func() error {
			if !strings.Contains(n.Output(), "waiting for a join address") {
				return lab.ErrNone
			}
			return nil
		})
		lab.Eventually(t, 10*time.Second, func() error { // the control socket is the last thing to open
			if r := n.Run("start", lab.App(t, "plain.js")); r.Code == 0 || !strings.Contains(r.Err, "not part of a cluster yet") {
				return fmt.Errorf("start while waiting: exit %d, %q", r.Code, r.Err)
			}
			return nil
		})
		n.Kill()
	})
	if s, err := first.Status(); err != nil || len(s.Members) != 1 || !s.Quorum {
		t.Errorf("the first server was disturbed: %+v, %v", s, err)
	}
}

// measureEnd records how long a node took to refuse to start, for a row of e2e/FAULTS.md.
func measureEnd(t *testing.T, row int, begun time.Time, limit time.Duration) {
	t.Helper()
	took := time.Since(begun)
	suite.CheckTime(t, "the server ended", took, limit)
	suite.Measured(t, row, "ended after %.1f s", took.Seconds())
}

// awaitRefusal waits until n exits, and checks that it printed one line containing words.
func awaitRefusal(t *testing.T, n *lab.Node, words ...string) {
	t.Helper()
	code, out, err := n.Exited(10 * time.Second)
	if err != nil {
		t.Fatal(err)
	}
	suite.ExpectErrorLine(t, code, out, words...)
}
