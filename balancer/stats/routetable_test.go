package stats

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"
)

func countRequest(t *RouteTable, line string, status int) {
	method, path, _ := strings.Cut(line, " ")
	t.Count(&Request{Method: []byte(method), Path: []byte(path), ID: make([]byte, 128), Status: status, HadWorker: true})
}

func listNames(t *RouteTable) (names []string) {
	t.forEachRoute(func(name string, _ *routeCounts) { names = append(names, name) })
	slices.Sort(names)
	return names
}

func randomWord(r *rand.Rand, letters int) string {
	word := make([]byte, letters)
	for i := range word {
		word[i] = byte('a' + r.IntN(26))
	}
	return string(word)
}

func TestPatterns(t *testing.T) {
	for line, want := range map[string]string{
		"GET /": "", "POST /api/v2/create-checkout-session": "", "POST /shop.v1.Orders/GetOrder": "", "GET /oauth2/callback": "",
		"GET //orders/7/items/":                       "GET /orders/:id/items",
		"GET /u/550e8400-e29b-41d4-a716-446655440000": "GET /u/:id",
		"GET /commit/f1ca73d3":                        "GET /commit/:id",
		"GET /blog/how-we-deploy":                     "GET /blog/:id",
		"GET /reset/kQzXbWpLmNvR":                     "GET /reset/:id",
		"GET /users/ann@example.com":                  "GET /users/:id",
		"GET /assets/index-Bx9a.js":                   "GET /assets/*.js",
		"GET /<img src=x>/\x1b[2J":                    "GET /:id/:id",
		"<b> /":                                       OtherRoute,
	} {
		var table RouteTable
		if countRequest(&table, line, 200); !slices.Equal(listNames(&table), []string{cmp.Or(want, line)}) {
			t.Errorf("%q becomes %q", line, listNames(&table))
		}
	}
}

func TestNamesAreLearnedAndScannersLeftOut(t *testing.T) {
	var table RouteTable
	r := rand.New(rand.NewPCG(1, 1))
	countRequest(&table, "POST /checkout", 200)
	for range 5000 {
		countRequest(&table, "GET /users/"+randomWord(r, 8)+"/orders", 200)
		countRequest(&table, "POST /"+randomWord(r, 8), 404)
	}
	if got := listNames(&table); !slices.Equal(got, []string{OtherRoute, "GET /users/:id/orders", "POST /checkout"}) {
		t.Errorf("the routes are %q", got)
	}
	if got := table.Report([]string{"GET /users/:id/orders"})[0].HalfHour.Requests; got != 5000 {
		t.Errorf("%d of 5000 requests are counted", got)
	}
}

func measureHeap() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

func TestMillionPathsFitInFiveMegabytes(t *testing.T) {
	var table RouteTable
	r, before := rand.New(rand.NewPCG(2, 2)), measureHeap()
	for i := range 1_000_000 {
		countRequest(&table, fmt.Sprintf("GET /%s/%s/%s", randomWord(r, 1), randomWord(r, 1), randomWord(r, 12)), 200+i%2*300)
		countRequest(&table, fmt.Sprintf("GET /%s/%s", randomWord(r, 1), randomWord(r, 1)), 500)
	}
	used, counted := measureHeap()-before, uint64(0)
	for _, route := range table.Report(nil) {
		counted += route.HalfHour.Requests
	}
	if t.Logf("%d bytes for %d routes", used, len(listNames(&table))); used > 5e6 || counted != 2e6 {
		t.Errorf("that is too much, or requests are missing from %d", counted)
	}
}

func TestRefusedReleaseExcusesNoLaterOne(t *testing.T) {
	var table RouteTable
	table.SetRelease(1)
	countRequest(&table, "GET /", 200)
	table.SetRelease(2)
	for range 10 {
		countRequest(&table, "GET /", 500)
	}
	table.SetRelease(1)
	table.SetRelease(3)
	if before := table.ListComparisons(3)["GET /"].Baseline(); before.Failed > 0 || before.Requests == 0 {
		t.Errorf("release 3 is compared with %+v", before)
	}
}

func TestComparisonLastsWhileTheReleaseIsNew(t *testing.T) {
	var table RouteTable
	countRequest(&table, "GET /", 200)
	table.SetRelease(2)
	for range 2 * numWindows * ticksPerWindow {
		table.Advance()
	}
	countRequest(&table, "GET /", 500)
	if c := table.ListComparisons(2)["GET /"]; c.Baseline().Requests != 1 || c.Now.Failed != 1 {
		t.Errorf("after a quiet hour: %+v", c)
	}
	for range 8 * watchedRequests {
		countRequest(&table, "GET /", 200)
	}
	if table.Advance(); table.ListComparisons(2)["GET /"].Now.Failed > 0 {
		t.Error("the failure still counts after the route has recovered")
	}
	countRequest(&table, "GET /", 500)
	table.SetRelease(3)
	table.SetRelease(2)
	countRequest(&table, "GET /", 500)
	if r := table.Report(nil)[0]; r.Comparison.Now.Failed > 0 || r.FailureStreak != 2 {
		t.Errorf("after a refusal: %+v, and %d failures in a row", r.Comparison, r.FailureStreak)
	}
}

func BenchmarkCountRoute(b *testing.B) {
	var table RouteTable
	r := Request{Method: []byte("GET"), Path: []byte("/api/orders/1234567/items"), Status: 200, HadWorker: true}
	for b.Loop() {
		table.Count(&r)
	}
}
