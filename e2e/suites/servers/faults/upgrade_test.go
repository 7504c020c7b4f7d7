package faults

import (
	"bufio"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

// echoConn is a long-lived connection to the test app's echo port.
type echoConn struct {
	conn   net.Conn
	reader *bufio.Reader
	seq    int
}

func dialEcho(t *testing.T, l *lab.Lab, n *lab.Node) *echoConn {
	t.Helper()
	c, err := l.DialContext(t.Context(), "tcp", net.JoinHostPort(n.IP, "3001"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return &echoConn{conn: c, reader: bufio.NewReader(c)}
}

func (e *echoConn) ping(t *testing.T, what string) {
	t.Helper()
	e.seq++
	_ = e.conn.SetDeadline(time.Now().Add(5 * time.Second))
	if _, err := fmt.Fprintf(e.conn, "%d\n", e.seq); err != nil {
		t.Fatalf("%s: %v", what, err)
	}
	if line, err := e.reader.ReadString('\n'); err != nil || line != fmt.Sprintf("%d\n", e.seq) {
		t.Fatalf("%s: %q %v", what, line, err)
	}
}

// checkLogSequence checks that each worker's numbered log lines have no gaps or duplicates, and that there are at least minLines in total.
func checkLogSequence(t *testing.T, n *lab.Node, minLines int) {
	t.Helper()
	next := make(map[int]int)
	r := n.Must("logs", "web", "-lines", "100000", "-out", "-json")
	for line := range strings.Lines(r.Out) {
		var l struct {
			Text string `json:"text"`
		}
		if err := json.Unmarshal([]byte(line), &l); err != nil {
			t.Fatalf("%v: %s", err, line)
		}
		var pid, i int
		if _, err := fmt.Sscanf(l.Text, "count %d %d", &pid, &i); err != nil {
			t.Fatalf("a line that nobody wrote: %q", l.Text)
		}
		if want := next[pid]; i != want {
			t.Errorf("worker %d: line %d, want %d", pid, i, want)
		}
		next[pid] = i + 1
	}
	sum := 0
	for _, count := range next {
		sum += count
	}
	if sum < minLines {
		t.Errorf("%d lines, want %d at least", sum, minLines)
	}
}

// restartCounts returns the number of restarts by "node/worker".
func restartCounts(t *testing.T, n *lab.Node) map[string]int {
	t.Helper()
	ws, err := n.Workers()
	if err != nil {
		t.Fatal(err)
	}
	out := make(map[string]int)
	for _, w := range ws {
		out[w.Node+"/"+w.Worker] = int(w.Restarts)
	}
	return out
}

// startTwoNodes starts a cluster of two nodes with two workers each.
func startTwoNodes(t *testing.T) (*lab.Lab, []*lab.Node) {
	t.Helper()
	lab.NeedNode(t)
	l := lab.New(t, 2)
	nodes := l.Cluster()
	nodes[0].Must("start", "-n", "web", "-i", "2", lab.App(t, "counter.js"))
	suite.Ready(t, nodes[1], 4, 20*time.Second)
	return l, nodes
}

// An upgrade of either node loses no request, no long connection, no line of output, and no worker.
func TestUpgradeLosesNothing(t *testing.T) {
	suite.Covers(t, 11)
	lab.Beside(t)
	l, nodes := startTwoNodes(t)
	ws, err := nodes[0].Workers()
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(suite.FindWorker(t, ws, "h1", "1").PID, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	lab.Eventually(t, 20*time.Second, func() error { return suite.AtLeast(restartCounts(t, nodes[0])["h1/1"], 1) })
	suite.Ready(t, nodes[0], 4, 20*time.Second)
	before, restartsBefore := suite.Pids(t, nodes[0]), restartCounts(t, nodes[0])
	var conns []*echoConn
	for i := range 24 { // all to one node, which forwards some to its peer
		conns = append(conns, dialEcho(t, l, nodes[0]))
		conns[i].ping(t, "at the begin")
	}
	load := suite.LoadOn(t, 300, l, nodes)
	for i, n := range nodes {
		nodePID := n.Inner()
		r := n.Must("upgrade", fixture.Another(t, "meshnode-next"))
		t.Log(strings.TrimSpace(r.Out))
		if !strings.Contains(r.Out, "meshnode-next") || (n.Inner() == nodePID && len(nodePIDs(n)) < 2) {
			t.Errorf("it is not the new binary: %s", r.Out)
		}
		if k := nodePIDs(n); len(k) != 2 {
			t.Errorf("no former process carries what crosses node %d: %v", i+1, k)
		}
		if after := suite.Pids(t, n); !maps.Equal(before, after) {
			t.Errorf("the workers were %v and are %v", before, after)
		}
		if now := restartCounts(t, n); !maps.Equal(restartsBefore, now) {
			t.Errorf("restarts were %v and are %v", restartsBefore, now)
		}
		for k, e := range conns {
			e.ping(t, fmt.Sprintf("connection %d after the upgrade of node %d", k, i+1))
		}
		sent := load.Sent()
		lab.Eventually(t, 20*time.Second, func() error { return suite.AtLeast(load.Sent(), sent+300) })
		suite.Ready(t, n, 4, 5*time.Second)
	}
	suite.Lost(t, "upgrade of both nodes", load)
	suite.Measured(t, 11, "two upgrades: no request lost, %d long connections stayed open", len(conns))
	checkLogSequence(t, nodes[0], 500)
	for _, e := range conns {
		e.ping(t, "at the end")
		e.conn.Close()
	}
	for _, n := range nodes { // the previous process exits with its last connection
		lab.Eventually(t, 10*time.Second, func() error {
			if k := nodePIDs(n); len(k) != 1 {
				return fmt.Errorf("%s has the processes %v", n.Name, k)
			}
			return nil
		})
	}
}

// nodePIDs returns the node processes under n's keeper: the current one, and previous ones that still relay connections.
func nodePIDs(n *lab.Node) (out []int) {
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/[0-9]*/children", n.PID()))
	for _, list := range lists {
		raw, _ := os.ReadFile(list) // the thread may have exited
		for _, f := range strings.Fields(string(raw)) {
			if name, _ := os.ReadFile("/proc/" + f + "/comm"); strings.TrimSpace(string(name)) == "meshnode" {
				pid, _ := strconv.Atoi(f)
				out = append(out, pid)
			}
		}
	}
	return out
}

// An upgrade to an unusable binary leaves the node unchanged, and exits with 2 and a one-line reason.
func TestBrokenBinariesAreRefused(t *testing.T) {
	suite.Covers(t, 13)
	lab.Beside(t)
	l, nodes := startTwoNodes(t)
	n := nodes[0]
	before, nodePID := suite.Pids(t, n), n.Inner()
	dir := t.TempDir()
	write := func(name, text string, mode os.FileMode) string {
		path := filepath.Join(dir, name)
		fixture.WriteExecutable(t, path, []byte(text), mode)
		return path
	}
	elf, err := os.ReadFile(lab.Binary(t))
	if err != nil {
		t.Fatal(err)
	}
	other := append([]byte(nil), elf[:64<<10]...)
	other[18], other[19] = 0xf3, 0 // ELF machine type: RISC-V
	load := suite.LoadOn(t, 200, l, nodes)
	for name, path := range map[string]string{
		"exits at start":          write("exits", "#!/bin/sh\nexit 3\n", 0o755),
		"says a version, no more": write("says", "#!/bin/sh\necho '{\"version\":\"v9\"}'\n", 0o755),
		"not executable":          write("plain", string(elf), 0o644),
		"not a meshnode":          "/bin/true",
		"not there":               filepath.Join(dir, "none"),
		"other architecture":      write("other", string(other), 0o755),
		"a folder":                dir,
	} {
		r := n.Run("upgrade", path)
		line := strings.TrimSpace(r.Err)
		if i := strings.LastIndexByte(line, '\n'); i >= 0 {
			line = line[i+1:]
		}
		t.Logf("%s: exit %d: %s", name, r.Code, line)
		if r.Code != 2 || (!strings.Contains(line, path) && !strings.Contains(r.Err, path)) {
			t.Errorf("%s: exit %d: %s", name, r.Code, r.Err)
		}
	}
	suite.Lost(t, "broken binaries", load)
	suite.Measured(t, 13, "each broken binary refused, no request lost")
	if after := suite.Pids(t, n); !maps.Equal(before, after) || n.Inner() != nodePID {
		t.Errorf("the workers were %v and are %v, node %d and %d", before, after, nodePID, n.Inner())
	}
	n.Must("upgrade", fixture.Another(t, "meshnode-next")) // a good binary is still accepted
}

// kill -9 of the node process loses only requests that are being forwarded between servers. The workers keep serving, and the next node
// process adopts them.
func TestKilledNodeProcessCostsNothing(t *testing.T) {
	suite.Covers(t, 12)
	lab.Alone(t)
	l, nodes := startTwoNodes(t)
	before := suite.Pids(t, nodes[0])
	load := suite.LoadOn(t, 300, l, nodes)
	for range 2 {
		nodePID := nodes[0].Inner()
		if err := syscall.Kill(nodePID, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		took := lab.Eventually(t, 10*time.Second, func() error {
			ws, err := nodes[0].Workers()
			if err == nil && (len(ws) != 4 || nodes[0].Inner() == nodePID) {
				err = fmt.Errorf("%d workers", len(ws))
			}
			return err
		})
		t.Logf("the node answers again after %.1f s", took.Seconds())
		suite.CheckTime(t, "the node answers", took, 2*time.Second)
		suite.Ready(t, nodes[0], 4, 10*time.Second)
		if after := suite.Pids(t, nodes[0]); !maps.Equal(before, after) {
			t.Errorf("the workers were %v and are %v", before, after)
		}
	}
	sent := load.Sent()
	lab.Eventually(t, 20*time.Second, func() error { return suite.AtLeast(load.Sent(), sent+300) })
	lost := suite.LostAtMost(t, 2*suite.InFlight, "kill -9 of the node process, twice", load)
	suite.Measured(t, 12, "twice: %s", lost)
	if k := nodePIDs(nodes[0]); len(k) != 1 {
		t.Errorf("node processes %v", k)
	}
}
