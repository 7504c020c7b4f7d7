package faults

import (
	"bufio"
	"fmt"
	"net/http"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

// settle is how long servers are left alone before they are looked at.
const settle = 5 * time.Second

// serverCost is what one server used in a span of time.
type serverCost struct {
	kilobitsIn, kilobitsOut, cpuPercent, residentMB, dividedMB, files, streams float64
}

// measureCost sends its traffic through two servers only: clients at every server would measure this machine's lack of CPU.
func (c *large) measureCost() {
	leader, followers := suite.LeaderOf(c.t, c.nodes)
	entry, others := followers[len(followers)-1], followers[:len(followers)-1]
	time.Sleep(settle + 30*time.Second) // servers stay alert for that long after the last change
	costs := c.sampleCosts(time.Minute) // they exchange their state once in that time
	c.row("idle: a follower", "%s", describeCost(costs, followers...))
	c.row("idle: the leader", "%s", describeCost(costs, leader))
	c.row("idle: all nodes", "%.0f %% of a core", sumCPU(costs))
	load := lab.StartLoad(20, []*http.Client{c.l.Client(false)}, []string{leader.URL(80, "/orders"), entry.URL(80, "/orders")})
	lab.Eventually(c.t, time.Minute, func() error { return suite.AtLeast(load.Sent(), 100) })
	costs = c.sampleCosts(30 * time.Second)
	suite.Lost(c.t, "with a little traffic", load)
	c.row("traffic: the follower with clients", "%s", describeCost(costs, entry))
	c.row("traffic: another follower", "%s", describeCost(costs, others...))
	c.row("traffic: the leader, with clients", "%s", describeCost(costs, leader))
	c.row("traffic: all nodes", "%.0f %% of a core", sumCPU(costs))
}

// measureCanaryCost shows what it costs that the leader watches a canary on all servers.
func (c *large) measureCanaryCost() {
	leader, followers := suite.LeaderOf(c.t, c.nodes)
	time.Sleep(settle)
	costs := c.sampleCosts(10 * time.Second)
	c.row("a canary, no clients: a follower", "%s", describeCost(costs, followers...))
	c.row("a canary, no clients: the leader", "%s", describeCost(costs, leader))
}

func (c *large) sampleCosts(span time.Duration) map[*lab.Node]serverCost {
	begun := time.Now()
	before, _ := c.l.Traffic()
	used := make([]time.Duration, len(c.nodes))
	for i, n := range c.nodes {
		used[i] = n.CPU()
	}
	time.Sleep(span)
	after, _ := c.l.Traffic()
	took := time.Since(begun).Seconds()
	for i, n := range c.nodes {
		used[i] = n.CPU() - used[i]
	}
	costs := make(map[*lab.Node]serverCost)
	for i, n := range c.nodes {
		carried, usage := after[i].Sub(before[i]), n.Usage()
		costs[n] = serverCost{
			kilobitsIn: float64(carried.InBytes) * 8 / 1000 / took, kilobitsOut: float64(carried.OutBytes) * 8 / 1000 / took,
			cpuPercent: 100 * used[i].Seconds() / took,
			residentMB: float64(usage.RSS) / (1 << 20), dividedMB: float64(usage.PSS) / (1 << 20),
			files: float64(usage.Files), streams: gauge(c.t, c.l, n, "meshnode_mesh_links_up"),
		}
	}
	return costs
}

// describeCost gives the mean of the servers, and for several of them the highest bandwidth and CPU time too.
func describeCost(costs map[*lab.Node]serverCost, nodes ...*lab.Node) string {
	describe := func(format string, showsMost bool, pick func(serverCost) float64) string {
		var values []float64
		sum := 0.0
		for _, n := range nodes {
			values = append(values, pick(costs[n]))
			sum += pick(costs[n])
		}
		text := fmt.Sprintf(format, sum/float64(len(nodes)))
		if showsMost && len(nodes) > 1 {
			text += fmt.Sprintf(" ("+format+")", slices.Max(values))
		}
		return text
	}
	return fmt.Sprintf("%s kbit/s in, %s out; %s %% of a core; %s MB resident, %s divided; %s files; %s streams",
		describe("%.0f", true, func(s serverCost) float64 { return s.kilobitsIn }),
		describe("%.0f", true, func(s serverCost) float64 { return s.kilobitsOut }),
		describe("%.1f", true, func(s serverCost) float64 { return s.cpuPercent }),
		describe("%.0f", false, func(s serverCost) float64 { return s.residentMB }),
		describe("%.0f", false, func(s serverCost) float64 { return s.dividedMB }),
		describe("%.0f", true, func(s serverCost) float64 { return s.files }),
		describe("%.0f", false, func(s serverCost) float64 { return s.streams }))
}

func sumCPU(costs map[*lab.Node]serverCost) (percent float64) {
	for _, cost := range costs {
		percent += cost.cpuPercent
	}
	return percent
}

func gauge(t *testing.T, l *lab.Lab, n *lab.Node, name string) float64 {
	t.Helper()
	res, err := l.Client(true).Get(fmt.Sprintf("http://%s:7947/metrics", n.IP))
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	for lines := bufio.NewScanner(res.Body); lines.Scan(); {
		var v float64
		_, err := fmt.Sscanf(lines.Text(), name+" %g", &v)
		if err == nil {
			return v
		}
	}
	t.Fatalf("%s has no metric %s", n.Name, name)
	return 0
}

// writeFigures puts the table into the results page.
func writeFigures(t *testing.T, rows []string) {
	t.Helper()
	path := lab.Path(t, "e2e/CLUSTER50.md")
	if !suite.Updating() {
		return
	}
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	const from, to = "<!-- figures -->\n", "<!-- end -->\n"
	head, rest, _ := strings.Cut(string(raw), from)
	_, tail, ok := strings.Cut(rest, to)
	if !ok {
		t.Fatalf("%s has no place for the figures", path)
	}
	table := fmt.Sprintf("%d processors, %s/%s.\n\n| servers | what | figure |\n| --- | --- | --- |\n%s\n",
		runtime.NumCPU(), runtime.GOOS, runtime.GOARCH, strings.Join(rows, "\n"))
	err = os.WriteFile(path, []byte(head+from+table+to+tail), 0o644)
	if err != nil {
		t.Fatal(err)
	}
}
