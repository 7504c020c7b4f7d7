package faults

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

var largestSize = flag.Int("servers", 50, "to how many servers TestLargeClusters grows, from 20 to 250")

const (
	firstSize = 20
	bootStep  = 10
	restarts  = 10
)

// large is a cluster that is measured.
type large struct {
	t     *testing.T
	l     *lab.Lab
	nodes []*lab.Node
	rows  []string // of the table
}

func TestFiftyServersStartAtOnce(t *testing.T) {
	suite.Covers(t, 58)
	c := &large{t: t, l: lab.NewRouted(t, 50)}
	begun := time.Now()
	c.boot(50)
	voters := time.Since(begun)
	var seen time.Duration
	for _, n := range c.nodes {
		seen = max(seen, c.seen("member joined", n, begun, time.Minute).Sub(begun))
	}
	suite.CheckTime(t, "five voters", voters, 30*time.Second)
	suite.CheckTime(t, "all servers see each other", seen, 30*time.Second)
	suite.Measured(t, 58, "all see all after %.1f s, five voters after %.1f s", seen.Seconds(), voters.Seconds())
}

// A cluster grows far beyond the sample of servers whose load a node follows, and every request works through every server.
func TestLargeClusters(t *testing.T) {
	lab.NeedNode(t)
	c := &large{t: t, l: lab.NewRouted(t, *largestSize)}
	c.boot(firstSize)
	apps := startLargeApps(c)
	c.measureCost()
	apps.startCanary()
	c.measureCanaryCost()
	apps.visitAll("at first")
	if *largestSize > firstSize {
		apps.promoteCanary()
		begun := time.Now()
		for len(c.nodes) < *largestSize {
			c.boot(min(bootStep, *largestSize-len(c.nodes)))
			apps.awaitWorkers()
		}
		c.row(fmt.Sprintf("booted in steps of %d", bootStep), "all workers are ready after %.0f s", time.Since(begun).Seconds())
		c.measureCost()
		apps.startCanary()
		c.measureCanaryCost()
		apps.visitAll("after the growth")
	}
	c.row("live servers that were declared failed so far", "%d", c.countDeclaredFailed())
	apps.moveDatabase()
	apps.visitAll("after the database has moved")
	c.restartNodes(apps.listStatefulServers())
	apps.awaitWorkers()
	apps.visitAll(fmt.Sprintf("after %d nodes have restarted", restarts))
	apps.promoteCanary()
	if !t.Failed() {
		writeFigures(t, c.rows)
	}
}

// row notes a figure.
func (c *large) row(what, format string, args ...any) {
	figure := fmt.Sprintf(format, args...)
	c.t.Logf("%s, %d servers, %s: %s", time.Now().Format(time.TimeOnly), len(c.nodes), what, figure)
	c.rows = append(c.rows, fmt.Sprintf("| %d | %s | %s |", len(c.nodes), what, figure))
}

// boot starts further servers at once with the same line, and waits until they belong to the cluster.
func (c *large) boot(count int) {
	var all sync.WaitGroup
	for range count {
		h := c.l.Host(len(c.nodes) + 1)
		n := h.Prepare("-join", c.l.Host(1).IP+":7946", "-http", h.IP+":7947")
		c.nodes = append(c.nodes, n)
		all.Go(n.Restart)
	}
	all.Wait()
	c.nodes[0].Voters(3*time.Minute, len(c.nodes), 5)
}

// seen waits until all others have logged what became of a node, and returns when the last one did.
func (c *large) seen(what string, about *lab.Node, since time.Time, limit time.Duration) time.Time {
	c.t.Helper()
	var last time.Time
	lab.Eventually(c.t, limit, func() error {
		for _, n := range c.nodes {
			if n == about {
				continue
			}
			at := n.Logged(fmt.Sprintf("%s: peer=%s ", what, about.Name), since)
			if at.IsZero() {
				return fmt.Errorf("%s has not logged %q of %s", n.Name, what, about.Name)
			}
			if at.After(last) {
				last = at
			}
		}
		return nil
	})
	return last
}

func (c *large) countDeclaredFailed() int {
	names := make(map[string]bool)
	for _, n := range c.nodes {
		for _, rest := range strings.Split(n.Output(), "member failed: peer=")[1:] {
			name, _, _ := strings.Cut(rest, " ")
			names[name] = true
		}
	}
	return len(names)
}

// restartNodes kills the leader and a follower with all their processes, and restarts the others in order.
func (c *large) restartNodes(spared []string) {
	leader, followers := suite.LeaderOf(c.t, c.nodes)
	followers = slices.DeleteFunc(followers, func(n *lab.Node) bool { return slices.Contains(spared, n.Name) })
	c.killAndRestart("the leader", leader)
	c.killAndRestart("a follower", followers[len(followers)-1])
	for i := range restarts - 2 {
		n := followers[i*(len(followers)-1)/(restarts-2)]
		err := n.Stop(time.Minute)
		if err != nil {
			c.t.Fatalf("%s: %v", n.Name, err)
		}
		n.Restart()
		n.Voters(time.Minute, len(c.nodes), 5)
	}
}

func (c *large) killAndRestart(who string, n *lab.Node) {
	begun := time.Now()
	n.SignalAll(syscall.SIGKILL)
	n.Kill()
	failed := c.seen("member failed", n, begun, time.Minute).Sub(begun)
	begun = time.Now()
	n.Restart()
	joined := c.seen("member joined", n, begun, time.Minute).Sub(begun)
	c.row(who+" is killed, and started again", "all others say so after %.1f s, and %.1f s", failed.Seconds(), joined.Seconds())
	n.Voters(time.Minute, len(c.nodes), 5)
}
