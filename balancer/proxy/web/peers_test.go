package web

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/proxy/nonblock"
	"meshnode/balancer/proxy/relay"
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

// rawPeer leads all streams for peers to one address.
type rawPeer struct {
	Ways
	addr netip.AddrPort
}

func (p rawPeer) Peer(context.Context, string) (relay.Side, error) {
	fd, _, _ := nonblock.Dial(p.addr)
	return relay.Side{FD: fd}, nil
}

// A peer resets the stream after it has declined a request whose body it has not read. The next request on it would be lost.
func TestStreamIsNotReusedAfterADeclineThatEndsIt(t *testing.T) {
	peer, entry := newSite(t, "peer"), newSite(t, "entry")
	stream := connectNarrowly(t, peer, "entry")
	fmt.Fprintf(stream, "POST / HTTP/1.1\r\nHost: x\r\n%s: shop\r\n%s: 127.0.0.1:1\r\nContent-Length: 4\r\n\r\nbo", fieldSite, fieldClient)
	decline, _ := io.ReadAll(stream) // ends with the reset

	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	entry.e.shards[0].loop.Run(func() { entry.e.o.Ways = rawPeer{entry, netip.MustParseAddrPort(ln.Addr().String())} })
	entry.bal.SetLink("peer", true)
	entry.bal.Picker("shop").SetReport("peer", balancer.Report{Ready: 1}, time.Now())
	fmt.Fprint(connectNarrowly(t, entry, ""), "GET / HTTP/1.0\r\nHost: shop.test\r\n\r\n")
	_ = ln.SetDeadline(time.Now().Add(limit))
	c, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(limit))
	in := bufio.NewReader(c)
	if _, err := http.ReadRequest(in); err != nil {
		t.Fatal(err)
	}
	_, _ = c.Write(decline)
	if _, err := in.ReadByte(); !errors.Is(err, io.EOF) {
		t.Errorf("after %q the stream is not closed (%v)", decline, err)
	}
}
