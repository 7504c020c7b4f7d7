package supervisor

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// A halted worker must not wait for its connections, because another server may already run its replacement.
func TestHaltOfAStoppingServerSkipsTheDrainAndLetsTheWorkerSave(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.r.hold = make(chan struct{})
	s := b.sh(1, "trap 'sleep 1.5; echo saved; exit 0' TERM\n"+roles["ready"]+"\n"+roles["wait"])
	s.Times.Drain = time.Hour
	b.start(s, StartFirst)
	worker := b.ready(1).Worker
	var stopping sync.WaitGroup
	stopping.Go(func() { b.sup.StopApps(func(string) bool { return true }) })
	b.eventually("the drain", func() bool { return b.r.has("drain " + worker) })
	b.sup.Halt("app")
	b.stopped()
	if stopping.Wait(); !strings.Contains(b.lines(), "saved") {
		t.Errorf("the worker had no time to save: %s", b.lines())
	}
}

// The shell exits on the signal, as npm does, while its child keeps saving until the test releases it.
func TestUpgradeLetsTheChildOfAStoppedWorkerSave(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	gate := filepath.Join(b.dir, "gate")
	if err := syscall.Mkfifo(gate, 0o600); err != nil {
		t.Fatal(err)
	}
	f := b.follow()
	defer f.Close()
	child := "trap 'echo saving; read x <gate; sleep 0.3; touch saved; exit 0' TERM\n" + roles["ready"] + "\n" + roles["wait"]
	b.start(b.sh(1, "(\n"+child+"\n) &\nwait"), StartFirst)
	shell := b.ready(1).PID
	shellEnded := b.o.Keeper.Ended(shell)
	b.sup.Stop("app", 0)
	line(t, f, "saving")
	<-shellEnded
	const handOverLimit = 5 * time.Second
	late := time.AfterFunc(handOverLimit, func() {
		t.Error("the hand-over waits for the child")
		_ = syscall.Kill(-shell, syscall.SIGKILL)
	})
	b.succeed(func() { late.Stop() })
	if t.Failed() {
		return
	}
	opened, err := os.OpenFile(gate, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer opened.Close()
	if _, err := opened.WriteString("\n"); err != nil {
		t.Fatal(err)
	}
	b.stopped()
	if _, err := os.Stat(filepath.Join(b.dir, "saved")); err != nil {
		t.Errorf("the child had no time to save: %v", err)
	}
}

// A service keeps serving while the apps that use it drain.
func TestWorkerRecoversWhileOtherAppsStop(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	b := newBench(t)
	// The test unblocks the worker itself. With a fixed duration, a worker short of CPU might recover before it counts as blocked.
	s := b.node(1, `require('http').createServer().listen(3000);
		process.on('SIGUSR2', () => { while (!require('fs').existsSync('free')); });`)
	s.Health.Hang = 2 * time.Second
	b.start(s, StartFirst)
	old := b.ready(1)
	b.sup.StopApps(func(app string) bool { return app == "front" })
	send(t, old.PID, syscall.SIGUSR2)
	b.until("no connections", func(s Status) bool { return s.Busy.Ill != "" })
	if err := os.WriteFile(filepath.Join(b.dir, "free"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if st := b.until("recovery", func(s Status) bool { return s.Busy.Ill == "" }); st.PID != old.PID || st.Replacing != 0 {
		t.Errorf("a stopping server has started a worker: %+v", st)
	}
}

func countResets(b *bench) *atomic.Int32 {
	var resets atomic.Int32
	b.sup.o.Service.OnReset = func(Worker) { resets.Add(1) }
	return &resets
}

func TestHaltResetsTheSessionsOfAService(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	resets := countResets(b)
	b.start(b.serviceSpec(1, "true"), StartFirst)
	b.ready(1)
	b.sup.Halt("app")
	if b.stopped(); resets.Load() != 1 {
		t.Errorf("%d resets, want 1", resets.Load())
	}
}

// After the signal the worker refuses new connections but keeps running, as PostgreSQL does while it has sessions.
func TestIsolatedDatabaseThatStopsHasItsSessionsPausedAndThenReset(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	b := newBench(t)
	resets := countResets(b)
	b.sup.o.Service.Isolated = func(string) bool { return true }
	s := b.node(1, `const server = require('net').createServer((c) => c.destroy()).listen(process.env.PORT, '127.0.0.1');
		process.on('SIGTERM', () => server.close());
		setInterval(() => {}, 1000);`)
	s.Mode, s.Serves, s.Times.Kill = ModePort, true, 3*time.Second
	s.Health = Health{Interval: time.Second, Timeout: time.Second, Fall: 3, Service: Service{Database: "postgres-primary"}}
	b.start(s, StartFirst)
	if b.ready(1); resets.Load() != 0 {
		t.Fatal("sessions were paused before the stop")
	}
	b.sup.Stop("app", 0)
	if b.stopped(); resets.Load() != 2 {
		t.Errorf("%d pauses and resets, want one of each", resets.Load())
	}
}

func TestSuccessorThatMayHoldWorkIsStoppedGracefully(t *testing.T) {
	for name, c := range map[string]struct {
		events  []slotEvent
		phase   phase
		actions string
	}{
		"a stop":                {[]slotEvent{stopCommand{}}, phaseStopping, "drain w2, drain w1"},
		"a halt":                {[]slotEvent{readyEvent{"w2"}, stopCommand{force: true}}, phaseStopping, "drain w2, kill w2, stop w1"},
		"a rollback when ready": {[]slotEvent{readyEvent{"w2"}, startCommand{spec: simSpec(1)}}, phaseRunning, "drain w2"},
		"a stop-first release":  {[]slotEvent{readyEvent{"w2"}, startCommand{simSpec(3), StopFirst}}, phaseRunning, "drain w2, kill w2"},
		"a takeover by a job":   {[]slotEvent{crash("w1"), startCommand{spec: simSpec(1, asScheduled)}}, phaseRestarting, "drain w2"},
		"a takeover":            {[]slotEvent{crash("w1"), startCommand{spec: simSpec(1)}}, phaseRestarting, "drain w2"},
		"a rollback before":     {[]slotEvent{startCommand{spec: simSpec(1)}}, phaseRunning, "drain w2"},
	} {
		t.Run(name, func(t *testing.T) {
			s := runningSim(t)
			s.send(startCommand{spec: simSpec(2)})
			s.send(c.events...)
			s.expect(c.phase, "spawn w2 of 2, "+c.actions)
		})
	}
}

func TestOutdatedWorkerThatStartsIsStoppedGracefully(t *testing.T) {
	s := newSlotSim(t)
	s.send(startCommand{spec: simSpec(2)}, startCommand{spec: simSpec(3)})
	s.expect(phaseRestarting, "spawn w1 of 2, drain w1")
	s.send(crash("w1"))
	s.expect(phaseStarting, "spawn w2 of 3")
}

func TestLogSaysThatAWorkerWasKilled(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	s := b.spec(1, "stubborn ready wait")
	s.Times.Kill = 100 * time.Millisecond
	b.start(s, StartFirst)
	b.ready(1)
	b.sup.Stop("app", 0)
	if b.stopped(); !strings.Contains(b.lines(), "meshnode: killed: it was told to stop, and did not end in time") {
		t.Errorf("the log has: %s", b.lines())
	}
}

func TestNoReleaseStartsBesideACancelledSuccessor(t *testing.T) {
	s := runningSim(t)
	s.send(startCommand{spec: simSpec(2)}, startCommand{spec: simSpec(1)})
	s.expect(phaseRunning, "spawn w2 of 2, drain w2")
	s.send(startCommand{spec: simSpec(3)})
	s.expect(phaseRunning, "kill w2")
	s.send(crash("w2"))
	s.expect(phaseReplacing, "spawn w3 of 3")
	s.send(startCommand{spec: simSpec(4)}, startCommand{spec: simSpec(1)}, crash("w3")) // release 4 is rolled back before it starts
	s.expect(phaseRunning, "drain w3, kill w3")
}

func TestClientsDoNotWaitForAnOutdatedWorkerThatHangs(t *testing.T) {
	s := newSlotSim(t)
	s.send(startCommand{spec: simSpec(2, func(s *Spec) { s.Serves = true })}, startCommand{spec: simSpec(3)})
	s.expect(phaseRestarting, "spawn w1 of 2, stop w1")
}

// Apps delete their Unix socket file when they stop, and the router protects the file only once the worker is unrouted.
func TestRouterHearsOfASuccessorBeforeItIsStopped(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	first := b.spec(1, "ready wait")
	b.start(first, StartFirst)
	b.ready(1)
	b.start(b.spec(2, "wait"), StartFirst)
	b.until("replacement", func(s Status) bool { return s.Replacing == 2 })
	b.start(first, StartFirst)
	b.eventually("end of the successor", func() bool { return b.r.has("ended app/0#2") })
	if !b.r.before("unroute app/0#2", "ended app/0#2") {
		t.Errorf("router: %v", b.r.said())
	}
}

func TestPlannerSeesAPostponedStart(t *testing.T) {
	s := runningSim(t)
	for _, c := range []struct {
		command slotEvent
		want    uint64
	}{
		{startCommand{spec: simSpec(2)}, 2}, {startCommand{spec: simSpec(3)}, 3}, {startCommand{spec: simSpec(1)}, 0},
		{startCommand{spec: simSpec(4)}, 4}, {stopCommand{}, 0},
	} {
		if s.send(c.command); s.visibleStatus().Replacing != c.want {
			t.Errorf("after %v the planner sees %+v, want release %d to be coming", s.log, s.visibleStatus(), c.want)
		}
	}
}

func TestClientsWaitForAStopFirstReloadAcrossAnUpgrade(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.start(b.spec(1, "stubborn ready wait"), StartFirst)
	old := b.ready(1)
	b.start(b.spec(2, "ready wait"), StopFirst)
	b.until("the old worker's stop", func(s Status) bool { return s.State == StateStopping })
	if b.succeed(func() {}); !b.sup.Coming("app") {
		t.Errorf("no worker is said to be coming: %+v", b.sup.Status())
	}
	send(t, old.PID, syscall.SIGKILL)
	b.stopped()
}
