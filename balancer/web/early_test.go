package web

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"
)

func respondTooLarge(w net.Conn) {
	_, _ = io.WriteString(w, "HTTP/1.1 413 Too Large\r\nContent-Length: 3\r\nConnection: close\r\n\r\nbig")
}

// The client gets the response of a worker that refuses a body without reading it and closes the connection.
func testAnswerBeforeTheBodyIsRead(t *testing.T, at topology) {
	for name, size := range map[string]int{"small": 100 << 10, "large": 8 << 20} {
		t.Run(name, func(t *testing.T) {
			s := at.site(t)
			s.scriptedWorker("w", respondTooLarge)
			for range 20 {
				c, err := net.Dial("tcp", s.addr)
				if err != nil {
					t.Fatal(err)
				}
				_ = c.SetDeadline(time.Now().Add(testTimeout))
				req, err := http.NewRequest(http.MethodPost, "http://shop.test/", io.LimitReader(fillReader{}, int64(size)))
				if err != nil {
					t.Fatal(err)
				}
				req.ContentLength = int64(size)
				go func() { _ = req.Write(c) }()
				res, err := http.ReadResponse(bufio.NewReader(c), nil)
				if err != nil {
					t.Errorf("no answer: %v", err)
				} else if b, err := io.ReadAll(res.Body); res.StatusCode != 413 || !strings.HasPrefix(string(b), "big") || err != nil {
					t.Errorf("%s %q, %v", res.Status, b, err)
				}
				c.Close()
			}
		})
	}
}

// A browser reads the response only after sending the whole body, which may take a while.
func testAnswerIsReadBehindTheBody(t *testing.T, at topology) {
	s := at.siteWith(t, Policy{})
	s.scriptedWorker("w", respondTooLarge)
	c, err := net.Dial("tcp", s.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	const parts, part = 25, 20_000
	if _, err := fmt.Fprintf(c, "POST / HTTP/1.1\r\nHost: shop.test\r\nContent-Length: %d\r\n\r\n", parts*part); err != nil {
		t.Fatal(err)
	}
	slow := time.NewTicker(100 * time.Millisecond)
	defer slow.Stop()
	for range parts {
		<-slow.C
		if _, err := c.Write(make([]byte, part)); err != nil {
			t.Fatalf("the client cannot send: %v", err)
		}
	}
	_ = c.SetDeadline(time.Now().Add(testTimeout))
	res, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil || res.StatusCode != 413 {
		t.Errorf("%v, %v", res, err)
	}
}
