package cluster

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/wire"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
	"meshnode/node/portable/api"
)

// echoingSite names its worker, and sends back what comes over a WebSocket.
const echoingSite = `const me = JSON.stringify({ node: process.env.MESHNODE_NODE, pid: process.pid });
require('http').createServer((req, res) => res.end(me)).on('upgrade', (req, socket) => {
  socket.write('HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n');
  socket.on('error', () => {}).on('end', () => socket.end()).pipe(socket);
}).listen(3000);`

// moveAway puts a host at a round trip from each of the others.
func moveAway(l *lab.Lab, far *lab.Host, roundTrip time.Duration, others ...*lab.Host) {
	for _, h := range others {
		l.Cables(far, h, wire.Rule{Delay: roundTrip / 2})
	}
}

func TestOnlyWorkerIsFarAway(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	type distance struct {
		roundTrip time.Duration
		isLate    bool // it appears after the cluster has formed
	}
	cases := map[string]distance{"300 ms": {300 * time.Millisecond, false}, "140 ms later": {140 * time.Millisecond, true}}
	if suite.Full() {
		cases["140 ms"], cases["300 ms later"] = distance{140 * time.Millisecond, false}, distance{300 * time.Millisecond, true}
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			serveFromAfar(t, c.roundTrip, c.isLate)
		})
	}
}

func serveFromAfar(t *testing.T, roundTrip time.Duration, isLate bool) {
	l := lab.NewWired(t, 3)
	if !isLate {
		moveAway(l, l.Host(3), roundTrip, l.Host(1), l.Host(2))
	}
	nodes := l.Cluster()
	near, far := nodes[0], nodes[2]
	leader, _ := suite.LeaderOf(t, nodes)
	near.Must("start", "-n", "web", "-i", "1", "-on-node", far.Name, "-path", "/", "-port", "3000",
		fixture.Script(t, "site.js", echoingSite))
	awaitSite(t, l, nodes)
	if isLate {
		moveAway(l, far.Host, roundTrip, l.Host(1), l.Host(2))
	}
	before := expectServedEveryWay(t, l, near, far)
	awaitDistance(t, l, near, far, roundTrip)
	load := lab.StartLoad(10, []*http.Client{l.Client(false)}, []string{near.URL(80, "/")})
	near.Must("reload", "web")
	suite.Lost(t, "during a reload", load)
	after := expectServedEveryWay(t, l, nodes[1], far)
	if after.PID == before.PID {
		t.Errorf("the reload has left process %d", before.PID)
	}
	for _, n := range nodes {
		expectCalm(t, n, leader.Name)
	}
}

// awaitSite waits until each server has learnt of a site that has just started.
func awaitSite(t *testing.T, l *lab.Lab, nodes []*lab.Node) {
	t.Helper()
	for _, n := range nodes {
		lab.Eventually(t, 20*time.Second, func() error {
			_, err := lab.Get(l.Client(true), n.URL(80, "/"))
			return err
		})
	}
}

// expectServedEveryWay repeats nothing that fails. A POST is among the ways, because the node must not repeat that either.
func expectServedEveryWay(t *testing.T, l *lab.Lab, entry, far *lab.Node) lab.Answer {
	t.Helper()
	var all sync.WaitGroup
	for way, ask := range map[string]func() (lab.Answer, error){
		"GET":          func() (lab.Answer, error) { return lab.Get(l.Client(true), entry.URL(80, "/")) },
		"POST":         func() (lab.Answer, error) { return lab.Post(l.Client(true), entry.URL(80, "/"), "order") },
		"its own port": func() (lab.Answer, error) { return lab.Get(l.Client(true), entry.URL(3000, "/")) },
		"WebSocket":    func() (lab.Answer, error) { return lab.Answer{Node: far.Name}, echoOverWebSocket(l, entry) },
	} {
		for range 3 {
			all.Go(func() {
				answer, err := ask()
				if err != nil || answer.Node != far.Name {
					t.Errorf("%s through %s: served by %q, %v", way, entry.Name, answer.Node, err)
				}
			})
		}
	}
	all.Wait()
	answer, err := lab.Get(l.Client(true), entry.URL(80, "/"))
	if err != nil {
		t.Fatal(err)
	}
	return answer
}

func echoOverWebSocket(l *lab.Lab, entry *lab.Node) error {
	deadline := time.Now().Add(15 * time.Second)
	conn, err := l.Dial(entry.IP+":80", deadline)
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(deadline) // a failed write or deadline shows in the read that follows
	_, _ = fmt.Fprint(conn, "GET /live HTTP/1.1\r\nHost: app\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
	reader := bufio.NewReader(conn)
	res, err := http.ReadResponse(reader, nil)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusSwitchingProtocols {
		return fmt.Errorf("the upgrade got %s", res.Status)
	}
	_, _ = fmt.Fprintln(conn, "hello")
	echo, err := reader.ReadString('\n')
	if err == nil && echo != "hello\n" {
		err = fmt.Errorf("the echo is %q", echo)
	}
	return err
}

// awaitDistance sends requests meanwhile, because a server without clients does not measure.
func awaitDistance(t *testing.T, l *lab.Lab, near, far *lab.Node, roundTrip time.Duration) {
	t.Helper()
	load := lab.StartLoad(10, []*http.Client{l.Client(false)}, []string{near.URL(80, "/")})
	defer suite.Lost(t, "while the distance is measured", load)
	lab.Eventually(t, 20*time.Second, func() error {
		var explanation api.Explanation
		err := json.Unmarshal([]byte(near.Must("explain", "-json", "web").Out), &explanation)
		if err != nil {
			return err
		}
		for _, c := range explanation.Next.Considered {
			if c.Node == far.Name && c.Distance >= roundTrip.Seconds() && c.Distance < 1.25*roundTrip.Seconds() {
				return nil
			}
		}
		return fmt.Errorf("%s is not %v away: %+v", far.Name, roundTrip, explanation.Next.Considered)
	})
	text := near.Must("explain", "web").Out
	if !strings.Contains(text, "RTT") {
		t.Errorf("explain shows no distances:\n%s", text)
	}
}

// expectCalm checks that a server has never taken a distance for a fault.
func expectCalm(t *testing.T, n *lab.Node, leader string) {
	t.Helper()
	status, err := n.Status()
	if err != nil || status.Leader != leader || len(status.Warnings) > 0 {
		t.Errorf("%s sees the leader %q, want %s; warnings %+v; %v", n.Name, status.Leader, leader, status.Warnings, err)
	}
	if strings.Contains(n.Output(), "member failed") {
		t.Errorf("%s: %s", n.Name, suite.LineWith(n.Output(), "member failed"))
	}
}

func TestFarServerJoinsAndDeploys(t *testing.T) {
	if !suite.Full() {
		t.Skip("takes a minute: make test-cluster")
	}
	lab.NeedNode(t)
	l := lab.NewWired(t, 3)
	nodes := l.Cluster()
	leader, _ := suite.LeaderOf(t, nodes)
	shop := suite.NewShop(t, nodes[0])
	shop.Deploy(0, "-i", "1")
	host := l.AddHost()
	moveAway(l, host, 300*time.Millisecond, l.Host(1), l.Host(2), l.Host(3))
	far := host.Start("-join", nodes[0].IP+":7946")
	t.Logf("joined after %v", far.Voters(time.Minute, 4, 3))
	suite.Ready(t, far, 4, time.Minute)
	nodes = append(nodes, far)
	for version, entry := range []*lab.Node{nodes[0], far} {
		begun := time.Now()
		shop.N = entry
		shop.SetVersion(fmt.Sprint(version + 2))
		shop.Deploy(0, "-i", "1")
		t.Logf("a deploy through %s took %v", entry.Name, time.Since(begun))
		shop.AwaitVersion(l.Client(true), fmt.Sprint(version+2), nodes...)
	}
	for _, n := range nodes {
		expectCalm(t, n, leader.Name)
	}
}

func TestFarServerGetsNothingWhileNearWorkersOnlyWait(t *testing.T) {
	lab.NeedNode(t)
	lab.Alone(t) // workers that wait for a CPU are busy, and their requests rightly go far
	for name, zones := range map[string][2][]string{"without zones": {}, "with zones": {{"-zone", "a"}, {"-zone", "b"}}} {
		t.Run(name, func(t *testing.T) {
			l := lab.NewWired(t, 2)
			moveAway(l, l.Host(2), 100*time.Millisecond, l.Host(1))
			join := []string{"-join", l.Host(1).IP + ":7946"}
			near, far := l.Host(1).Start(append(zones[0], join...)...), l.Host(2).Start(append(zones[1], join...)...)
			far.Voters(30*time.Second, 2, 1)
			near.Must("start", "-n", "web", "-i", "2", "-path", "/", lab.App(t, "plain.js"))
			suite.Ready(t, near, 4, 20*time.Second)
			awaitDistance(t, l, near, far, 100*time.Millisecond)
			load := lab.StartLoad(200, []*http.Client{l.Client(false)}, []string{near.URL(80, "/?ms=50")})
			requests := 200 * int(suite.Span(3*time.Second, 20*time.Second).Seconds())
			lab.Eventually(t, time.Minute, func() error { return suite.AtLeast(load.Sent(), requests) })
			sent, failed, served := load.Stop()
			wentFar := served[far.Name+"/0"] + served[far.Name+"/1"]
			t.Logf("%d of %d requests went far", wentFar, sent)
			if len(failed) > 0 || wentFar*50 > sent {
				t.Errorf("served by %v; failed: %v", served, failed)
			}
		})
	}
}

func TestOldAndNewServersReachEachOthersOnlyWorker(t *testing.T) {
	if !suite.Full() {
		t.Skip("takes half a minute: make test-cluster")
	}
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 4)
	var nodes []*lab.Node
	for i, program := range []string{lab.Release(t, fixture.LastRelease()), lab.Binary(t)} {
		for _, h := range []*lab.Host{l.Host(2*i + 1), l.Host(2*i + 2)} {
			n := h.Prepare("-join", l.Host(1).IP+":7946")
			n.Program = program
			n.Restart()
			nodes = append(nodes, n)
		}
	}
	for _, n := range nodes {
		n.Voters(30*time.Second, 4, 3)
	}
	script := fixture.Script(t, "site.js", echoingSite)
	for _, host := range []*lab.Node{nodes[1], nodes[2]} {
		nodes[3].Must("start", "-n", "web", "-i", "1", "-on-node", host.Name, "-path", "/", "-port", "3000", script)
		awaitSite(t, l, nodes)
		for _, entry := range nodes {
			expectServedEveryWay(t, l, entry, host)
		}
		nodes[3].Must("delete", "web")
	}
}
