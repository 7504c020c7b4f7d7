package web

import (
	"errors"
	"io"
	"net"
	"testing"
	"time"
)

// A change of the keep-alive timeout applies to idle clients that are already connected.
func TestKeepAlive(t *testing.T) {
	s := newSite(t, "a")
	begun, timeout := time.Now(), 1200*time.Millisecond
	var clients []net.Conn
	for range 2 {
		c, err := net.Dial("tcp", s.addr)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		clients = append(clients, c)
	}
	s.e.SetKeepAlive(timeout)
	for _, c := range clients {
		if err := c.SetReadDeadline(time.Now().Add(testTimeout)); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, io.EOF) || time.Since(begun) < timeout-100*time.Millisecond {
			t.Errorf("%v after %v", err, time.Since(begun))
		}
	}
}
