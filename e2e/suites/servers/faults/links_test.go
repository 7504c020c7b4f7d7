package faults

import (
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/bench/load"
	"meshnode/e2e/lab"
	"meshnode/e2e/lab/wire"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
)

// Four servers with two workers each; the link between two of them has a fault, at 30 requests/s through each of them and through a third. Requests are long,
// so that each server passes some on, and few, so that a busy machine keeps up: what it cannot serve in time is no fault of the link.
func TestBadLinks(t *testing.T) {
	suite.Covers(t, 16)
	lab.Alone(t)
	lab.NeedNode(t)
	l := lab.NewWired(t, 4)
	nodes := l.Cluster()
	nodes[0].Must("start", "-n", "web", "-i", "2", lab.App(t, "plain.js"))
	suite.Ready(t, nodes[0], 8, 20*time.Second)
	suite.AwaitServing(t, l, nodes)
	lab.PreferNetwork(t)
	where := traffic.Owners(t, nodes[0])
	streams := func() []*traffic.Stream {
		var out []*traffic.Stream
		for _, n := range nodes[:3] {
			out = append(out, &traffic.Stream{Door: n, Rate: 30, Warm: time.Second, Work: load.Work{Mean: 50 * time.Millisecond},
				Patience: linkPatience, Clients: 38})
		}
		return out
	}
	t.Run("slow and lossy", func(t *testing.T) { slowLink(t, l, nodes, streams(), where) })
	// Each fault has a link of its own: servers avoid a link that was bad, and cutting an unused link would show nothing.
	t.Run("one way", func(t *testing.T) {
		cutLink(t, l, nodes, streams(), link{[]string{"h3", "", "h1"}, func(r wire.Rule) { l.Cable(l.Host(1), l.Host(3), r) }})
	})
	if !suite.Full() {
		return
	}
	t.Run("both ways", func(t *testing.T) {
		cutLink(t, l, nodes, streams(), link{[]string{"", "h3", "h2"}, func(r wire.Rule) { l.Cables(l.Host(2), l.Host(3), r) }})
	})
}

// 1 % loss and 50 ms in each direction: no request fails, and all stay members.
func slowLink(t *testing.T, l *lab.Lab, nodes []*lab.Node, streams []*traffic.Stream, where map[int]string) {
	l.Cables(l.Host(1), l.Host(2), wire.Rule{Delay: 50 * time.Millisecond, Jitter: 5 * time.Millisecond, Loss: 0.01})
	defer l.Cables(l.Host(1), l.Host(2), wire.Rule{})
	seen := make(map[string]bool)
	traffic.Under(t, l, streams, func() {
		for end := time.Now().Add(suite.Span(3*time.Second, 60*time.Second)); time.Now().Before(end); time.Sleep(time.Second) {
			for _, n := range nodes {
				s, err := n.Status()
				if err != nil {
					t.Error(err)
				}
				for _, m := range s.Members {
					seen[m.Status] = true
				}
			}
		}
	})
	traffic.Tell(t, streams, where)
	t.Logf("over the bad link: %d requests from h1 to h2, %d from h2 to h1; frames %+v and %+v; members were seen %v",
		countServed(streams[0], where, "h2"),
		countServed(streams[1], where, "h1"), l.Carried(l.Host(1), l.Host(2)), l.Carried(l.Host(2), l.Host(1)),
		slices.Sorted(maps.Keys(seen)))
	for _, s := range streams {
		if k := s.Kept.Failed + s.Fresh.Failed; k > 0 {
			t.Errorf("%d requests through %s failed", k, s.Door.Name)
		}
	}
	if seen["failed"] || seen["left"] {
		t.Error("a server was taken for dead")
	}
}

// cutKnown is by when after a cut all that was relayed over it has been reset: a kernel repeats ten records to one that no longer confirms them
// before the stream is silent, half a second later it counts as cut, and then its connections wait for 10 s.
const cutKnown = 11500 * time.Millisecond

const (
	// linkPatience is how long a client waits for a response.
	linkPatience = 4 * time.Second
	// shortestCut outlasts the patience of requests that are due after cutKnown. In a shorter cut, the mended link would save them.
	shortestCut = cutKnown + linkPatience + time.Second
)

// link is the cable between two of the servers.
type link struct {
	beyond []string // for each stream, the server at the other end, if the stream enters at one
	set    func(wire.Rule)
}

// The link is cut and mended: only connections that lead over it lose requests. They are reset if the cut lasts, also those on which
// nothing is sent at the time: each client sends every 2.5 s. A third server notices nothing.
func cutLink(t *testing.T, l *lab.Lab, nodes []*lab.Node, streams []*traffic.Stream, cable link) {
	where := traffic.Owners(t, nodes[0])
	traffic.Under(t, l, streams, func() {
		cable.set(wire.Rule{Cut: true})
		time.Sleep(suite.Span(shortestCut, 20*time.Second))
		cable.set(wire.Rule{})
		time.Sleep(suite.Span(time.Second, 10*time.Second))
	})
	traffic.Tell(t, streams, where)
	for i, other := range cable.beyond {
		for _, f := range traffic.Unserved(streams[i:i+1], where, other) {
			t.Error(f)
		}
	}
	for _, s := range streams {
		for _, f := range slices.Concat(s.Kept.Failures, s.Fresh.Failures) {
			if f.At > cutKnown.Seconds() {
				t.Errorf("through %s, due %.3f s after the cut, failed %.3f s later: %s: %s", s.Door.Name, f.At, f.After, f.Class, f.Error)
			}
		}
	}
	failed, sent, last := traffic.LostOf(streams)
	t.Logf("the last lost request was due %.2f s after the cut", last)
	suite.Measured(t, 16, "%s: %d of %d requests lost", strings.ReplaceAll(path.Base(t.Name()), "_", " "), failed, sent)
	for _, n := range nodes {
		n.Voters(20*time.Second, 4, 3)
	}
}
