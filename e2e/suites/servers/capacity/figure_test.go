package capacity

import (
	"context"
	"flag"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
)

var serverCores = flag.Float64("cores", 0.5, "the CPU quota of the server whose figure is compared with its load")

func fetchPage(client *http.Client, url string) bool {
	response, err := client.Get(url)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	_, err = io.Copy(io.Discard, response.Body)
	return err == nil && response.StatusCode == http.StatusOK
}

// measureMaximum returns the pages per second served to 16 clients that never pause.
func measureMaximum(client *http.Client, url string, span time.Duration) float64 {
	var served atomic.Int64
	var clients sync.WaitGroup
	end := time.Now().Add(span)
	for range 16 {
		clients.Go(func() {
			for time.Now().Before(end) {
				if fetchPage(client, url) {
					served.Add(1)
				}
			}
		})
	}
	clients.Wait()
	return float64(served.Load()) / span.Seconds()
}

// sendAtRate sends requests at random (Poisson) intervals until ctx ends, and returns the number of failures.
func sendAtRate(ctx context.Context, client *http.Client, url string, rate float64) int64 {
	var failed atomic.Int64
	var requests sync.WaitGroup
	random := rand.New(rand.NewPCG(1, 2))
	for next := time.Now(); ctx.Err() == nil; next = next.Add(time.Duration(random.ExpFloat64() / rate * float64(time.Second))) {
		time.Sleep(time.Until(next))
		requests.Go(func() {
			if !fetchPage(client, url) {
				failed.Add(1)
			}
		})
	}
	requests.Wait()
	return failed.Load()
}

func buildNextApp(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "app"), 0o755); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"package.json":  `{"name": "shop", "scripts": {"start": "next start -p 3000"}}`,
		"app/layout.js": "export default ({ children }) => <html><body>{children}</body></html>;",
		"app/page.js": "export const dynamic = 'force-dynamic';\n" +
			"export default () => <ul>{Array.from({ length: 50 }, (_, i) => <li key={i}>Product {i}</li>)}</ul>;",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	fixture.RunShell(t, dir, "npm install --no-audit --no-fund next@15 react@19 react-dom@19 && NEXT_TELEMETRY_DISABLED=1 npx next build")
	return dir
}

func TestFigureFollowsTheLoad(t *testing.T) {
	needFullSize(t)
	lab.NeedNode(t)
	for name, program := range map[string]func(*testing.T) []string{
		"express": func(t *testing.T) []string { t.Helper(); return []string{lab.App(t, "catalog.js")} },
		"next": func(t *testing.T) []string { // run by npm, so a child process does the work
			t.Helper()
			return []string{"-cwd", buildNextApp(t), "npm", "--", "start"}
		},
	} {
		t.Run(name, func(t *testing.T) {
			args := program(t)
			l := lab.New(t, 1)
			fixture.LimitCPU(t, l.Host(1), *serverCores)
			n, client := l.Cluster()[0], l.Client(false)
			n.Must("start", append([]string{"-n", "shop"}, args...)...)
			url := n.URL(3000, "/")
			measureMaximum(client, url, 30*time.Second) // warm up the JIT
			maximum := measureMaximum(client, url, 15*time.Second)
			for _, share := range []float64{0.3, 0.5, 0.7} {
				ctx, cancel := context.WithTimeout(t.Context(), 21*time.Second) // the estimate's 15 s window plus one sample
				failed := sendAtRate(ctx, client, url, share*maximum)
				cancel()
				s, err := n.Status()
				if err != nil || failed > 0 {
					t.Fatalf("%d requests have failed; %v", failed, err)
				}
				t.Logf("at %.0f %% of %.0f requests a second: %s", 100*share, maximum, s.Capacity)
				if math.Abs(s.Capacity.Load-share) > 0.1 {
					t.Errorf("the figure is %.0f %%", 100*s.Capacity.Load)
				}
			}
		})
	}
}
