package web

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/proxy/web/http1"
)

// sendingSocket may have bytes that its client has not taken.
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
		cl := &client{s: canaryShard(), arrival: &Arrival{}, sock: sendingSocket{full: c.full}, since: now}
		if cl.s.e.drains.Store(c.drains); c.sends {
			cl.rest = now
		}
		if cl.heard(now+c.limit-1) || !cl.heard(now+c.limit) {
			t.Errorf("%s: want the connection kept for exactly %v", name, c.limit)
		}
	}
	cl := &client{s: canaryShard(), arrival: &Arrival{}, sock: sendingSocket{}, rest: now, since: now + 29*s}
	if cl.heard(now+30*s-1) || !cl.heard(now+30*s) {
		t.Error("want a client that never pauses kept for 30 s")
	}
	if cl.arrival.Peer = "b"; cl.heard(2 * now) {
		t.Error("a peer's stream is closed while its client may still read")
	}
}

func TestPeerLearnsWhatTheFirstServerKnows(t *testing.T) {
	const head = "PUT / HTTP/1.1\r\nHost: shop.test\r\nContent-Length: 4\r\n\r\n"
	s := canaryShard()
	site := &Site{App: "shop", Cookie: true, Edge: Edge{SendsProxy: true}}
	s.loop = idleShard().loop
	s.e.SetTable(NewTable([]Route{{Site: site}}))
	want := requestInfo{client: netip.MustParseAddrPort("127.0.0.8:1"), local: netip.MustParseAddrPort("127.0.0.9:2"), port: 81}
	want.sticky.cookie = strings.Repeat("c", cookieSize)
	for state, body := range map[exchangeState]string{stateOffered: "", stateSent: "body"} {
		x := &exchange{c: clientOn(s, &Arrival{}), site: site, head: []byte(head + "body"), body: len(head), state: state, about: want}
		sent := (&upstream{t: target{Target: balancer.Target{Kind: balancer.KindPeer}}}).inform(x)
		var r http1.Request
		n, _, _ := http1.End(sent, 0, http1.MaxHead)
		if why := r.Read(sent[:n]); why != nil || string(sent[n:]) != body {
			t.Fatalf("got %q and %v, want the body %q", sent, why, body)
		}
		there := &exchange{c: clientOn(s, &Arrival{Peer: "a"}), site: site}
		m, why := there.c.route(&r)
		if why != nil {
			t.Fatal(why)
		}
		there.describe(&r, &m)
		if got := there.about; got.client != want.client || got.local != want.local || got.port != want.port ||
			got.sticky != (stickiness{cookie: want.sticky.cookie, relayed: true}) || got.holds != (state == stateOffered) || !got.safe {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}

func TestStickyCookieStaysOutOfSharedCaches(t *testing.T) {
	for control, want := range map[string]bool{"": true, "max-age=0": true, "max-age=1": false, "s-maxage=1": false, "Public": false,
		"max-age=1, private": true, "public, no-store": true, "no-cache, public": true} {
		a := http1.Answer{Head: http1.Head{Fields: []http1.Field{{Name: []byte("Cache-Control"), Value: []byte(control)}}}}
		new(stickiness).setCookie(&a, "c", "v")
		if got := string(field(&a.Head, "set-cookie")); (got == "c=v; Path=/; HttpOnly; SameSite=Lax") != want {
			t.Errorf("%q: got %q, want a cookie = %v", control, got, want)
		}
	}
}
