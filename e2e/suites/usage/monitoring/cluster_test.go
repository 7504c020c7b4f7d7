package monitoring

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/traffic"
	"meshnode/node/portable/api"
)

// cluster is a lab cluster that records the messages sent to its notification webhook.
type cluster struct {
	*lab.Lab
	t     *testing.T
	nodes []*lab.Node
	delay time.Duration // response time of the slow dependency; 0 if it hangs or there is none

	mu       sync.Mutex
	messages []message
}

type message struct {
	Event, Text string
	Finding     api.Warning
}

const webhookPath = "/hook-with-a-secret"

func startCluster(t *testing.T, servers int) *cluster {
	t.Helper()
	lab.NeedNode(t)
	c := &cluster{Lab: lab.New(t, servers), t: t}
	if !c.Spaces() {
		t.Skip("needs network namespaces")
	}
	c.nodes = c.Cluster()
	c.nodes[0].Must("set", "notify=http://"+c.serve(func(_ http.ResponseWriter, r *http.Request) {
		var m message
		if err := json.NewDecoder(r.Body).Decode(&m); err != nil || r.URL.Path != webhookPath {
			t.Errorf("a message at %s: %v", r.URL, err)
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		c.messages = append(c.messages, m)
	})+webhookPath)
	return c
}

// serve runs an HTTP service outside the cluster, and returns its address.
func (c *cluster) serve(handler http.HandlerFunc) string {
	c.t.Helper()
	var listener net.Listener
	if err := c.Inside(func() (err error) {
		listener, err = net.Listen("tcp", net.JoinHostPort(traffic.ClientIP(c.Host(1)), "0"))
		return err
	}); err != nil {
		c.t.Fatal(err)
	}
	server := &http.Server{Handler: handler, ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(listener) }()
	c.t.Cleanup(func() { server.Close() })
	return listener.Addr().String()
}

// serveAfter runs a service that waits for delay() before each response.
func (c *cluster) serveAfter(delay func() time.Duration) string {
	return c.serve(func(_ http.ResponseWriter, r *http.Request) {
		select {
		case <-time.After(delay()):
		case <-r.Context().Done():
		}
	})
}

// listMessages returns the webhook messages with the given finding code.
func (c *cluster) listMessages(code string) []message {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(c.messages), func(m message) bool { return m.Finding.Code != code })
}

// awaitMessage waits for exactly count messages with the finding code and returns the last, which must be of the given event.
func (c *cluster) awaitMessage(code string, count int, event string) message {
	c.t.Helper()
	lab.Eventually(c.t, 90*time.Second, func() error {
		if all := c.listMessages(code); len(all) < count {
			return fmt.Errorf("messages about %s: %+v\n%s", code, all, c.nodes[len(c.nodes)-1].Run("status").Out)
		}
		return nil
	})
	all := c.listMessages(code)
	if len(all) != count || all[count-1].Event != event {
		c.t.Fatalf("want %d messages about %s, the last one %s: %+v", count, code, event, all)
	}
	return all[count-1]
}

// load is a steady stream of requests, whose rate and path can change.
type load struct {
	rate atomic.Int64
	path atomic.Value
	sent atomic.Int64
	// uploadPause is how long a client pauses within its request body; 0 means no body.
	uploadPause atomic.Int64
}

// startLoad sends rate requests per second, round-robin over the servers, with the host shop.test.
func (c *cluster) startLoad(port, rate int, path string) *load {
	l, client := &load{}, c.Client(false)
	client.Timeout = time.Minute
	l.rate.Store(int64(rate))
	l.path.Store(path)
	ctx, cancel := context.WithCancel(c.t.Context())
	var requests sync.WaitGroup
	c.t.Cleanup(func() { cancel(); requests.Wait() })
	requests.Go(func() {
		for next := time.Now(); ; next = next.Add(time.Second / time.Duration(l.rate.Load())) {
			select {
			case <-ctx.Done():
				return
			case <-time.After(time.Until(next)):
			}
			url := c.nodes[int(l.sent.Add(1))%len(c.nodes)].URL(port, l.path.Load().(string))
			if pause := time.Duration(l.uploadPause.Load()); pause > 0 {
				requests.Go(func() { uploadSlowly(ctx, client, url, pause) })
			} else {
				requests.Go(func() { get(ctx, client, url, "shop.test") })
			}
		}
	})
	return l
}

// pausingReader sleeps for its duration and then returns EOF.
type pausingReader time.Duration

func (r pausingReader) Read([]byte) (int, error) {
	time.Sleep(time.Duration(r))
	return 0, io.EOF
}

func uploadSlowly(ctx context.Context, client *http.Client, url string, pause time.Duration) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, io.MultiReader(strings.NewReader("photo"), pausingReader(pause)))
	if err != nil {
		return
	}
	request.Host = "shop.test"
	if response, err := client.Do(request); err == nil {
		_, _ = io.Copy(io.Discard, response.Body)
		response.Body.Close()
	}
}

// get returns the status and the body, or 0 and the error text.
func get(ctx context.Context, client *http.Client, url, host string) (status int, body string) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, err.Error()
	}
	request.Host = host
	response, err := client.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(text)
}

// awaitSeconds lets the load run for the given time, so that the nodes learn a baseline.
func (c *cluster) awaitSeconds(l *load, seconds int64) {
	c.t.Helper()
	want := l.sent.Load() + seconds*l.rate.Load()
	lab.Eventually(c.t, time.Duration(2*seconds)*time.Second, func() error {
		if l.sent.Load() < want {
			return fmt.Errorf("only %d of %d requests are sent", l.sent.Load(), want)
		}
		return nil
	})
}

// startDashboard runs the dashboard on n, and returns its URL and a client that dials from that server.
func (c *cluster) startDashboard(n *lab.Node) (string, *http.Client) {
	c.t.Helper()
	cmd := n.Command(lab.Binary(c.t), "dashboard", "-data-dir", n.Dir)
	out, err := cmd.StdoutPipe()
	if err != nil || cmd.Start() != nil {
		c.t.Fatal("dashboard does not start", err)
	}
	c.t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		c.t.Fatal(err)
	}
	return strings.TrimSpace(line), &http.Client{Transport: &http.Transport{DialContext: n.DialContext, DisableKeepAlives: true}}
}
