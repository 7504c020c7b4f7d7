package web

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"meshnode/balancer"
)

// A server gets requests before it has read its configuration: after an upgrade, from the process that it replaces.
func TestRequestPassesAPeerThatLacksItsSite(t *testing.T) {
	for _, size := range []int{0, 4, 30000, 200000} {
		t.Run(fmt.Sprint("a body of ", size), func(t *testing.T) {
			entry, starting, ready := newSite(t, "entry"), newSite(t, "starting"), newSite(t, "ready")
			starting.e.SetTable(NewTable(nil))
			ready.worker("w", hello)
			for _, peer := range []*site{starting, ready} {
				entry.peers[peer.name] = peer
				entry.bal.SetLink(peer.name, true)
				entry.bal.Picker("shop").SetReport(peer.name, balancer.Report{Ready: 1}, time.Now())
			}
			head := fmt.Sprintf("POST /x HTTP/1.0\r\nHost: shop.test\r\nContent-Length: %d\r\n\r\n", size)
			body := strings.Repeat("x", size)
			for sent := 0; starting.e.Stats().Requests == 0; sent++ {
				if sent == 200 {
					t.Fatal("no request went to the server that starts")
				}
				if got := entry.ask(head + body); !strings.HasSuffix(got, "POST /x shop.test for 127.0.0.1: "+body) {
					t.Fatalf("got %.300q, want the worker's answer", got)
				}
			}
		})
	}
}
