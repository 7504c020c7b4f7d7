package balancing

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net/http"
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

// holdInstance connects from a server to instance.js, checks which instance responds, and returns the open connection.
func holdInstance(t *testing.T, from *lab.Node, port int, want string) io.Reader {
	t.Helper()
	conn, err := from.DialContext(t.Context(), "tcp", fmt.Sprint("127.0.0.1:", port))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(2 * time.Minute))
	fmt.Fprint(conn, "GET / HTTP/1.1\r\nHost: db.test\r\n\r\n")
	res, err := http.ReadResponse(bufio.NewReader(conn), nil) //nolint:bodyclose // the body never ends; the connection is closed
	if err != nil {
		t.Fatal(err)
	}
	if got, err := bufio.NewReader(res.Body).ReadString('\n'); got != want+"\n" {
		t.Fatalf("port %d of %s leads to %q, want %s: %v", port, from.Name, got, want, err)
	}
	return conn
}

// An instance demoted to standby keeps running, but its connections are reset. This covers local, forwarded and site connections, and
// connections still proxied by the node process from before an upgrade.
func TestStandbyResetsConnections(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l, roles := lab.New(t, 2), t.TempDir()
	if !l.Spaces() {
		t.Skip("needs network namespaces")
	}
	nodes := l.Cluster()
	promote := func(node string) {
		if err := os.WriteFile(filepath.Join(roles, "primary"), []byte(node), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	hold := func(want string) (all []io.Reader) {
		for _, n := range nodes {
			all = append(all, holdInstance(t, n, 5432, want), holdInstance(t, n, 80, want))
		}
		return all
	}
	promote("h1")
	nodes[0].Must("start", "-n", "db", "-i", "1", "-mode", "port", "-port", "127.0.0.1:5432", "-host", "db.test", "-tls", "off",
		"-cwd", roles, "-serves", "grep -qx $MESHNODE_NODE primary", lab.App(t, "instance.js"))
	suite.AwaitOutput(t, nodes[0], "standby on h2: the serves command exited with code 1", "describe", "db")
	workers, open := nodes[0].Must("pid", "db").Out, hold("h1")
	nodes[0].Must("upgrade", fixture.Another(t, "meshnode-next"))
	nodes[0].Voters(time.Minute, 2, 1)
	open = append(open, hold("h1")...)

	promote("neither")
	for i, conn := range open {
		_, err := io.Copy(io.Discard, conn)
		if site := i%2 == 1; !errors.Is(err, syscall.ECONNRESET) && (!site || err != nil) {
			t.Fatalf("connection %d was not reset: %v", i, err)
		}
	}
	suite.AwaitOutput(t, nodes[1], "db: no instance accepts connections", "status")
	promote("h2")
	hold("h2")
	if now := nodes[0].Must("pid", "db").Out; now != workers {
		t.Errorf("the workers went from %s to %s", workers, now)
	}
}

// Following the advice of the open-port warning closes the port. Deleting the app resets its connections and leaves the external program
// running.
func TestConnectFromOpenPortToLoopback(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	if !l.Spaces() {
		t.Skip("needs network namespaces")
	}
	n := l.Cluster()[0]
	program := n.Command("env", "PORT=5433", "MESHNODE_NODE=external", "node", lab.App(t, "instance.js"))
	if err := program.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = program.Process.Kill(), program.Wait() }()
	n.Must("start", "-n", "db", "-connect", "5433", "-port", "5432", "-drain-timeout", "100ms")
	suite.AwaitOutput(t, n, "port 5432 (PostgreSQL) is open to the network", "status")
	n.Must("start", "-replace", "-n", "db", "-connect", "5433", "-port", "127.0.0.1:5432")
	lab.Eventually(t, time.Minute, func() error {
		conn, err := l.Dial(n.IP+":5432", time.Now().Add(time.Minute))
		if err == nil {
			return errors.Join(errors.New("the port is still open to the network"), conn.Close())
		}
		return nil
	})
	conn := holdInstance(t, n, 5432, "external")
	n.Must("delete", "db")
	if _, err := io.Copy(io.Discard, conn); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the connection was not reset: %v", err)
	}
	holdInstance(t, n, 5433, "external")
}

// Many services listen on all addresses by default, so they stay exposed even if the app file names a loopback port.
func TestProgramsOwnOpenPortGetsAWarning(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	if !l.Spaces() {
		t.Skip("needs network namespaces")
	}
	n := l.Cluster()[0]
	start := func(name, listen string, flags ...string) string {
		script := `node -e "require('net').createServer().listen(` + listen + `)"; exit`
		return n.Must("start", append(flags, "-n", name, "-i", "1", "-mode", "port", "-settle", "0s", script)...).Err
	}
	const warning = ": its program listens on all addresses of h1"
	if stderr := start("closed", "$PORT, '127.0.0.1'", "-port", "127.0.0.1:5432"); strings.Contains(stderr, warning) {
		t.Errorf("start says: %s", stderr)
	}
	if stderr := start("cache", "$PORT", "-port", "127.0.0.1:11211"); !strings.Contains(stderr, "cache"+warning) {
		t.Errorf("start says: %s", stderr)
	}
	start("redis", "6379")
	suite.AwaitOutput(t, n, "redis"+warning+", so port 6379 is open", "status")
}

// A host name can hide that -connect points at the app's own port. One client would then exhaust the node's file descriptors.
func TestConnectDoesNotLoop(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 1)
	if !l.Spaces() {
		t.Skip("needs network namespaces")
	}
	n := l.Cluster()[0]
	n.Must("start", "-settle", "0s", "-n", "db", "-connect", "5433", "-port", "127.0.0.1:5432")
	n.Must("start", "-detach", "-replace", "-n", "db", "-connect", "LOCALHOST:5432") // the port stays as it is
	suite.AwaitOutput(t, n, "LOCALHOST:5432 leads back to the app's own port", "status")
}
