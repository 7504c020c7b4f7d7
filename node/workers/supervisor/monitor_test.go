package supervisor

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/node/host/processes/procfs"
)

// send sends a signal to a worker.
func send(t *testing.T, pid int, sig syscall.Signal) {
	t.Helper()
	if err := syscall.Kill(pid, sig); err != nil {
		t.Fatal(err)
	}
}

// before reports whether the router heard the lines in this order.
func (r *router) before(lines ...string) bool {
	said := r.said()
	at := -1
	for _, l := range lines {
		i := slices.Index(said, l)
		if i <= at {
			return false
		}
		at = i
	}
	return true
}

func TestWorkerThatGrewIsReplaced(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	b := newBench(t)
	s := b.node(1, `
		require('http').createServer().listen(3000);
		const kept = [];
		const grow = () => { if (kept.push(Buffer.alloc(5 << 20, 1)) < 60) setImmediate(grow); }; // in small steps: a worker that says nothing is given no connections
		process.on('SIGUSR2', grow);`)
	s.Restart.MaxMemory, s.Health.Hang = 250<<20, -1 // to take that much takes a busy server a while
	b.start(s, StartFirst)
	st := b.ready(1)
	send(t, st.PID, syscall.SIGUSR2)
	again := b.until("replacement", func(s Status) bool { return s.State == StateReady && s.PID != st.PID })
	if again.Restarts != 1 || again.Error != "" {
		t.Errorf("status %+v", again)
	}
	b.eventually("end of the old worker", func() bool { return b.r.has("ended app/0#1") })
	if !b.r.before("route app/0#1", "route app/0#2", "unroute app/0#1", "ended app/0#1") {
		t.Errorf("router: %v", b.r.said())
	}
	if n := b.counted(metricRenewals); n != 1 {
		t.Errorf("%d replacements counted", n)
	}
}

// The memory of what a worker started counts as its own.
func TestMemoryOfATree(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	s := b.node(1, `
		require('http').createServer().listen(3000);
		require('child_process').spawn('node', ['-e', 'globalThis.x = Buffer.alloc(100 << 20, 1); setInterval(() => {}, 1e6)']);`)
	b.start(s, StartFirst)
	st := b.ready(1)
	b.eventually("memory", func() bool {
		b.sup.poke() // asked again at once
		return procfs.TreeMemory(st.PID) > 150<<20
	})
}

const hanging = `
	require('http').createServer().listen(3000);
	process.on('SIGUSR2', () => { console.log('busy'); const end = Date.now() + MS; while (Date.now() < end); console.log('free'); });`

// A worker whose event loop is blocked leaves the routing, and is replaced, the successor first; one that was busy for a while is left alone.
func TestHungWorker(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	b := newBench(t)
	short := b.node(2, strings.Replace(hanging, "MS", "1000", 1))
	short.App, short.Health.Hang = "busy", 4*time.Second
	s := b.node(1, strings.Replace(hanging, "MS", "1e9", 1))
	s.Health.Hang = 4 * time.Second
	b.start(s, StartFirst)
	b.start(short, StartFirst)
	b.eventually("both ready", func() bool {
		st := b.sup.Status()
		return len(st) == 2 && st[0].State == StateReady && st[1].State == StateReady
	})
	st := b.sup.Status()
	send(t, st[0].PID, syscall.SIGUSR2)
	send(t, st[1].PID, syscall.SIGUSR2)
	old, other := st[0], st[1]
	ill := b.until("no connections", func(s Status) bool { return s.Busy.Ill != "" })
	if !strings.HasPrefix(ill.Busy.Ill, "its event loop is blocked for ") || ill.PID != old.PID || ill.State != StateReady {
		t.Errorf("status %+v", ill)
	}
	again := b.until("replacement", func(s Status) bool { return s.PID != old.PID && s.State == StateReady })
	if again.Busy.Ill != "" || again.Restarts != 1 {
		t.Errorf("status %+v", again)
	}
	b.eventually("end of the hung worker", func() bool { return b.r.has("ended " + old.Worker) })
	if !b.r.before("route "+old.Worker, "unroute "+old.Worker, "route "+again.Worker, "ended "+old.Worker) || b.r.has("drain "+old.Worker) {
		t.Errorf("router: %v", b.r.said())
	}
	if b.r.has("unroute " + other.Worker) {
		t.Error("a worker that was busy for a second was taken out")
	}
}

// A worker that comes up and passes no check fails its start, with what the check said.
func TestHealthCheckNeverPasses(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	s := b.node(1, `require('http').createServer((req, res) => { res.statusCode = 500; res.end(); }).listen(3000);`)
	s.Health = Health{Path: "/health", Interval: 50 * time.Millisecond, Timeout: time.Second, Fall: 3, Rise: 2, Hang: -1}
	s.Times.Listen = 2 * time.Second
	b.start(s, StartFirst)
	// On a busy machine, the worker gets more time, or fails once before its first check.
	want := regexp.MustCompile(`^meshnode: not ready after \d+s: its health check does not pass: ` +
		`GET /health is answered with 500 Internal Server Error$`)
	b.untilWithin(slowStartLimit, "failure with the check's answer", func(s Status) bool {
		return s.State == StateBackoff && slices.ContainsFunc(s.Tail, want.MatchString)
	})
	if b.r.has("route app/0#1") {
		t.Error("it was in the routing")
	}
}

// A worker is ill while nothing can be connected to its port, and well again when it can.
func TestHealthCheckTCP(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	s := b.node(1, `
		const server = require('net').createServer((c) => c.resume());
		const listen = () => server.listen(process.env.PORT, '127.0.0.1');
		listen();
		setInterval(() => {}, 1000);
		process.on('SIGUSR2', () => { if (server.listening) server.close(); else listen(); });`)
	s.Mode, s.Serves = ModePort, true
	s.Health = Health{TCP: true, Interval: 50 * time.Millisecond, Timeout: limit, Fall: 3, Rise: 2, Hang: -1}
	b.start(s, StartFirst)
	old := b.ready(1)
	if err := b.sup.Signal("app", "SIGUSR2"); err != nil {
		t.Fatal(err)
	}
	st := b.until("illness", func(s Status) bool { return s.Busy.Ill != "" })
	if !strings.HasPrefix(st.Busy.Ill, "its health check fails: dial tcp 127.0.0.1:") || !strings.HasSuffix(st.Busy.Ill, "connection refused") {
		t.Errorf("status %+v", st)
	}
	b.until("replacement", func(s Status) bool { return s.PID != old.PID && s.State == StateReady && s.Busy.Ill == "" })
}

func TestHealthCheck(t *testing.T) {
	t.Parallel()
	for mode, where := range map[Mode]string{ModeCluster: "3000", ModePort: "process.env.PORT"} {
		t.Run(string(mode), func(t *testing.T) {
			t.Parallel()
			b := newBench(t)
			well := b.dir + "/well"
			be := func(ok bool) {
				if err := os.RemoveAll(well); err != nil {
					t.Fatal(err)
				}
				if ok {
					if err := os.WriteFile(well, nil, 0o600); err != nil {
						t.Fatal(err)
					}
				}
			}
			s := b.node(1, `
				require('http').createServer((req, res) => {
					console.log('asked');
					res.statusCode = require('fs').existsSync('`+well+`') ? 200 : 503;
					res.end();
				}).listen(`+where+`, () => console.log('listening'));`)
			s.Mode, s.Serves = mode, mode == ModePort
			s.Health = Health{Path: "/health", Interval: 50 * time.Millisecond, Timeout: limit, Fall: 40, Rise: 2, Hang: -1}
			f := b.follow()
			defer f.Close()
			b.start(s, StartFirst)
			line(t, f, "listening")
			line(t, f, "asked")
			if b.r.has("route app/0#1") {
				t.Error("ready before the first check passed")
			}
			be(true)
			old := b.ready(1)
			be(false)
			st := b.until("illness", func(s Status) bool { return s.Busy.Ill != "" })
			if st.Busy.Ill != "its health check fails: GET /health is answered with 503 Service Unavailable" || !st.Busy.AllFail ||
				b.r.has("unroute app/0#1") { // no other worker could take its clients
				t.Errorf("status %+v", st)
			}
			be(true)
			b.until("recovery", func(s Status) bool { return s.Busy.Ill == "" })
			if st := b.sup.Status()[0]; st.PID != old.PID || st.Restarts != 0 {
				t.Errorf("status %+v", st)
			}
			be(false)
			b.until("replacement begun", func(s Status) bool { return s.Replacing == 1 })
			be(true)
			b.until("replacement", func(s Status) bool { return s.PID != old.PID && s.State == StateReady })
			b.eventually("end of the old worker", func() bool { return b.r.has("ended app/0#1") })
			if !b.r.before("route app/0#2", "unroute app/0#1", "ended app/0#1") {
				t.Errorf("router: %v", b.r.said())
			}
		})
	}
}

func TestStartOfAProcess(t *testing.T) {
	cmd := exec.Command("sleep", "60")
	before := time.Now()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	after := time.Now()
	defer func() { _ = cmd.Process.Kill(); _ = cmd.Wait() }()
	at := startOf(cmd.Process.Pid, time.Time{})
	// it reads two clocks in turn
	if slack := 2*clockTick + time.Since(after); at.Before(before.Add(-slack)) || at.After(after.Add(slack)) {
		t.Errorf("started between %s and %s, and it is said to be %s", before, after, at)
	}
	if at := startOf(-1, after); !at.Equal(after) {
		t.Errorf("a process that is gone was started at %s", at)
	}
}
