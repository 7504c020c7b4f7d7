package cloud

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/node/portable/api"
)

// hetznerOnly is the provider list for tests of coordination between jobs, which does not depend on the provider.
func hetznerOnly() []cloudAPI {
	provider := cloudAPIs()[0]
	provider.transient = nil
	return []cloudAPI{provider}
}

// cutUplink drops a server's traffic to the provider, but not to its peers.
func (c *cloud) cutUplink(id int) {
	c.Host(id).Shell("ip neigh replace %s lladdr 02:00:00:00:00:99 dev eth0 nud permanent", c.ClientIP())
}

func (c *cloud) mendUplink(id int) { c.Host(id).Shell("ip neigh del %s dev eth0", c.ClientIP()) }

func (c *cloud) awaitWarning(n *lab.Node, text string) {
	c.T.Helper()
	lab.Eventually(c.T, time.Minute, func() error {
		status, err := n.Status()
		if err == nil && !strings.Contains(fmt.Sprint(status.Warnings), text) {
			return fmt.Errorf("the warnings lack %q: %v", text, status.Warnings)
		}
		return err
	})
}

// awaitJobs waits until the jobs of all three servers meet a condition.
func (c *cloud) awaitJobs(condition func(api.WorkerStatus) bool) {
	c.T.Helper()
	lab.Eventually(c.T, 2*time.Minute, func() error {
		workers, err := c.Nodes[0].Workers()
		if len(workers) != 3 || slices.ContainsFunc(workers, func(w api.WorkerStatus) bool { return !condition(w) }) {
			return fmt.Errorf("workers: %+v, %w", workers, err)
		}
		return nil
	})
}

// loseProvider cuts all servers off from the provider and reconnects them, server last at the end. It then waits long enough for the jobs
// to have declared a server dead.
func (c *cloud) loseProvider(last int) {
	c.T.Helper()
	for id := 1; id <= 3; id++ {
		c.cutUplink(id)
	}
	c.awaitJobs(func(w api.WorkerStatus) bool { return w.Uptime < 10 })
	workers, err := c.Nodes[0].Workers()
	if err != nil {
		c.T.Fatal(err)
	}
	before := map[string]uint64{}
	for _, w := range workers {
		before[w.Node] = w.Restarts
	}
	c.awaitJobs(func(w api.WorkerStatus) bool { return w.Restarts >= before[w.Node]+2 })
	for i := 1; i <= 3; i++ {
		c.mendUplink((last+i-1)%3 + 1)
	}
	c.awaitJobs(func(w api.WorkerStatus) bool { return w.Uptime > 36 })
}

func TestCloudAddressLeavesADeadUplink(t *testing.T) {
	eachCloud(t, hetznerOnly(), func(c *cloud) {
		c.deploy("address")
		cut, previous := c.awaitNewOwner(0)
		begun := time.Now()
		c.cutUplink(previous)
		_, id := c.awaitNewOwner(previous)
		c.T.Logf("moved %.1f s after the link was cut", time.Since(begun).Seconds())
		c.awaitWarning(cut, "meshnode logs address")
		if out := cut.Must("logs", "address").Out; !strings.Contains(out, "public link") {
			c.T.Errorf("the log does not name the cause:\n%s", out)
		}

		// The first server's job becomes active again and must leave the address where it is.
		c.loseProvider(id)
		c.mock.withLock(func() {
			if c.mock.owner != id || c.mock.moves != 3 {
				c.T.Errorf("server %d has the address after %d assignments, want %d after 3", c.mock.owner, c.mock.moves, id)
			}
		})
		c.cutUplink(id) // this owner does not run the active job
		c.awaitNewOwner(id)
	})
}

func TestCloudDNSLeavesADeadUplink(t *testing.T) {
	eachCloud(t, hetznerOnly(), func(c *cloud) {
		c.mock.withLock(func() { c.mock.add(www, "A", foreignIP) })
		c.deploy("dns")
		c.awaitRecords(1, 2, 3)
		var changes int
		c.mock.withLock(func() { changes = len(c.mock.actions) })
		c.loseProvider(3)
		c.mock.withLock(func() {
			if len(c.mock.actions) != changes {
				c.T.Errorf("%d changes after an outage of the provider", len(c.mock.actions)-changes)
			}
		})
		c.cutUplink(1)
		c.cutUplink(2)
		c.awaitRecords(3) // no AAAA record is left
		c.awaitWarning(c.Nodes[2], "meshnode logs dns")
		c.mendUplink(2)
		c.awaitRecords(2, 3)
	})
}

// awaitJobWarnings waits until the job has exited three times, after which status must warn continuously.
func (c *cloud) awaitJobWarnings(n *lab.Node) {
	c.T.Helper()
	lab.Eventually(c.T, time.Minute, func() error {
		if workers, err := n.Workers(); len(workers) != 1 || workers[0].Restarts < 3 || workers[0].Uptime < 5 {
			return fmt.Errorf("workers: %+v, %w", workers, err)
		}
		return nil
	})
	if out := n.Run("status").Out; !strings.Contains(out, "meshnode logs address") {
		c.T.Errorf("status does not warn:\n%s", out)
	}
}

// A single job cannot fail over when its uplink dies. It warns, still moves when its server dies, and can be replaced with the README's
// command.
func TestCloudSingleJobWarnsOfADeadUplink(t *testing.T) {
	eachCloud(t, hetznerOnly(), func(c *cloud) {
		c.deploy("address", "-i 1 -restart-delay 1s", "-total 1")
		cut, id := c.awaitNewOwner(0)
		c.cutUplink(id)
		c.awaitJobWarnings(cut)
		cut.Kill()
		next, _ := c.awaitNewOwner(id)

		c.mendUplink(id)
		cut.Restart()
		cut.Voters(time.Minute, 3, 3)
		next.Must("delete", "address")
		c.runCommand(next, "address")
		c.awaitJobs(api.WorkerStatus.Runs)
	})
}
