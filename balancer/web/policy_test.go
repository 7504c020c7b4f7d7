package web

import (
	"bufio"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"meshnode/balancer"
)

// siteWith starts an engine whose only site, shop.test, has the given settings.
func (at topology) siteWith(t *testing.T, e Policy) *site {
	return at.site(t, Route{Hosts: []string{"shop.test"}, Site: &Site{App: "shop", Policy: e}})
}

// shopEnd completes the header of a request to shop.test.
const shopEnd = "Host: shop.test\r\nConnection: close\r\n\r\n"

func parseResponse(t *testing.T, text string) (*http.Response, string) {
	t.Helper()
	resp, err := http.ReadResponse(bufio.NewReader(strings.NewReader(text)), nil)
	if err != nil {
		t.Fatalf("%v in %q", err, text)
	}
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Errorf("%v in %q", err, text)
	}
	return resp, string(b)
}

// Forwarding headers count only if they come from a trusted proxy. The client is the last untrusted address in the chain.
func testTrustedProxies(t *testing.T, at topology) {
	echoForwarded := func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintln(w, r.Header["X-Forwarded-For"], r.Header.Get("X-Forwarded-Proto"), r.Header.Get("X-Forwarded-Host"), r.Header["Forwarded"], r.Header.Get("X-Request-Id") == "their-id")
	}
	trusted := at.siteWith(t, Policy{Trusted: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("10.0.0.0/8")}})
	other := at.siteWith(t, Policy{Trusted: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}})
	trusted.worker("w", echoForwarded)
	other.worker("w", echoForwarded)
	const plain = "[127.0.0.1] http shop.test [] false"
	for _, c := range []struct{ headers, want, untrusted string }{
		{"", plain, plain},
		{"X-Forwarded-For: 6.6.6.6, 203.0.113.7, 10.1.1.1", "[203.0.113.7] http shop.test [] false", plain},
		{"X-Forwarded-For: 6.6.6.6\r\nX-Forwarded-For: 203.0.113.7\r\nX-Forwarded-For: 10.1.1.1", "[203.0.113.7] http shop.test [] false", plain},
		{"X-Forwarded-For: 10.0.0.9", "[10.0.0.9] http shop.test [] false", plain},
		{"X-Forwarded-For: 203.0.113.7:4711", "[203.0.113.7] http shop.test [] false", plain},
		{"X-Forwarded-For: [2001:db8::7]:4711", "[2001:db8::7] http shop.test [] false", plain},
		{"X-Forwarded-For: 203.0.113.7, unknown", plain, plain},
		{"X-Forwarded-For: 203.0.113.7\r\nX-Forwarded-For: unknown", plain, plain},
		{"X-Forwarded-For:", plain, plain},
		{"X-Forwarded-Proto: https\r\nX-Forwarded-Host: www.test\r\nX-Request-Id: their-id", "[127.0.0.1] https www.test [] true", plain},
		{`Forwarded: for=6.6.6.6, for="[2001:db8::7]:4711";proto=https;host=www.test`, "[2001:db8::7] https www.test [] false", plain},
		{"Forwarded: for=6.6.6.6, for=203.0.113.7;proto=https, for=10.1.1.1", "[203.0.113.7] https shop.test [] false", plain},
		{"Forwarded: for=6.6.6.6, for=203.0.113.7\r\nForwarded: for=10.1.1.1;by=\"a, b\"", "[203.0.113.7] http shop.test [] false", plain},
		{"Forwarded: for=203.0.113.7, for=_hidden", plain, plain},
		{"Forwarded: for=6.6.6.6\r\nX-Forwarded-For: 203.0.113.7", "[203.0.113.7] http shop.test [] false", plain},
	} {
		headers := c.headers
		if headers != "" {
			headers += "\r\n"
		}
		if _, got := parseResponse(t, trusted.fetch("GET / HTTP/1.1\r\n"+headers+shopEnd)); strings.TrimSpace(got) != c.want {
			t.Errorf("%q: %q, want %q", c.headers, got, c.want)
		}
		if _, got := parseResponse(t, other.fetch("GET / HTTP/1.1\r\n"+headers+shopEnd)); strings.TrimSpace(got) != c.untrusted {
			t.Errorf("%q of anybody: %q, want %q", c.headers, got, c.untrusted)
		}
	}
}

// Each client may send a burst of requests and is then held to the refill rate, independently of other clients.
func testLimit(t *testing.T, at topology) {
	l, now, forgotten := NewRateLimit(3, 3*time.Second), time.Unix(1000, 0), 0
	take := func(client string, after, want time.Duration) {
		t.Helper()
		now = now.Add(after)
		got, lost := l.Take(netip.MustParseAddr(client), now)
		forgotten += lost
		if got != want {
			t.Errorf("%s at %v waits %v, want %v", client, now.Unix(), got, want)
		}
	}
	for range 3 {
		take("203.0.113.7", 0, 0)
		take("2001:db8::1", 0, 0)
	}
	take("203.0.113.7", 0, time.Second)
	take("2001:db8::2", 0, time.Second) // the same network
	take("2001:db8:0:1::", 0, 0)
	take("::ffff:203.0.113.7", 500*time.Millisecond, 500*time.Millisecond)
	take("203.0.113.7", 500*time.Millisecond, 0)
	take("203.0.113.7", 0, time.Second)
	take("203.0.113.7", time.Hour, 0)
	for i := range 3 * maxTrackedClients { // a full table may allow a client too much, but never too little
		take(netip.AddrFrom4([4]byte{10, byte(i >> 16), byte(i >> 8), byte(i)}).String(), 0, 0)
	}
	// 4 = the three clients above, one of them entered twice
	if n := len(l.current) + len(l.previous); n > 2*maxTrackedClients || n+forgotten != 3*maxTrackedClients+4 {
		t.Errorf("%d clients are known, %d were forgotten", n, forgotten)
	}
	s := at.siteWith(t, Policy{Limit: NewRateLimit(2, time.Hour)})
	s.worker("w", hello)
	c := s.client()
	for i, want := range []int{200, 200, 429, 429} {
		resp, err := c.Get("http://shop.test/")
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != want ||
			(want == 429 && (resp.Header.Get("Retry-After") == "" || resp.Close)) {
			t.Errorf("request %d: %s %v", i+1, resp.Status, resp.Header)
		}
	}
	if st := s.e.Stats(); st.Limited != 2 || st.Evicted != 0 {
		t.Errorf("counted: %+v", st)
	}
}

// Each request is logged as one line of valid JSON, wherever it is served and whatever bytes the client sent.
func TestLog(t *testing.T) {
	lines := make(chan string, 16)
	e := Policy{Log: func(line []byte) { lines <- string(line) }}
	a, b := local.siteWith(t, e), local.siteWith(t, e)
	a.worker("shop/3#1", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/cut" {
			panic(http.ErrAbortHandler)
		}
		hello(w, r)
	})
	type entry struct {
		Time                                              time.Time
		ID, Client, Method, Scheme, Host, Target, Referer string
		Protocol, Node, Worker                            string
		Agent                                             string `json:"user_agent"`
		Status, Received, Sent                            int
	}
	next := func() (got entry) {
		t.Helper()
		select {
		case line := <-lines:
			if err := json.Unmarshal([]byte(line), &got); err != nil || strings.ContainsAny(line, "\n\x1b\u009b") {
				t.Fatalf("%q: %v", line, err)
			}
		case <-time.After(testTimeout):
			t.Fatal("no line")
		}
		if got.ID == "" || time.Since(got.Time).Abs() > time.Minute ||
			got.Client != "127.0.0.1" || got.Scheme != "http" || got.Protocol != "HTTP/1.1" {
			t.Errorf("%+v", got)
		}
		got.ID, got.Time, got.Client, got.Scheme, got.Protocol = "", time.Time{}, "", "", ""
		return got
	}
	_, body := parseResponse(t,
		a.fetch("POST /a?b=\"c\" HTTP/1.1\r\nReferer: \\x\r\nUser-Agent: \xff\u009b[31m ü\r\nContent-Length: 4\r\n"+shopEnd+"body"))
	if got, want := next(), (entry{Method: "POST", Host: "shop.test", Target: `/a?b="c"`, Referer: `\x`, Agent: "ÿ\u009b[31m ü", Status: 200, Received: 4, Sent: len(body), Node: "a", Worker: "3"}); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
	a.fetch("POST /cut HTTP/1.1\r\nContent-Length: 0\r\n" + shopEnd)
	if got := next(); got.Status != 502 || got.Target != "/cut" {
		t.Errorf("%+v", got)
	}
	a.peers["b"] = b
	b.worker("shop/0#1", hello)
	a.bal.Picker("shop").SetWorkers(nil)
	a.bal.SetLink("b", true)
	a.bal.Picker("shop").SetReport("b", balancer.Report{Ready: 1}, time.Now())
	a.fetch("GET /there HTTP/1.1\r\n" + shopEnd)
	if got := next(); got.Node != "b" || got.Status != 200 {
		t.Errorf("%+v", got)
	}
	select {
	case line := <-lines:
		t.Errorf("%s: the peer has written it too", line)
	default:
	}
}

// Text is compressed for clients that accept gzip, and arrives complete with any framing.
func testCompress(t *testing.T, at topology) {
	s := at.siteWith(t, Policy{Compress: true})
	text := strings.Repeat("a text that repeats itself. ", 20000)
	s.worker("w", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", r.URL.Query().Get("type"))
		w.Header().Set("ETag", `"1"`)
		if enc := r.URL.Query().Get("is"); enc != "" {
			w.Header().Set("Content-Encoding", enc)
		}
		switch r.URL.Path {
		case "/length":
			w.Header().Set("Content-Length", fmt.Sprint(len(text)))
		case "/short":
			fmt.Fprint(w, "short")
			return
		case "/close":
			w.Header().Set("Connection", "close")
			w.Header().Set("Transfer-Encoding", "identity")
		}
		_, _ = io.WriteString(w, text)
	})
	for _, c := range []struct {
		path, accept string
		want         bool
	}{
		{"/length?type=text/html", "deflate, gzip;q=0.5, br", true},
		{"/chunks?type=application/json", "GZIP", true},
		{"/close?type=text/css%3Bcharset=utf-8", "gzip", true},
		{"/length?type=text/html", "gzip;q=0", false},
		{"/length?type=text/html", "br", false},
		{"/length?type=image/png", "gzip", false},
		{"/length?type=text/html&is=br", "gzip", false},
		{"/short?type=text/html", "gzip", false},
		{"/length?type=text/event-stream", "gzip", false},
	} {
		got := s.fetch("GET " + c.path + " HTTP/1.1\r\nAccept-Encoding: " + c.accept + "\r\n" + shopEnd)
		resp, body := parseResponse(t, got)
		if gzipped := resp.Header.Get("Content-Encoding") == "gzip"; gzipped != c.want || resp.Header.Get("Vary") == "" {
			t.Errorf("%s for %q: %v", c.path, c.accept, resp.Header)
			continue
		} else if gzipped {
			if len(got) > len(text)/20 || resp.Header.Get("ETag") != `W/"1"` {
				t.Errorf("%s: %d bytes, %v", c.path, len(got), resp.Header)
			}
			z, err := gzip.NewReader(strings.NewReader(body))
			if err != nil {
				t.Fatal(err)
			}
			b, err := io.ReadAll(z)
			if err != nil {
				t.Error(err)
			}
			body = string(b)
		}
		if body != text && body != "short" {
			t.Errorf("%s: %d bytes", c.path, len(body))
		}
	}
	if n := s.e.compressors.inUse.Load(); n != 0 {
		t.Errorf("%d writers are not given back", n)
	}
}

// While an app is stopped, clients get its maintenance page.
func testMaintenance(t *testing.T, at topology) {
	s := at.siteWith(t, Policy{Stopped: true, DownPage: func() []byte { return []byte("<h1>/down.html</h1>") }})
	s.worker("w", hello)
	resp, body := parseResponse(t, s.fetch("GET / HTTP/1.1\r\n"+shopEnd))
	if resp.StatusCode != 503 ||
		body != "<h1>/down.html</h1>" ||
		!strings.HasPrefix(resp.Header.Get("Content-Type"), "text/html") ||
		resp.Header.Get("Retry-After") == "" {
		t.Errorf("%s %v %s", resp.Status, resp.Header, body)
	}
}

// A site that requires client certificates refuses clients without one, even on a connection opened for another site.
func testClientCertificates(t *testing.T, at topology) {
	s := at.siteWith(t, Policy{ClientCAs: "staff"})
	s.worker("w", func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Header["Client-Cert"]) })
	var checks atomic.Int64
	s.e.opts.VerifyCert = func(chain [][]byte, to string) (string, bool) {
		checks.Add(1)
		return ":YW5u:", string(chain[0]) == "ann" && to == "staff"
	}
	ann := [][]byte{[]byte("ann")}
	for _, c := range []struct {
		name    string
		arrival Incoming
		want    int
	}{
		{"plain text", Incoming{}, 403},
		{"another host", Incoming{Secure: true, ServerName: "other.test", ClientCerts: ann}, 421},
		{"no certificate", Incoming{Secure: true, ServerName: "shop.test"}, 403},
		{"good", Incoming{Secure: true, ServerName: "shop.test", ClientCerts: ann}, 200},
	} {
		s.arrival.Store(&c.arrival)
		resp, body := parseResponse(t, s.fetch("GET / HTTP/1.1\r\nClient-Cert: :forged:\r\n"+shopEnd))
		if resp.StatusCode != c.want || (c.want == 200 && body != "[:YW5u:]") {
			t.Errorf("%s: %s %s", c.name, resp.Status, body)
		}
	}
	if s.fetch("GET / HTTP/1.1\r\nHost: shop.test\r\n\r\nGET / HTTP/1.1\r\n" + shopEnd); checks.Load() != 2 {
		t.Errorf("asked %d times on two connections", checks.Load())
	}
}

// Workers that accept no connections count as busy, so clients get a 503 rather than a gateway error.
func testWorkersThatTakeNothing(t *testing.T, at topology) {
	s := at.siteWith(t, Policy{})
	s.listenAsWorker("w").Close() // closes at once, unlike an http.Server that has not started yet
	resp, body := parseResponse(t, s.fetch("GET / HTTP/1.1\r\n"+shopEnd))
	if resp.StatusCode != 503 || !strings.Contains(body, "busy") {
		t.Errorf("%s %v %s", resp.Status, resp.Header, body)
	}
}

func TestWorkerThatCrashesAsItStartsIsNotBusy(t *testing.T) {
	s := local.siteWith(t, Policy{})
	ln, err := net.Listen("tcp", "127.0.0.78:0") // no other test listens on this address
	if err != nil {
		t.Fatal(err)
	}
	ln.Close() // before the worker is ready, or the request could reach its backlog
	s.wg.Go(func() {
		picker := s.bal.Picker("shop")
		for end := time.Now().Add(testTimeout); time.Now().Before(end); runtime.Gosched() {
			if len(picker.Explain(balancer.PickInfo{Now: time.Now(), Rand: randUint64()}, 1).Last) == 1 {
				break
			}
		}
		s.addWorker("w", ln.Addr())
	})
	resp, body := parseResponse(t, s.fetch("GET / HTTP/1.1\r\n"+shopEnd))
	if resp.StatusCode != 503 || !strings.Contains(body, textNoWorker) {
		t.Errorf("%s %s", resp.Status, body)
	}
}
