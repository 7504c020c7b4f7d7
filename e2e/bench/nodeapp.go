package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"meshnode/e2e/bench/contender"
	"meshnode/e2e/bench/front"
)

const (
	kindIdleFront = "idle front"
	idleFront     = "three idle servers"
	idleNodes     = 3
	idleSettle    = 25 * time.Second // gossip repeats the last change for 20 s
)

// runIdleFront measures the CPU time and traffic of a front and its nodes, with eight idle Node.js workers on each server.
func runIdleFront(ctx context.Context, j job, f front.Front, r *result) error {
	command, err := j.nodeApp()
	if err != nil {
		return err
	}
	if err := f.Open(ctx, front.Service{Servers: idleNodes * idleCount, Nodes: idleNodes, Node: true, Command: command}); err != nil {
		return err
	}
	time.Sleep(idleSettle)
	p, instances := f.Processes(), 1.0
	if len(p.Back) > 0 {
		instances = idleNodes
	}
	pids := slices.Concat(p.Own, p.Back)
	cpu := contender.CPU(pids)
	before, err := countLoopbackBytes()
	if err != nil {
		return err
	}
	time.Sleep(idleTime)
	after, err := countLoopbackBytes()
	r.Figures["idle_percent"] = 100 * (contender.CPU(pids) - cpu).Seconds() / idleTime.Seconds() / instances
	r.Figures["idle_kbit"] = (after - before) * 8 / 1000 / idleTime.Seconds() / instances
	return err
}

// countLoopbackBytes returns the loopback traffic of the job's network namespace, headers included.
func countLoopbackBytes() (float64, error) {
	raw, err := os.ReadFile("/proc/net/dev")
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(raw)) {
		if rest, ok := strings.CutPrefix(strings.TrimSpace(line), "lo:"); ok {
			return strconv.ParseFloat(strings.Fields(rest)[0], 64)
		}
	}
	return 0, fmt.Errorf("no loopback interface in /proc/net/dev: %q", raw)
}

func idleFrontTable(results []result) string {
	rows := rowsOf(results, kindIdleFront, "", 3, func(_, name string, rs []result) []string {
		return []string{policyOf(name), spread(rs, "idle_percent", "%.2f"), spread(rs, "idle_kbit", "%.1f")}
	})
	return table("Three idle servers with eight Node.js workers each: the proxy, or one node",
		[]string{"front", "% of a core", "kbit/s sent"}, rows)
}

// nodeAppTable shows the CPU time per new connection of each front (summed over both servers if forwarded) and of its workers.
func nodeAppTable(results []result) string {
	bothServers := func(rs []result) float64 {
		near, _ := value(rs, "new_front_us")
		far, _ := value(rs, "new_back_us")
		return near + far
	}
	baseFront := bothServers(of(results, toNode, "", haproxy))
	var rows [][]string
	for _, name := range contenders(results, toNode, "") {
		rs := of(results, toNode, "", name)
		if _, ok := value(rs, "new_servers_us"); ok {
			rows = append(rows, []string{policyOf(name),
				fmt.Sprintf("%.0f", bothServers(rs)), formatRatio(bothServers(rs), baseFront), figure(rs, "new_servers_us", "%.0f")})
		}
	}
	return table("A new connection to a Node.js app: CPU time, us", []string{"front", "front, both servers", "to haproxy", "worker"}, rows)
}

func formatRatio(value, base float64) string {
	if base == 0 {
		return ""
	}
	return fmt.Sprintf("%.2f", value/base)
}
