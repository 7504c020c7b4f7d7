package supervisor

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"meshnode/node/host/rights"
)

func TestEmbeddedWorkerIsMonitoredOnceItNeedsIt(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	b := newBench(t)
	site := func(release uint64, cron string) Spec {
		s := b.sh(release, "exit 1")
		s.WaitReady, s.Restart.Cron = false, cron
		s.Account.Embedded = func(*rights.User) (Server, error) { return &http.Server{ReadHeaderTimeout: time.Second}, nil }
		return s
	}
	b.start(site(1, ""), StartFirst)
	b.ready(1)
	if n := len(b.sup.monitor.slots.list()); n != 0 {
		t.Errorf("%d slots are monitored, want none", n)
	}
	b.start(site(2, "* * * * * *"), StartFirst)
	first := b.ready(2)
	b.until("a restart by the clock", func(s Status) bool { return s.State == StateReady && s.Worker != first.Worker })
	b.start(b.spec(3, "polite ready wait"), StartFirst)
	if pid := b.ready(3).PID; !slices.Equal(b.sup.PIDs(), []int{pid}) {
		t.Errorf("PIDs are %v, want %d", b.sup.PIDs(), pid)
	}
	b.sup.Stop("app", 0)
	b.stopped()
	if n := len(b.sup.monitor.slots.list()); n != 0 {
		t.Errorf("%d slots are monitored after the stop", n)
	}
}
