package reach

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

const (
	// stallTimeout is how long connections wait for a silent server.
	stallTimeout = 10 * time.Second
	// noticeTime is by when new traffic has left a silent server.
	noticeTime = 500 * time.Millisecond
	// patience outlasts every stall, and the retransmission that follows it.
	patience = 30 * time.Second

	upgradeHeaders = "Connection: Upgrade\r\nUpgrade: websocket\r\n"
)

// stallRig is a cluster whose clients come through the first server, the door. The last one, the victim, has the only workers of the apps
// "only" and "tcp". The site "spread" has a worker on two servers, of which the victim is one.
type stallRig struct {
	cluster
	door, victim *lab.Node
}

func newStallRig(t *testing.T, servers int) stallRig {
	t.Helper()
	l := newLab(t, servers)
	c := cluster{l, l.Cluster()}
	r := stallRig{c, c.nodes[0], c.nodes[servers-1]}
	spread := []string{"-i", "1", "-on-node", c.nodes[servers-2].Name + "," + r.victim.Name}
	if servers == 2 {
		spread = append(spread, "-policy", "round_robin") // or the door would serve all by itself
	}
	c.startSite(t, "spread", 3000, 2, spread...)
	c.startSite(t, "only", 3001, 1, "-total", "1", "-pinned", "-on-node", r.victim.Name)
	c.startApp(t, "tcp", "echo.js", 1, "-i", "1", "-on-node", r.victim.Name, "-mode", "port", "-port", "4000")
	return r
}

// awaitCalm waits until all servers agree, and the door uses the victim for each app.
func (r stallRig) awaitCalm(t *testing.T) {
	t.Helper()
	for _, n := range r.nodes {
		lab.Eventually(t, patience, func() error { return suite.CheckAgreed(n) })
	}
	r.awaitSite(t, "/only")
	lab.Eventually(t, patience, func() error {
		served, err := lab.Many(r.Client(true), r.door.URL(80, "/spread?ms=20"), 8, 8)
		return errors.Join(err, suite.AtLeast(len(served), 2))
	})
}

// heldConn is a connection that the door has forwarded to the victim.
type heldConn struct {
	kind string
	net.Conn
	// check waits for a sign of life that the worker has sent after the call.
	check func() error
}

// holdConns opens an event stream, a WebSocket and a plain TCP connection.
func (r stallRig) holdConns(t *testing.T) []heldConn {
	t.Helper()
	dial := func(port string) net.Conn {
		conn, err := r.DialContext(t.Context(), "tcp", net.JoinHostPort(r.door.IP, port))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		return conn
	}
	checkEcho := func(conn net.Conn) func() error {
		return func() error {
			_, err := exchangeLine(conn, patience)
			return err
		}
	}
	stream, socket, plain := dial("80"), dial("80"), dial("4000")
	events, streamErr := sendRequest(stream, "/only/events", "", http.StatusOK)
	_, socketErr := sendRequest(socket, "/only", upgradeHeaders, http.StatusSwitchingProtocols)
	if streamErr != nil || socketErr != nil {
		t.Fatal(errors.Join(streamErr, socketErr))
	}
	held := []heldConn{{"event stream", stream, func() error { return awaitNewEvent(stream, events) }},
		{"WebSocket", socket, checkEcho(socket)}, {"TCP connection", plain, checkEcho(plain)}}
	expectAlive(t, held)
	return held
}

// sendRequest sends a GET, and returns the body of a response with the wanted status.
func sendRequest(conn net.Conn, path, headers string, want int) (*bufio.Reader, error) {
	_ = conn.SetDeadline(time.Now().Add(patience))
	fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: shop.test\r\n%s\r\n", path, headers)
	response, err := http.ReadResponse(bufio.NewReader(conn), nil) //nolint:bodyclose // it ends with the connection
	if err != nil {
		return nil, err
	}
	if response.StatusCode != want {
		return nil, fmt.Errorf("%s: %s", path, response.Status)
	}
	return bufio.NewReader(response.Body), nil
}

func awaitNewEvent(conn net.Conn, events *bufio.Reader) error {
	now := time.Now()
	_ = conn.SetDeadline(now.Add(patience))
	for {
		line, err := events.ReadString('\n')
		sentAt, _ := strconv.ParseInt(strings.TrimSpace(strings.TrimPrefix(line, "data:")), 10, 64)
		if err != nil || sentAt > now.UnixMilli() {
			return err
		}
	}
}

func expectAlive(t *testing.T, held []heldConn) {
	t.Helper()
	for _, conn := range held {
		err := conn.check()
		if err != nil {
			t.Errorf("the %s has ended: %v", conn.kind, err)
		}
	}
}

// outcome is what became of one request.
type outcome struct {
	begun time.Time
	took  time.Duration
	err   error
}

// sendEvenly calls send 20 times a second, whatever the answers do. stop waits for the answers.
func sendEvenly(t *testing.T, send func() error) (stop func() []outcome) {
	ctx, cancel := context.WithCancel(t.Context())
	var calls sync.WaitGroup
	var mu sync.Mutex // guards all
	var all []outcome
	calls.Go(func() {
		for ticks := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-ticks {
			calls.Go(func() {
				begun := time.Now()
				err := send()
				mu.Lock()
				defer mu.Unlock()
				all = append(all, outcome{begun, time.Since(begun), err})
			})
		}
	})
	return func() []outcome {
		cancel()
		calls.Wait()
		return all
	}
}

// startRequests sends requests through the door. Each takes 150 ms, so that some are with a worker whenever a fault begins.
func (r stallRig) startRequests(t *testing.T, timeout time.Duration, kinds ...string) map[string]func() []outcome {
	stops := make(map[string]func() []outcome)
	for _, kind := range kinds {
		method, path, _ := strings.Cut(kind, " ")
		client, url := r.Client(true), r.door.URL(80, path+"?ms=150") // on a kept connection the client itself would repeat a GET
		client.Timeout = timeout
		send := func() (err error) {
			if method == http.MethodPost {
				_, err = lab.Post(client, url, "an order")
			} else {
				_, err = lab.Get(client, url)
			}
			return err
		}
		stops[kind] = sendEvenly(t, send)
	}
	_, err := lab.Get(r.Client(true), r.door.URL(80, "/spread?ms=300"))
	if err != nil {
		t.Error(err)
	}
	return stops
}

// startConnections opens TCP connections through the door, and sends a line on each.
func (r stallRig) startConnections(t *testing.T) (stop func() []outcome) {
	return sendEvenly(t, func() error {
		conn, err := r.DialContext(t.Context(), "tcp", net.JoinHostPort(r.door.IP, "4000"))
		if err != nil {
			return err
		}
		defer conn.Close()
		_, err = exchangeLine(conn, patience)
		return err
	})
}

// expectServed checks that no request has failed that began after from, and returns the longest time that one of those took.
func expectServed(t *testing.T, kind string, all []outcome, fault, from time.Time) (slowest time.Duration) {
	t.Helper()
	var failed []string
	for _, o := range all {
		switch {
		case o.begun.Before(from):
		case o.err != nil:
			failed = append(failed, fmt.Sprintf("begun at %s, failed %s later: %v", o.begun.Sub(fault), o.took, o.err))
		default:
			slowest = max(slowest, o.took)
		}
	}
	t.Logf("%s: %d of %d failed, the slowest took %.2f s", kind, len(failed), len(all), slowest.Seconds())
	if len(failed) > 0 {
		t.Errorf("%s: %d failed:\n%s", kind, len(failed), strings.Join(failed[:min(len(failed), 5)], "\n"))
	}
	return slowest
}

// stall is a way to silence a server for a while.
type stall struct {
	name       string
	begin, end func(*lab.Node)
}

func listStalls() []stall {
	return []stall{{"cable", (*lab.Node).Cut, (*lab.Node).Mend},
		{"SIGSTOP", func(n *lab.Node) { n.SignalAll(syscall.SIGSTOP) }, func(n *lab.Node) { n.SignalAll(syscall.SIGCONT) }}}
}

func (r stallRig) checkStall(t *testing.T, s stall, length time.Duration) {
	r.awaitCalm(t)
	idle, busy := r.holdConns(t), r.holdConns(t)
	stops := r.startRequests(t, patience, "GET /spread", "POST /spread", "GET /only", "POST /only")
	stops["new connection"] = r.startConnections(t)
	s.begin(r.victim)
	begun := time.Now()
	var checks sync.WaitGroup
	for i := range busy {
		checks.Go(func() { expectAlive(t, busy[i:i+1]) })
	}
	time.Sleep(length)
	s.end(r.victim)
	checks.Wait()
	expectAlive(t, idle)
	t.Logf("all connections have answered %.1f s after the stall", (time.Since(begun) - length).Seconds())
	outcomes := make(map[string][]outcome)
	for kind, stop := range stops {
		outcomes[kind] = stop()
	}
	for kind, all := range outcomes {
		slowest := expectServed(t, kind, all, begun, time.Time{})
		if kind == "GET /spread" && length >= 4*time.Second && slowest >= length {
			t.Errorf("a GET that another server could answer waited for the stalled one, for %s", slowest)
		}
	}
	// The kernel of a stopped server still acknowledges, so the GETs that it already has move only when gossip calls it failed.
	slowest := expectServed(t, "later GET /spread", outcomes["GET /spread"], begun, begun.Add(noticeTime))
	suite.CheckTime(t, "the slowest new GET that another server could answer", slowest, time.Second)
	r.awaitCalm(t) // a reset that was scheduled during the stall must not come late
	expectAlive(t, append(idle, busy...))
}

func (r stallRig) checkStalls(t *testing.T) {
	lengths := []time.Duration{time.Second, 8 * time.Second}
	if suite.Full() {
		lengths = append(lengths, 4*time.Second)
	}
	for _, s := range listStalls() {
		for _, length := range lengths {
			t.Run(fmt.Sprint(s.name, " ", length), func(t *testing.T) { r.checkStall(t, s, length) })
		}
	}
}

// checkDoorStall stops the door while it waits for the victim to take connections. Their time is over when it wakes up.
func (r stallRig) checkDoorStall(t *testing.T) {
	const (
		offerTime = 200 * time.Millisecond // shorter than the door's limit for an answer
		length    = 7 * time.Second
	)
	r.awaitCalm(t)
	stops := r.startRequests(t, patience, "GET /only", "POST /only")
	stops["new connection"] = r.startConnections(t)
	door, victim := r.door.Inner(), r.victim.Inner()
	begun := time.Now()
	err := syscall.Kill(victim, syscall.SIGSTOP)
	time.Sleep(offerTime) // the first part of the fault, in which the door sends some offers that stay open
	err = errors.Join(err, syscall.Kill(door, syscall.SIGSTOP), syscall.Kill(victim, syscall.SIGCONT))
	time.Sleep(length) // the fault itself: longer than a client's 5 s, and within the promised 8 s
	err = errors.Join(err, syscall.Kill(door, syscall.SIGCONT))
	if err != nil {
		t.Error(err)
	}
	for kind, stop := range stops {
		expectServed(t, kind, stop(), begun, time.Time{})
	}
}

// checkWorkerStall stops only a worker, for longer than Node.js keeps an idle connection. The first POST goes out on such a connection.
// Later ones find the worker taken out of the routing.
func (r stallRig) checkWorkerStall(t *testing.T) {
	const length = 7 * time.Second
	r.awaitCalm(t)
	answer, err := lab.Get(r.Client(true), r.door.URL(80, "/only"))
	if err != nil {
		t.Fatal(err)
	}
	begun := time.Now()
	err = syscall.Kill(answer.PID, syscall.SIGSTOP)
	stops := r.startRequests(t, patience, "POST /only")
	time.Sleep(length) // the fault itself: Node.js closes after 6 s, and a hung worker is replaced after 10 s
	err = errors.Join(err, syscall.Kill(answer.PID, syscall.SIGCONT))
	if err != nil {
		t.Error(err)
	}
	expectServed(t, "POST /only", stops["POST /only"](), begun, time.Time{})
}

func (r stallRig) checkLongCut(t *testing.T) {
	r.awaitCalm(t)
	held := r.holdConns(t)
	r.victim.Cut()
	begun := time.Now()
	for _, conn := range held {
		_ = conn.SetDeadline(begun.Add(2 * stallTimeout))
		rest, err := io.ReadAll(conn)
		took := time.Since(begun)
		t.Logf("the %s ends after %.1f s: %v", conn.kind, took.Seconds(), err)
		isCut := errors.Is(err, syscall.ECONNRESET)
		if conn.kind == "event stream" { // it fails by lacking its last chunk
			isCut = err == nil && !strings.HasSuffix(string(rest), "0\r\n\r\n")
		}
		if !isCut || took < stallTimeout {
			t.Errorf("the %s was not cut after %s", conn.kind, stallTimeout)
		}
		suite.CheckTime(t, "the reset", took, stallTimeout+2*time.Second)
	}
}

// With two servers, gossip has no third to ask about a silent one, and calls it failed at its earliest.
func TestStallOfOneOfTwoServers(t *testing.T) {
	lab.Alone(t)
	r := newStallRig(t, 2)
	r.checkStalls(t)
	t.Run("long cut", r.checkLongCut)
}

func TestStallOfOneOfThreeServers(t *testing.T) {
	lab.Alone(t)
	r := newStallRig(t, 3)
	r.checkStalls(t)
	t.Run("door", r.checkDoorStall)
	t.Run("worker", r.checkWorkerStall)
	if suite.Full() {
		t.Run("long cut", r.checkLongCut)
	}
}

// A server without power sends no reset, so it looks like one that stalls. New requests must not wait for it.
func TestPowerCutCostsNoLaterRequest(t *testing.T) {
	lab.Alone(t)
	r := newStallRig(t, 3)
	r.awaitCalm(t)
	stops := r.startRequests(t, 2*time.Second, "GET /spread", "POST /spread")
	r.victim.Cut()
	begun := time.Now()
	r.victim.SignalAll(syscall.SIGKILL)
	suite.AwaitMember(t, r.door, r.victim.Name, "failed", patience)
	for kind, stop := range stops {
		if expectServed(t, kind, stop(), begun, begun.Add(noticeTime)) == 0 {
			t.Errorf("%s: none was served after the power cut", kind)
		}
	}
}
