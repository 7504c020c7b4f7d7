package web

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	xhttp2 "golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// rawConn is one end of an HTTP/2 connection whose frames a test writes itself.
type rawConn struct {
	*xhttp2.Framer
	block   bytes.Buffer
	encoder *hpack.Encoder
}

func newRawConn(c net.Conn, settings ...xhttp2.Setting) *rawConn {
	_ = c.SetDeadline(time.Now().Add(6 * testTimeout))
	r := &rawConn{Framer: xhttp2.NewFramer(c, c)}
	r.encoder, r.ReadMetaHeaders = hpack.NewEncoder(&r.block), hpack.NewDecoder(4096, nil)
	_ = r.WriteSettings(settings...) // the next read finds the error
	return r
}

func (s *site) rawHTTP2(settings ...xhttp2.Setting) *rawConn {
	s.t.Helper()
	c, err := new(net.Dialer).DialContext(s.t.Context(), "tcp", s.addr)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { c.Close() })
	_, _ = io.WriteString(c, xhttp2.ClientPreface)
	return newRawConn(c, settings...)
}

// headers sends pairs of names and values.
func (c *rawConn) headers(id uint32, last bool, pairs ...string) {
	c.block.Reset()
	for ; len(pairs) > 0; pairs = pairs[2:] {
		_ = c.encoder.WriteField(hpack.HeaderField{Name: pairs[0], Value: pairs[1]})
	}
	first := c.block.Next(16 << 10)
	_ = c.WriteHeaders(xhttp2.HeadersFrameParam{StreamID: id, BlockFragment: first, EndStream: last, EndHeaders: c.block.Len() == 0})
	for c.block.Len() > 0 {
		part := c.block.Next(16 << 10)
		_ = c.WriteContinuation(id, c.block.Len() == 0, part)
	}
}

func (c *rawConn) request(id uint32, last bool, pairs ...string) {
	c.headers(id, last, append([]string{":scheme", "http", ":authority", "shop.test", ":path", "/"}, pairs...)...)
}

func (c *rawConn) call(id uint32, pairs ...string) {
	c.request(id, true, append([]string{":method", "POST", "content-type", "application/grpc"}, pairs...)...)
}

// next describes the next header block or reset of a stream, or a GOAWAY. Long values appear as their length.
func (c *rawConn) next(id uint32) string {
	for {
		f, err := c.ReadFrame()
		if err != nil {
			return err.Error()
		}
		if _, ok := f.(*xhttp2.GoAwayFrame); ok {
			return "GOAWAY"
		}
		if reset, ok := f.(*xhttp2.RSTStreamFrame); ok && reset.StreamID == id {
			return reset.ErrCode.String()
		}
		if head, ok := f.(*xhttp2.MetaHeadersFrame); ok && head.StreamID == id {
			return describeFields(head.Fields)
		}
	}
}

func describeFields(fields []hpack.HeaderField) string {
	var out []string
	for _, f := range fields {
		if len(f.Value) > 200 {
			f.Value = strconv.Itoa(len(f.Value)) + " bytes"
		}
		if f.Name != "date" && f.Name != "grpc-message" && !strings.HasPrefix(f.Name, "content-") {
			out = append(out, f.Name+"="+f.Value)
		}
	}
	return strings.Join(out, " ")
}

// workerCall is a gRPC call as a worker has received it.
type workerCall struct {
	*rawConn
	id uint32
}

func (c workerCall) begin() {
	c.headers(c.id, false, ":status", "200", "content-type", "application/grpc")
}

// rawWorker starts a gRPC worker whose responses the test writes, and returns a function that waits for its next call.
func (s *site) rawWorker(settings ...xhttp2.Setting) (nextCall func() workerCall) {
	ln, calls := s.listenAsWorker("w"), make(chan workerCall, 16)
	s.t.Cleanup(func() { ln.Close() })
	go func() {
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			s.t.Cleanup(func() { c.Close() })
			go func() {
				_, _ = io.CopyN(io.Discard, c, int64(len(xhttp2.ClientPreface)))
				conn := newRawConn(c, settings...)
				for f, err := conn.ReadFrame(); err == nil; f, err = conn.ReadFrame() {
					if head, ok := f.(*xhttp2.MetaHeadersFrame); ok {
						calls <- workerCall{conn, head.StreamID}
					}
				}
			}()
		}
	}()
	return func() workerCall {
		s.t.Helper()
		select {
		case c := <-calls:
			return c
		case <-time.After(testTimeout):
			s.t.Fatal("no call has reached the worker")
			return workerCall{}
		}
	}
}

func expectNext(t *testing.T, c *rawConn, id uint32, want ...string) {
	t.Helper()
	for _, one := range want {
		if got := c.next(id); got != one {
			t.Fatalf("stream %d: %q, want %q", id, got, one)
		}
	}
}

// Clients do not share a worker connection, so that one client cannot disrupt the calls of another.
func testClientsShareNoWorkerConnection(t *testing.T, at topology) {
	s := at.siteWith(t, Policy{Protocol: GRPC})
	nextCall, ann, bob := s.rawWorker(), s.rawHTTP2(), s.rawHTTP2()
	ann.call(1)
	first := nextCall()
	ann.call(3)
	second := nextCall()
	bob.call(1)
	other := nextCall()
	if second.rawConn != first.rawConn || other.rawConn == first.rawConn {
		t.Fatalf("one client's calls have the connections %p and %p, and another client's has %p", first.rawConn, second.rawConn, other.rawConn)
	}
	other.headers(other.id, true, ":status", "200", "content-type", "application/grpc", "grpc-status", "0")
	expectNext(t, bob, 1, ":status=200 grpc-status=0")
	s.rawHTTP2().call(1)
	if nextCall().rawConn != other.rawConn {
		t.Error("a connection without calls is not used again")
	}
}

func testLargeMetadataAffectsOnlyItsCall(t *testing.T, at topology) {
	token := strings.Repeat("x", 12000)
	t.Run("the worker names its limit", func(t *testing.T) {
		s := at.siteWith(t, Policy{Protocol: GRPC})
		nextCall, c := s.rawWorker(xhttp2.Setting{ID: xhttp2.SettingMaxHeaderListSize, Val: 8192}), s.rawHTTP2()
		c.call(1)
		open := nextCall()
		open.begin()
		expectNext(t, c, 1, ":status=200")
		c.call(3, "authorization", token)
		expectNext(t, c, 3, ":status=200 grpc-status=8")
		c.call(5, "authorization", token[:7000])
		if nextCall().rawConn != open.rawConn {
			t.Error("a call within the limit does not share the connection")
		}
	})
	t.Run("it names none", func(t *testing.T) {
		s := at.siteWith(t, Policy{Protocol: GRPC})
		nextCall, c := s.rawWorker(), s.rawHTTP2()
		c.call(1, "authorization", token)
		large := nextCall()
		c.call(3)
		small := nextCall()
		c.call(5, "authorization", token)
		if again := nextCall(); small.rawConn == large.rawConn || again.rawConn == small.rawConn || again.rawConn == large.rawConn {
			t.Error("a call with large metadata shares its connection")
		}
		c.call(7, "a", strings.Repeat(token, 6))
		expectNext(t, c, 7, ":status=200 grpc-status=8")
	})
}

func testStatusOfACallIsKept(t *testing.T, at topology) {
	details := strings.Repeat("A", 300_000)
	reset := func(code xhttp2.ErrCode) func(workerCall) {
		return func(c workerCall) { _ = c.WriteRSTStream(c.id, code) }
	}
	trailers := func(pairs ...string) func(workerCall) { return func(c workerCall) { c.headers(c.id, true, pairs...) } }
	for name, c := range map[string]struct {
		end         func(workerCall)
		clientLimit uint32
		want        string
	}{
		"INTERNAL_ERROR":      {reset(xhttp2.ErrCodeInternal), 0, "grpc-status=13"},
		"NO_ERROR":            {reset(xhttp2.ErrCodeNo), 0, "grpc-status=13"},
		"CANCEL":              {reset(xhttp2.ErrCodeCancel), 0, "grpc-status=1"},
		"ENHANCE_YOUR_CALM":   {reset(xhttp2.ErrCodeEnhanceYourCalm), 0, "grpc-status=8"},
		"INADEQUATE_SECURITY": {reset(xhttp2.ErrCodeInadequateSecurity), 0, "grpc-status=7"},
		"large details":       {trailers("grpc-status", "3", "d-bin", details), 0, "grpc-status=3 d-bin=300000 bytes"},
		"client's limit":      {trailers("d-bin", details, "grpc-status", "3", "id", "7"), 8192, "grpc-status=3 id=7"},
		"beyond every limit":  {trailers("grpc-status", "3", "d-bin", strings.Repeat(details, 4)), 0, "grpc-status=8"},
		"credentials": {trailers("grpc-status", "0", "authorization", "a", "set-cookie", "b", "cookie", "c"), 0,
			"grpc-status=0 authorization=a set-cookie=b cookie=c"},
	} {
		t.Run(name, func(t *testing.T) {
			s := at.siteWith(t, Policy{Protocol: GRPC})
			nextCall, client := s.rawWorker(), s.rawHTTP2(xhttp2.Setting{ID: xhttp2.SettingMaxHeaderListSize, Val: c.clientLimit})
			client.call(1)
			call := nextCall()
			call.begin()
			expectNext(t, client, 1, ":status=200")
			c.end(call)
			expectNext(t, client, 1, c.want)
			if strings.ToUpper(name) == name { // a reset may also come before the headers
				client.call(3)
				c.end(nextCall())
				expectNext(t, client, 3, ":status=200 "+c.want)
			}
		})
	}
}

// Chromium repeats a refused WebSocket on a new connection, and does nothing after a 421.
func TestMisdirectedWebSocketIsRefused(t *testing.T) {
	s := local.siteWith(t, Policy{ClientCAs: "a CA"})
	s.arrival.Store(&Incoming{Secure: true, ServerName: "other.test"})
	c := s.rawHTTP2()
	c.request(1, false, ":method", "CONNECT", ":protocol", "websocket")
	expectNext(t, c, 1, "GOAWAY", "REFUSED_STREAM")
}

// Java and httpx read the response only when they have sent the whole body.
func testRefusedUploadMayFinish(t *testing.T, at topology) {
	const size = 20 << 20
	for want, site := range map[string]*Site{"413": {App: "shop", MaxBody: 1000}, "401": guardKinds[401](), "400": {App: "shop"}} {
		s := at.site(t, Route{Hosts: []string{"shop.test"}, Site: site})
		s.worker("w", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadRequest) })
		c, status := s.rawHTTP2(), ""
		c.request(1, false, ":method", "POST", "content-length", fmt.Sprint(size))
		for sent, window := 0, 65535; sent < size || status == ""; {
			if n := min(window, size-sent, 16<<10); n > 0 {
				_ = c.WriteData(1, sent+n == size, make([]byte, n))
				sent, window = sent+n, window-n
				continue
			}
			frame, err := c.ReadFrame()
			if _, reset := frame.(*xhttp2.RSTStreamFrame); reset || err != nil {
				t.Fatalf("%s, after %d bytes: %v, %v", want, sent, frame, err)
			}
			if f, ok := frame.(*xhttp2.WindowUpdateFrame); ok && f.StreamID == 1 {
				window += int(f.Increment)
			} else if f, ok := frame.(*xhttp2.MetaHeadersFrame); ok {
				status = f.PseudoValue("status")
			}
		}
		if status != want {
			t.Errorf("status %s, want %s", status, want)
		}
	}
}
