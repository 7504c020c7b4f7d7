package web

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"testing"
	"time"
)

// The kernel reports a new client only once the engine has asked for that. If it does not ask after half a head, the rest waits for
// the next tick, which is half a second for each of these connections.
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
		_ = c.SetDeadline(time.Now().Add(limit))
		in := bufio.NewReader(c)
		// The answer to the first request shows that the engine has read the beginning of the second.
		for i, part := range []string{"GET / HTTP/1.1\r\nHost: shop.test\r\n\r\nGET / HTTP/1.1\r\n", "Host: shop.test\r\n\r\n"} {
			if _, err := io.WriteString(c, part); err != nil {
				t.Fatal(err)
			}
			if i == 0 { // as with TCP_DEFER_ACCEPT, the engine gets a connection that has data
				accepted, err := ln.Accept()
				if err != nil {
					t.Fatal(err)
				}
				s.arrive(accepted, "")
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
