package streams

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/balancer/web/http2/wstest"
	"meshnode/e2e/lab"
	"meshnode/e2e/support/crowd"
	"meshnode/e2e/support/suite"
)

// newCountFile returns the file in which workers count the messages that reach them.
func newCountFile(t *testing.T) string {
	t.Helper()
	path := filepath.Join(lab.AppDir(t), "count")
	err := errors.Join(os.WriteFile(path, nil, 0o600), os.Chmod(path, 0o666))
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// openOnHTTP2 opens each WebSocket as a stream (RFC 8441).
func (s *site) openOnHTTP2(ctx context.Context, entry string) (*crowd.Socket, error) {
	conn, err := s.DialContext(ctx, "tcp", entry)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	session, err := wstest.NewClient(ctx, conn)
	if err != nil {
		return nil, err
	}
	body, send := io.Pipe()
	request := &http.Request{Method: wstest.Method, URL: &url.URL{Scheme: "http", Host: crowd.Host, Path: "/live"}, Body: body,
		Header: http.Header{"Sec-Websocket-Version": {"13"}}}
	response, err := session.RoundTrip(request) //nolint:bodyclose // it ends with the connection
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		return nil, errors.New(response.Status)
	}
	return crowd.NewSocket(struct {
		io.Reader
		io.Writer
		io.Closer
	}{response.Body, send, send}), nil
}

func TestClientsReconnectOnceAndLoseNoMessage(t *testing.T) {
	lab.Beside(t)
	s, countFile := newCluster(t, 3), newCountFile(t)
	s.startApp(t, 6, "-i", "2", "-env", "COUNT_FILE="+countFile)
	options := crowd.Options{Clients: 120, Arrival: time.Second, Every: 300 * time.Millisecond}
	plain := s.startCrowd(t, options)
	options.Clients, options.Open = 30, s.openOnHTTP2
	crowds := map[string]*crowd.Crowd{"HTTP/1.1": plain, "HTTP/2": s.startCrowd(t, options)}
	oldPIDs, first := suite.Pids(t, s.nodes[0]), s.nodes[0]
	for _, step := range []struct {
		name    string
		do      func()
		remains func(lab.Answer) bool
	}{
		{"reload", func() { first.Must("reload", "shop") }, func(w lab.Answer) bool { return !oldPIDs[w.PID] }},
		{"scale", func() { first.Must("scale", "shop", "1") }, func(w lab.Answer) bool { return w.Worker == "0" }},
		{"drain", func() { first.Must("drain", "h3") }, func(w lab.Answer) bool { return w.Node != "h3" }},
		{"stop", func() { expectStop(t, s.nodes[1]) }, func(w lab.Answer) bool { return w.Node == "h1" }},
	} {
		begun := time.Now()
		step.do()
		for protocol, c := range crowds {
			awaitClients(t, c, step.remains)
			got := c.Measure(begun, time.Now())
			if got.Abrupt > 0 ||
				got.MostReconnects > 1 ||
				(c == plain && (got.Reconnects == 0 || got.Peak > 0.6)) {
				t.Errorf("%s, %s: %s", step.name, protocol, got)
			}
		}
	}
	sent := 0
	for _, c := range crowds {
		c.Silence()
		sent += c.CountSent()
	}
	lab.Eventually(t, patience, func() error {
		counted, err := os.ReadFile(countFile)
		return errors.Join(err, suite.AtLeast(len(counted), sent))
	})
}

func expectStop(t *testing.T, n *lab.Node) {
	t.Helper()
	err := n.Stop(patience)
	if err != nil {
		t.Error(err)
	}
}

// The server that accepted the clients stops, and their workers are elsewhere.
func TestStoppingServerEndsTheStreamsThatItForwards(t *testing.T) {
	lab.Beside(t)
	s := newCluster(t, 2)
	s.startApp(t, 1, "-i", "1", "-on-node", "h2")
	c := s.startCrowd(t, crowd.Options{Clients: 20, Every: 300 * time.Millisecond})
	begun := time.Now()
	expectStop(t, s.nodes[0])
	lab.Eventually(t, patience, func() error { return suite.AtLeast(c.Clients-len(c.ListWorkers()), c.Clients) })
	got := c.Measure(begun, time.Now())
	if got.Abrupt > 0 || got.Reconnects != 1 {
		t.Error(got)
	}
}

func TestOpenStreamsDoNotHoldUpTheDeployOfOneWorker(t *testing.T) {
	lab.Beside(t)
	s := newCluster(t, 1)
	s.startApp(t, 1, "-total", "1")
	c := s.startCrowd(t, crowd.Options{Clients: 5, Every: 300 * time.Millisecond})
	events := s.openEvents(t, s.nodes[0], "")
	oldPIDs, begun := suite.Pids(t, s.nodes[0]), time.Now()
	s.nodes[0].Must("reload", "shop")
	expectCutBetweenEvents(t, events)
	awaitClients(t, c, func(w lab.Answer) bool { return !oldPIDs[w.PID] })
	got := c.Measure(begun, time.Now())
	if got.Abrupt > 0 || got.MostReconnects != 1 {
		t.Error(got)
	}
}

func TestDrainTimeoutKeepsStreamsThatLong(t *testing.T) {
	lab.Beside(t)
	const drainTime = 6 * time.Second
	s := newCluster(t, 1)
	s.startApp(t, 1, "-i", "1", "-drain-timeout", drainTime.String())
	c := s.startCrowd(t, crowd.Options{Clients: 10, Every: 300 * time.Millisecond})
	oldPIDs, begun := suite.Pids(t, s.nodes[0]), time.Now()
	s.nodes[0].Must("reload", "shop")
	awaitClients(t, c, func(w lab.Answer) bool { return !oldPIDs[w.PID] })
	early, all := c.Measure(begun, begun.Add(drainTime)), c.Measure(begun, time.Now())
	if early.Reconnects > 0 || all.Abrupt > 0 || all.Reconnects != 1 {
		t.Errorf("within the drain time: %s; in all: %s", early, all)
	}
}

// burstClient sends 100 messages at once, which ws compresses. Its server queues them, and takes 5 s for them.
const burstClient = `const socket = new (require('ws'))(process.argv[1]);
socket.on('open', () => { for (let i = 0; i < 100; i++) socket.send('x'.repeat(2000)); }).on('close', (code) => console.log(code));`

func TestWorkerGetsThroughItsQueueOfMessagesBeforeItStops(t *testing.T) {
	lab.Beside(t)
	s, countFile := newCluster(t, 1), newCountFile(t)
	s.startApp(t, 1, "-i", "1", "-env", "COUNT_FILE="+countFile, "-env", "MESSAGE_MS=50")
	awaitCount := func(want int) {
		lab.Eventually(t, patience/2, func() error {
			counted, err := os.ReadFile(countFile)
			return errors.Join(err, suite.AtLeast(len(counted), want))
		})
	}
	var said strings.Builder
	client := s.AddHost().Command("node", "-e", burstClient, "ws://"+s.nodes[0].IP)
	client.Dir, client.Stdout = filepath.Dir(lab.App(t, "live.js")), &said
	err := client.Start()
	if err != nil {
		t.Fatal(err)
	}
	awaitCount(1)
	s.nodes[0].Must("reload", "shop")
	err = client.Wait()
	if err != nil || said.String() != "1006\n" {
		t.Errorf("the client says %q: %v", said.String(), err)
	}
	awaitCount(100)
}
