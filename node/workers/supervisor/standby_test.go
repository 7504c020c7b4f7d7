package supervisor

import (
	"strings"
	"testing"
	"time"
)

func (b *bench) serviceSpec(release uint64, check string) Spec {
	s := b.spec(release, "listen")
	s.Serves, s.WaitReady = true, false
	s.Health = Health{Interval: time.Second, Timeout: limit, Fall: 3, Rise: 1, Service: Service{Command: check}}
	return s
}

func TestReplicaIsReadyAndNeverRouted(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	s := b.serviceSpec(1, "echo replica; false")
	s.Health.TCP = true
	b.start(s, StartFirst)
	if st := b.ready(1); !strings.HasSuffix(st.Busy.Standby, "replica") || len(b.r.said()) > 0 || !b.sup.Coming("app") {
		t.Errorf("status %+v, router %v", st, b.r.said())
	}
}

func TestSuccessorThatDoesNotServeIsRefused(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	b := newBench(t)
	b.start(b.serviceSpec(1, "true"), StartFirst)
	old := b.ready(1)
	next := b.serviceSpec(2, "no-such-command")
	next.Times.Listen = time.Second
	b.start(next, StartFirst)
	b.within(time.Minute, "the release is refused", func() bool { return b.sup.Status()[0].Refused == 2 })
	if st := b.ready(1); st.PID != old.PID || b.r.has("unroute "+old.Worker) || !strings.Contains(strings.Join(st.Tail, " "), "code 127") {
		t.Errorf("status %+v, router %v", st, b.r.said())
	}
}

// A check such as mongosh needs a second of CPU time, so its user must be able to run it less often.
func TestServesInterval(t *testing.T) {
	for _, c := range []struct {
		health Health
		want   time.Duration
	}{
		{Health{Interval: 2 * time.Second}, time.Second},
		{Health{Interval: 300 * time.Millisecond}, 300 * time.Millisecond},
		{Health{Interval: 5 * time.Second}, 5 * time.Second},
		{Health{Interval: 5 * time.Second, Path: "/"}, time.Second},
		{Health{Interval: 5 * time.Second, TCP: true}, time.Second},
	} {
		if got := servesInterval(c.health); got != c.want {
			t.Errorf("%+v: %s, want %s", c.health, got, c.want)
		}
	}
}
