package web

import (
	"bufio"
	"compress/gzip"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"time"
)

// A response is streamed to the client as the worker sends it, with any framing, and so is the next response on the connection.
func testAnswersInPieces(t *testing.T, at topology) {
	const half = "half of the page;"
	for name, c := range map[string]struct{ headers, first, second string }{
		"until the end": {"Connection: close\r\n", half, half},
		"length":        {fmt.Sprintf("Content-Length: %d\r\n", 2*len(half)), half, half},
		"chunks":        {"Transfer-Encoding: chunked\r\n", "11\r\n" + half + "\r\n", "11\r\n" + half + "\r\n0\r\n\r\n"},
	} {
		for _, compress := range []bool{false, true} {
			for _, minor := range []int{0, 1} {
				t.Run(fmt.Sprintf("%s, HTTP/1.%d, compressed %v", name, minor, compress), func(t *testing.T) {
					s := at.site(t, Route{Hosts: []string{"shop.test"}, Site: &Site{App: "shop", Policy: Policy{Compress: compress}}})
					more := make(chan bool)
					defer close(more) // unblocks the worker if the test fails
					sendNext := func() {
						select {
						case more <- true:
						case <-time.After(testTimeout):
							t.Fatal("the worker has nothing to say")
						}
					}
					s.scriptedWorker("w", func(w net.Conn) {
						for _, part := range []string{"HTTP/1.1 200 OK\r\nContent-Type: text/html\r\n" + c.headers + "\r\n",
							c.first, c.second} {
							_, _ = io.WriteString(w, part) // a failure shows at the client
							<-more
						}
					})
					client, err := net.Dial("tcp", s.addr)
					if err != nil {
						t.Fatal(err)
					}
					defer client.Close()
					r := bufio.NewReader(client)
					for i := range 1 + minor { // HTTP/1.0 has one request on a connection
						_ = client.SetDeadline(time.Now().Add(testTimeout))
						fmt.Fprintf(client, "GET /%d HTTP/1.%d\r\nHost: shop.test\r\nAccept-Encoding: gzip\r\n\r\n", i, minor)
						res, err := http.ReadResponse(r, nil) // reads only the header
						if err != nil {
							t.Fatal(err)
						}
						sendNext()
						body := io.Reader(res.Body)
						if res.Header.Get("Content-Encoding") == "gzip" {
							if body, err = gzip.NewReader(body); err != nil {
								t.Fatal(err)
							}
						}
						b := make([]byte, len(half))
						if _, err := io.ReadFull(body, b); err != nil || string(b) != half {
							t.Fatalf("first %q, %v", b, err)
						}
						sendNext()
						sendNext()
						if b, err := io.ReadAll(body); err != nil || string(b) != half {
							t.Fatalf("then %q, %v", b, err)
						}
					}
				})
			}
		}
	}
}

// Hand-written scripts may end header lines with a bare LF, which other proxies accept.
func testAnswersWithoutCR(t *testing.T, at topology) {
	const page = "HTTP/1.0 200 OK\nContent-Type: text/plain\r\nX-By: hand\n\nfirst\nsecond\n\nthird\n"
	for name, size := range map[string]int{"at once": len(page), "in drips": 1} {
		t.Run(name, func(t *testing.T) {
			s := at.site(t)
			s.scriptedWorker("w", func(w net.Conn) {
				for off := 0; off < len(page); off += size {
					_, _ = io.WriteString(w, page[off:off+size]) // a failure shows at the client
				}
			})
			res, body := parseResponse(t, s.fetch("GET / HTTP/1.1\r\n"+shopEnd))
			if res.StatusCode != 200 || res.Header.Get("X-By") != "hand" || body != "first\nsecond\n\nthird\n" {
				t.Errorf("%s %v %q", res.Status, res.Header, body)
			}
		})
	}
}

// scriptedWorker starts a worker that reads one request per connection and lets respond write the raw response.
func (s *site) scriptedWorker(id string, respond func(net.Conn)) {
	ln := s.listenAsWorker(id)
	s.wg.Go(func() {
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			if _, err := http.ReadRequest(bufio.NewReader(c)); err == nil {
				respond(c)
			}
			c.Close()
		}
	})
	s.t.Cleanup(func() { ln.Close() })
}
