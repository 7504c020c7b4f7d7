package web

import (
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"meshnode/balancer/web/http2/wstest"
)

// http2Client opens one HTTP/2 connection to the site.
//
//nolint:staticcheck // the client of net/http refuses the :protocol field of WebSockets
func (s *site) http2Client() http.RoundTripper {
	s.t.Helper()
	c, err := new(net.Dialer).DialContext(s.t.Context(), "tcp", s.addr)
	if err != nil {
		s.t.Fatal(err)
	}
	_ = c.SetDeadline(time.Now().Add(6 * testTimeout))
	return s.openHTTP2(c)
}

func (s *site) openHTTP2(c net.Conn) http.RoundTripper {
	s.t.Helper()
	conn, err := wstest.NewClient(s.t.Context(), c)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { conn.Close() })
	return conn
}

func streamRequest(method, host string, body io.Reader, header http.Header) *http.Request {
	r := &http.Request{Method: method, URL: &url.URL{Scheme: "http", Host: host, Path: "/"}, Header: http.Header{}}
	maps.Copy(r.Header, header)
	if r.Body, _ = body.(io.ReadCloser); body != nil && r.Body == nil {
		r.Body = io.NopCloser(body)
	}
	return r
}

// roundTrip returns "status body grpc-status", or the error.
func roundTrip(conn http.RoundTripper, r *http.Request) string {
	res, err := conn.RoundTrip(r)
	if err != nil {
		return err.Error()
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	return strings.TrimSpace(fmt.Sprintf("%d %s %s%s%s", res.StatusCode, body, res.Header.Get("Grpc-Status"), res.Trailer.Get("Grpc-Status"), errText(err)))
}

func grpcCall(body io.Reader) *http.Request {
	return streamRequest("POST", "shop.test", body, http.Header{"Content-Type": {"application/grpc"}, "Te": {"trailers"}, "user_id": {"0"}})
}

// grpcSite starts a site whose worker echoes each call. The call's status comes from user_id, a metadata key with an underscore.
func (at topology) grpcSite(t *testing.T, maxStreams int) (*site, *http.Server) {
	t.Helper()
	s := at.siteWith(t, Policy{Protocol: GRPC})
	srv := &http.Server{Protocols: new(http.Protocols), HTTP2: &http.HTTP2Config{MaxConcurrentStreams: maxStreams}}
	srv.Protocols.SetUnencryptedHTTP2(true)
	srv.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/grpc")
		buf := make([]byte, 32<<10)
		for n, err := 0, error(nil); err == nil; n, err = r.Body.Read(buf) {
			_, _ = w.Write(buf[:n])
			_ = http.NewResponseController(w).Flush()
		}
		w.Header().Set(http.TrailerPrefix+"Grpc-Status", r.Header.Get("user_id"))
	})
	ln := s.listenAsWorker("w1")
	s.wg.Go(func() { _ = srv.Serve(ln) })
	t.Cleanup(func() { srv.Close() })
	return s, srv
}

func expectEcho(t *testing.T, to io.Writer, from io.Reader) {
	t.Helper()
	for _, text := range []string{"one", "two"} {
		got := make([]byte, len(text))
		_, _ = io.WriteString(to, text)
		if _, err := io.ReadFull(from, got); err != nil || string(got) != text {
			t.Fatalf("echo of %q: %q, %v", text, got, err)
		}
	}
}

func testStreamsKeepTheirBytes(t *testing.T, at topology) {
	s := at.site(t)
	s.worker("w1", hello)
	conn := s.http2Client()
	var all sync.WaitGroup
	for i := range 30 {
		all.Go(func() {
			body := strings.Repeat(strconv.Itoa(i), 1+i*i*500)
			r := streamRequest("POST", "shop.test", strings.NewReader(body), nil)
			r.ContentLength = int64(len(body) * (i % 2)) // bodies with a length are not copied
			if got := roundTrip(conn, r); got != "200 POST / shop.test for 127.0.0.1: "+body {
				t.Errorf("stream %d: %d bytes: %.80q", i, len(got), got)
			}
		})
	}
	all.Wait()
}

// One connection serves several names, and counts once at each site. A refusal ends only its stream.
func testConnectionReuse(t *testing.T, at topology) {
	var counted atomic.Int64
	enter := func(netip.Addr) func() { counted.Add(1); return func() {} }
	s := at.site(t, Route{Hosts: []string{"shop.test", "www.test"}, Site: &Site{App: "shop", Policy: Policy{AcquireConn: enter}}},
		Route{Hosts: []string{"staff.test"}, Site: &Site{App: "staff", Policy: Policy{ClientCAs: "a CA"}}},
		Route{Hosts: []string{"own.test"}, Site: &Site{App: "own", Policy: Policy{Protocol: TLS}}})
	s.worker("w1", hello)
	s.arrival.Store(&Incoming{Secure: true, ServerName: "shop.test"})
	conn := s.http2Client()
	for _, c := range [][2]string{{"shop.test", "200"}, {"staff.test", "421"}, {"own.test", "421"}, {"unknown.test", "421"}, {"www.test", "200"}} {
		if got := roundTrip(conn, streamRequest("GET", c[0], nil, nil)); !strings.HasPrefix(got, c[1]) {
			t.Errorf("%s: %s", c[0], got)
		}
	}
	if counted.Load() != 1 {
		t.Errorf("the connection was counted %d times", counted.Load())
	}
}

func testWebSocketOnAStream(t *testing.T, at topology) {
	s := at.site(t)
	s.worker("w1", func(w http.ResponseWriter, r *http.Request) {
		c, rest, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer c.Close()
		sum := sha1.Sum([]byte(r.Header.Get("Sec-WebSocket-Key") + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"))
		fmt.Fprintf(c, "HTTP/1.1 101 \r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Accept: %s\r\n\r\n", base64.StdEncoding.EncodeToString(sum[:]))
		_, _ = io.Copy(c, rest)
		fmt.Fprint(c, "bye")
	})
	body, send := io.Pipe()
	res, err := s.http2Client().RoundTrip(streamRequest(wstest.Method, "shop.test", body, nil))
	if err != nil {
		t.Fatal(err)
	}
	s.e.Drain()
	expectEcho(t, send, res.Body)
	send.Close()
	if rest, err := io.ReadAll(res.Body); string(rest) != "bye" || err != nil {
		t.Errorf("after the client's end: %q, %v", rest, err)
	}
	res.Body.Close()
}

// A call streams in both directions. When its worker dies, it ends with UNAVAILABLE.
func testGRPCStreams(t *testing.T, at topology) {
	s, worker := at.grpcSite(t, 100)
	defer worker.Close()
	conn := s.http2Client()
	large := strings.Repeat("0123456789", 300000)
	if got := roundTrip(conn, grpcCall(strings.NewReader(large))); got != "200 "+large+" 0" {
		t.Errorf("%d bytes: %.80q", len(got), got)
	}
	body, send := io.Pipe()
	res, err := conn.RoundTrip(grpcCall(body))
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	s.workerSide().e.Retire("shop", "w1")
	expectEcho(t, send, res.Body)
	worker.Close()
	if _, err := io.ReadAll(res.Body); err != nil || res.Trailer.Get("Grpc-Status") != "14" {
		t.Errorf("%v, %v", res.Trailer, err)
	}
}

// The first calls are sent before the worker has announced its stream limit. The refused calls are sent again.
func testGRPCWorkerWithFewStreams(t *testing.T, at topology) {
	s, _ := at.grpcSite(t, 2)
	conn := s.http2Client()
	var all sync.WaitGroup
	for range 40 {
		all.Go(func() {
			if got := roundTrip(conn, grpcCall(strings.NewReader("hello"))); got != "200 hello 0" {
				t.Error(got)
			}
		})
	}
	all.Wait()
}

// HTTP/1.1 clients tolerate these responses. Passed on unchanged, they are protocol errors in HTTP/2.
func testSloppyAnswersOverHTTP2(t *testing.T, at topology) {
	s := at.site(t)
	responses := make(chan string, 1)
	s.worker("w1", func(w http.ResponseWriter, _ *http.Request) {
		if c, _, err := http.NewResponseController(w).Hijack(); err == nil {
			fmt.Fprint(c, strings.ReplaceAll(<-responses, "\n", "\r\n"))
			c.Close()
		}
	})
	conn := s.http2Client()
	for response, want := range map[string]string{
		"HTTP/1.1 200 OK\nUpgrade: h2\nConnection: Upgrade, close\nKeep-Alive: timeout=5\nContent-Length: 2\n\nhi": "200 hi",
		"HTTP/1.1 200 OK\nContent-Length: 2\n\nhi and more":                                                        "200 hi",
		"HTTP/1.1 200 OK\nContent-Length: 9\n\nhi":                                                                 "502 502 Bad Gateway: the worker has ended the connection without an answer",
		"HTTP/1.1 204 No Content\nContent-Length: 2\n\nhi":                                                         "204",
		"HTTP/1.1 304 Not Modified\nTransfer-Encoding: chunked\n\n0\n\n":                                           "304",
		"HTTP/1.0 200 OK\nX-Empty:\nX-Blank: a \n\nhi":                                                             "200 hi",
	} {
		responses <- response
		if got := roundTrip(conn, streamRequest("GET", "shop.test", nil, nil)); got != want {
			t.Errorf("%q: %q", response, got)
		}
	}
}

// If an app's configured protocol does not match its workers, the error names the setting to change.
func testWrongProtocolIsNamed(t *testing.T, at topology) {
	needsGRPC, worker := at.grpcSite(t, 100)
	defer worker.Close()
	for _, s := range []*site{needsGRPC, needsGRPC.workerSide()} {
		s.e.SetTable(NewTable([]Route{{Hosts: []string{"shop.test"}, Site: &Site{App: "shop", Picker: s.bal.Picker("shop")}}}))
	}
	needsHTTP := at.site(t, Route{Hosts: []string{"shop.test"}, Site: &Site{App: "shop", Policy: Policy{Protocol: GRPC}}})
	needsHTTP.worker("w1", hello)
	for want, s := range map[string]*site{"needs protocol: grpc": needsGRPC, "needs protocol: http": needsHTTP} {
		res, err := s.http2Client().RoundTrip(grpcCall(strings.NewReader("hello")))
		if err != nil {
			t.Fatal(err)
		}
		if res.Body.Close(); !strings.Contains(res.Header.Get("Grpc-Message"), want) {
			t.Errorf("%s: %v", want, res.Header)
		}
	}
}
