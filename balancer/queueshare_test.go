package balancer

import (
	"errors"
	"net/netip"
	"testing"
)

type idleClient struct{}

func (idleClient) WakeFunc() func()     { return func() {} }
func (idleClient) IsWorkerComing() bool { return false }

func TestOneClientCannotFillTheConnectionQueue(t *testing.T) {
	r, settings := newRig(t, Worker{ID: "w"}), limited(1)
	settings.Queue = 4
	r.p.Configure(settings)
	r.must(PickInfo{}, "w")
	next := func(a *Attempt, client string) Step {
		return r.p.Next(a, idleClient{}, PickInfo{Now: r.n, Client: netip.MustParseAddr(client)})
	}
	newAttempt := func() *Attempt { return &Attempt{ArrivedAt: r.n, Deadline: r.n.Add(ReadyTimeout)} }
	oldest := newAttempt()
	for i, a := range []*Attempt{oldest, newAttempt(), newAttempt(), newAttempt(), newAttempt()} {
		if next(a, "192.0.2.1").ShouldWait() != (i < settings.Queue) {
			t.Fatalf("connection %d of the first client, in a queue of %d", i+1, settings.Queue)
		}
	}
	step := next(newAttempt(), "192.0.2.2")
	if !step.ShouldWait() {
		t.Fatalf("another client gets %v", step.Err)
	}
	step = next(oldest, "192.0.2.1")
	if !errors.Is(step.Err, ErrQueueFull) || r.p.Waits().Waiting != settings.Queue {
		t.Errorf("the oldest connection gets %v, and %d wait", step.Err, r.p.Waits().Waiting)
	}
}
