package monitor

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"meshnode/balancer/stats"
	"meshnode/node/portable/api"
)

// simulateSite sends an hour of requests to three servers, with a deploy in the middle. It returns the first finding about routes, and
// how many requests had failed by then.
func simulateSite(t *testing.T, gap time.Duration, next func(r *rand.Rand, release uint64) (string, int)) (found []api.Warning,
	failed int) {
	synctest.Test(t, func(*testing.T) {
		var tables [3]stats.RouteTable
		r := rand.New(rand.NewPCG(3, uint64(gap)))
		for at := gap; at <= time.Hour && found == nil; at += gap {
			time.Sleep(gap)
			release := 1 + uint64(at/(31*time.Minute))
			var all []stats.Route
			for i := range tables {
				if tables[i].SetRelease(release); at%stats.RouteTick == 0 {
					tables[i].Advance()
				}
				if at%(2*time.Second) == 0 {
					all = append(all, tables[i].Report(nil)...)
				}
			}
			routes := sumRoutes(all, release)
			found = append(findFailingRoutes("shop", routes), findWorseRelease(api.AppStatus{App: "shop", Release: release}, routes)...)
			line, status := next(r, release)
			method, path, _ := strings.Cut(line, " ")
			tables[r.IntN(3)].Count(&stats.Request{Method: []byte(method), Path: []byte(path), Status: status, HadWorker: true})
			failed += status / 500
		}
	})
	return found, failed
}

func TestFindingsAboutRoutes(t *testing.T) {
	for _, gap := range []time.Duration{50 * time.Millisecond, 2 * time.Second} {
		found, _ := simulateSite(t, gap, func(r *rand.Rand, _ uint64) (string, int) {
			switch n := r.IntN(1000); {
			case n < 200:
				return fmt.Sprintf("GET /wp-%c%c.php", 'a'+n%26, 'a'+n/26), 404
			case n < 230:
				return []string{"GET /%c0%ae/x", "POST /cgi-bin/.%2e/sh", "GET /a/<script>"}[n%3], 500
			case n < 232:
				return "GET /products/1", 500
			default:
				return []string{"GET /", "POST /checkout", fmt.Sprint("GET /products/", n)}[n%3], 200
			}
		})
		if found != nil {
			t.Errorf("a healthy site with scanners, a request every %s: %+v", gap, found)
		}
		for code, fails := range map[string]func(n int, release uint64) bool{
			"route_failing": func(int, uint64) bool { return true },
			"release_worse": func(n int, release uint64) bool { return release == 2 && n%2 == 0 },
		} {
			checkouts := 0
			found, failed := simulateSite(t, gap, func(r *rand.Rand, release uint64) (string, int) {
				if r.IntN(25) > 0 {
					return "GET /", 200
				}
				checkouts++
				return "POST /checkout", map[bool]int{true: 500, false: 200}[fails(checkouts, release)]
			})
			if len(found) != 1 ||
				found[0].Code != code ||
				!strings.Contains(found[0].What, "POST /checkout") ||
				failed > 10 {
				t.Errorf("want %s, with a request every %s; after %d failures: %+v", code, gap, failed, found)
			}
		}
	}
}

func TestDeployAloneEndsNoFailingRoute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var table stats.RouteTable
		checkOut := func(status int) {
			time.Sleep(10 * time.Second)
			table.Count(&stats.Request{Method: []byte("POST"), Path: []byte("/checkout"), Status: status, HadWorker: true})
		}
		expect := func(release uint64, want string) {
			t.Helper()
			got := ""
			for _, w := range findFailingRoutes("shop", sumRoutes(table.Report(nil), release)) {
				got += w.Severity
			}
			if got != want {
				t.Errorf("release %d: the finding is %q, want %q", release, got, want)
			}
		}
		table.SetRelease(1)
		for range 6 {
			checkOut(500)
		}
		expect(1, api.SeverityWarning)
		table.SetRelease(2)
		expect(2, api.SeverityNote)
		checkOut(200)
		expect(2, "")
	})
}
