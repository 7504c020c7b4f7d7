package supervisor

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
)

func TestWhatEndsADrain(t *testing.T) {
	for name, end := range map[string]func(*process){
		"deadline":    nil,
		"exit":        func(p *process) { close(p.done) },
		"hurry":       func(p *process) { close(p.sup.hurry) },
		"halt":        (*process).cutOffClients,
		"total limit": func(p *process) { close(p.sup.drained) },
		"hand-over":   func(p *process) { close(p.sup.frozen) },
	} {
		synctest.Test(t, func(t *testing.T) {
			s, begun, want := newStillLife(t), time.Now(), time.Minute
			s.r.hold, s.sup.hurry = make(chan struct{}), make(chan struct{})
			s.sup.drained, s.sup.frozen = make(chan struct{}), make(chan struct{})
			p := s.add("a")
			p.spec.Times = Times{Drain: time.Minute, Kill: time.Hour}
			if end != nil {
				want = 40 * time.Second // past the half of the drain
				time.AfterFunc(want, func() { end(p) })
			}
			s.sup.drain(p)
			s.want(name, time.Since(begun), want)
		})
	}
}

func TestHowLongAWorkerMayTakeToEnd(t *testing.T) {
	for drain, want := range map[drainPolicy]time.Duration{drainAlways: time.Minute, drainNever: time.Second} {
		synctest.Test(t, func(t *testing.T) {
			s, begun := newStillLife(t), time.Now()
			p := s.add("a")
			p.life.reaped = true // there is no process to signal
			p.spec.Times, p.retired = Times{Drain: time.Hour, Kill: time.Minute}, &retireAction{drain: drain}
			s.want("ended, after, asked", []any{s.sup.ended(p), time.Since(begun), p.record().Asked}, []any{false, want, true})
			p.life.over.Store(true)
			s.want("ended once its group is gone", s.sup.ended(p), true)
		})
	}
}

func TestSignalsOfAWorker(t *testing.T) {
	s := newStillLife(t)
	s.want("signals", []syscall.Signal{stopSignal(""), stopSignal("SIGINT")}, []syscall.Signal{syscall.SIGTERM, syscall.SIGINT})
	p := &process{Worker: Worker{PID: 7}}
	s.want("target", p.reach(), -7)
	p.spec.Account.LeaveTree = true
	s.want("target that leaves its tree", p.reach(), 7)
}

func TestWhichExitsAreFinishedWork(t *testing.T) {
	for _, c := range []struct {
		spec Spec
		code unix.WaitStatus
		want string // stays, worked
	}{
		{Spec{}, 0, "[false true]"},
		{Spec{}, 1, "[false false]"},
		{Spec{Serves: true}, 0, "[false false]"},
		{Spec{Restart: Restart{Off: true}}, 1, "[true false]"},
		{Spec{Serves: true, Restart: Restart{StopExitCodes: []int{0}}}, 0, "[true true]"},
	} {
		p := &process{spec: c.spec}
		p.end.status = c.code << 8
		newStillLife(t).want("stays, worked", []bool{p.stays(), p.worked()}, c.want)
	}
}

func TestWhenAWorkerNeedNotListen(t *testing.T) {
	s := newStillLife(t)
	p := s.add("a")
	calm := func(spec Spec) time.Duration {
		spec.App, spec.Mode = "a", ModeCluster
		return p.slot.calm(spec)
	}
	s.want("mode port", p.slot.calm(Spec{Mode: ModePort}), "0s")
	s.want("said to listen", []time.Duration{calm(Spec{Port: 80}), calm(Spec{Serves: true})}, "[0s 0s]")
	s.sup.rises.note("a", 5*time.Second)
	s.sup.rises.note("a", time.Second)
	s.want("others have listened", calm(Spec{}), "15s")
	p.slot.lastReady = p
	s.want("predecessor never listened", []time.Duration{calm(Spec{Port: 80}), calm(Spec{Command: []string{"npm"}})}, "[3s 10s]")
	p.opened.Store(1)
	s.want("predecessor listened", calm(Spec{}), "0s")
}
