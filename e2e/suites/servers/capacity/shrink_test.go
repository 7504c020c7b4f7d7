package capacity

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/project"
	"meshnode/e2e/support/suite"
	"meshnode/node/portable/api"
)

func readMetrics(t *testing.T, n *lab.Node) map[string]float64 {
	t.Helper()
	client := http.Client{Transport: &http.Transport{DialContext: n.DialContext, DisableKeepAlives: true}}
	response, err := client.Get("http://127.0.0.1:7947/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	all := make(map[string]float64)
	for line := range strings.Lines(string(text)) {
		if i := strings.LastIndexByte(line, ' '); i > 0 && line[0] != '#' {
			all[line[:i]], _ = strconv.ParseFloat(strings.TrimSpace(line[i:]), 64)
		}
	}
	return all
}

// footprint is the resource usage of a node.
type footprint struct{ heapKiB, goroutines, descriptors, series, raftPeers int }

// measureFootprint scrapes the metrics often enough to trigger garbage collections, and reports the smallest heap seen.
func measureFootprint(t *testing.T, n *lab.Node) footprint {
	t.Helper()
	f := footprint{heapKiB: 1 << 30}
	for range 50 {
		m := readMetrics(t, n)
		f = footprint{min(f.heapKiB, int(m["meshnode_runtime_alloc_bytes"])>>10), int(m["meshnode_runtime_num_goroutines"]),
			n.Usage().Files, len(m), int(m["meshnode_raft_peers"])}
	}
	return f
}

func awaitStatus(t *testing.T, n *lab.Node, timeout time.Duration, cond func(api.Status) bool) api.Status {
	t.Helper()
	var s api.Status
	var err error
	for end := time.Now().Add(timeout); time.Now().Before(end); <-time.After(500 * time.Millisecond) { // poll slowly to save CPU
		if s, err = n.Status(); err == nil && cond(s) {
			return s
		}
	}
	t.Fatalf("not within %s: %v; capacity %v, members %+v, warnings %+v", timeout, err, s.Capacity, s.Members, s.Warnings)
	return s
}

// The permanent nodes leak nothing when 200 servers with distinct names and addresses join, serve requests and exit. Half of them are
// killed.
func TestTwoHundredServersLeaveNoTrace(t *testing.T) {
	needFullSize(t)
	lab.NeedNode(t)
	const batch, servers = 10, 200
	l := lab.NewRouted(t, 3)
	var nodes []*lab.Node
	for i := range 3 {
		n := l.Host(i+1).Prepare("-join", l.Host(1).IP)
		n.Env = []string{"GOGC=10"} // so that the heap has little garbage
		n.Restart()
		nodes = append(nodes, n)
	}
	nodes[0].Voters(time.Minute, 3, 3)
	nodes[0].Must("start", "-n", "web", "-i", "1", "-host", nodes[0].IP, "-tls", "off", "-policy", "round_robin", lab.App(t, "plain.js"))
	churn := func(count int) {
		for range count / batch {
			var group []*lab.Node
			for range batch {
				group = append(group, l.AddHost().Start("-join", nodes[0].IP, "-temporary"))
			}
			suite.Ready(t, nodes[0], 3+batch, time.Minute)
			client := l.Client(false)
			_, _ = lab.Many(client, nodes[0].URL(80, "/"), 100, 4) // some may be routed to the previous group
			client.CloseIdleConnections()
			for i, n := range group {
				n.Signal([]syscall.Signal{syscall.SIGTERM, syscall.SIGKILL}[i%2])
			}
			for _, n := range group {
				if _, _, err := n.Exited(time.Minute); err != nil {
					t.Fatal(err)
				}
			}
		}
		for _, n := range nodes {
			awaitStatus(t, n, 80*time.Second, func(s api.Status) bool { return len(s.Members) == 3 && len(s.Warnings) == 0 })
		}
		nodes[0].Voters(0, 3, 3)
	}
	churn(batch) // warm up lazy allocations
	leader, _ := suite.LeaderOf(t, nodes)
	var before []footprint
	for _, n := range nodes {
		before = append(before, measureFootprint(t, n))
	}
	churn(servers)
	for i, n := range nodes {
		old, cur := before[i], measureFootprint(t, n)
		t.Logf("%s\nbefore %+v\nafter  %+v", n.Name, old, cur)
		// The event and Raft logs are bounded separately, and grow by a few hundred bytes per server.
		if cur.heapKiB > old.heapKiB+1024 || cur.goroutines > old.goroutines+10 || cur.descriptors > old.descriptors+10 ||
			cur.series > old.series+50 {
			t.Errorf("%s has grown", n.Name)
		}
	}
	if now, _ := suite.LeaderOf(t, nodes); readMetrics(t, now)["meshnode_raft_peers"] != 3 {
		t.Errorf("the Raft configuration of %s has not three servers; before, %s led", now.Name, leader.Name)
	}
}

// The permanent server must find the one temporary server that has the files.
func TestSingleWorkerIsDeployedAmongManyTemporaryServers(t *testing.T) {
	needFullSize(t)
	lab.NeedNode(t)
	l := lab.New(t, 20)
	first := l.Host(1).Start()
	var last *lab.Node
	for i := 2; i <= 20; i++ {
		last = l.Host(i).Start("-join", first.IP, "-temporary")
	}
	last.Voters(time.Minute, 20, 1)
	p := project.New(t, l, last, "name: bot, total: 1, script: release.js, args: '3000'")
	for i := range 3 {
		p.Write("release.js", fmt.Sprintf("require(%q) // %d", lab.App(t, "release.js"), i))
		p.Deploy(0, "-settle", "0")
	}
}

// The cluster keeps its quorum while voters are shut down one by one, each as soon as status stops warning about the majority.
func TestElevenServersShrinkToThree(t *testing.T) {
	needFullSize(t)
	nodes := lab.New(t, 11).Cluster()
	for len(nodes) > 3 {
		s := awaitStatus(t, nodes[0], 2*time.Minute, func(s api.Status) bool {
			alive := len(slices.DeleteFunc(slices.Clone(s.Members), func(m api.MemberStatus) bool { return m.Status == "failed" }))
			return s.Quorum && alive == len(nodes) &&
				!slices.ContainsFunc(s.Warnings, func(w api.Warning) bool { return w.Code == "majority_at_risk" })
		})
		voter := s.Members[slices.IndexFunc(s.Members, func(m api.MemberStatus) bool { return m.Status == "alive" && m.Role == "voter" })]
		i := slices.IndexFunc(nodes, func(n *lab.Node) bool { return n.Name == voter.Node })
		if err := nodes[i].Stop(time.Minute); err != nil {
			t.Fatal(err)
		}
		nodes = slices.Delete(nodes, i, i+1)
	}
	begun := time.Now()
	awaitStatus(t, nodes[0], 2*time.Minute, func(s api.Status) bool {
		return !slices.ContainsFunc(s.Members, func(m api.MemberStatus) bool {
			return (m.Role == "voter" || m.Role == "leader") !=
				slices.ContainsFunc(nodes, func(n *lab.Node) bool { return n.Name == m.Node })
		})
	})
	t.Logf("the three servers have all votes %s after the last stop", time.Since(begun).Round(time.Second))
	nodes[2].Kill()
	lab.Eventually(t, 20*time.Second, func() error {
		if r := nodes[0].Run("set", "idle_timeout=1h"); r.Code != 0 {
			return fmt.Errorf("no change after a further failure: %s", r.Err)
		}
		return nil
	})
}
