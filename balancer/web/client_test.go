package web

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/confine"
	"meshnode/balancer/web/http1"
)

// sendingSocket is a fake socket that can report a full send buffer.
type sendingSocket struct {
	socket
	full bool
}

func (k sendingSocket) Full() bool { return k.full }

func TestTimeToReadTheLastAnswer(t *testing.T) {
	const s, now = time.Second, time.Hour
	for name, c := range map[string]struct {
		sends, full, drains bool
		limit               time.Duration
	}{
		"silent": {limit: s}, "still sends": {sends: true, limit: 5 * s}, "does not read": {full: true, limit: 60 * s},
		"server drains": {sends: true, drains: true, limit: s},
	} {
		cl := &client{shard: canaryShard(), conn: &Incoming{}, sock: sendingSocket{full: c.full}, waitStart: now}
		if cl.shard.engine.draining.Store(c.drains); c.sends {
			cl.discardStart = now
		}
		if cl.isLingerOver(now+c.limit-1) || !cl.isLingerOver(now+c.limit) {
			t.Errorf("%s: want the connection kept for exactly %v", name, c.limit)
		}
	}
	cl := &client{shard: canaryShard(), conn: &Incoming{}, sock: sendingSocket{}, discardStart: now, waitStart: now + 29*s}
	if cl.isLingerOver(now+30*s-1) || !cl.isLingerOver(now+30*s) {
		t.Error("want a client that never pauses kept for 30 s")
	}
	if cl.conn.Peer = "b"; cl.isLingerOver(2 * now) {
		t.Error("a peer's stream is closed while its client may still read")
	}
}

func TestPeerLearnsWhatTheFirstServerKnows(t *testing.T) {
	const head = "PUT / HTTP/1.1\r\nHost: shop.test\r\nContent-Length: 4\r\n\r\n"
	s := canaryShard()
	site := &Site{App: "shop", Cookie: true, Policy: Policy{ProxyProtocol: true}}
	s.loop = idleShard().loop
	s.engine.SetTable(NewTable([]Route{{Site: site}}))
	want := requestInfo{client: netip.MustParseAddrPort("127.0.0.8:1"), local: netip.MustParseAddrPort("127.0.0.9:2"), port: 81}
	want.sticky.cookie = strings.Repeat("c", cookieSize)
	for state, body := range map[exchangeState]string{stateBodyHeld: "", stateSent: "body"} {
		x := &exchange{subject: &confine.Request{}, client: clientOn(s, &Incoming{}), site: site, rawReq: []byte(head + "body"),
			bodyStart: len(head), state: state, info: want}
		sent := (&upstream{target: target{Target: balancer.Target{Kind: balancer.KindPeer}}}).addInternalHeaders(x)
		var r http1.Request
		n, _, _ := http1.FindHeaderEnd(sent, 0, http1.MaxHeaderBytes)
		if refusal := r.Parse(sent[:n]); refusal != nil || string(sent[n:]) != body {
			t.Fatalf("got %q and %v, want the body %q", sent, refusal, body)
		}
		onPeer := &exchange{subject: &confine.Request{}, client: clientOn(s, &Incoming{Peer: "a"}), site: site}
		m, refusal := onPeer.client.routeRequest(&r)
		if refusal != nil {
			t.Fatal(refusal)
		}
		onPeer.initFromRequest(&r, &m)
		if got := onPeer.info; got.client != want.client || got.local != want.local || got.port != want.port ||
			got.sticky != (stickiness{cookie: want.sticky.cookie, forwarded: true}) || got.bodyHeld != (state == stateBodyHeld) ||
			got.isSafe {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}

func TestStickyCookieStaysOutOfSharedCaches(t *testing.T) {
	for control, want := range map[string]bool{"": true, "max-age=0": true, "max-age=1": false, "s-maxage=1": false, "Public": false,
		"max-age=1, private": true, "public, no-store": true, "no-cache, public": true} {
		a := http1.Response{Message: http1.Message{Headers: []http1.Header{{Name: []byte("Cache-Control"), Value: []byte(control)}}}}
		new(stickiness).setCookie(&a, "c", "v")
		if got := string(getHeader(&a.Message, "set-cookie")); (got == "c=v; Path=/; HttpOnly; SameSite=Lax") != want {
			t.Errorf("%q: got %q, want a cookie = %v", control, got, want)
		}
	}
}
