package faults

import (
	"slices"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

// A scheduled job with total: 1 runs a hundred times while its servers are killed, frozen and cut off. Runs on the majority's side never
// overlap, and resume within 15 s of a failure.
func TestHundredTimesOfAJob(t *testing.T) {
	lab.NeedNode(t)
	l := lab.New(t, 5)
	nodes := l.Cluster()
	notes := lab.AppDir(t)
	nodes[0].Must("start", "-n", "nightly", "-total", "1", "-no-autorestart", "-cron", "*/3 * * * * *", "-env", "NOTES="+notes, "-env", "WORK_MS=1000", lab.App(t, "once.js"))
	lab.Eventually(t, time.Minute, func() error { return suite.AtLeast(len(suite.ReadLifetimes(t, notes)), 1) })
	type outage struct {
		node       string
		from, till int64
	}
	var outages []outage
	for i := 0; len(suite.ReadLifetimes(t, notes)) < 100; i++ {
		all := suite.ReadLifetimes(t, notes)
		at := all[len(all)-1].Node
		n := nodes[slices.IndexFunc(nodes, func(n *lab.Node) bool { return n.Name == at })]
		gone := outage{node: at, from: time.Now().UnixMilli()}
		switch i % 3 {
		case 0:
			n.Kill()
		case 1:
			n.SignalAll(syscall.SIGSTOP)
		case 2:
			n.Cut()
		}
		runs := len(all)
		lab.Eventually(t, 60*time.Second, func() error { return suite.AtLeast(len(suite.ReadLifetimes(t, notes)), runs+5) })
		switch i % 3 {
		case 0:
			n.Restart()
		case 1:
			n.SignalAll(syscall.SIGCONT)
		case 2:
			n.Mend()
		}
		n.Voters(60*time.Second, 5, 5)
		gone.till = time.Now().UnixMilli()
		outages = append(outages, gone)
	}
	known := slices.DeleteFunc(suite.ReadLifetimes(t, notes), func(l suite.Lifetime) bool { // ignore runs during their server's outage
		return slices.ContainsFunc(outages, func(a outage) bool { return a.node == l.Node && l.Last >= a.from && l.Began <= a.till })
	})
	longest := int64(0)
	for i, l := range known[1:] {
		if l.Began <= known[i].Last {
			t.Errorf("two at once: %+v, %+v", known[i], l)
		}
		longest = max(longest, l.Began-known[i].Last)
	}
	t.Logf("%d runs, %d faults, %d ms at most without one", len(known), len(outages), longest)
	if longest > 15000+3000 {
		t.Errorf("no run for %d ms, want one within 15 s after a death, and the 3 s between two", longest)
	}
}
