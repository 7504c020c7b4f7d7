package services

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

func newCluster(t *testing.T, servers int) (*lab.Lab, []*lab.Node) {
	t.Helper()
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, servers)
	if !l.Spaces() {
		t.Skip("needs network namespaces")
	}
	return l, l.Cluster()
}

func startEcho(t *testing.T, n *lab.Node, flags ...string) {
	t.Helper()
	n.Must("start", append(flags, "-n", "db", "-i", "1", "-mode", "port", "-port", "127.0.0.1:5432", "-drain-timeout", "1s",
		"-settle", "0s", lab.App(t, "echo.js"))...)
}

// echoSession is a connection to echo.js.
type echoSession struct{ net.Conn }

func (s echoSession) ping(timeout time.Duration) (string, error) {
	_ = s.SetDeadline(time.Now().Add(timeout))
	if _, err := fmt.Fprintln(s); err != nil {
		return "", err
	}
	return bufio.NewReader(s).ReadString('\n')
}

// openEcho returns a session from a server to the instance on the server want.
func openEcho(t *testing.T, from *lab.Node, want string) (s echoSession) {
	t.Helper()
	lab.Eventually(t, time.Minute, func() (err error) {
		if s.Conn, err = from.DialContext(t.Context(), "tcp", "127.0.0.1:5432"); err != nil {
			return err
		}
		if got, err := s.ping(time.Minute); got != want+"\n" {
			return errors.Join(fmt.Errorf("%s reaches %q, want %s", from.Name, got, want), err, s.Close())
		}
		return nil
	})
	t.Cleanup(func() { s.Close() })
	return s
}

func (s echoSession) expectAlive(t *testing.T) {
	t.Helper()
	if _, err := s.ping(time.Minute); err != nil {
		t.Errorf("the session has ended: %v", err)
	}
}

func (s echoSession) expectReset(t *testing.T, timeout time.Duration) {
	t.Helper()
	_ = s.SetDeadline(time.Now().Add(timeout))
	if n, err := s.Read(make([]byte, 9)); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the session was not reset: %d bytes, %v", n, err)
	}
}

// setCheck sets the script that the app's -serves check runs on a node. Success means that the instance is the primary.
func setCheck(t *testing.T, dir, node, script string) {
	t.Helper()
	path := filepath.Join(dir, node)
	if err := errors.Join(os.WriteFile(path+".new", []byte(script), 0o644), os.Rename(path+".new", path)); err != nil {
		t.Fatal(err)
	}
}

// startPair starts a primary on h1 and a replica on h2, and returns the folder for setCheck.
func startPair(t *testing.T, n *lab.Node, flags ...string) string {
	t.Helper()
	dir := lab.AppDir(t)
	setCheck(t, dir, "h1", "true")
	setCheck(t, dir, "h2", "false")
	startEcho(t, n, append(flags, "-on-node", "h1,h2", "-cwd", dir, "-serves", "sh ./$MESHNODE_NODE")...)
	return dir
}

func TestUnansweredCheckResetsNothingUntilAnotherServes(t *testing.T) {
	_, nodes := newCluster(t, 2)
	checks := startPair(t, nodes[0])
	open := openEcho(t, nodes[1], "h1")
	setCheck(t, checks, "h1", "no-such-client | grep -qx f")
	suite.AwaitOutput(t, nodes[1], "db on h1 keeps its connections", "status")
	open.expectAlive(t)
	nodes[0].Must("upgrade", fixture.Another(t, "meshnode-next"))
	openEcho(t, nodes[1], "h1")
	open.expectAlive(t)
	setCheck(t, checks, "h2", "true")
	open.expectReset(t, time.Minute)
	openEcho(t, nodes[0], "h2")
}

func TestOnePrimaryThroughAPauseAndAFailover(t *testing.T) {
	_, nodes := newCluster(t, 3)
	checks := startPair(t, nodes[0], "-one-primary")
	local, remote := openEcho(t, nodes[0], "h1"), openEcho(t, nodes[2], "h1")

	nodes[0].Cut()
	suite.AwaitMember(t, nodes[2], "h1", "failed", time.Minute)
	suite.AwaitOutput(t, nodes[0], "cut off from most servers", "describe", "db")
	nodes[0].Mend()
	local.expectAlive(t)
	remote.expectAlive(t)

	openEcho(t, nodes[2], "h1")
	nodes[0].Cut()
	setCheck(t, checks, "h2", "true")
	remote.expectReset(t, 20*time.Second) // before the wait for a lost peer would time out
	remote = openEcho(t, nodes[2], "h2")
	suite.AwaitOutput(t, nodes[0], "cut off from most servers", "describe", "db")
	if got, err := local.ping(300 * time.Millisecond); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the former primary answers %q, %v", got, err)
	}
	nodes[0].Mend()
	local.expectReset(t, time.Minute)
	suite.AwaitOutput(t, nodes[2], "db has two primaries, and the one on h1 gets no connections", "status")
	openEcho(t, nodes[0], "h2")
	remote.expectAlive(t)
	if r := nodes[0].Run("scale", "db", "2"); r.Code == 0 || !strings.Contains(r.Err, "a primary of its own") {
		t.Errorf("scale: exit %d: %s", r.Code, r.Err)
	}
	if stderr := nodes[0].Must("drain", "-detach", "h2").Err; !strings.Contains(stderr, "clients lose db") {
		t.Errorf("drain says: %s", stderr)
	}
}

// The node must not take a port that an external program will need, but proxies it if the program leaves it free.
func TestLoopbackPortOfAProgramThatIsDown(t *testing.T) {
	_, nodes := newCluster(t, 1)
	n := nodes[0]
	n.Must("start", "-settle", "0s", "-n", "db", "-connect", n.IP+":5432", "-on-node", "h1", "-port", "127.0.0.1:5432")
	for _, bind := range []string{"0.0.0.0", n.IP} {
		suite.AwaitOutput(t, n, "nothing listens on", "status")
		program := n.Command("env", "PORT=5432", "BIND="+bind, "MESHNODE_NODE=external", "node", lab.App(t, "echo.js"))
		if err := program.Start(); err != nil {
			t.Fatal(err)
		}
		openEcho(t, n, "external")
		suite.AwaitOutput(t, n, " ready ", "list")
		_, _ = program.Process.Kill(), program.Wait()
	}
}
