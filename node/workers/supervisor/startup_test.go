package supervisor

import (
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// A slot's first worker is not killed for starting slowly: it is reported as late, and becomes ready when it listens.
func TestSlowFirstStart(t *testing.T) {
	t.Parallel()
	for name, newSpec := range map[string]func(b *bench) Spec{
		"Node.js": func(b *bench) Spec {
			s := b.node(1, `process.on('SIGUSR2', () => require('http').createServer().listen(3000)); setInterval(() => {}, 1000); console.log('begun')`)
			s.Serves, s.Times.Listen = true, 50*time.Millisecond
			return s
		},
		"another program": func(b *bench) Spec {
			s := b.sh(1, `trap '`+strings.Replace(roles["listen"], "exec ", "", 1)+" &' USR2; echo begun; "+roles["wait"])
			s.WaitReady, s.Serves, s.Times.Listen = false, true, 50*time.Millisecond
			return s
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBench(t)
			f := b.follow()
			defer f.Close()
			b.start(newSpec(b), StartFirst)
			line(t, f, "begun")
			st := b.untilWithin(slowStartLimit, "a word on it", func(s Status) bool { return s.Late })
			if st.State != StateStarting || !strings.HasPrefix(st.Error, "not ready after ") ||
				!strings.Contains(st.Error, "left running") {
				t.Errorf("status %+v", st)
			}
			send(t, st.PID, syscall.SIGUSR2)
			if now := b.ready(1); now.PID != st.PID ||
				now.Late ||
				now.Error != "" ||
				now.Restarts != 0 {
				t.Errorf("status %+v", now)
			}
		})
	}
}

// A successor that never becomes ready is refused, and the previous worker keeps serving.
func TestSuccessorThatNeverListens(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	b := newBench(t)
	b.start(b.node(1, `require('http').createServer().listen(3000)`), StartFirst)
	old := b.ready(1)
	s := b.node(2, `setInterval(() => {}, 1000)`)
	s.Times.Listen = 50 * time.Millisecond
	b.start(s, StartFirst)
	st := b.untilWithin(slowStartLimit, "refusal", func(s Status) bool { return s.Refused == 2 })
	if st.PID != old.PID || st.State != StateReady {
		t.Errorf("status %+v", st)
	}
	if !slices.ContainsFunc(st.Tail, func(l string) bool {
		return strings.HasPrefix(l, "meshnode: not ready after 1") && strings.Contains(l, "s: it did not listen on any port")
	}) {
		t.Errorf("tail %q", st.Tail)
	}
}

// If a worker never listened, its successor need not listen either, even though another worker of the app does.
func TestWorkersThatNeverListenAreReplaced(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	b := newBench(t)
	script := `if (process.env.NODE_APP_INSTANCE === '0') require('http').createServer().listen(3000); setInterval(() => {}, 1000)`
	s := b.node(1, script)
	s.Undecided = true
	b.sup.Start(0, s, StartFirst)
	b.sup.Start(1, s, StartFirst)
	bothReady := func(release uint64) func() bool {
		return func() bool {
			st := b.sup.Status()
			return len(st) == 2 &&
				!slices.ContainsFunc(st, func(s Status) bool { return s.State != StateReady || s.Release != release || s.Refused != 0 })
		}
	}
	b.eventually("both ready", bothReady(1))
	s = b.node(2, script)
	s.Clients = []string{":3000"} // the app is now known to listen
	b.sup.Start(0, s, StartFirst)
	b.sup.Start(1, s, StartFirst)
	b.eventually("both replaced", bothReady(2))
}

// With wait_ready, a worker that never sends the ready message counts as ready after listen_timeout.
func TestWordThatNeverComes(t *testing.T) {
	t.Parallel()
	for name, newSpec := range map[string]func(b *bench, release uint64) Spec{
		"Node.js": func(b *bench, release uint64) Spec {
			return b.node(release, `require('http').createServer().listen(3000)`)
		},
		"another program": func(b *bench, release uint64) Spec {
			s := b.spec(release, "listen")
			s.Serves = true
			return s
		},
		"one that serves nobody": func(b *bench, release uint64) Spec { return b.spec(release, "wait") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBench(t)
			for release := uint64(1); release <= 2; release++ {
				s := newSpec(b, release)
				s.WaitReady, s.Times.Listen = true, 1500*time.Millisecond
				b.start(s, StartFirst)
				if st := b.ready(release); time.Since(st.StartedAt) < s.Times.Listen || st.Restarts != 0 {
					t.Errorf("ready after %s: %+v", time.Since(st.StartedAt), st)
				}
			}
		})
	}
}

// A program that computes before its event loop starts is not ready yet. It is not replaced as hung, then or at any time before it listens.
func TestComputingWorkerIsLeftAlone(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	b := newBench(t)
	s := b.node(1, `
		const compute = (ms) => { for (const end = Date.now() + ms; Date.now() < end;); };
		compute(4000);
		setTimeout(() => { compute(4000); console.log('computed'); require('http').createServer().listen(3000); }, 200);`)
	s.Undecided, s.Health.Hang = true, 2*time.Second
	f := b.follow()
	defer f.Close()
	b.start(s, StartFirst)
	if st := b.ready(1); time.Since(st.StartedAt) < 4*time.Second {
		t.Errorf("ready after %s, before its event loop began", time.Since(st.StartedAt))
	}
	line(t, f, "computed")
	b.eventually("listening", func() bool { return b.r.has("listen app/0#1") })
	if st := b.sup.Status()[0]; st.Restarts != 0 || st.Worker != "app/0#1" {
		t.Errorf("status %+v", st)
	}
}

func TestPatience(t *testing.T) {
	var r startTimes
	r.add("slow", 8*time.Second)
	r.add("slow", time.Second)
	for app, want := range map[string]time.Duration{"slow": 24 * time.Second, "other": minStartLimit} {
		if got := r.findStartLimit(Spec{App: app, Times: Times{Listen: 3 * time.Second}}); got != want {
			t.Errorf("%s: %s, want %s", app, got, want)
		}
	}
	if got := r.findListenWait(Spec{App: "slow"}); got != 24*time.Second {
		t.Errorf("one of a slow app that never listens is ready after %s", got)
	}
	if got := r.findListenWait(Spec{App: "other"}); got != minStartLimit {
		t.Errorf("one of an app of which no time is known is ready after %s", got)
	}
	r.add("quick", time.Second/10)
	if got := r.findListenWait(Spec{App: "quick"}); got != Quiet {
		t.Errorf("one of a quick app that never listens is ready after %s", got)
	}
}

// The first start of an app from a PM2 template must not fail where a later one would be given more time.
func TestStartLimitOfAnAppNotKnownToListen(t *testing.T) {
	var times startTimes
	for _, c := range []struct {
		listen, want time.Duration
		waitReady    bool
	}{
		{listen: time.Second, want: minStartLimit},
		{listen: time.Second, waitReady: true, want: minStartLimit},
		{listen: Quiet, want: minStartLimit},
		{listen: time.Minute, want: time.Minute + time.Second},
	} {
		spec := Spec{App: "new", WaitReady: c.waitReady, Times: Times{Listen: c.listen}, Guess: Guess{Undecided: true}}
		got := times.findStartLimit(spec)
		if got != c.want {
			t.Errorf("listen_timeout %s, wait_ready %t: %s, want %s", c.listen, c.waitReady, got, c.want)
		}
	}
}

// A worker that has had no CPU time yet is not mistaken for a ready worker that does not listen.
func TestWorkerThatCouldNotBegin(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	b := newBench(t)
	s := b.node(1, `require('http').createServer().listen(3000);`)
	s.Undecided = true // its app is not known to listen
	b.start(s, StartFirst)
	st := b.until("started", func(s Status) bool { return s.PID > 0 })
	send(t, st.PID, syscall.SIGSTOP)
	time.Sleep(Quiet + time.Second)
	if s := b.sup.Status()[0]; s.State != StateStarting {
		t.Errorf("it has not begun and is %s", s.State)
	}
	send(t, st.PID, syscall.SIGCONT)
	b.ready(1)
	if !b.r.has("listen " + b.sup.Status()[0].Worker) {
		t.Errorf("it is ready before it listens: %v", b.r.said())
	}
}
