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

// An answer reaches its client as the worker sends it, piece by piece and whole, however it is framed; and so does the next one on the same connection.
func testAnswersInPieces(t *testing.T, at arrangement) {
	const half = "half of the page;"
	for name, c := range map[string]struct{ fields, first, second string }{
		"until the end": {"Connection: close\r\n", half, half},
		"length":        {fmt.Sprintf("Content-Length: %d\r\n", 2*len(half)), half, half},
		"chunks":        {"Transfer-Encoding: chunked\r\n", "11\r\n" + half + "\r\n", "11\r\n" + half + "\r\n0\r\n\r\n"},
	} {
		for _, squeezes := range []bool{false, true} {
			for _, minor := range []int{0, 1} {
				t.Run(fmt.Sprintf("%s, HTTP/1.%d, compressed %v", name, minor, squeezes), func(t *testing.T) {
					s := at.site(t, Route{Hosts: []string{"shop.test"}, Site: &Site{App: "shop", Edge: Edge{Compress: squeezes}}})
					more := make(chan bool)
					defer close(more) // also where the test fails: the worker is not to wait on
					goOn := func() {
						select {
						case more <- true:
						case <-time.After(limit):
							t.Fatal("the worker has nothing to say")
						}
					}
					s.speaks("w", func(w net.Conn) {
						for _, part := range []string{"HTTP/1.1 200 OK\r\nContent-Type: text/html\r\n" + c.fields + "\r\n", c.first, c.second} {
							_, _ = io.WriteString(w, part) // the client notices
							<-more
						}
					})
					client, err := net.Dial("tcp", s.addr)
					if err != nil {
						t.Fatal(err)
					}
					defer client.Close()
					r := bufio.NewReader(client)
					for again := range 1 + minor { // HTTP/1.0 has one request on a connection
						_ = client.SetDeadline(time.Now().Add(limit))
						fmt.Fprintf(client, "GET /%d HTTP/1.%d\r\nHost: shop.test\r\nAccept-Encoding: gzip\r\n\r\n", again, minor)
						res, err := http.ReadResponse(r, nil) // reads the head alone
						if err != nil {
							t.Fatal(err)
						}
						goOn()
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
						goOn()
						goOn()
						if b, err := io.ReadAll(body); err != nil || string(b) != half {
							t.Fatalf("then %q, %v", b, err)
						}
					}
				})
			}
		}
	}
}

// Scripts that answer by hand end their lines with LF alone, and other front servers take that.
func testAnswersWithoutCR(t *testing.T, at arrangement) {
	const page = "HTTP/1.0 200 OK\nContent-Type: text/plain\r\nX-By: hand\n\nfirst\nsecond\n\nthird\n"
	for name, size := range map[string]int{"at once": len(page), "in drips": 1} {
		t.Run(name, func(t *testing.T) {
			s := at.site(t)
			s.speaks("w", func(w net.Conn) {
				for at := 0; at < len(page); at += size {
					_, _ = io.WriteString(w, page[at:at+size]) // the client notices
				}
			})
			res, body := answer(t, s.ask("GET / HTTP/1.1\r\n"+shopEnd))
			if res.StatusCode != 200 || res.Header.Get("X-By") != "hand" || body != "first\nsecond\n\nthird\n" {
				t.Errorf("%s %v %q", res.Status, res.Header, body)
			}
		})
	}
}

// speaks starts a worker that answers each request by hand, on a connection of its own.
func (s *site) speaks(id string, answer func(net.Conn)) {
	ln := s.door(id)
	s.wg.Go(func() {
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			if _, err := http.ReadRequest(bufio.NewReader(c)); err == nil {
				answer(c)
			}
			c.Close()
		}
	})
	s.t.Cleanup(func() { ln.Close() })
}
