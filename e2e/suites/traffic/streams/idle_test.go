package streams

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

// watchPages asks for a page ten times a second. stop returns the longest wait, and reports each failure.
func (s *site) watchPages(t *testing.T, url string) (stop func() time.Duration) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	client, waits := s.Client(true), make(chan time.Duration, 10*patience/time.Second*2)
	client.Timeout = patience
	var visits sync.WaitGroup
	visits.Go(func() {
		for ticks := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-ticks {
			visits.Go(func() {
				began := time.Now()
				_, err := lab.Get(client, url)
				if err != nil {
					t.Error(err)
				}
				waits <- time.Since(began)
			})
		}
	})
	return func() (longest time.Duration) {
		cancel()
		visits.Wait()
		for len(waits) > 0 {
			longest = max(longest, <-waits)
		}
		return longest
	}
}

// sendAndSleep sends text, and reads nothing until the caller does.
func (s *site) sendAndSleep(t *testing.T, port int, text string) io.Reader {
	t.Helper()
	conn, err := s.DialContext(t.Context(), "tcp", fmt.Sprint(s.nodes[0].IP, ":", port))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(2 * patience))
	fmt.Fprint(conn, strings.Replace(text, "\r\n", "\r\nHost: shop.test\r\n", 1))
	return conn
}

// awaitConnections waits until the app's workers have at least so many.
func awaitConnections(t *testing.T, n *lab.Node, app string, want int) {
	t.Helper()
	lab.Eventually(t, patience, func() error {
		workers, err := n.Workers()
		open := 0
		for _, w := range workers {
			if w.App == app {
				open += w.Connections
			}
		}
		return errors.Join(err, suite.AtLeast(open, want))
	})
}

// mustRun is Node.Must for a subtest, and returns all output.
func mustRun(t *testing.T, n *lab.Node, verb string, args ...string) string {
	t.Helper()
	r := n.Run(verb, args...)
	if r.Code != 0 {
		t.Fatalf("%s: exit %d\n%s%s", verb, r.Code, r.Out, r.Err)
	}
	return r.Out + r.Err
}

const upgradeRequest = "GET / HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n" +
	"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"

type idleClient struct {
	name, protocol string
	request        string // PID stands for the old worker
	isCut          bool
	response       string // how it begins, if the client gets one after all
}

// Each client has its own app, whose worker is on the other server.
func TestNoIdleClientHoldsUpADeployThatStopsFirst(t *testing.T) {
	lab.Alone(t)
	s := newCluster(t, 2)
	var all sync.WaitGroup
	for i, c := range []idleClient{
		{"phone", "http", upgradeRequest, false, ""},
		{"events", "http", "GET /events HTTP/1.1\r\nAccept: text/event-stream\r\n\r\n", false, ""},
		{"poll", "http", "GET /?hold=PID HTTP/1.1\r\n\r\n", false, "HTTP/1.1 200"},
		{"post", "http", "POST /?hold=PID HTTP/1.1\r\nContent-Length: 0\r\n\r\n", true, "HTTP/1.1 502"},
		{"download", "http", "GET /download HTTP/1.1\r\n\r\n", true, ""},
		{"connection", "tcp", upgradeRequest, true, ""},
	} {
		all.Go(func() { t.Run(c.name, func(t *testing.T) { s.reloadBesideIdleClient(t, c, 4000+i) }) })
	}
	all.Wait()
}

func (s *site) reloadBesideIdleClient(t *testing.T, c idleClient, port int) {
	t.Helper()
	n, url := s.nodes[0], s.nodes[0].URL(port, "/")
	mustRun(t, n, "start", "-n", c.name, "-total", "1", "-on-node", "h2", "-protocol", c.protocol, "-port", strconv.Itoa(port),
		"-env", fmt.Sprint("APP_PORT=", port), "-env", "GRACEFUL=1", lab.App(t, "live.js"))
	var old lab.Answer
	lab.Eventually(t, patience, func() (err error) {
		old, err = lab.Get(s.Client(true), url)
		return err
	})
	conn := s.sendAndSleep(t, port, strings.Replace(c.request, "PID", strconv.Itoa(old.PID), 1))
	awaitConnections(t, n, c.name, 1)
	stop := s.watchPages(t, url)
	said := mustRun(t, n, "reload", c.name)
	longest := stop()
	t.Log("the longest wait for a page:", longest)
	suite.CheckTime(t, "the longest wait for a page", longest, 3*time.Second+time.Second/2)
	if longest > patience/4 { // half of the drain time
		t.Errorf("a page has waited for %v", longest)
	}
	events := mustRun(t, n, "events", c.name)
	for _, text := range []string{said, events} {
		if strings.Contains(text, "1 open request or connection was cut") != c.isCut {
			t.Errorf("wrong about what was cut:\n%s", text)
		}
	}
	got := make([]byte, len(c.response))
	_, err := io.ReadFull(conn, got)
	if string(got) != c.response {
		t.Errorf("the client gets %q, %v", got, err)
	}
}

func TestVisitorsWhoHaveWaitedForASlowStartAreServed(t *testing.T) {
	lab.Beside(t)
	s := newCluster(t, 1)
	s.startApp(t, 1, "-total", "1", "-env", "START_MS=7000", "-env", "PAGE_MS=20")
	stop := s.watchPages(t, s.nodes[0].URL(80, "/"))
	s.nodes[0].Must("reload", "shop")
	if longest := stop(); longest < 6*time.Second {
		t.Errorf("no page has waited longer than %v", longest)
	}
}

// The answer takes longer than the drain time and kill_timeout, and its worker has no handler for the stop signal.
func TestFlowingAnswerOutlastsADeploy(t *testing.T) {
	lab.Beside(t)
	const words = 460
	s := newCluster(t, 1)
	s.startApp(t, 1, "-i", "1")
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, s.nodes[0].URL(80, fmt.Sprint("/answer?words=", words)), nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := s.Client(true).Transport.RoundTrip(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	ticking, oldPIDs := s.openEvents(t, s.nodes[0], "?ticks"), suite.Pids(t, s.nodes[0])
	s.nodes[0].Must("reload", "shop")
	expectCutBetweenEvents(t, ticking)
	lab.Eventually(t, patience/4, func() error {
		return suite.AtLeast(strings.Count(mustRun(t, s.nodes[0], "list"), "1 old finishing"), 1)
	})
	text, err := io.ReadAll(response.Body)
	if got := strings.Count(string(text), "word"); got != words || err != nil {
		t.Errorf("%d of %d words, %v", got, words, err)
	}
	lab.Eventually(t, patience/4, func() error {
		running, err := s.Host(1).Running()
		for _, pid := range running {
			if oldPIDs[pid] {
				return fmt.Errorf("the old worker %d still runs", pid)
			}
		}
		return err
	})
}
