package supervisor

import (
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
)

func TestWhatEndsADrain(t *testing.T) {
	for name, end := range map[string]func(*workerProcess){
		"deadline":    nil,
		"exit":        func(p *workerProcess) { close(p.done) },
		"hurry":       func(p *workerProcess) { close(p.sup.hurry) },
		"halt":        (*workerProcess).cutOffClients,
		"total limit": func(p *workerProcess) { close(p.sup.drained) },
		"hand-over":   func(p *workerProcess) { close(p.sup.frozen) },
	} {
		synctest.Test(t, func(t *testing.T) {
			s, begun, want := newIdleSupervisor(t), time.Now(), time.Minute
			s.r.hold, s.sup.hurry = make(chan struct{}), make(chan struct{})
			s.sup.drained, s.sup.frozen = make(chan struct{}), make(chan struct{})
			p := s.add("a")
			p.spec.Times = Times{Drain: time.Minute, Kill: time.Hour}
			if end != nil {
				want = 40 * time.Second // more than half of the drain time
				time.AfterFunc(want, func() { end(p) })
			}
			s.sup.drain(p, Departure{})
			s.want(name, time.Since(begun), want)
		})
	}
}

func TestWhichExitsAreFinishedWork(t *testing.T) {
	for _, c := range []struct {
		spec Spec
		code unix.WaitStatus
		want string // whether it stays stopped, and whether it finished its work
	}{
		{Spec{}, 0, "[false true]"},
		{Spec{}, 1, "[false false]"},
		{Spec{Serves: true}, 0, "[false false]"},
		{Spec{Restart: Restart{Off: true}}, 1, "[true false]"},
		{Spec{Serves: true, Restart: Restart{StopExitCodes: []int{0}}}, 0, "[true true]"},
	} {
		p := &workerProcess{spec: c.spec}
		p.exit.Status = c.code << 8
		newIdleSupervisor(t).want("stays, worked", []bool{p.shouldStayStopped(), p.hasCompleted()}, c.want)
	}
}

func TestWhenAWorkerNeedNotListen(t *testing.T) {
	s := newIdleSupervisor(t)
	p := s.add("a")
	findQuietTime := func(spec Spec) time.Duration {
		spec.App, spec.Mode = "a", ModeCluster
		return p.slot.findListenWait(spec)
	}
	s.want("mode port", p.slot.findListenWait(Spec{Mode: ModePort}), "0s")
	s.want("said to listen", []time.Duration{findQuietTime(Spec{Port: 80}), findQuietTime(Spec{Serves: true})}, "[0s 0s]")
	s.sup.startTimes.add("a", 5*time.Second)
	s.sup.startTimes.add("a", time.Second)
	s.want("others have listened", findQuietTime(Spec{}), "15s")
	p.slot.lastReady = p
	s.want("predecessor never listened", []time.Duration{findQuietTime(Spec{Port: 80}), findQuietTime(Spec{Command: []string{"npm"}})},
		"[3s 10s]")
	setListenTime(p, 1)
	s.want("predecessor listened", findQuietTime(Spec{}), "0s")
}
