package web

import (
	"net"
	"net/netip"
	"testing"
	"time"
)

// A WebSocket counts against the limits of its site while it is open, and no longer.
func testClosedWebSocketFreesItsPlace(t *testing.T, at topology) {
	freed := make(chan struct{})
	enter := func(netip.Addr) func() { return func() { close(freed) } }
	s := at.site(t, Route{Hosts: []string{"shop.test"}, Site: &Site{App: "shop", Policy: Policy{AcquireConn: enter}}})
	s.worker("w", upgradeAndEcho)
	c, err := new(net.Dialer).DialContext(t.Context(), "tcp", s.addr)
	if err != nil {
		t.Fatal(err)
	}
	expectUpgrade(t, c)
	select {
	case <-freed:
		t.Error("the open WebSocket does not count")
	default:
	}
	c.Close()
	select {
	case <-freed:
	case <-time.After(testTimeout):
		t.Error("the closed WebSocket still counts")
	}
}
