package traffic

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"meshnode/e2e/bench/load"
	"meshnode/e2e/lab"
)

// Stream is the load through one door: half of the requests by clients that keep their connections, half on new ones.
type Stream struct {
	Door     *lab.Node
	Rate     int           // requests a second
	Warm     time.Duration // before the event
	Work     load.Work
	Patience time.Duration // how long a client waits for an answer
	Clients  int           // of the kept connections; 0 = there are none
	Kept     load.Report
	Fresh    load.Report
}

// Under sends all streams at once; when all are warm the event begins, and a second after its end all stop. It returns how long this
// process, which sends them, was held up at most.
func Under(t *testing.T, l *lab.Lab, streams []*Stream, event func()) time.Duration {
	t.Helper()
	over := make(chan struct{})
	var wg, begun sync.WaitGroup
	for _, s := range streams {
		o := load.Options{Addr: s.Door.IP + ":3000", Dial: l.Dial, Rate: s.Rate / 2, Work: s.Work, Duration: s.Warm, At: s.Warm,
			Tail: time.Second, Seed: uint64(s.Door.PID()),
			Timeout: s.Patience, Late: time.Second, Event: func() { begun.Done(); <-over }}
		kept := o
		kept.Keep, kept.Clients = true, s.Clients
		for _, run := range []struct {
			o   load.Options
			rep *load.Report
		}{{kept, &s.Kept}, {o, &s.Fresh}} {
			if run.o.Keep && run.o.Clients == 0 {
				continue
			}
			begun.Add(1)
			wg.Go(func() {
				var err error
				if *run.rep, err = load.Run(run.o); err != nil {
					t.Error(err)
				}
			})
		}
	}
	begun.Wait()
	held := holdups(over)
	t.Logf("the fault is at %s", time.Now().UTC().Format("15:04:05.000"))
	event()
	close(over)
	wg.Wait()
	most := <-held
	t.Logf("this process, which sends the requests, was held up for %s at most", most)
	return most
}

// holdups measures, until over, how late a sleep ends at most: what the machine does beside the test makes requests late as well.
func holdups(over <-chan struct{}) <-chan time.Duration {
	const nap = 5 * time.Millisecond
	out := make(chan time.Duration, 1)
	go func() {
		var most time.Duration
		for {
			select {
			case <-over:
				out <- most.Round(time.Millisecond)
				return
			default:
			}
			begun := time.Now()
			time.Sleep(nap)
			most = max(most, time.Since(begun)-nap)
		}
	}()
	return out
}

// Owners says on which node each worker's process is.
func Owners(t *testing.T, n *lab.Node) map[int]string {
	t.Helper()
	ws, err := n.Workers()
	if err != nil {
		t.Fatal(err)
	}
	out := make(map[int]string)
	for _, w := range ws {
		out[w.PID] = w.Node
	}
	return out
}

// Tell prints what became of each stream.
func Tell(t *testing.T, streams []*Stream, where map[int]string) {
	t.Helper()
	for _, s := range streams {
		for _, r := range []struct {
			name string
			rep  load.Report
		}{{"kept", s.Kept}, {"new", s.Fresh}} {
			if r.rep.Sent == 0 {
				continue
			}
			by := make(map[string]int)
			for pid, k := range r.rep.By {
				by[where[pid]] += k
			}
			t.Logf("through %s, %s connections: %d sent, %d failed (%d of them under way at the fault, last one due %.2f s after it) %v; p50 %.1f p99 %.1f ms, longest %.2f s after the fault; %d kept ones found closed; served by %v",
				s.Door.Name, r.name, r.rep.Sent, r.rep.Failed, r.rep.InFlight, r.rep.LastFail, r.rep.Classes, r.rep.P50, r.rep.P99,
				r.rep.Stall, r.rep.IdleClosed, by)
			for i, f := range r.rep.Failures {
				if i < 12 {
					t.Logf("  due %.3f s, failed %.3f s later: %s, answered before by %s, idle for %.3f s: %s", f.At, f.After, f.Class, where[f.PID], f.Idle, f.Error)
				}
			}
		}
	}
}

// Unserved are the failures that no fault excuses: those of requests that were due after the fault, save on a connection whose last answer
// came from one of the lost nodes.
func Unserved(streams []*Stream, where map[int]string, lost ...string) []string {
	var out []string
	for _, s := range streams {
		for _, rep := range []load.Report{s.Kept, s.Fresh} {
			for _, f := range rep.Failures {
				excused := f.At <= 0
				for _, node := range lost {
					excused = excused || f.PID != 0 && where[f.PID] == node
				}
				if !excused {
					out = append(out,
						fmt.Sprintf("through %s, due %.3f s after the fault, failed %.3f s later: %s, answered before by %s: %s",
							s.Door.Name, f.At, f.After, f.Class, where[f.PID], f.Error))
				}
			}
		}
	}
	return out
}

// LostOf is how many requests of the streams failed, of how many, and when the last of them was due (seconds after the fault).
func LostOf(streams []*Stream) (failed, sent int, last float64) {
	for _, s := range streams {
		failed, sent = failed+s.Kept.Failed+s.Fresh.Failed, sent+s.Kept.Sent+s.Fresh.Sent
		last = max(last, s.Kept.LastFail, s.Fresh.LastFail)
	}
	return failed, sent, last
}
