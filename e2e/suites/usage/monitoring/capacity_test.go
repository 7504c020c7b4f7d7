package monitoring

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
	"meshnode/node/portable/api"
)

func TestCapacityIsInAllViews(t *testing.T) {
	lab.Beside(t)
	c := startCluster(t, 2)
	c.startShop()
	c.startLoad(3000, 20, "/?compute=10")
	n := c.nodes[1]
	lab.Eventually(t, time.Minute, func() error {
		if s, err := n.Status(); err != nil ||
			s.Capacity == nil ||
			s.Capacity.Used < 0.18 ||
			s.Capacity.Servers != 2 {
			return fmt.Errorf("want 0.2 cores in use on two servers: %+v, %w", s.Capacity, err)
		}
		return nil
	})
	page, browser := c.startDashboard(n)
	_, data := get(t.Context(), browser, strings.Replace(page, "/?", "/data?", 1), "localhost")
	for view, text := range map[string]string{"page": data, "status": n.Must("status").Out} {
		if !strings.Contains(text, " cores in use; without h1 that would be ") {
			t.Errorf("%s has no capacity:\n%s", view, text)
		}
	}
	_, text := get(t.Context(), browser, "http://127.0.0.1:7947/metrics", "localhost")
	if !strings.Contains(text, "\nmeshnode_capacity_servers 2\n") {
		t.Errorf("the metrics have no capacity:\n%s", text)
	}
}

// On a server at nearly half load, a slow database must not call for a second server, neither while requests pile up nor while the backlog
// clears.
func TestSlowDatabaseWantsNoServer(t *testing.T) {
	if !suite.Full() {
		t.Skip("needs an idle machine: make test-monitoring")
	}
	const clusters = 2
	for i := range clusters {
		t.Run(fmt.Sprint(i+1), func(t *testing.T) {
			t.Parallel()
			c := &cluster{Lab: lab.New(t, 1), t: t}
			fixture.LimitCPU(t, c.Host(1), 0.4)
			c.nodes = c.Cluster()
			db := c.startPostgres()
			c.startShop("-env", "PGHOST="+db.ip)
			c.awaitSeconds(c.startLoad(3000, 20, "/?compute=5"), 40)
			for run := range (*runs + clusters - 1) / clusters {
				db.run("update speed set seconds = 1")
				slow := c.watchCapacity(api.LimitWaiting)
				db.run("update speed set seconds = 0.01")
				t.Logf("run %d: %s; afterwards: %s", run+1, slow, c.watchCapacity(api.LimitNone))
			}
		})
	}
}

// watchCapacity returns the capacity estimate once it has reported the given limit for ten seconds. It fails the test if the estimate calls
// for another server meanwhile.
func (c *cluster) watchCapacity(limit string) (estimate api.Capacity) {
	c.t.Helper()
	for begun, since := time.Now(), time.Now(); time.Since(since) < 10*time.Second; <-time.After(time.Second) {
		s, err := c.nodes[0].Status()
		if err != nil || s.Capacity.Wanted > s.Capacity.Servers || time.Since(begun) > 2*time.Minute {
			c.t.Fatalf("want the limit %s and no further server: %v, %v", limit, s.Capacity, err)
		}
		if estimate = *s.Capacity; estimate.Limit != limit {
			since = time.Now()
		}
	}
	return estimate
}
