package balancing

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

func get(ctx context.Context, c *http.Client, url string) (res *http.Response, body string, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, "", err
	}
	if res, err = c.Do(request); err != nil {
		return nil, "", err
	}
	defer res.Body.Close()
	raw, err := io.ReadAll(res.Body)
	return res, string(raw), err
}

func TestFailingServerIsNamedAndAvoidedUntilItRecovers(t *testing.T) {
	lab.Beside(t)
	dir := fixture.WriteFiles(t, map[string]string{"fault": "h1 errors"})
	fault := filepath.Join(dir, "fault")
	l, nodes := suite.StartSites(t, "-path", "/", "-env", "FAULT_FILE="+fault, lab.App(t, "traffic.js"))
	c := l.Client(false)
	send := func() (status int, server string) {
		res, body, err := get(t.Context(), c, nodes[0].URL(80, "/?wait=1"))
		if err != nil {
			t.Fatal(err)
		}
		return res.StatusCode, body
	}
	lab.Eventually(t, time.Minute, func() error {
		for range 10 {
			send()
		}
		if out := nodes[0].Must("explain", "web").Out; strings.Count(out, "is a suspect") != 2 {
			return errors.New(out)
		}
		return nil
	})
	for range 100 {
		if status, server := send(); status != http.StatusOK {
			t.Fatalf("status %d from %s", status, server)
		}
	}
	suite.AwaitOutput(t, nodes[1], "web/0 on h1 fails more requests", "status")
	suite.AwaitOutput(t, nodes[1], "on h1 fails more requests", "events")
	fixture.RunShell(t, dir, ": >fault")
	lab.Eventually(t, 30*time.Second, func() error {
		for range 10 {
			send()
		}
		if out := nodes[0].Must("explain", "web").Out; strings.Contains(out, "is a suspect") {
			return errors.New(out)
		}
		return nil
	})
}

func startOneWorker(t *testing.T) (*lab.Lab, *lab.Node) {
	t.Helper()
	lab.NeedNode(t)
	l := lab.New(t, 1)
	n := l.Cluster()[0]
	n.Must("start", "-n", "web", "-i", "1", "-path", "/", lab.App(t, "traffic.js"))
	suite.Ready(t, n, 1, 20*time.Second)
	return l, n
}

// A worker that can serve 20 requests a second gets 100. The surplus must get a 503, or latency would grow without bound.
func TestLastingOverloadRefusesTheSurplus(t *testing.T) {
	lab.Beside(t)
	l, n := startOneWorker(t)
	c := l.Client(false)
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	var refused, servedSince atomic.Int64
	ticker := time.NewTicker(10 * time.Millisecond)
	defer ticker.Stop()
	for deadline := time.Now().Add(40 * time.Second); servedSince.Load() < 20; <-ticker.C {
		if time.Now().After(deadline) {
			t.Fatalf("%d requests were refused, and %d served since", refused.Load(), servedSince.Load())
		}
		clients.Go(func() {
			shedding := refused.Load() > 0
			switch res, _, err := get(ctx, c, n.URL(80, "/?block=50")); {
			case err != nil:
			case res.StatusCode == http.StatusServiceUnavailable && res.Header.Get("Retry-After") != "":
				refused.Add(1)
			case res.StatusCode != http.StatusOK:
				t.Errorf("status %d, %v", res.StatusCode, res.Header)
			case shedding:
				servedSince.Add(1)
			}
		})
	}
	suite.AwaitOutput(t, n, "more come than its workers serve", "status")
}

// Long polls must not count against a worker's concurrency limit, or 200 polls of two seconds would take minutes. Half of the handlers set
// their headers early but send them only with the body.
func TestLongPollsHoldNoPlace(t *testing.T) {
	lab.Beside(t)
	l, n := startOneWorker(t)
	c := l.Client(false)
	for range 20 { // teach the node that requests are CPU-heavy
		if _, _, err := get(t.Context(), c, n.URL(80, "/?block=20")); err != nil {
			t.Fatal(err)
		}
	}
	ctx, stop := context.WithTimeout(t.Context(), 20*time.Second)
	defer stop()
	var polls sync.WaitGroup
	for i := range 200 {
		polls.Go(func() {
			res, body, err := get(ctx, c, n.URL(80, fmt.Sprint("/?wait=2000&", []string{"head", "plain"}[i%2])))
			if err != nil || res.StatusCode != http.StatusOK || body != "h1" {
				t.Errorf("poll %d: %q, %v", i, body, err)
			}
		})
	}
	polls.Wait()
}

func TestStopServesTheRequestsThatWait(t *testing.T) {
	lab.Beside(t)
	for name, stop := range map[string]func(*lab.Node){
		"app": func(n *lab.Node) { n.Must("stop", "web") },
		"server": func(n *lab.Node) {
			if err := n.Stop(time.Minute); err != nil {
				t.Error(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			l, n := startOneWorker(t)
			c := l.Client(false)
			send := func() {
				if res, body, err := get(t.Context(), c, n.URL(80, "/?block=100")); err != nil || res.StatusCode != http.StatusOK {
					t.Errorf("%q, %v", body, err)
				}
			}
			for range 5 { // teach the node that requests are CPU-heavy
				send()
			}
			const burst = 50
			answered := make(chan struct{}, burst)
			var clients sync.WaitGroup
			defer clients.Wait()
			for range burst {
				clients.Go(func() {
					send()
					answered <- struct{}{}
				})
			}
			for range 10 { // after ten responses, the rest are queued in the node
				<-answered
			}
			stop(n)
		})
	}
}
