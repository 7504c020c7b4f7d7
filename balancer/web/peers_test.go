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
	"meshnode/balancer/relay"
	"meshnode/balancer/relay/nonblock"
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
				if got := entry.fetch(head + body); !strings.HasSuffix(got, "POST /x shop.test for 127.0.0.1: "+body) {
					t.Fatalf("got %.300q, want the worker's answer", got)
				}
			}
		})
	}
}

// rawPeer dials the same address for every peer.
type rawPeer struct {
	Dialer
	addr netip.AddrPort
}

func (p rawPeer) DialPeer(context.Context, string) (relay.Side, error) {
	fd, _, _ := nonblock.Dial(p.addr)
	return relay.Side{FD: fd}, nil
}

// fakePeers gives the site peers whose streams the test accepts. accept returns the next one, and the request on it.
func fakePeers(t *testing.T, entry *site, names ...string) (accept func() (*net.TCPConn, *http.Request)) {
	t.Helper()
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	_ = ln.SetDeadline(time.Now().Add(testTimeout))
	entry.e.shards[0].loop.Run(func() { entry.e.opts.Dialer = rawPeer{entry, netip.MustParseAddrPort(ln.Addr().String())} })
	for _, name := range names {
		entry.bal.SetLink(name, true)
		entry.bal.Picker("shop").SetReport(name, balancer.Report{Ready: 1}, time.Now())
	}
	return func() (*net.TCPConn, *http.Request) {
		t.Helper()
		c, err := ln.AcceptTCP()
		if err != nil {
			t.Fatal("no request has reached a peer: ", err)
		}
		t.Cleanup(func() { c.Close() })
		_ = c.SetDeadline(time.Now().Add(testTimeout))
		r, err := http.ReadRequest(bufio.NewReader(c))
		if err != nil {
			t.Fatal(err)
		}
		return c, r
	}
}

// declineWithUnreadBody returns the response of a server without workers to a peer that is still sending the body.
func declineWithUnreadBody(t *testing.T) []byte {
	t.Helper()
	stream := dialSmallBuffers(t, newSite(t, "peer"), "entry")
	fmt.Fprintf(stream, "POST / HTTP/1.1\r\nHost: x\r\n%s: shop\r\n%s: 127.0.0.1:1\r\nContent-Length: 4\r\n\r\nbo", headerSite,
		headerClient)
	decline, _ := io.ReadAll(stream) // ends with the reset
	return decline
}

// A peer resets the stream after it has declined a request whose body it has not read. The next request on it would be lost.
func TestStreamIsNotReusedAfterADeclineThatEndsIt(t *testing.T) {
	decline, entry := declineWithUnreadBody(t), newSite(t, "entry")
	accept := fakePeers(t, entry, "peer")
	fmt.Fprint(dialSmallBuffers(t, entry, ""), "GET / HTTP/1.0\r\nHost: shop.test\r\n\r\n")
	stream, _ := accept()
	_, _ = stream.Write(decline)
	if _, err := stream.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("after %q the stream is not closed (%v)", decline, err)
	}
}

// A peer asks for the body, loses its worker, declines and resets the stream, all before the body is sent.
func TestRequestIsPlacedAgainAfterADeclineBehindContinue(t *testing.T) {
	const askForBody = "HTTP/1.1 100 Continue\r\n" + headerBodyHeld + ": 1\r\n\r\n"
	decline, entry := declineWithUnreadBody(t), newSite(t, "entry")
	accept := fakePeers(t, entry, "a", "b")
	client := dialSmallBuffers(t, entry, "")
	fmt.Fprint(client, "POST / HTTP/1.0\r\nHost: shop.test\r\nContent-Length: 4\r\n\r\nbo")
	first, _ := accept()
	entry.e.shards[0].loop.Run(func() { // in the loop, so that the server reads nothing before the reset
		fmt.Fprintf(first, "%s%s", askForBody, decline)
		_ = first.SetLinger(0)
		first.Close()
	})

	second, request := accept()
	fmt.Fprint(second, askForBody)
	fmt.Fprint(client, "dy")
	body, _ := io.ReadAll(request.Body)
	fmt.Fprintf(second, "HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
	if got, _ := io.ReadAll(client); !strings.HasPrefix(string(got), "HTTP/1.1 200 ") || !strings.HasSuffix(string(got), "\r\nbody") {
		t.Errorf("got %q, want the second peer's answer to the whole body", got)
	}
}
