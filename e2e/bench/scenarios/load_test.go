package scenarios

import (
	"context"
	"io"
	"net/http"
	"os"
	"sync"
	"testing"
	"time"

	"meshnode/balancer/sim/traffic"
	"meshnode/e2e/lab"
)

func TestMain(m *testing.M) {
	code := m.Run()
	lab.Cleanup()
	os.Exit(code)
}

// fetch returns the status and body of a response. The status is 0 if no complete response arrives within limit.
func fetch(c *http.Client, method, url string, limit time.Duration) (status int, body string) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, url, nil)
	if err != nil {
		return 0, ""
	}
	res, err := c.Do(request)
	if err != nil {
		return 0, ""
	}
	defer res.Body.Close()
	raw, err := io.ReadAll(res.Body)
	if err != nil {
		return 0, ""
	}
	return res.StatusCode, string(raw)
}

// send sends each request on schedule, without waiting for earlier ones. Latency counts from the scheduled time.
func send(c *http.Client, requests []traffic.Request, timeout time.Duration, urlOf func(traffic.Request) string) *traffic.Result {
	result := &traffic.Result{Length: requests[len(requests)-1].At}
	sendInto(result, c, requests, timeout, urlOf)
	return result
}

func sendInto(result *traffic.Result, c *http.Client, requests []traffic.Request, timeout time.Duration,
	urlOf func(traffic.Request) string) {
	var mu sync.Mutex // guards result
	var all sync.WaitGroup
	begun := time.Now()
	for _, r := range requests {
		time.Sleep(time.Until(begun.Add(r.At))) // keep the schedule, however slow the responses are
		all.Go(func() {
			status, body := fetch(c, http.MethodGet, urlOf(r), time.Until(begun.Add(r.At+timeout+r.Wait)))
			server := 0
			if body == faultyName {
				server = traffic.Faulty
			}
			mu.Lock()
			defer mu.Unlock()
			result.Add(r, status, server, time.Since(begun))
		})
	}
	all.Wait()
}

// newClient returns a keep-alive client with a large connection pool.
func newClient(l *lab.Lab) *http.Client {
	return &http.Client{Transport: &http.Transport{DialContext: l.DialContext, MaxIdleConnsPerHost: 4096}}
}
