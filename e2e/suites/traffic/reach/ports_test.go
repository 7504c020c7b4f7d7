package reach

import (
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

// startPair starts a door without workers, and a server that has those of a site and of a TCP app.
func startPair(t *testing.T) cluster {
	t.Helper()
	l := newLab(t, 2)
	join := l.Host(1).IP + ":7946"
	c := cluster{l, []*lab.Node{l.Host(1).Start("-join", join, "-no-workers", "-http", "0.0.0.0:7947"), l.Host(2).Start("-join", join)}}
	c.nodes[0].Voters(30*time.Second, 2, 1)
	c.startSite(t, "site", 3000, 1, "-i", "1")
	c.startApp(t, "tcp", "echo.js", 1, "-i", "1", "-mode", "port", "-port", "4000")
	c.awaitSite(t, "/site")
	c.awaitService(t, c.nodes[0].IP+":4000", "h2")
	return c
}

// openForwarded opens a connection through the door: a WebSocket, or else one of the TCP app.
func (c cluster) openForwarded(t *testing.T, isWebSocket bool) (net.Conn, error) {
	port := "4000"
	if isWebSocket {
		port = "80"
	}
	conn, err := c.DialContext(t.Context(), "tcp", net.JoinHostPort(c.nodes[0].IP, port))
	if err != nil {
		return nil, err
	}
	t.Cleanup(func() { conn.Close() })
	if isWebSocket {
		_, err = sendRequest(conn, "/site", upgradeHeaders, http.StatusSwitchingProtocols)
		return conn, err
	}
	_, err = exchangeLine(conn, patience)
	return conn, err
}

// expectForwarded holds that many connections through the door at once, and checks that all work and that the peer got no blame.
func (c cluster) expectForwarded(t *testing.T, count int) {
	t.Helper()
	const parallel = 8
	begun, held := time.Now(), make([]net.Conn, count)
	var clients sync.WaitGroup
	for first := range parallel {
		clients.Go(func() {
			for i := first; i < count; i += parallel {
				var err error
				held[i], err = c.openForwarded(t, i%2 == 0)
				if err != nil {
					t.Errorf("connection %d: %v", i, err)
					return
				}
			}
		})
	}
	clients.Wait()
	if t.Failed() {
		return
	}
	t.Logf("%d connections are open after %.1f s", count, time.Since(begun).Seconds())
	for i, conn := range held {
		got, err := exchangeLine(conn, patience)
		if got != "h2" {
			t.Fatalf("connection %d: %q, %v", i, got, err)
		}
	}
	ejections := c.readMetric(t, "meshnode_ejections_total")
	if ejections != "0" {
		t.Errorf("the door has ejected its peer %s times", ejections)
	}
}

// readMetric returns a value of the door's metrics.
func (c cluster) readMetric(t *testing.T, name string) string {
	t.Helper()
	response, err := c.Client(true).Get(c.nodes[0].URL(7947, "/metrics"))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, name) {
			return strings.TrimSpace(line[strings.LastIndexByte(line, ' '):])
		}
	}
	t.Fatalf("the metrics have no %s: %v", name, err)
	return ""
}

func TestForwardingGoesBeyondTheKernelsPorts(t *testing.T) {
	lab.Beside(t)
	t.Run("narrow range", func(t *testing.T) {
		c := startPair(t)
		c.nodes[0].Shell("echo 40000 40099 > /proc/sys/net/ipv4/ip_local_port_range")
		c.expectForwarded(t, 1000)
	})
	if suite.Full() {
		t.Run("default range", checkDefaultRange)
	}
}

// Linux has 28,232 ports for dials by default. Each server needs two descriptors for a connection, and the clients need one.
func checkDefaultRange(t *testing.T) {
	const count, descriptors = 35_000, 100_000
	var limit unix.Rlimit
	err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit)
	if err != nil || limit.Max < descriptors {
		t.Skipf("needs ulimit -Hn %d", descriptors)
	}
	startPair(t).expectForwarded(t, count)
}
