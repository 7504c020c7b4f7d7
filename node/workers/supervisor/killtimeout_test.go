package supervisor

import (
	"strings"
	"testing"
	"time"
)

func TestWorkerWithoutClientsHasLongerToStop(t *testing.T) {
	const stored = 10 * time.Second // by every version, for an app that sets none
	udp := Spec{Times: Times{Kill: stored}}
	udp.Datagrams = true
	for name, c := range map[string]struct {
		record workerRecord
		want   time.Duration
	}{
		"queue":         {workerRecord{Spec: Spec{Times: Times{Kill: stored}}}, 30 * time.Second},
		"its own limit": {workerRecord{Spec: Spec{Times: Times{Kill: time.Second}}}, time.Second},
		"site":          {workerRecord{Spec: Spec{Times: Times{Kill: stored}, Serves: true}}, stored},
		"UDP":           {workerRecord{Spec: udp}, stored},
		"has listened":  {workerRecord{Spec: Spec{Times: Times{Kill: stored}}, TimeToListen: 1}, stored},
	} {
		p := &workerProcess{spec: c.record.Spec}
		p.rec.Store(&c.record)
		if got := p.findKillTimeout(); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func TestQueueWorkerFinishesItsJob(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	b := newBench(t)
	s := b.node(1, `setInterval(() => {}, 1000);
		process.on('SIGTERM', () => setTimeout(() => { console.log('job done'); process.exit(); }, 10500));
		process.send('ready');`)
	s.WaitReady, s.Times.Kill = true, 10*time.Second
	b.start(s, StartFirst)
	b.ready(1)
	b.sup.Close(t.Context())
	if n := b.counted(metricKilled); n != 0 {
		t.Errorf("%d workers were killed", n)
	}
}

func TestExitSaysThatAWorkerWasKilled(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	exits := make(chan Exit, 1)
	b.sup.o.OnExit = func(e Exit) { exits <- e }
	s := b.spec(1, "stubborn ready wait")
	s.Times.Kill = 100 * time.Millisecond
	b.start(s, StartFirst)
	b.ready(1)
	b.sup.Stop("app", 0)
	if e := <-exits; !strings.Contains(e.Cause.Killed, "kill_timeout") {
		t.Errorf("%+v", e.Cause)
	}
}
