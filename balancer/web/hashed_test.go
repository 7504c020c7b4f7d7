package web

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/andybalholm/brotli"
	"github.com/klauspost/compress/gzip"

	"meshnode/balancer/web/cache"
)

const (
	hashedPath = "/assets/main-0a1b2c3d.js"
	hashedKey  = "h" + hashedPath + " shop.test"
	forever    = "public, max-age=31536000, immutable"
)

// longScript needs several writes.
func longScript() string {
	var text strings.Builder
	for i := range 30000 {
		fmt.Fprintf(&text, "function f%d() {}\n", i)
	}
	return text.String()
}

type hashedSite struct {
	*site
	shelf  *cache.Shelf
	visits atomic.Int64 // requests of visitors that have reached the worker
}

// newHashedSite has a worker that serves script at every path. before may change the response, or send its own and return false.
func newHashedSite(t *testing.T, at topology, script string, before func(http.ResponseWriter, *http.Request) bool) *hashedSite {
	t.Helper()
	s, holder := &hashedSite{shelf: cache.NewStore(cache.Limit).NewShelf()}, new(atomic.Pointer[cache.Shelf])
	holder.Store(s.shelf)
	s.site = at.site(t, Route{Hosts: []string{"shop.test"}, Site: &Site{App: "shop"}, Hashed: holder})
	s.worker("w", func(w http.ResponseWriter, r *http.Request) {
		if !strings.Contains(r.UserAgent(), "meshnode") {
			s.visits.Add(1)
		}
		maps.Copy(w.Header(), http.Header{"Cache-Control": {forever}, "Content-Type": {"text/javascript"}, "Etag": {`"1"`},
			"X-App": {"shop"}})
		if before(w, r) {
			http.ServeContent(w, r, "", time.Unix(1e9, 0), strings.NewReader(script))
		}
	})
	return s
}

func (s *hashedSite) awaitEntry(isReady func(*cache.Entry) bool) {
	s.t.Helper()
	s.awaitKey([]byte(hashedKey), isReady)
}

func (s *hashedSite) awaitKey(key []byte, isReady func(*cache.Entry) bool) {
	s.t.Helper()
	for deadline, tick := time.Now().Add(time.Minute), time.Tick(time.Millisecond); time.Now().Before(deadline); <-tick {
		e, _ := s.shelf.Get(key)
		if e != nil && isReady(e) {
			return
		}
	}
	s.t.Fatal("the file was not loaded")
}

// ask returns the response with its decoded body.
func (s *hashedSite) ask(client http.RoundTripper, method string, header http.Header) (status int, headers http.Header, body string) {
	s.t.Helper()
	r := streamRequest(method, "shop.test", nil, maps.Clone(header))
	r.URL.Path = hashedPath
	r.Header.Set("Accept-Encoding", cmp.Or(r.Header.Get("Accept-Encoding"), "identity"))
	resp, err := client.RoundTrip(r)
	if err != nil {
		s.t.Fatal(err)
	}
	defer resp.Body.Close()
	var decoded io.Reader = resp.Body
	switch resp.Header.Get("Content-Encoding") {
	case "br":
		decoded = brotli.NewReader(resp.Body)
	case "gzip":
		decoded, err = gzip.NewReader(resp.Body)
	}
	if err != nil {
		s.t.Fatal(err)
	}
	text, err := io.ReadAll(decoded)
	if err != nil {
		s.t.Fatal(err)
	}
	for _, name := range []string{"Date", "X-Request-Id", "Cache-Status"} {
		resp.Header.Del(name)
	}
	return resp.StatusCode, resp.Header, string(text)
}

func testHashedFileComesFromMemory(t *testing.T, at topology) {
	script := longScript()
	s := newHashedSite(t, at, script, func(http.ResponseWriter, *http.Request) bool { return true })
	_, fromWorker, _ := s.ask(s.client().Transport, "GET", http.Header{})
	s.awaitEntry(func(e *cache.Entry) bool { return e.Choose(1<<cache.Brotli) != e.Choose(0) })
	for _, client := range []http.RoundTripper{s.client().Transport, s.http2Client()} {
		for _, c := range []struct {
			method, name, value string
			status              int
			encoding, body      string
		}{
			{"GET", "Cookie", "member=1", 200, "", script},
			{"GET", "Accept-Encoding", "gzip, deflate, br, zstd", 200, "br", script},
			{"GET", "Accept-Encoding", "br;q=0, gzip;q=0.5", 200, "gzip", script},
			{"HEAD", "Accept", "*/*", 200, "", ""},
			{"GET", "If-None-Match", `W/"1"`, 304, "", ""},
			{"GET", "If-None-Match", `"0"`, 200, "", script},
			{"GET", "If-Modified-Since", fromWorker.Get("Last-Modified"), 304, "", ""},
			{"GET", "Range", "bytes=9-10", 206, "", "f0"},
			{"GET", "Range", "bytes=100000-", 206, "", script[100000:]},
		} {
			status, headers, body := s.ask(client, c.method, http.Header{c.name: {c.value}})
			if status != c.status ||
				headers.Get("Content-Encoding") != c.encoding ||
				body != c.body ||
				headers.Get("X-App") != "shop" {
				t.Errorf("%s with %s: %s: %d, %v and %d bytes", c.method, c.name, c.value, status, headers, len(body))
			}
			if status == 200 && c.encoding == "" && !maps.EqualFunc(headers, fromWorker, slices.Equal) {
				t.Errorf("from memory %v, from the worker %v", headers, fromWorker)
			}
		}
	}
	if visits := s.visits.Load(); visits != 1 {
		t.Errorf("%d requests have reached the worker", visits)
	}
	status, _, _ := s.ask(s.client().Transport, "GET", http.Header{"If-Match": {`"0"`}})
	if status != http.StatusPreconditionFailed {
		t.Errorf("a condition that is left to the worker: %d", status)
	}
}

func testOnlyWhatStrangersGetIsKept(t *testing.T, at topology) {
	type app = func(http.ResponseWriter, *http.Request) bool
	guard := func(status int, isMember func(*http.Request) bool) app {
		return func(w http.ResponseWriter, r *http.Request) bool {
			if !isMember(r) {
				w.WriteHeader(status)
			}
			return isMember(r)
		}
	}
	echo := func(from, to string) app {
		return func(w http.ResponseWriter, r *http.Request) bool {
			w.Header().Set(to, r.Header.Get(from))
			return true
		}
	}
	var nonce atomic.Int64
	var byAddress sync.Map
	for name, before := range map[string]app{
		"a login":       guard(401, func(r *http.Request) bool { return r.Header.Get("Cookie") == "member=1" }),
		"any cookie":    guard(302, func(r *http.Request) bool { return r.Header.Get("Cookie") != "" }),
		"a token":       guard(403, func(r *http.Request) bool { return r.Header.Get("Authorization") != "" }),
		"an address":    guard(403, func(r *http.Request) bool { return r.Header.Get("X-Forwarded-For") == "127.0.0.1" }),
		"no hot links":  guard(403, func(r *http.Request) bool { return r.Referer() == "" }),
		"an echoed ID":  echo("X-Request-Id", "X-Request-Id"),
		"a new session": func(w http.ResponseWriter, _ *http.Request) bool { w.Header().Set("Set-Cookie", "id=1"); return true },
		"Vary":          func(w http.ResponseWriter, _ *http.Request) bool { w.Header().Set("Vary", "Cookie"); return true },
		"a rate limit": func(w http.ResponseWriter, r *http.Request) bool {
			count, _ := byAddress.LoadOrStore(r.Header.Get("X-Forwarded-For"), new(atomic.Int64))
			w.Header().Set("X-Ratelimit-Remaining", fmt.Sprint(100-count.(*atomic.Int64).Add(1)))
			return true
		},
		"a nonce": func(w http.ResponseWriter, _ *http.Request) bool {
			w.Header().Set("Content-Security-Policy", fmt.Sprint("script-src nonce-", nonce.Add(1)))
			return true
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, member := newHashedSite(t, at, "secret", before), http.Header{"Cookie": {"member=1"}, "Authorization": {"Bearer 1"}}
			client := s.client().Transport
			s.ask(client, "GET", member)
			s.awaitEntry(func(*cache.Entry) bool { return true })
			_, _, body := s.ask(client, "GET", member)
			if visits := s.visits.Load(); visits != 2 || body != "secret" {
				t.Errorf("%d of 2 requests have reached the worker; the second gets %q", visits, body)
			}
		})
	}
}

func TestPipelineThatIsNotReadHoldsLittleMemory(t *testing.T) {
	const requests, size = 1000, 50_000
	s := newHashedSite(t, local, strings.Repeat("x", size), func(http.ResponseWriter, *http.Request) bool { return true })
	const line = "GET " + hashedPath + " HTTP/1.1\r\n"
	s.fetch(line + shopEnd)
	s.awaitEntry(func(*cache.Entry) bool { return true })
	conn := s.send(strings.Repeat(line+"Host: shop.test\r\n\r\n", requests-1) + line + shopEnd)
	s.onLoop(func(c *client) bool { return c.sock.Full() && !c.Ready() })
	if sent := s.e.Stats().Stored; sent > requests/2 {
		t.Errorf("%d responses wait for the client", sent)
	}
	read, err := io.Copy(io.Discard, conn)
	if err != nil || read < requests*size {
		t.Errorf("the client has read %d bytes: %v", read, err)
	}
}

func TestHeadersThatNameTheSiteArePartOfTheKey(t *testing.T) {
	s := newHashedSite(t, local, "script", func(w http.ResponseWriter, r *http.Request) bool {
		w.Header().Set("X-App", r.Header.Get("X-Forwarded-Prefix"))
		return true
	})
	client := s.client().Transport
	s.ask(client, "GET", http.Header{})
	s.awaitEntry(func(*cache.Entry) bool { return true })
	if _, headers, _ := s.ask(client, "GET", http.Header{"X-Forwarded-Prefix": {"/own"}}); headers.Get("X-App") != "/own" {
		t.Errorf("got %v", headers)
	}
}

func TestListedOriginGetsItsOwnHeaders(t *testing.T) {
	const partner = "https://partner.test"
	s := newHashedSite(t, local, "script", func(w http.ResponseWriter, r *http.Request) bool {
		if r.Header.Get("Origin") == partner {
			w.Header().Set("Access-Control-Allow-Origin", partner)
		}
		return true
	})
	client := s.client().Transport
	s.ask(client, "GET", http.Header{})
	s.awaitEntry(func(*cache.Entry) bool { return true })
	if _, headers, _ := s.ask(client, "GET", http.Header{"Origin": {partner}}); headers.Get("Access-Control-Allow-Origin") != partner {
		t.Errorf("got %v", headers)
	}
}
