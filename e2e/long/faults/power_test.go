package faults

import (
	"errors"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
)

// powered is a cluster whose servers have disks of their own.
type powered struct {
	*lab.Lab
	disks map[*lab.Node]*lab.Disk
}

// TestPowerCut cuts the power of one server of three, and then of all of them at once, while clients send requests and somebody changes the
// configuration all the time.
func TestPowerCut(t *testing.T) {
	suite.Covers(t, 10)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	var nodes []*lab.Node
	p := &powered{l, make(map[*lab.Node]*lab.Disk)}
	for i := range 3 {
		n := l.Host(i+1).Prepare("-join", l.Host(1).IP+":7946")
		p.disks[n] = l.MountDisk("ext4", n.Dir, 48)
		n.Restart()
		nodes = append(nodes, n)
	}
	nodes[0].Voters(30*time.Second, 3, 3)
	nodes[0].Must("start", "-n", "web", "-i", "1", lab.App(t, "plain.js"))
	suite.Ready(t, nodes[0], 3, 20*time.Second)
	for _, who := range []string{"a follower", "the leader"} {
		t.Run(who, func(t *testing.T) {
			leader, others := leads(t, nodes)
			victim, rest := leader, others
			if who == "a follower" {
				victim, rest = others[0], []*lab.Node{leader, others[1]}
			}
			p.one(t, who, victim, rest)
		})
	}
	t.Run("all", func(t *testing.T) { p.all(t, nodes) })
}

func (p *powered) one(t *testing.T, who string, victim *lab.Node, rest []*lab.Node) {
	before := suite.ReadIdentity(t, victim)
	where := traffic.Owners(t, rest[0])
	streams := doors(rest, 60)
	w := startWriter(rest)
	for _, s := range streams {
		s.Warm = 3 * time.Second
	}
	var gone, back time.Duration
	traffic.Under(t, p.Lab, streams, func() {
		cut := time.Now()
		p.cut(t, victim)
		gone = time.Since(cut)
		time.Sleep(4 * time.Second)
		begun := time.Now()
		victim.Restart()
		rest[0].Voters(20*time.Second, 3, 3)
		suite.Ready(t, rest[0], 3, 20*time.Second)
		back = time.Since(begun)
		time.Sleep(2 * time.Second)
	})
	w.stop(t)
	traffic.Tell(t, streams, where)
	for _, s := range streams {
		for _, f := range slices.Concat(s.Kept.Failures, s.Fresh.Failures) {
			if f.At > gone.Seconds() && where[f.PID] != victim.Name {
				t.Errorf("due %.3f s after the cut, failed %.3f s later: %s, answered before by %q: %s", f.At, f.After, f.Class, where[f.PID], f.Error)
			}
		}
	}
	for _, n := range append(rest, victim) {
		lab.Eventually(t, 10*time.Second, func() error { return w.holds(n) })
	}
	if after := suite.ReadIdentity(t, victim); after != before {
		t.Errorf("it was %s, and is %s", before, after)
	}
	if back > 10*time.Second {
		t.Errorf("it was back after %v", back)
	}
	f, n, _ := traffic.LostOf(streams)
	t.Logf("%d changes were acknowledged; %d of %d requests through the others failed", w.acked, f, n)
	suite.Measured(t, 10, "%s: back after %.1f s", who, back.Seconds())
}

// all cuts the power of all servers at one moment. What was acknowledged is on the disks of most.
func (p *powered) all(t *testing.T, nodes []*lab.Node) {
	const rounds = 5
	acked, open := 0, 0
	var longest time.Duration
	for range rounds {
		w := startWriter(nodes)
		time.Sleep(2 * time.Second)
		p.cut(t, nodes...)
		w.stop(t)
		acked, open = acked+w.acked, open+w.open
		begun := time.Now()
		for _, n := range nodes {
			n.Restart()
		}
		nodes[0].Voters(30*time.Second, 3, 3)
		suite.Ready(t, nodes[0], 3, 20*time.Second)
		longest = max(longest, time.Since(begun))
		for _, n := range nodes {
			lab.Eventually(t, 10*time.Second, func() error { return w.holds(n) })
		}
	}
	if longest > 10*time.Second {
		t.Errorf("it took %v", longest)
	}
	t.Logf("%d changes were acknowledged, %d had no known outcome", acked, open)
	suite.Measured(t, 10, "all three, %d times: at most %.1f s", rounds, longest.Seconds())
}

// cut cuts the power of servers at one moment, and mounts their disks for the next start.
func (p *powered) cut(t *testing.T, nodes ...*lab.Node) {
	t.Helper()
	errs := make([]error, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		wg.Go(func() { errs[i] = p.disks[n].Cut() })
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
	for _, n := range nodes {
		n.SignalAll(syscall.SIGKILL)
		n.Kill()
		p.disks[n].Again()
	}
}
