package web

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"testing"
	"time"
)

// The engine must register a new client with epoll after reading half a header. Otherwise the rest waits for the next tick, which costs
// each of these connections half a second.
func TestSplitHeadIsReadAtOnce(t *testing.T) {
	s := newSite(t, "a")
	s.worker("w", hello)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	const connections = 10
	begun := time.Now()
	for range connections {
		c, err := net.Dial("tcp", ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		_ = c.SetDeadline(time.Now().Add(testTimeout))
		in := bufio.NewReader(c)
		// The response to the first request shows that the engine has read the beginning of the second.
		for i, part := range []string{"GET / HTTP/1.1\r\nHost: shop.test\r\n\r\nGET / HTTP/1.1\r\n", "Host: shop.test\r\n\r\n"} {
			if _, err := io.WriteString(c, part); err != nil {
				t.Fatal(err)
			}
			if i == 0 { // as with TCP_DEFER_ACCEPT, the engine gets a connection that has data
				accepted, err := ln.Accept()
				if err != nil {
					t.Fatal(err)
				}
				s.serveConn(accepted, "")
			}
			res, err := http.ReadResponse(in, nil)
			if err != nil || res.StatusCode != http.StatusOK {
				t.Fatalf("%v, %v", res, err)
			}
			res.Body.Close()
		}
		c.Close()
	}
	if took := time.Since(begun); took > connections*250*time.Millisecond {
		t.Errorf("%d connections took %s", connections, took)
	}
}
