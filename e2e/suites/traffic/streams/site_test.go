package streams

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/crowd"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

const patience = time.Minute

// site is the app live.js on all servers of a cluster.
type site struct {
	*lab.Lab
	nodes []*lab.Node
}

func newCluster(t *testing.T, servers int) *site {
	t.Helper()
	lab.NeedNode(t)
	l := lab.New(t, servers)
	if !l.Spaces() {
		t.Skip("needs root")
	}
	return &site{l, l.Cluster()}
}

func (s *site) startApp(t *testing.T, workers int, flags ...string) {
	t.Helper()
	s.nodes[0].Must("start", append(append([]string{"-n", "shop", "-path", "/"}, flags...), lab.App(t, "live.js"))...)
	suite.Ready(t, s.nodes[0], workers, patience)
	for _, n := range s.nodes {
		lab.Eventually(t, patience, func() error {
			_, err := lab.Get(s.Client(true), n.URL(80, "/"))
			return err
		})
	}
}

func (s *site) addServer() *lab.Node {
	n := s.AddHost().Start("-join", s.nodes[0].IP+":7946")
	s.nodes = append(s.nodes, n)
	return n
}

// startCrowd returns once all clients, which enter at the first server, have got an answer.
func (s *site) startCrowd(t *testing.T, o crowd.Options) *crowd.Crowd {
	t.Helper()
	o.Entries = []string{s.nodes[0].IP + ":80"}
	c := crowd.Start(s.Lab, o)
	t.Cleanup(c.Stop)
	awaitClients(t, c, func(lab.Answer) bool { return true })
	return c
}

// awaitClients waits until each client is served by a wanted worker.
func awaitClients(t *testing.T, c *crowd.Crowd, isWanted func(lab.Answer) bool) {
	t.Helper()
	lab.Eventually(t, patience, func() error { return suite.AtLeast(countClients(c, isWanted), c.Clients) })
}

func countClients(c *crowd.Crowd, isWanted func(lab.Answer) bool) (count int) {
	for _, worker := range c.ListWorkers() {
		if isWanted(worker) {
			count++
		}
	}
	return count
}

// openEvents returns an event stream that has sent its first event.
func (s *site) openEvents(t *testing.T, n *lab.Node, query string) *bufio.Reader {
	t.Helper()
	conn, err := s.DialContext(t.Context(), "tcp", n.IP+":80")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(2 * patience))
	fmt.Fprintf(conn, "GET /events%s HTTP/1.1\r\nHost: %s\r\nAccept: text/event-stream\r\n\r\n", query, crowd.Host)
	response, err := http.ReadResponse(bufio.NewReader(conn), nil) //nolint:bodyclose // it ends with the connection
	if err != nil {
		t.Fatal(err)
	}
	events := bufio.NewReader(response.Body)
	_, err = events.Peek(1)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatal(response.Status, err)
	}
	return events
}

// expectCutBetweenEvents reads an event stream to its end, which must be an error without a reset.
func expectCutBetweenEvents(t *testing.T, events io.Reader) {
	t.Helper()
	text, err := io.ReadAll(events)
	tail := string(text[max(len(text)-12, 0):])
	if !errors.Is(err, io.ErrUnexpectedEOF) || tail[len(tail)-2:] != "\n\n" {
		t.Errorf("the event stream ends with %q: %v", tail, err)
	}
}

// newClusterWithOldApp returns one server with the data folder of a version in which streams never moved.
func newClusterWithOldApp(t *testing.T, flags ...string) *site {
	t.Helper()
	lab.NeedNode(t)
	l := lab.New(t, 1)
	n := l.Host(1).Prepare("-join", l.Host(1).IP+":7946")
	n.Program = lab.Release(t, fixture.DatabasesRelease)
	n.Restart()
	start := slices.Concat([]string{"start", "-n", "shop", "-path", "/"}, flags, []string{lab.App(t, "live.js")})
	n.Voters(patience, 1, 1)
	r := n.RunBy(n.Program, start...)
	if r.Code != 0 {
		t.Fatalf("the former start: exit %d\n%s%s", r.Code, r.Out, r.Err)
	}
	expectStop(t, n)
	n.Program = lab.Binary(t)
	n.Restart()
	suite.Ready(t, n, 1, patience)
	return &site{l, []*lab.Node{n}}
}
