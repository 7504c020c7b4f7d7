package dns

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

// floodCounts are the totals of a flood.
type floodCounts struct{ queries, sentBytes, receivedBytes atomic.Int64 }

// whileFlooded calls f while Unbound's host sends 10,000 queries a second to each server.
func (s *site) whileFlooded(counts *floodCounts, f func()) {
	query, err := new(dns.Msg).SetQuestion(clusterName+".", dns.TypeNS).Pack()
	if err != nil {
		s.t.Fatal(err)
	}
	ctx, stop := context.WithCancel(s.t.Context())
	var floods sync.WaitGroup
	defer floods.Wait()
	defer stop()
	for _, n := range s.nodes {
		conn, err := s.Unbound.Host.DialContext(ctx, "udp", n.PublicIP()+":53")
		if err != nil {
			s.t.Fatal(err)
		}
		context.AfterFunc(ctx, func() { conn.Close() })
		floods.Go(func() {
			for packet := make([]byte, 2048); ctx.Err() == nil; {
				size, _ := conn.Read(packet) // 0 on an error
				counts.receivedBytes.Add(int64(size))
			}
		})
		floods.Go(func() {
			// A real flood comes from another machine. This one takes only the CPU time that the others leave.
			runtime.LockOSThread() // the thread ends with the goroutine
			_ = unix.SchedSetAttr(0, &unix.SchedAttr{Policy: unix.SCHED_IDLE}, 0)
			for due := time.Now(); ctx.Err() == nil; due = due.Add(100 * time.Microsecond) {
				time.Sleep(time.Until(due))
				size, _ := conn.Write(query) // 0 on an error
				counts.queries.Add(1)
				counts.sentBytes.Add(int64(size))
			}
		})
	}
	f()
}

// timeRequests sends 200 requests, one after the other.
func (s *site) timeRequests() (times []time.Duration) {
	visitor := s.Client(false)
	for i := range 200 {
		begun := time.Now()
		_, err := lab.Get(visitor, s.nodes[i%3].URL(80, "/?ms=5"))
		if err != nil {
			s.t.Error(err)
		}
		times = append(times, time.Since(begun))
	}
	return times
}

func TestFloodFromOneAddress(t *testing.T) {
	suite.AloneIfTimed(t)
	s := newServers(t)
	s.startCluster()
	s.nodes[0].Must("start", "-n", "shop", "-i", "1", "-path", "/", lab.App(t, "plain.js"))
	s.delegate()
	s.awaitNamed(s.nodes...)
	s.timeRequests() // the workers compile their code
	var counts floodCounts
	var calm, flooded []time.Duration
	for range 4 {
		calm = append(calm, s.timeRequests()...)
		s.whileFlooded(&counts, func() { flooded = append(flooded, s.timeRequests()...) })
	}
	s.whileFlooded(&counts, func() {
		for begun := time.Now(); time.Since(begun) < 12*time.Second; s.timeRequests() { // longer than BIND's cache lasts
			addrs, err := s.BIND.Lookup(siteName)
			if err != nil || len(addrs) == 0 {
				t.Errorf("BIND gives %v: %v", addrs, err)
			}
		}
	})
	findP99 := func(times []time.Duration) time.Duration {
		return slices.Sorted(slices.Values(times))[len(times)*99/100]
	}
	t.Logf("%d queries with %d bytes got %d bytes; the site's p99 is %v, and %v without them", counts.queries.Load(),
		counts.sentBytes.Load(), counts.receivedBytes.Load(), findP99(flooded), findP99(calm))
	suite.CheckTime(t, "99 % are answered", findP99(flooded), 2*findP99(calm))
	if suite.Full() && counts.receivedBytes.Load() > counts.sentBytes.Load() {
		t.Error("the servers amplify the flood")
	}
}
