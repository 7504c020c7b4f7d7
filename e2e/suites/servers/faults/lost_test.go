package faults

import (
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/bench/load"
	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
)

// Two of three servers are restarted in turn, in an orderly way, at 80 requests/s through each: nothing that comes through the first fails,
// and at their own doors nothing but new connections while they are down: clients of kept ones are asked to leave before, also by the workers of other servers.
func TestServersRestartedInTurn(t *testing.T) {
	lab.Alone(t)
	l, nodes := suite.StartThree(t)
	var streams []*traffic.Stream
	for _, n := range nodes {
		streams = append(streams, &traffic.Stream{Door: n, Rate: 80, Warm: time.Second, Work: load.Work{Mean: 15 * time.Millisecond},
			Patience: 5 * time.Second, Clients: 16})
	}
	where := traffic.Owners(t, nodes[0])
	traffic.Under(t, l, streams, func() {
		for _, n := range nodes[1:] {
			if err := n.Stop(40 * time.Second); err != nil {
				t.Errorf("%s: %v", n.Name, err)
			}
			n.Restart()
			suite.Ready(t, nodes[0], 6, 20*time.Second)
			for pid, node := range traffic.Owners(t, nodes[0]) {
				where[pid] = node
			}
			time.Sleep(suite.Span(0, 5*time.Second))
		}
	})
	traffic.Tell(t, streams, where)
	for i, s := range streams {
		for _, rep := range []load.Report{s.Kept, s.Fresh} {
			excused := rep.Classes[load.ConnectRefused]
			if i == 0 {
				excused = 0 // its door was open all the time
			}
			if rep.Failed > excused {
				t.Errorf("through %s: %d failed %v, of which %d found the door closed", s.Door.Name, rep.Failed, rep.Classes, excused)
			}
		}
	}
}

// A server with two workers, and all its processes, is stopped, and later killed, at 200 requests/s (1,000 where the test may take its time)
// through the door of one that has no workers; another has two more. What was on it is lost, and what was sent to it before its silence was noticed.
func TestStoppedAndKilledServer(t *testing.T) {
	suite.Covers(t, 8, 9)
	lab.Alone(t)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	join := l.Host(1).IP + ":7946"
	nodes := []*lab.Node{l.Host(1).Start("-join", join, "-no-workers"), l.Host(2).Start("-join", join), l.Host(3).Start("-join", join)}
	nodes[0].Voters(30*time.Second, 3, 3)
	nodes[0].Must("start", "-n", "web", "-i", "2", lab.App(t, "plain.js"))
	suite.Ready(t, nodes[0], 4, 20*time.Second)
	if suite.Full() {
		warmUp(t, l, nodes[0])
	}
	for _, c := range []struct {
		name string
		sig  syscall.Signal
	}{{"stopped", syscall.SIGSTOP}, {"killed", syscall.SIGKILL}} {
		t.Run(c.name, func(t *testing.T) {
			where := traffic.Owners(t, nodes[0])
			s := &traffic.Stream{Door: nodes[0], Rate: 200, Warm: suite.Span(time.Second, 5*time.Second),
				Work: load.Work{Mean: 5 * time.Millisecond}, Patience: 2 * time.Second}
			if suite.Full() {
				s.Rate = 1000
			}
			s.Clients = s.Rate / 8 // each of them sends four a second
			defer nodes[2].SignalAll(syscall.SIGCONT)
			held := traffic.Under(t, l, []*traffic.Stream{s}, func() {
				nodes[2].SignalAll(c.sig)
				time.Sleep(suite.Span(2500*time.Millisecond, 9*time.Second))
			})
			traffic.Tell(t, []*traffic.Stream{s}, where)
			lostWith(t, s, held)
			f, n, last := traffic.LostOf([]*traffic.Stream{s})
			suite.Measured(t, map[syscall.Signal]int{syscall.SIGSTOP: 9, syscall.SIGKILL: 8}[c.sig],
				"%d of %d requests lost, the last due %.2f s after the fault", f, n, last)
			for _, f := range traffic.Unserved([]*traffic.Stream{s}, where, "h3") {
				t.Log("lost, and nothing of it had been on that server before:", f)
			}
			nodes[2].SignalAll(syscall.SIGCONT)
			nodes[0].Voters(20*time.Second, map[syscall.Signal]int{syscall.SIGSTOP: 3, syscall.SIGKILL: 2}[c.sig], 3)
		})
	}
}

// warmUp raises the load in steps. New workers compile their code and new streams need handshakes, so that two cores may be overloaded by
// the full rate at once. Those losses would count as the fault's. Its requests are long on purpose, so that they open the streams that
// the measured clients will keep. The run at 200 requests/s has no warm-up.
func warmUp(t *testing.T, l *lab.Lab, door *lab.Node) {
	t.Helper()
	for _, rate := range []int{150, 300, 500} {
		report, err := load.Run(load.Options{Addr: door.IP + ":3000", Dial: l.Dial, Rate: rate, Duration: 5 * time.Second,
			Work: load.Work{Mean: 100 * time.Millisecond}, Timeout: 2 * time.Second})
		if err != nil || report.Failed > 0 {
			t.Fatalf("%d requests failed at %d a second, before any fault: %v", report.Failed, rate, err)
		}
	}
}

// lostWith checks what may be lost with a server that falls silent: of kept connections one request each, if they lead there, of new ones those
// that it had. None that was due more than half a second later is among them, and nothing stalls for longer than a second, beside what the
// machine did.
func lostWith(t *testing.T, s *traffic.Stream, held time.Duration) {
	t.Helper()
	lost, last := s.Kept.Failed+s.Fresh.Failed, max(s.Kept.LastFail, s.Fresh.LastFail)
	stall := max(s.Kept.Stall, s.Fresh.Stall)
	t.Logf("%d of %d lost, the last one due %.2f s after the fault; the longest answer took %.2f s", lost, s.Kept.Sent+s.Fresh.Sent, last,
		stall)
	if lost >= 135 {
		t.Errorf("%d requests were lost, want fewer than 135", lost)
	}
	if last > 0.5+held.Seconds() {
		t.Errorf("a request that was due %.2f s after the fault was lost", last)
	}
	if stall > 1+held.Seconds() {
		t.Errorf("an answer took %.2f s", stall)
	}
}
