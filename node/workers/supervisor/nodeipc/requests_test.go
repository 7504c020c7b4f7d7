package nodeipc

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"testing"

	"golang.org/x/sys/unix"
)

func (w *worker) passWith(key string, fd int, n Note) Outcome {
	w.t.Helper()
	defer unix.Close(fd)
	offer := w.fam.OfferWith
	if w.ch != nil {
		offer = w.ch.OfferWith
	}
	if err := offer(key, fd, n, w.out.of("")); err != nil {
		w.t.Fatal(err)
	}
	return await(w.t, "outcome of the offer", w.out.c)
}

// A connection on which many ask: the app sees the client of each request, and nothing of how it knows.
func TestRequestsSayWhoseTheyAre(t *testing.T) {
	w := startNode(t, `
		require('http').createServer((q, r) => r.end([q.socket.remoteAddress, q.socket.remotePort, q.headers['meshnode-client'], q.rawHeaders.length].join(' '))).listen(3000, '0.0.0.0');
	`)
	key := await(t, "listen call", w.key)
	await(t, "listening", w.rec.listening)
	c, fd := w.dial()
	if o := w.passWith(key, fd, Note{Remote: netip.MustParseAddrPort("203.0.113.9:4711"), Requests: true}); o != Accepted {
		t.Fatalf("outcome %d", o)
	}
	r := bufio.NewReader(c)
	for _, v := range []struct{ client, want string }{{"198.51.100.7:1234", "198.51.100.7 1234  2"}, {"[2001:db8::1]:5", "2001:db8::1 5  2"}} {
		if _, err := io.WriteString(c, "GET / HTTP/1.1\r\nMeshnode-Client: "+v.client+"\r\nHost: a\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		resp, err := http.ReadResponse(r, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(resp.Body); string(got) != v.want {
			t.Errorf("%q, %v, want %q", got, err, v.want)
		}
	}
}

// Monitoring agents subscribe to the same channel, and earlier. They may have had the headers parsed already.
func TestNoViewOfTheHeadersHasOurs(t *testing.T) {
	w := startNode(t, `
		require('diagnostics_channel').channel('http.server.request.start').subscribe(({ request: q }) =>
			q.url === '/early' && q.headers);
		require('http').createServer((q, r) =>
			r.end(JSON.stringify([q.headers, q.headersDistinct, q.rawHeaders, q.socket.encrypted]))).listen(3000, '0.0.0.0');
	`)
	key := await(t, "listen call", w.key)
	await(t, "listening", w.rec.listening)
	c, fd := w.dial()
	if o := w.passWith(key, fd, Note{Requests: true}); o != Accepted {
		t.Fatalf("outcome %d", o)
	}
	r := bufio.NewReader(c)
	for _, path := range []string{"/", "/early"} {
		fmt.Fprintf(c, "GET %s HTTP/1.1\r\nMeshnode-Client: 198.51.100.7:1\r\nHost: a\r\nX-Forwarded-Proto: https\r\n\r\n", path)
		resp, err := http.ReadResponse(r, nil)
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(resp.Body)
		const want = `[{"host":"a","x-forwarded-proto":"https"},{"host":["a"],"x-forwarded-proto":["https"]},` +
			`["Host","a","X-Forwarded-Proto","https"],true]`
		if err = errors.Join(err, resp.Body.Close()); err != nil || string(got) != want {
			t.Errorf("%s: %s, %v", path, got, err)
		}
	}
}

// askInTurn sends one request of each client on a shared connection, and returns the last response.
func askInTurn(t *testing.T, script string, clients ...string) string {
	t.Helper()
	w := startNode(t, script)
	key := await(t, "listen call", w.key)
	await(t, "listening", w.rec.listening)
	c, fd := w.dial()
	outcome := w.passWith(key, fd, Note{Requests: true})
	if outcome != Accepted {
		t.Fatalf("outcome %d", outcome)
	}
	r := bufio.NewReader(c)
	var body []byte
	for i, client := range clients {
		fmt.Fprintf(c, "GET /%d HTTP/1.1\r\nMeshnode-Client: %s\r\nHost: a\r\n\r\n", i, client)
		resp, err := http.ReadResponse(r, nil)
		if err != nil {
			t.Fatal(err)
		}
		body, err = io.ReadAll(resp.Body)
		err = errors.Join(err, resp.Body.Close())
		if err != nil {
			t.Fatal(err)
		}
	}
	return string(body)
}

func TestRequestKeepsItsClientAfterTheResponse(t *testing.T) {
	const first = "198.51.100.7:1\r\nX-Forwarded-Proto: https"
	got := askInTurn(t, `
		const all = [];
		const describe = (s) => [s.remoteAddress, s.remotePort, s.remoteFamily, s.encrypted].join(' ');
		require('http').createServer((q, r) => {
			all.push(q);
			r.end(all.map((q) => [...new Set([q.socket, q.connection, q.client].map(describe))]).join('|'));
		}).listen(3000, '0.0.0.0');
	`, first, first, "[2001:db8::1]:2", "203.0.113.9:3")
	const want = "198.51.100.7 1 IPv4 true|198.51.100.7 1 IPv4 true|2001:db8::1 2 IPv6 |203.0.113.9 3 IPv4 "
	if got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRequestKeepsAClientOfTheAppsOwn(t *testing.T) {
	got := askInTurn(t, `
		let first;
		require('http').createServer((q, r) => {
			q.client = 'database';
			first ??= q;
			r.end(String(first.client));
		}).listen(3000, '0.0.0.0');
	`, "198.51.100.7:1", "203.0.113.9:3")
	if got != "database" {
		t.Errorf("req.client has become %q", got)
	}
}

// Libraries for a graceful shutdown keep a map of sockets, and look req.socket up in it when the response has finished.
func TestListenersOfAResponseSeeTheRealSocket(t *testing.T) {
	for name, respond := range map[string]string{
		"ended at once": `r.end('x')`,
		// As with a piped file: the client has the whole response, and the next request comes before end is called.
		"ended late": `r.setHeader('content-length', 1); r.write('x'); late = r`,
	} {
		t.Run(name, func(t *testing.T) {
			got := askInTurn(t, `
				const seen = [];
				let real, late, closed;
				require('http').createServer(async (q, r) => {
					const note = () => seen.push(q.socket.remoteAddress + ' ' + (q.socket === real));
					if (q.url === '/0') {
						closed = new Promise((done) => r.on('finish', note).on('close', note).on('close', done));
						`+respond+`;
						return;
					}
					if (late) late.end();
					await closed;
					note();
					r.end(seen.join('|'));
				}).on('connection', (s) => { real = s; }).listen(3000, '0.0.0.0');
			`, "198.51.100.7:1", "203.0.113.9:2")
			const want = "198.51.100.7 true|198.51.100.7 true|203.0.113.9 true"
			if got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}

func TestSocketOfAnEarlierRequestStillWorks(t *testing.T) {
	got := askInTurn(t, `
		let first;
		require('http').createServer((q, r) => {
			first = first || q;
			const old = first.socket;
			let heard = false;
			old.mark = q.url;
			old.setNoDelay(true).once('ping', () => { heard = true; });
			q.socket.emit('ping');
			r.end([old instanceof require('net').Socket, old === first.connection, old.writable, old.bytesRead === q.socket.bytesRead,
				heard, q.socket.mark].join(' '));
		}).listen(3000, '0.0.0.0');
	`, "198.51.100.7:1", "203.0.113.9:2")
	if got != "true true true true true /1" {
		t.Errorf("got %q", got)
	}
}

// After a block, Node runs its timers before it reads. The request that has come meanwhile may be a POST, which nobody can repeat.
func TestRequestOutlastsABlockBeyondTheKeepAliveTime(t *testing.T) {
	got := askInTurn(t, `
		const block = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1200); // Node adds a second to the time
		const server = require('http').createServer((q, r) => {
			if (q.url === '/0') r.on('finish', () => setImmediate(block));
			r.end(q.url);
		}).listen(3000, '0.0.0.0');
		server.keepAliveTimeout = 1;
	`, "198.51.100.7:1", "203.0.113.9:3")
	if got != "/1" {
		t.Errorf("got %q, want the second response", got)
	}
}

func TestTimeoutOfAResponseStillFires(t *testing.T) {
	got := askInTurn(t, `
		require('http').createServer((q, r) => r.setTimeout(10, () => r.end('late'))).listen(3000, '0.0.0.0');
	`, "198.51.100.7:1", "203.0.113.9:3")
	if got != "late" {
		t.Errorf("got %q, want the response of the timeout", got)
	}
}
