package cluster

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
)

// A response to a request forwarded by a peer completes although the worker's server is upgraded halfway through.
func TestUpgradeFinishesAnswersForPeers(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 2)
	nodes := l.Cluster()
	nodes[0].Must("start", "-n", "web", "-i", "1", "-path", "/", "-on-node", "h1", lab.App(t, "plain.js"))
	c := l.Client(true)
	lab.Eventually(t, 20*time.Second, func() error {
		_, err := lab.Get(c, nodes[1].URL(80, "/"))
		return err
	})
	_, readRest, err := lab.Slow(c, nodes[1].URL(80, "/slow?ms=5000"))
	if err != nil {
		t.Fatal(err)
	}
	nodes[0].Must("upgrade", fixture.Another(t, "meshnode-next"))
	if err := readRest(); err != nil {
		t.Error(err)
	}
}

// After an upgrade, a keep-alive client stays with the previous node process, which reuses an idle connection to the worker. The new
// process must not stop the worker during that client's next request.
func TestWorkerOutlastsARequestThroughTheFormerProcess(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	n := l.Cluster()[0]
	n.Must("start", "-settle", "0", "-n", "web", "-i", "1", "-mode", "port", "-path", "/", fixture.Script(t, "slow.js", `
process.on('SIGINT', () => process.exit()).on('SIGTERM', () => process.exit())
require('http').createServer({ keepAliveTimeout: 60000 }, (req, res) => {
  if (req.url === '/') return res.end('{}')
  res.write('{}\n')
  setTimeout(() => res.end('the end\n'), 4000)
}).listen(process.env.PORT)`))
	c := l.Client(false)
	lab.Eventually(t, 20*time.Second, func() error {
		_, err := lab.Get(c, n.URL(80, "/"))
		return err
	})
	n.Must("upgrade", fixture.Another(t, "meshnode-next"))
	_, readRest, err := lab.Slow(c, n.URL(80, "/slow"))
	if err != nil {
		t.Fatal(err)
	}
	n.Must("stop", "web")
	if err := readRest(); err != nil {
		t.Error(err)
	}
}

// A WebSocket forwarded by a peer is enough to keep the previous node process running after an upgrade.
func TestUpgradeKeepsAWebSocketOfAnotherServer(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 2)
	nodes := l.Cluster()
	nodes[0].Must("start", "-n", "web", "-i", "1", "-path", "/", "-on-node", "h1", fixture.Script(t, "echo.js", `
require('http').createServer((req, res) => res.end('{}')).on('upgrade', (req, socket) => {
  socket.write('HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n')
  socket.on('error', () => {}).on('data', data => setTimeout(() => socket.write(data), 2000))
}).listen(3000)`))
	var socket io.ReadWriteCloser
	lab.Eventually(t, 20*time.Second, func() (err error) {
		socket, err = openWebSocket(t.Context(), l, nodes[1].URL(80, "/"))
		return err
	})
	defer socket.Close()
	nodes[0].Must("upgrade", fixture.Another(t, "meshnode-next"))
	if _, err := io.WriteString(socket, "hello\n"); err != nil {
		t.Fatal(err)
	}
	if echo, err := bufio.NewReader(socket).ReadString('\n'); echo != "hello\n" {
		t.Fatalf("the echo is %q: %v", echo, err)
	}
}

func openWebSocket(ctx context.Context, l *lab.Lab, url string) (io.ReadWriteCloser, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	request.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {"websocket"}}
	response, err := l.Client(false).Transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	if socket, ok := response.Body.(io.ReadWriteCloser); ok {
		return socket, nil
	}
	return nil, errors.Join(fmt.Errorf("the status is %s", response.Status), response.Body.Close())
}

// upgradeUnderLoad upgrades n and meanwhile starts a request every 2 ms, up to maxRequests. Callers must not run in parallel with other
// tests, or the switch of processes may miss these requests.
func upgradeUnderLoad(t *testing.T, n *lab.Node, maxRequests int, request func(i int) error) {
	t.Helper()
	next := fixture.Another(t, "meshnode-next")
	var wg sync.WaitGroup
	defer wg.Wait()
	upgrading, done := context.WithCancel(t.Context())
	defer done()
	wg.Go(func() {
		pace := time.NewTicker(2 * time.Millisecond)
		defer pace.Stop()
		for upgrading.Err() == nil && n.Logged("upgrade asked for", time.Time{}).IsZero() {
			<-pace.C
		}
		for i := 0; i < maxRequests && upgrading.Err() == nil; i++ {
			<-pace.C
			wg.Go(func() {
				if err := request(i); err != nil {
					t.Errorf("request %d: %v", i, err)
				}
			})
		}
	})
	n.Must("upgrade", next)
}

// POSTs on keep-alive connections succeed although the previous node process forwards them to a new one that is not yet reachable.
func TestUpgradeServesPostsOnKeptConnections(t *testing.T) {
	lab.NeedNode(t)
	l := lab.New(t, 1)
	n := l.Cluster()[0]
	n.Must("start", "-settle", "0", "-n", "web", "-i", "4", "-path", "/", lab.App(t, "plain.js"))
	clients := make([]*http.Client, 300)
	for i := range clients {
		clients[i] = l.Client(false)
		lab.Eventually(t, 20*time.Second, func() error {
			_, err := lab.Get(clients[i], n.URL(80, "/"))
			return err
		})
	}
	upgradeUnderLoad(t, n, len(clients), func(i int) error {
		_, err := lab.Post(clients[i], n.URL(80, "/"), "order")
		return err
	})
}

// TLS passthrough works during an upgrade, although the new process accepts on port 443 before it has adopted that app.
func TestUpgradeServesPassthroughClients(t *testing.T) {
	lab.NeedNode(t)
	l := lab.New(t, 1)
	n, certificates := l.Cluster()[0], t.TempDir()
	roots := lab.SelfSigned(t, certificates, "own.test")
	n.Must("start", "-settle", "0", "-n", "first", "-i", "4", "-path", "/", lab.App(t, "plain.js"))
	n.Must("start", "-settle", "0", "-n", "own", "-i", "1", "-host", "own.test", "-tls", "passthrough", "-env", "CERTS="+certificates,
		lab.App(t, "tls.js"))
	c := l.Client(true)
	c.Transport.(*http.Transport).TLSClientConfig = &tls.Config{RootCAs: roots, ServerName: "own.test"}
	request := func(int) error {
		response, err := c.Get("https://" + n.IP + "/")
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if body, err := io.ReadAll(response.Body); !strings.Contains(string(body), " for "+l.ClientIP()) {
			return errors.Join(fmt.Errorf("the response is %q", body), err)
		}
		return nil
	}
	lab.Eventually(t, 20*time.Second, func() error { return request(0) })
	upgradeUnderLoad(t, n, 200, request)
}
