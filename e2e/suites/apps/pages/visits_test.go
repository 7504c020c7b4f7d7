package pages

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

var (
	scriptPath = regexp.MustCompile(`/assets/[\w.-]+`)
	pageTitle  = regexp.MustCompile(`<title>(.*)</title>`)
)

// browser keeps cookies, and sends each request to a random server.
type browser struct {
	shop   *shop
	random *rand.Rand
	cookie string
}

func (s *shop) newBrowser(seed int) *browser {
	return &browser{shop: s, random: rand.New(rand.NewPCG(55, uint64(seed)))}
}

func (b *browser) get(path string, headers ...string) response {
	if b.cookie != "" {
		headers = append(headers, "Cookie: "+b.cookie)
	}
	a := b.shop.get(b.shop.nodes[b.random.IntN(len(b.shop.nodes))], path, headers...)
	if set := a.header.Get("Set-Cookie"); set != "" {
		b.cookie, _, _ = strings.Cut(set, ";")
		if caching := a.header.Get("Cache-Control"); !strings.Contains(caching, "private") {
			b.shop.T.Errorf("%s sets a cookie with Cache-Control %q", path, caching)
		}
	}
	return a
}

// visit loads the page and its scripts, pausing between the scripts, and returns the page's version.
func (b *browser) visit(pause time.Duration) (string, error) {
	page := b.get("/", "Accept: text/html")
	title := pageTitle.FindStringSubmatch(page.body)
	if page.status != http.StatusOK || title == nil {
		return "", fmt.Errorf("the page: %+v", page)
	}
	for i, path := range scriptPath.FindAllString(page.body, -1) {
		time.Sleep(time.Duration(i) * pause)
		if a := b.get(path); a.status != http.StatusOK || !strings.HasSuffix(a.body, " "+title[1]) {
			return "", fmt.Errorf("%s of version %s: %+v", path, title[1], a)
		}
	}
	return title[1], nil
}

// startVisitors starts ten visits per second. stop returns the number of visits per version.
func startVisitors(s *shop) (visits *atomic.Int64, stop func() map[string]int) {
	ctx, cancel := context.WithCancel(s.T.Context())
	var wg sync.WaitGroup
	var mu sync.Mutex
	seen := make(map[string]int)
	visits = new(atomic.Int64)
	wg.Go(func() {
		for i, tick := 0, time.Tick(100*time.Millisecond); ctx.Err() == nil; i++ {
			<-tick
			wg.Go(func() {
				version, err := s.newBrowser(i).visit(time.Duration(i%4) * time.Second)
				if visits.Add(1); err != nil {
					s.T.Errorf("visit %d at %s: %v", i, time.Now().Format(time.TimeOnly), err)
				}
				mu.Lock()
				defer mu.Unlock()
				seen[version]++
			})
		}
	})
	stop = func() map[string]int {
		cancel()
		wg.Wait()
		return seen
	}
	s.T.Cleanup(func() { stop() })
	return visits, stop
}

// No page visit breaks during deploys, canaries, rollbacks and refused releases. CI runs one round; the full suite repeats until 3,000
// visits.
func TestNoVisitBreaks(t *testing.T) {
	lab.Beside(t)
	for name, keys := range map[string]string{"program": programKeys, "root": rootKeys} {
		t.Run(name, func(t *testing.T) {
			s := newShop(t, 3, keys)
			s.release("0")
			visits, stop := startVisitors(s)
			awaitVisits := func() {
				from := visits.Load()
				lab.Eventually(t, time.Minute, func() error { return suite.AtLeast(int(visits.Load()-from), 25) })
			}
			rounds := 0
			for ; rounds == 0 || (suite.Full() && visits.Load() < 3000); rounds++ {
				version := func(name string) string { return fmt.Sprint(rounds, "-", name) }
				s.release(version("deploy"))
				s.release(version("promoted"), "-canary", "10%")
				awaitVisits()
				s.N.Must("promote", "shop")
				s.N.Must("rollback", "shop")
				s.release(version("withdrawn"), "-canary", "50%")
				awaitVisits()
				s.N.Must("rollback", "shop")
				s.build(version("broken"))
				s.Deploy(2)
				s.release(version("refused"), "-canary", "50%") // its pages work, and its API fails
				awaitVisits()
				lab.Eventually(t, time.Minute, func() error { return provokeRefusal(s) })
			}
			awaitVisits()
			seen := stop()
			if t.Logf("%d visits in %d rounds, %d broken", visits.Load(), rounds, seen[""]); seen["0-withdrawn"]*seen["0-refused"] == 0 {
				t.Errorf("no visit has seen the canary: %v", seen)
			}
		})
	}
}

// provokeRefusal calls the API that fails in the canary. It returns nil once the canary is rolled back on all servers.
func provokeRefusal(s *shop) error {
	for range 20 {
		s.get(s.N, "/api/orders")
	}
	versions, err := suite.Versions(s.N)
	releases := make(map[uint64]int)
	for _, counts := range versions {
		maps.Copy(releases, counts)
	}
	if err != nil || len(releases) != 1 {
		return fmt.Errorf("workers of the releases %v run: %w", releases, err)
	}
	return nil
}

func TestBrowserStaysWithOneRelease(t *testing.T) {
	lab.Beside(t)
	for _, c := range []struct {
		name, keys, canary string
		min, max           int // canary users among 400 browsers, within five standard deviations
	}{
		{"share", programKeys, "10%", 10, 70},
		{"server", programKeys, "1", 40, 260},
		{"root", rootKeys, "10%", 10, 70},
		{"static", staticKeys, "10%", 10, 70},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newShop(t, 3, c.keys)
			s.release("1")
			s.release("2", "-canary", c.canary)
			var onCanary []*browser
			for i := range 400 {
				b := s.newBrowser(i)
				if expectOneRelease(t, b, c.keys != staticKeys) == "2" {
					onCanary = append(onCanary, b)
				}
			}
			if t.Logf("%d of 400 browsers have seen the canary", len(onCanary)); len(onCanary) < c.min || len(onCanary) > c.max {
				t.Fatalf("want %d to %d", c.min, c.max)
			}
			s.N.Must("rollback", "shop")
			s.release("3", "-canary", "1%")
			again := 0
			for _, b := range onCanary {
				if expectOneRelease(t, b, false) != "1" {
					again++
				}
			}
			if again > len(onCanary)/2 {
				t.Errorf("the cookie of the former canary has led %d of %d browsers to the next one", again, len(onCanary))
			}
		})
	}
}

func expectOneRelease(t *testing.T, b *browser, hasAPI bool) (first string) {
	t.Helper()
	for i := range 3 {
		version, err := b.visit(0)
		if i == 0 {
			first = version
		}
		if hasAPI && version == first {
			version = b.get("/api/version").body
		}
		if err != nil || version != first {
			t.Fatalf("a browser has seen version %q and then %q: %v", first, version, err)
		}
	}
	return first
}

func TestTabFromBeforeTheCanaryStaysWithOneRelease(t *testing.T) {
	s := newShop(t, 2, programKeys)
	s.release("1")
	s.release("2", "-canary", "50%")
	tab, byTab, byProgram := s.newBrowser(1), make(map[string]bool), make(map[string]bool)
	for range 40 {
		byTab[tab.get("/api/version", "Sec-Fetch-Dest: empty").body] = true
		a := s.get(s.N, "/api/version")
		if byProgram[a.body] = true; a.header.Get("Set-Cookie") != "" {
			t.Fatal("a client that is no browser has got a cookie")
		}
	}
	if len(byTab) != 1 || len(byProgram) != 2 {
		t.Errorf("the tab has seen %v, and a program %v", byTab, byProgram)
	}
}

// A script response sets no release cookie: every server has the script, so the sender does not reveal the tab's release.
func TestScriptPinsNoTabToARelease(t *testing.T) {
	s := newShop(t, 2, rootKeys)
	s.release("1")
	s.release("2", "-canary", "10%")
	for _, n := range slices.Repeat(s.nodes, 100) { // each request draws its side
		if a := s.expectStatus(n, scriptURL("cart", "1"), http.StatusOK, "Sec-Fetch-Dest: script"); a.header.Get("Set-Cookie") != "" {
			t.Errorf("%s: %v", n.Name, a.header)
		}
	}
}
