package faults

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"meshnode/balancer/web/http2/wstest"
	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

// Ten thousand WebSockets on two servers stay open, and no request fails, during a reload, a scale, a certificate import, a new route and
// an upgrade.
func TestIdleWebSockets(t *testing.T) {
	suite.Covers(t, 68)
	lab.NeedNode(t)
	t.Run("http1", func(t *testing.T) { idleWebSockets(t, "HTTP/1.1", dialUpgrade) })
	t.Run("http2", func(t *testing.T) { idleWebSockets(t, "HTTP/2", webSocketStreams()) })
}

// webSocketDialer opens a WebSocket.
type webSocketDialer func(l *lab.Lab, addr string) (io.ReadWriteCloser, error)

// webSocketStreams opens WebSockets as streams, a hundred on each connection (RFC 8441).
func webSocketStreams() webSocketDialer {
	var mu sync.Mutex
	conns, used := make(map[string]*http.ClientConn), make(map[string]int)
	connect := func(l *lab.Lab, addr string) (*http.ClientConn, error) {
		mu.Lock()
		defer mu.Unlock()
		if used[addr]%100 == 0 {
			c, err := l.DialContext(context.Background(), "tcp", addr)
			if err != nil {
				return nil, err
			}
			if conns[addr], err = wstest.NewClient(context.Background(), c); err != nil {
				return nil, err
			}
		}
		used[addr]++
		return conns[addr], nil
	}
	return func(l *lab.Lab, addr string) (io.ReadWriteCloser, error) {
		conn, err := connect(l, addr)
		if err != nil {
			return nil, err
		}
		body, send := io.Pipe()
		res, err := conn.RoundTrip(&http.Request{Method: wstest.Method, URL: &url.URL{Scheme: "http", Host: "app", Path: "/live"},
			Header: http.Header{}, Body: body})
		if err != nil {
			return nil, err
		}
		if res.StatusCode != http.StatusOK {
			return nil, errors.Join(fmt.Errorf("answered %s", res.Status), res.Body.Close())
		}
		return struct {
			io.ReadCloser
			io.Writer
		}{res.Body, send}, nil
	}
}

func idleWebSockets(t *testing.T, protocol string, dial webSocketDialer) {
	t.Helper()
	l := lab.New(t, 2)
	nodes := l.Cluster()
	nodes[0].Must("start", "-n", "web", "-i", "2", "-path", "/", "-drain-timeout", "30m", fixture.Script(t, "sockets.js", `
const http = require('http')
http.createServer((req, res) => res.end(JSON.stringify({ node: process.env.MESHNODE_NODE,
  worker: process.env.MESHNODE_WORKER?.split('/')[1], pid: process.pid })))
  .on('upgrade', (req, socket) => {
    const accept = require('crypto').createHash('sha1').update(req.headers['sec-websocket-key'] + '258EAFA5-E914-47DA-95CA-C5AB0DC85B11').digest('base64')
    socket.write('HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Accept: ' + accept + '\r\n\r\n')
    socket.on('data', (d) => socket.write(d)).on('error', () => {})
  }).listen(3000)`))
	suite.Ready(t, nodes[0], 4, 20*time.Second)
	var all []io.ReadWriteCloser
	defer func() {
		for _, c := range all {
			_ = c.Close()
		}
	}()
	var mu sync.Mutex
	runParallel(10000, func(i int) error {
		c, err := dial(l, nodes[i%2].IP+":80")
		mu.Lock()
		defer mu.Unlock()
		if err == nil {
			all = append(all, c)
		}
		return err
	}, func(failed int, first error) { t.Errorf("%d were not opened, the first: %v", failed, first) })
	dir := t.TempDir()
	lab.SelfSigned(t, dir, "shop.test")
	next := fixture.Another(t, "meshnode-next")
	closedInAll := 0
	for _, step := range [][]string{{"reload", "web"}, {"scale", "web", "3"}, {"cert", "import", filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")},
		{"start", "-n", "api", "-i", "1", "-mode", "port", "-path", "/api", lab.App(t, "port.js")}, {"upgrade", next}} {
		load := lab.StartLoad(200, []*http.Client{l.Client(true), l.Client(false)}, []string{nodes[0].URL(80, "/"), nodes[1].URL(80, "/")})
		lab.Eventually(t, 20*time.Second, func() error { return suite.AtLeast(load.Sent(), 200) })
		nodes[0].Must(step[0], step[1:]...)
		sent := load.Sent()
		lab.Eventually(t, 20*time.Second, func() error { return suite.AtLeast(load.Sent(), sent+400) })
		total, failed, _ := load.Stop()
		closed := 0
		runParallel(len(all), func(i int) error { return checkEcho(all[i]) }, func(n int, first error) {
			closed = n
			t.Errorf("%v: %d WebSockets were closed, the first: %v", step[0], n, first)
		})
		t.Logf("%s beside %d WebSockets over %s: %d closed, %d of %d requests lost", strings.Join(step[:min(len(step), 2)], " "), len(all),
			protocol, closed, len(failed), total)
		closedInAll += closed
		for _, f := range failed {
			t.Error(f)
		}
	}
	suite.Measured(t, 68, "%s: %d of %d closed", protocol, closedInAll, len(all))
}

// runParallel calls do count times, 64 at a time, and then calls report if any call failed.
func runParallel(count int, do func(i int) error, report func(failed int, first error)) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	var first error
	failed, slots := 0, make(chan struct{}, 64)
	for i := range count {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			if err := do(i); err != nil {
				mu.Lock()
				defer mu.Unlock()
				if failed++; first == nil {
					first = err
				}
			}
		})
	}
	wg.Wait()
	if failed > 0 {
		report(failed, first)
	}
}

// dialUpgrade opens a WebSocket with an HTTP/1.1 Upgrade request.
func dialUpgrade(l *lab.Lab, addr string) (io.ReadWriteCloser, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	c, err := l.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	_ = c.SetDeadline(time.Now().Add(20 * time.Second))
	if _, err = fmt.Fprintf(c, "GET /live HTTP/1.1\r\nHost: app\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n"); err == nil {
		var res *http.Response
		if res, err = http.ReadResponse(bufio.NewReaderSize(c, 256), nil); err == nil && res.StatusCode != http.StatusSwitchingProtocols {
			err = fmt.Errorf("answered %s", res.Status)
		}
	}
	if err != nil {
		_ = c.Close()
		return nil, err
	}
	return c, c.SetDeadline(time.Time{})
}

func checkEcho(c io.ReadWriteCloser) error {
	defer time.AfterFunc(20*time.Second, func() { _ = c.Close() }).Stop()
	buf := []byte{'x'}
	if _, err := c.Write(buf); err != nil {
		return err
	}
	_, err := io.ReadFull(c, buf)
	return err
}
