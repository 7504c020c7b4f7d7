package web

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"meshnode/balancer/web/cache"
)

const neighbourPath = "/assets/main-9f8e7d6c.js"

// keptFiles has one file of a previous release, at hashedPath.
type keptFiles struct {
	*slowFiles
	isDropped atomic.Bool
}

func (f *keptFiles) Lookup(path []byte) Presence {
	if string(path) == hashedPath {
		return MaybeAsset
	}
	return Absent
}

func (f *keptFiles) Find(string) Found {
	if f.isDropped.Load() {
		return Found{}
	}
	return Found{Exists: true, IsAppFile: true, Neighbours: []string{neighbourPath}}
}

// newKeptSite has a worker that serves only neighbourPath, and only to visitors whom it lets in.
func newKeptSite(t *testing.T, letsIn func(*http.Request) bool) (s *hashedSite, files *keptFiles, newRoute func() Route) {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		maps.Copy(w.Header(), http.Header{"Cache-Control": {"max-age=31536000, immutable"}, "Content-Type": {"text/javascript"}})
		_, _ = w.Write([]byte("old"))
	}))
	server.Config.SetKeepAlivesEnabled(false)
	t.Cleanup(server.Close)
	files, holder := &keptFiles{slowFiles: &slowFiles{server: server}}, new(atomic.Pointer[cache.Shelf])
	store := cache.NewStore(cache.Limit)
	s = &hashedSite{shelf: store.NewShelf()}
	holder.Store(s.shelf)
	newRoute = func() Route {
		return Route{Hosts: []string{"shop.test"}, Site: &Site{App: "shop", Files: files}, Hashed: holder}
	}
	s.site = newSite(t, "a", newRoute())
	s.worker("w", func(w http.ResponseWriter, r *http.Request) {
		if !strings.Contains(r.UserAgent(), "meshnode") {
			s.visits.Add(1)
		}
		switch {
		case !letsIn(r):
			w.WriteHeader(http.StatusUnauthorized)
		case r.URL.Path != neighbourPath:
			w.WriteHeader(http.StatusNotFound)
		default:
			maps.Copy(w.Header(), http.Header{"Cache-Control": {forever}, "Content-Type": {"text/javascript"}, "X-App": {"shop"}})
		}
	})
	return s, files, newRoute
}

func (s *hashedSite) awaitKeptEntry() {
	s.t.Helper()
	id := s.e.table.Load().App("shop").derived.tableID
	s.awaitKey(markAsKept([]byte(hashedKey), id), func(*cache.Entry) bool { return true })
}

func TestFileOfAPreviousReleaseComesFromMemoryUntilAGuardIsLifted(t *testing.T) {
	s, files, newRoute := newKeptSite(t, func(*http.Request) bool { return true })
	client := s.client().Transport
	s.ask(client, "GET", http.Header{})
	s.awaitKeptEntry()
	before := s.visits.Load()
	_, headers, body := s.ask(client, "GET", http.Header{})
	if body != "old" ||
		headers.Get("X-App") != "shop" ||
		headers.Get("Cache-Control") != forever ||
		s.visits.Load() != before {
		t.Errorf("got %q with %v, and the app was asked %d times", body, headers, s.visits.Load()-before)
	}
	files.isDropped.Store(true)
	route := newRoute()
	route.Site.Picker = s.bal.Picker("shop")
	s.e.SetTable(NewTable([]Route{route}))
	if status, _, body := s.ask(client, "GET", http.Header{}); status != http.StatusNotFound {
		t.Errorf("a file that is no longer public: %d, %q", status, body)
	}
}

func TestFileOfAPreviousReleaseStaysBehindTheLogin(t *testing.T) {
	s, _, _ := newKeptSite(t, func(r *http.Request) bool { return r.Header.Get("Cookie") == "member=1" })
	client, member := s.client().Transport, http.Header{"Cookie": {"member=1"}}
	s.ask(client, "GET", member)
	s.awaitKeptEntry()
	if _, _, body := s.ask(client, "GET", member); body != "old" {
		t.Errorf("the member gets %q", body)
	}
	if status, _, body := s.ask(client, "GET", http.Header{}); status != http.StatusUnauthorized {
		t.Errorf("a stranger gets %d, %q", status, body)
	}
}

// After a canary is withdrawn, its workers serve for a moment although its release is no longer listed.
func TestFileOfAWithdrawnReleaseIsServedWhicheverWorkersAreAsked(t *testing.T) {
	var asks atomic.Int32
	s, _, _ := newKeptSite(t, func(r *http.Request) bool {
		isKnown := r.URL.Path == hashedPath && asks.Add(1) > 1 // only the first request reaches a worker of the stable release
		r.URL.Path = map[bool]string{true: neighbourPath, false: "/unknown"}[isKnown]
		return true
	})
	status, _, body := s.ask(s.client().Transport, "GET", http.Header{})
	if body != "old" {
		t.Errorf("got %d, %q", status, body)
	}
}
