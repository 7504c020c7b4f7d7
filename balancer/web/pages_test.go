package web

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klauspost/compress/gzip"

	"meshnode/balancer/web/cache"
)

// purgeList is the simplest cache.Purges. A purge's version is its place in the list.
type purgeList struct {
	mu   sync.Mutex
	tags []cache.Tag
}

func (p *purgeList) Version() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return int64(len(p.tags))
}

func (p *purgeList) HasPurged(tags []cache.Tag, since int64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.tags[since:], func(tag cache.Tag) bool { return slices.Contains(tags, tag) })
}

func (p *purgeList) CatchUp() <-chan struct{} { return nil }

func (p *purgeList) Purge(tag cache.Tag) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.tags = append(p.tags, tag)
}

type pageSite struct {
	*site
	pages      *cache.Pages
	transport  http.RoundTripper
	renderings atomic.Int64
}

const sharedForAnHour = "s-maxage=3600"

// newPageSite has a worker whose pages need several writes, and end with the number of their rendering. before sets their headers.
func newPageSite(t *testing.T, at topology, config *Site, before http.HandlerFunc) *pageSite {
	t.Helper()
	s := &pageSite{pages: cache.NewStore(cache.Limit).NewPages(new(purgeList))}
	s.pages.Clear()
	s.pages.Use()
	config.App = "shop"
	s.site = at.site(t, Route{Hosts: []string{"shop.test"}, Site: config, Pages: s.pages})
	s.transport = s.client().Transport
	s.worker("w", func(w http.ResponseWriter, r *http.Request) {
		rendering := s.renderings.Add(1)
		w.Header().Set("Content-Type", "text/html")
		before(w, r)
		var body io.Writer = w
		if w.Header().Get("Content-Encoding") == "gzip" {
			compressed := gzip.NewWriter(w)
			defer compressed.Close()
			body = compressed
		}
		fmt.Fprintf(body, "%s%s #%d", strings.Repeat("<p>a page</p>", 10000), r.Header.Get("Accept-Language"), rendering)
	})
	return s
}

func sendHeaders(lines ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { maps.Copy(w.Header(), toHeader(lines)) }
}

func toHeader(lines []string) http.Header {
	header := make(http.Header)
	for _, line := range lines {
		name, value, _ := strings.Cut(line, ": ")
		header.Add(name, value)
	}
	return header
}

type seenPage struct {
	status int
	header http.Header
	end    string // what follows the page's text
}

func (p seenPage) isHit() bool { return p.header.Get("Cache-Status") == "meshnode; hit" }

func (s *pageSite) visit(method, target string, lines ...string) seenPage {
	s.t.Helper()
	r := streamRequest(method, "shop.test", nil, toHeader(lines))
	parsed, _ := url.Parse(target)
	r.URL.Path, r.URL.RawQuery = parsed.Path, parsed.RawQuery
	resp, err := s.transport.RoundTrip(r)
	if err != nil {
		s.t.Error(err)
		return seenPage{}
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		s.t.Error(err)
	}
	return seenPage{resp.StatusCode, resp.Header, strings.ReplaceAll(string(text), "<p>a page</p>", "")}
}

// expectHit needs no pause after the first visit: a request that comes while the page is being stored waits for it.
func (s *pageSite) expectHit(end, target string, lines ...string) seenPage {
	s.t.Helper()
	p := s.visit("GET", target, lines...)
	if !p.isHit() || p.end != end {
		s.t.Errorf("%s %q: %+v, want %q from memory", target, lines, p, end)
	}
	return p
}

func (s *pageSite) expectMiss(target string, lines ...string) {
	s.t.Helper()
	if p := s.visit("GET", target, lines...); p.isHit() || p.status != http.StatusOK {
		s.t.Errorf("%s %q: %+v, want it from the worker", target, lines, p)
	}
}

func testPageComesFromMemory(t *testing.T, at topology) {
	const mark = "Meshnode-Cache: 60000;rsc;"
	for _, c := range []struct {
		obeys   bool
		headers []string
		age     string
	}{
		{true, []string{"Cache-Control: " + sharedForAnHour, "Age: 100"}, "10"},
		{true, []string{`Cache-Control: note="a, private", S-MaxAge=3600`, "Age: 100", "Content-Encoding: gzip"}, "10"},
		{false, []string{mark}, ""},
		{true, []string{mark}, ""},
	} {
		s := newPageSite(t, at, &Site{Cache: c.obeys}, sendHeaders(append(c.headers, `Etag: "1"`, "Connection: x-hop", "X-Hop: 1")...))
		first := s.visit("GET", "/a?b")
		second := s.expectHit(" #1", "/a?b", "Cookie: member=1")
		if age := second.header.Get("Age"); !strings.HasPrefix(age, c.age) || (c.age == "" && age != "") {
			t.Errorf("%q: the age is %q", c.headers, age)
		}
		if second.header.Get("X-Hop") != "" {
			t.Errorf("%q: a header of the worker's connection is stored", c.headers)
		}
		if first.header.Get("Cache-Status") != "meshnode; fwd=miss" || first.header.Get("Meshnode-Cache") != "" {
			t.Errorf("%q: the first response has %v", c.headers, first.header)
		}
		s.expectHit(" #1", "/a?b", "Accept-Encoding: identity")
		s.expectHit("", "/a?b", `If-None-Match: "1"`)
		s.expectMiss("/a?c")
		for _, personal := range []string{"Authorization: Bearer 1", "Cookie: __prerender_bypass=1", "Origin: https://other.test"} {
			s.expectMiss("/a?b", personal)
		}
		s.visit("POST", "/a?b")
		if isKept := s.visit("GET", "/a?b").isHit(); isKept != (c.age == "") {
			t.Errorf("%q: after a POST, the page is kept: %v", c.headers, isKept)
		}
		s.pages.Clear()
		s.expectMiss("/a?b")
	}
}

func testOnlySharedPagesAreStored(t *testing.T, at topology) {
	const shared = "Cache-Control: " + sharedForAnHour
	for _, c := range []struct {
		obeys   bool
		headers []string
	}{
		{false, []string{shared}},
		{true, nil},
		{true, []string{"Cache-Control: public, max-age=3600"}},
		{true, []string{"Cache-Control: s-maxage=0"}},
		{true, []string{"Cache-Control: s-maxage=-1"}},
		{true, []string{`Cache-Control: note="a, s-maxage=3600"`}},
		{true, []string{shared + ", private"}},
		{true, []string{shared, "Cache-Control: No-Store"}},
		{true, []string{shared + ", no-cache"}},
		{true, []string{shared, "Age: 3600"}},
		{true, []string{shared, "CDN-Cache-Control: no-store"}},
		{true, []string{shared, "Set-Cookie: a=1"}},
		{true, []string{shared, "Vary: Accept, *"}},
		{true, []string{shared, "X-Nextjs-Cache: HIT"}},
		{false, []string{"Meshnode-Cache: 60000;rsc;", "Set-Cookie: a=1"}},
		{false, []string{"Meshnode-Cache: for ever"}},
	} {
		s := newPageSite(t, at, &Site{Cache: c.obeys}, sendHeaders(c.headers...))
		for range 3 {
			if s.visit("GET", "/").isHit() {
				t.Errorf("with cache: %v, a page with %q is stored", c.obeys, c.headers)
			}
		}
	}
	s := newPageSite(t, at, &Site{Cache: true}, sendHeaders(shared))
	s.expectMiss("/", "Authorization: Bearer 1")
	s.expectMiss("/")
}

func testPagesVary(t *testing.T, at topology) {
	s := newPageSite(t, at, &Site{Cache: true}, sendHeaders("Cache-Control: "+sharedForAnHour, "Vary: accept-language, X-Real-IP"))
	languages := [][]string{{"Accept-Language: de"}, {"Accept-Language: fr"}, nil}
	for _, lines := range languages {
		s.expectMiss("/", lines...)
		s.visit("GET", "/", lines...) // it waits until the page is stored
	}
	for i, end := range []string{"de #1", "fr #2", " #3"} {
		s.expectHit(end, "/", languages[i]...)
	}
}

func testPurgeEndsAPage(t *testing.T, at topology) {
	var purgeMeanwhile atomic.Pointer[cache.Pages]
	s := newPageSite(t, at, &Site{Cache: true}, func(w http.ResponseWriter, r *http.Request) {
		sendHeaders("Cache-Control: "+sharedForAnHour, "Cache-Tag: products, prices")(w, r)
		if pages := purgeMeanwhile.Swap(nil); pages != nil {
			pages.Purge(cache.TagOf("prices"))
		}
	})
	const target = "/caf%C3%A9?page=2"
	s.expectMiss(target)
	s.pages.Purge(cache.TagOf("other"))
	s.expectHit(" #1", target)
	for i, tag := range []cache.Tag{cache.TagOf("prices"), cache.PathTag("/café"), cache.EverythingTag()} {
		s.pages.Purge(tag)
		s.expectMiss(target)
		s.expectHit(fmt.Sprint(" #", i+2), target)
	}
	s.visit("POST", target)
	purgeMeanwhile.Store(s.pages)
	s.expectMiss(target)
	s.expectMiss(target) // the last one may have been rendered from the old prices
	s.expectHit(" #7", target)
}

func testRequestsWaitForOneRendering(t *testing.T, at topology) {
	const visitors = 8
	for header, want := range map[string]int64{sharedForAnHour: 1, "private": visitors} {
		isFree := make(chan struct{})
		s := newPageSite(t, at, &Site{Cache: true}, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Cache-Control", header)
			<-isFree
		})
		var visits sync.WaitGroup
		for range visitors {
			visits.Go(func() {
				if p := s.visit("GET", "/"); p.status != http.StatusOK {
					t.Errorf("%s: %+v", header, p)
				}
			})
		}
		for tick := time.Tick(time.Millisecond); s.workerSide().e.Stats().Requests < visitors; {
			<-tick
		}
		close(isFree)
		visits.Wait()
		if got := s.renderings.Load(); got != want {
			t.Errorf("%s: %d renderings, want %d", header, got, want)
		}
	}
}

func testStalePageIsRefreshed(t *testing.T, at topology) {
	var isWithdrawn atomic.Bool
	s := newPageSite(t, at, &Site{Cache: true}, func(w http.ResponseWriter, _ *http.Request) {
		if !isWithdrawn.Load() {
			w.Header().Set("Cache-Control", "s-maxage=0, stale-while-revalidate=3600")
		}
	})
	await := func(what string, isDone func(seenPage) bool) {
		for deadline, tick := time.Now().Add(time.Minute), time.Tick(time.Millisecond); !isDone(s.visit("GET", "/")); <-tick {
			if time.Now().After(deadline) {
				t.Fatal(what)
			}
		}
	}
	s.expectMiss("/")
	s.expectHit(" #1", "/")
	await("the page is not refreshed", func(p seenPage) bool {
		if !p.isHit() {
			t.Fatalf("a visitor has waited for the worker: %+v", p)
		}
		return p.end != " #1"
	})
	isWithdrawn.Store(true)
	await("a page that is no longer shared stays", func(p seenPage) bool { return !p.isHit() })
}

func testGuardsRunBeforeTheStore(t *testing.T, at topology) {
	config := &Site{Cache: true, Rules: &Rules{Access: NewAccess(nil, []netip.Prefix{netip.MustParsePrefix("203.0.113.0/24")})},
		Policy: Policy{Trusted: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}}}
	s := newPageSite(t, at, config, sendHeaders("Cache-Control: "+sharedForAnHour))
	s.expectMiss("/")
	s.expectHit(" #1", "/")
	if p := s.visit("GET", "/", "X-Forwarded-For: 203.0.113.1"); p.status != http.StatusForbidden || p.header.Get("X-Request-Id") == "" {
		t.Errorf("a denied client gets %+v", p)
	}
}

func testResponsesCarryTheRequestID(t *testing.T, at topology) {
	s := newPageSite(t, at, &Site{Cache: true}, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Seen", r.Header.Get("X-Request-Id"))
		if r.URL.Path == "/echo" {
			sendHeaders("X-Request-Id: "+r.Header.Get("X-Request-Id"), "Cache-Control: "+sharedForAnHour)(w, r)
		}
	})
	for _, path := range []string{"/", "/echo"} {
		if p := s.visit("GET", path); !slices.Equal(p.header.Values("X-Request-Id"), p.header.Values("X-Seen")) {
			t.Errorf("%s: %v", path, p.header)
		}
	}
	p := s.expectHit(" #2", "/echo")
	if ids := p.header.Values("X-Request-Id"); len(ids) != 1 || ids[0] == p.header.Get("X-Seen") {
		t.Errorf("a stored page has the IDs %q", ids)
	}
}
