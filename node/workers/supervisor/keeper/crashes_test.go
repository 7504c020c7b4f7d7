package keeper

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sys/unix"
)

func idleGuard() *guard {
	return &guard{k: newKeeper(hclog.NewNullLogger()), retry: idleTimer(), limit: idleTimer(), retired: make(map[int]*process)}
}

func TestWhatTheEndOfANodeLeadsTo(t *testing.T) {
	const killed, panicked, failed = unix.WaitStatus(unix.SIGKILL), 2 << 8, 3 << 8
	for _, c := range []struct {
		status                  unix.WaitStatus
		ready, served, stopping bool
		want                    ending
	}{
		{0, true, true, false, ending{over: true}},
		{failed, true, true, false, ending{over: true, code: 3}},
		{failed, false, false, false, ending{over: true, code: 3}},
		{failed, false, true, false, ending{}},
		{panicked, true, true, false, ending{}},
		{panicked, false, false, false, ending{over: true, code: 1}},
		{killed, true, true, false, ending{}},
		{killed, true, true, true, ending{stopping: true, over: true, code: 137}},
	} {
		g := idleGuard()
		g.node, g.served, g.end.stopping = &process{ready: c.ready, link: &link{}}, c.served, c.stopping
		g.k.current, g.asked = g.node.link, true
		if g.nodeEnded(c.status); g.end != c.want || g.k.current != nil || g.asked {
			t.Errorf("%+v: got %+v, current link %v, asked %v", c, g.end, g.k.current, g.asked)
		}
	}
}

func TestCrashesInARowAreRetriedLaterAndLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := idleGuard()
		g.served = true
		crash := func(uptime time.Duration) time.Duration {
			now := time.Now()
			g.node = &process{ready: true, started: now.Add(-uptime)}
			g.nodeEnded(crashCode << 8)
			return (<-g.retry.C).Sub(now)
		}
		got := []time.Duration{crash(0), crash(0), crash(steadyAfter)}
		for range 20 {
			crash(0)
		}
		got = append(got, crash(0), crash(steadyAfter+1))
		if want := []time.Duration{0, 100 * time.Millisecond, 150 * time.Millisecond, 15 * time.Second, 0}; !slices.Equal(got, want) {
			t.Errorf("got waits %v, want %v", got, want)
		}
	})
}

func TestUpgradeIsRefusedAtABadMoment(t *testing.T) {
	for i, change := range []func(*guard){
		func(g *guard) { g.heir = &process{} },
		func(g *guard) { g.node = nil },
		func(g *guard) { g.node.link = &link{} },
		func(g *guard) { g.node.ready = false },
		func(g *guard) { g.asked = true },
		func(g *guard) { g.end.stopping = true },
		func(g *guard) {
			for pid := range maxRetired {
				g.retired[pid] = &process{}
			}
		},
	} {
		g, from := idleGuard(), &link{}
		g.node = &process{ready: true, link: from}
		change(g)
		err := g.upgrade(request{from: from, p: packet{Body: []byte(`""`)}})
		if err == nil || strings.Contains(err.Error(), "no such file") {
			t.Errorf("case %d: got %v, want a refusal before the file is opened", i, err)
		}
	}
}

func TestNodeDoesNotInheritTheKeepersVariables(t *testing.T) {
	own := []string{"A=1", "NOTIFY_SOCKET=s", "WATCHDOG_USEC=1", standbyVariable + "=1", "MESHNODE_B=2"}
	if got, want := nodeEnviron(own, false), []string{"A=1", "MESHNODE_B=2", variable + "=3"}; !slices.Equal(got, want) || !IsNode(got) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestWatchdogIsFedThreeTimesPerPeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for usec, want := range map[string]time.Duration{"30000000": 10 * time.Second, "3": pingLeast} {
			g, now := idleGuard(), time.Now()
			g.o.Env = []string{"WATCHDOG_USEC=" + usec}
			_, _, ping := timersOf(g)
			if got := (<-ping.C).Sub(now); got != want {
				t.Errorf("%s us: got a ping after %v, want %v", usec, got, want)
			}
			ping.Stop()
		}
	})
}
