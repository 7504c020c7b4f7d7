package nodeipc

import (
	"bufio"
	"io"
	"net/http"
	"net/netip"
	"testing"
)

// A draining worker sends Connection: close even if the app sets its own Connection header, as proxies do.
func TestAnswersWithTheirOwnHeaderSayClose(t *testing.T) {
	for name, respond := range map[string]string{
		"setHeader":                `res.setHeader('Connection', 'keep-alive'); res.end('x')`,
		"setHeader and writeHead":  `res.setHeader('connection', 'keep-alive'); res.writeHead(200, { 'X-A': '1' }); res.end('x')`,
		"writeHead with an object": `res.writeHead(200, { Connection: 'keep-alive', 'Content-Length': 1 }); res.end('x')`,
		"writeHead with a list":    `res.writeHead(200, ['Connection', 'keep-alive', 'Content-Length', '1']); res.end('x')`,
		"writeHead with pairs":     `res.writeHead(200, [['Connection', 'Keep-Alive'], ['Content-Length', '1']]); res.end('x')`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := startNode(t, `require('http').createServer((req, res) => { `+respond+` }).listen(3000);`)
			key := await(t, "listen call", w.key)
			await(t, "listening", w.rec.listening)
			c, fd := w.dial()
			if o := w.pass(key, fd, netip.AddrPort{}); o != Accepted {
				t.Fatalf("outcome %d", o)
			}
			keepAlive := client{c, bufio.NewReader(c)}
			if body, closes := w.get(keepAlive); body != "x" || closes {
				t.Fatalf("answer %q closes %v", body, closes)
			}
			if err := w.ch.Drain(); err != nil {
				t.Fatal(err)
			}
			for closes := false; !closes; { // the request may overtake the drain message
				_, closes = w.get(keepAlive)
			}
			if _, err := keepAlive.r.ReadByte(); err != io.EOF {
				t.Errorf("after Connection: close the worker closes: %v", err)
			}
		})
	}
}

// A draining worker closes idle connections, and no others.
func TestIdleConnectionsAreDismissed(t *testing.T) {
	w := startNode(t, `
		require('http').createServer((req, res) => {
			if (req.url === '/') return res.end('x');
			process.on('message', () => res.end('late'));
			process.send('under way');
		}).listen(3000);`)
	key := await(t, "listen call", w.key)
	await(t, "listening", w.rec.listening)
	open := func() client {
		c, fd := w.dial()
		if o := w.pass(key, fd, netip.AddrPort{}); o != Accepted {
			t.Fatalf("outcome %d", o)
		}
		return client{c, bufio.NewReader(c)}
	}
	unused, keepAlive, busy := open(), open(), open()
	w.get(keepAlive)
	if _, err := io.WriteString(busy.c, "GET /slow HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	w.message()
	if err := w.ch.Drain(); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]client{"never used": unused, "kept": keepAlive} {
		if _, err := c.r.ReadByte(); err != io.EOF {
			t.Errorf("%s: %v, want its end", name, err)
		}
	}
	if err := w.ch.Send([]byte(`"go on"`)); err != nil {
		t.Fatal(err)
	}
	res, err := http.ReadResponse(busy.r, nil)
	if err != nil {
		t.Fatalf("a request that was under way: %v", err)
	}
	defer res.Body.Close()
	if body, err := io.ReadAll(res.Body); err != nil || string(body) != "late" {
		t.Errorf("a request that was under way: %q, %v", body, err)
	}
}

// An app's keep-alive timeout may exceed the drain time, so a second drain message closes the idle connections.
func TestKeptConnectionsEndBeforeTheWorker(t *testing.T) {
	w := startNode(t, `require('http').createServer({ keepAliveTimeout: 3600e3 }, (req, res) => res.end('x')).listen(3000);`)
	key := await(t, "listen call", w.key)
	await(t, "listening", w.rec.listening)
	c, fd := w.dial()
	if o := w.pass(key, fd, netip.AddrPort{}); o != Accepted {
		t.Fatalf("outcome %d", o)
	}
	keepAlive := client{c, bufio.NewReader(c)}
	w.get(keepAlive)
	for range 2 {
		if err := w.ch.Drain(); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := keepAlive.r.ReadByte(); err != io.EOF {
		t.Errorf("a connection that is not used: %v, want its end", err)
	}
}
