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

	"meshnode/e2e/fixture"
	"meshnode/e2e/lab"
	"meshnode/e2e/suite"
)

// echo is a connection that lasts, and asks again and again whether it still does.
type echo struct {
	c net.Conn
	r *bufio.Reader
	n int
}

// dialEcho opens one to the host's address.
func dialEcho(t *testing.T, l *lab.Lab, n *lab.Node) *echo {
	t.Helper()
	c, err := l.DialContext(t.Context(), "tcp", net.JoinHostPort(n.IP, "3001"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return &echo{c: c, r: bufio.NewReader(c)}
}

func (e *echo) ask(t *testing.T, what string) {
	t.Helper()
	e.n++
	_ = e.c.SetDeadline(time.Now().Add(5 * time.Second))
	if _, err := fmt.Fprintf(e.c, "%d\n", e.n); err != nil {
		t.Fatalf("%s: %v", what, err)
	}
	if line, err := e.r.ReadString('\n'); err != nil || line != fmt.Sprintf("%d\n", e.n) {
		t.Fatalf("%s: %q %v", what, line, err)
	}
}

// counted checks that the lines of each worker that are in the logs are one sequence, without a gap and without one that is there twice.
func counted(t *testing.T, n *lab.Node, least int) {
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
	if sum < least {
		t.Errorf("%d lines, want %d at least", sum, least)
	}
}

// restarts are the workers' restarts, by node and worker.
func restarts(t *testing.T, n *lab.Node) map[string]int {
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

// two is a cluster of two nodes with two workers each.
func two(t *testing.T) (*lab.Lab, []*lab.Node) {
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
	l, nodes := two(t)
	ws, err := nodes[0].Workers()
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(suite.Pick(t, ws, "h1", "1").PID, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	lab.Eventually(t, 20*time.Second, func() error { return suite.AtLeast(restarts(t, nodes[0])["h1/1"], 1) })
	suite.Ready(t, nodes[0], 4, 20*time.Second)
	before, worn := suite.Pids(t, nodes[0]), restarts(t, nodes[0])
	var long []*echo
	for i := range 24 { // all to one node: some of them cross to the other
		long = append(long, dialEcho(t, l, nodes[0]))
		long[i].ask(t, "at the begin")
	}
	load := suite.LoadOn(t, 300, l, nodes)
	for i, n := range nodes {
		inner := n.Inner()
		r := n.Must("upgrade", fixture.Another(t, "meshnode-next"))
		t.Log(strings.TrimSpace(r.Out))
		if !strings.Contains(r.Out, "meshnode-next") || n.Inner() == inner && len(kin(n)) < 2 {
			t.Errorf("it is not the new binary: %s", r.Out)
		}
		if k := kin(n); len(k) != 2 {
			t.Errorf("no former process carries what crosses node %d: %v", i+1, k)
		}
		if after := suite.Pids(t, n); !maps.Equal(before, after) {
			t.Errorf("the workers were %v and are %v", before, after)
		}
		if now := restarts(t, n); !maps.Equal(worn, now) {
			t.Errorf("restarts were %v and are %v", worn, now)
		}
		for k, e := range long {
			e.ask(t, fmt.Sprintf("connection %d after the upgrade of node %d", k, i+1))
		}
		sent := load.Sent()
		lab.Eventually(t, 20*time.Second, func() error { return suite.AtLeast(load.Sent(), sent+300) })
		suite.Ready(t, n, 4, 5*time.Second)
	}
	suite.Lost(t, "upgrade of both nodes", load)
	suite.Measured(t, 11, "two upgrades: no request lost, %d long connections stayed open", len(long))
	counted(t, nodes[0], 500)
	for _, e := range long {
		e.ask(t, "at the end")
		e.c.Close()
	}
	for _, n := range nodes { // with the last connection that crosses it, the former process goes
		lab.Eventually(t, 10*time.Second, func() error {
			if k := kin(n); len(k) != 1 {
				return fmt.Errorf("%s has the processes %v", n.Name, k)
			}
			return nil
		})
	}
}

// kin are the node processes of a keeper: the one that serves, and former ones that carry what crosses them.
func kin(n *lab.Node) (out []int) {
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/[0-9]*/children", n.PID()))
	for _, list := range lists {
		raw, _ := os.ReadFile(list) // a thread that has ended has none
		for _, f := range strings.Fields(string(raw)) {
			if name, _ := os.ReadFile("/proc/" + f + "/comm"); strings.TrimSpace(string(name)) == "meshnode" {
				pid, _ := strconv.Atoi(f)
				out = append(out, pid)
			}
		}
	}
	return out
}

// What is no meshnode for this machine, or does not come up, leaves the node as it is: exit code 2 and one line that says why.
func TestBrokenBinariesAreRefused(t *testing.T) {
	suite.Covers(t, 13)
	lab.Beside(t)
	l, nodes := two(t)
	n := nodes[0]
	before, inner := suite.Pids(t, n), n.Inner()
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
	other[18], other[19] = 0xf3, 0 // its machine is RISC-V now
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
		if r.Code != 2 || !strings.Contains(line, path) && !strings.Contains(r.Err, path) {
			t.Errorf("%s: exit %d: %s", name, r.Code, r.Err)
		}
	}
	suite.Lost(t, "broken binaries", load)
	suite.Measured(t, 13, "each broken binary refused, no request lost")
	if after := suite.Pids(t, n); !maps.Equal(before, after) || n.Inner() != inner {
		t.Errorf("the workers were %v and are %v, node %d and %d", before, after, inner, n.Inner())
	}
	n.Must("upgrade", fixture.Another(t, "meshnode-next")) // and a good one is taken afterwards
}

// kill -9 of the node process: nobody notices but the operator, and who was being passed from one server to the other. Its workers serve on, the
// next node takes them over.
func TestKilledNodeProcessCostsNothing(t *testing.T) {
	suite.Covers(t, 12)
	lab.Alone(t)
	l, nodes := two(t)
	before := suite.Pids(t, nodes[0])
	load := suite.LoadOn(t, 300, l, nodes)
	for range 2 {
		inner := nodes[0].Inner()
		if err := syscall.Kill(inner, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		took := lab.Eventually(t, 10*time.Second, func() error {
			ws, err := nodes[0].Workers()
			if err == nil && (len(ws) != 4 || nodes[0].Inner() == inner) {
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
	if k := kin(nodes[0]); len(k) != 1 {
		t.Errorf("node processes %v", k)
	}
}
