package web

import (
	"strings"
	"testing"

	"meshnode/balancer"
	"meshnode/balancer/web/http1"
)

func requestWith(t *testing.T, lines string) *http1.Request {
	t.Helper()
	r := new(http1.Request)
	if refusal := r.Parse([]byte("GET / HTTP/1.1\r\nHost: shop.test\r\n" + lines + "\r\n")); refusal != nil {
		t.Fatal(refusal)
	}
	return r
}

func canaryShard() *shard {
	return &shard{engine: &Engine{opts: Options{Node: "a", Secrets: func() [][]byte { return [][]byte{[]byte("new"), []byte("old")} }}}}
}

func TestCanaryCookieChoosesTheSide(t *testing.T) {
	s := canaryShard()
	for _, c := range []struct {
		share        int
		id, key      string
		cookie, want balancer.Side
	}{
		{100, "1", "new", balancer.StableSide, balancer.StableSide},
		{100, "1", "old", balancer.StableSide, balancer.StableSide},
		{0, "1", "new", balancer.CanarySide, balancer.CanarySide},
		{100, "0", "new", balancer.StableSide, balancer.CanarySide},
		{0, "1", "unknown", balancer.CanarySide, balancer.AnySide},
	} {
		r := requestWith(t, "Cookie: c="+(&Canary{ID: c.id}).cookieValue(s, []byte(c.key), c.cookie)+"\r\n")
		if got := (&Canary{ID: "1", Cookie: "c", Share: c.share}).newVisit(s, r, &routeResult{}).side; got != c.want {
			t.Errorf("%+v: got the side %v", c, got)
		}
	}
}

func TestCanaryMarksAnswers(t *testing.T) {
	const page, public, browser = "Content-Type: text/html; charset=utf-8\r\n", "Cache-Control: max-age=60\r\n", "Referer: /\r\n"
	s, canary := canaryShard(), &Canary{ID: "1", Cookie: "c", Nodes: []string{"b"}}
	value := func(side balancer.Side) string { return "c=" + canary.cookieValue(s, []byte("new"), side) }
	stable, canaryCookie := value(balancer.StableSide), value(balancer.CanarySide)
	here, peer := balancer.Target{Kind: balancer.KindWorker, ID: "w"}, balancer.Target{Kind: balancer.KindPeer, ID: "b"}
	for name, c := range map[string]struct {
		request, response string
		from              balancer.Target
		cookie            string
		private           bool
	}{
		"first page":           {"", page + public, here, stable, true},
		"page without a type":  {"Accept: text/html\r\n", "", peer, canaryCookie, true},
		"page of other side":   {"Cookie: " + stable + "\r\n", page, peer, canaryCookie, true},
		"next stable page":     {"Cookie: " + stable + "\r\n", page + public, here, "", false},
		"next canary page":     {"Cookie: " + canaryCookie + "\r\n", page, peer, "", true},
		"page that is secret":  {"", page + "Cache-Control: no-store\r\n", peer, canaryCookie, false},
		"call of a program":    {"", "", peer, "", false},
		"first call of a tab":  {browser, "", peer, canaryCookie, true},
		"first fetch of a tab": {"Sec-Fetch-Dest: empty\r\n", "", here, stable, true},
		"later call of a tab":  {browser + "Cookie: " + stable + "\r\n", "", peer, "", false},
		"file":                 {browser, "Last-Modified: x\r\n", peer, "", false},
		"shared stable data":   {browser, public, here, "", false},
		"shared canary data":   {browser, public, peer, "", true},
		"immutable data":       {browser, "Cache-Control: public, immutable\r\n", peer, "", false},
	} {
		var a http1.Response
		if refusal := a.Parse([]byte("HTTP/1.1 200 OK\r\n"+c.response+"\r\n"), false); refusal != nil {
			t.Fatal(refusal)
		}
		v := canary.newVisit(s, requestWith(t, c.request), &routeResult{origin: origin{secure: true}})
		v.markResponse(&upstream{shard: s, target: target{Target: c.from}}, &a)
		cookie, attributes, _ := strings.Cut(string(getHeader(&a.Message, "set-cookie")), ";")
		if cookie != c.cookie || (cookie != "" && !strings.Contains(attributes, "Secure")) {
			t.Errorf("%s: got the cookie %q with %q, want %q", name, cookie, attributes, c.cookie)
		}
		if got := string(getHeader(&a.Message, "cache-control")); (got == "private, no-cache") != c.private {
			t.Errorf("%s: got Cache-Control %q, want private = %v", name, got, c.private)
		}
	}
}
