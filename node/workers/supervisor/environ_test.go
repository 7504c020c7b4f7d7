package supervisor

import (
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"meshnode/node/host/processes/procfs"
)

func itoa(n int) string { return strconv.Itoa(n) }

// What the worker really sees, not only what we meant to give it.
func TestEnvironmentOfAWorker(t *testing.T) {
	t.Setenv("MESHNODE_KEY", "mk1-secret")
	t.Setenv("MESHNODE_JOIN", "seed")
	t.Setenv("NOTIFY_SOCKET", "/run/of/the/node")
	t.Setenv("LISTEN_FDS", "1")
	t.Setenv("WATCHDOG_USEC", "1")
	t.Setenv("NODE_UNIQUE_ID", "77")
	t.Setenv("KEPT", "from the node")
	b := newBench(t)
	s := b.spec(1, "env ready wait")
	s.Env, s.Serves = append(s.Env, "MINE=a=b", "KEPT=from the app", "MESHNODE_APP=forged"), true
	b.sup.Start(3, s, StartFirst)
	b.ready(1)
	b.sup.Stop("app", 3)
	b.stopped()
	got := make(map[string]string)
	for l := range strings.SplitSeq(b.lines(), "\n") {
		k, v, _ := strings.Cut(l, "=")
		got[k] = v
	}
	for k, v := range map[string]string{"MINE": "a=b", "KEPT": "from the app", "NODE_APP_INSTANCE": "3", "MESHNODE_APP": "app", "MESHNODE_NODE": "n1",
		"MESHNODE_WORKER": "app/3", procfs.RunVariable: b.id + "/app/3#1", "PATH": os.Getenv("PATH")} {
		if got[k] != v {
			t.Errorf("%s=%q, want %q", k, got[k], v)
		}
	}
	if p, err := strconv.Atoi(got["PORT"]); err != nil || p < 1024 {
		t.Errorf("PORT=%q", got["PORT"])
	}
	if !strings.HasPrefix(got["NOTIFY_SOCKET"], "@meshnode/") {
		t.Errorf("NOTIFY_SOCKET=%q", got["NOTIFY_SOCKET"])
	}
	for _, k := range []string{"MESHNODE_KEY", "MESHNODE_JOIN", "LISTEN_FDS", "WATCHDOG_USEC", "NODE_UNIQUE_ID"} {
		if v, ok := got[k]; ok {
			t.Errorf("%s=%q reached the worker", k, v)
		}
	}
	if strings.Contains(b.lines(), "mk1-secret") {
		t.Error("the cluster key reached the worker")
	}
}

func TestEnvironmentOfANodeWorker(t *testing.T) {
	o := Options{Node: "n1", Preload: "/data/run/preload.cjs"}
	env := o.environ([]string{"NODE_OPTIONS=--enable-source-maps", "PORT=1", "NODE_CHANNEL_FD=9"},
		&workerProcess{spec: Spec{App: "a", Mode: ModeCluster, Port: 3000}, marker: "id/a/0#1"})
	for _, want := range []string{`NODE_OPTIONS=--enable-source-maps --require "/data/run/preload.cjs"`, "PORT=3000"} {
		if !slices.Contains(env, want) {
			t.Errorf("no %s in %q", want, env)
		}
	}
	if slices.Contains(env, "NODE_CHANNEL_FD=9") {
		t.Error("the node's own channel reached the worker")
	}
	for _, s := range []Spec{{App: "a", Mode: ModePort}, {App: "a", Mode: ModePort, Port: 0}} {
		if e := strings.Join(o.environ(nil, &workerProcess{spec: s, marker: "r"}), " "); strings.Contains(e, "NODE_OPTIONS") ||
			strings.Contains(e, "PORT=") {
			t.Errorf("environment %s", e)
		}
	}
}

// Names may be as long as they are allowed to be.
func TestNotifySocketOfLongNames(t *testing.T) {
	n, err := newNotifier(strings.Repeat("n", 300)+"/"+strings.Repeat("a", 63)+"/1023#99999", os.Getuid())
	if err != nil {
		t.Fatal(err)
	}
	n.conn.Close()
}

func TestAutoMode(t *testing.T) {
	for command, want := range map[string]Mode{"node server.js": ModeCluster, "/usr/bin/node": ModeCluster, "nodejs x": ModeCluster, "node-22 x": ModeCluster,
		"npm start": ModeCluster, "/app/node_modules/.bin/tsx app.ts": ModeCluster, "bun app.ts": ModePort, "/app/server": ModePort, "": ModePort} {
		if got := AutoMode(strings.Fields(command)); got != want {
			t.Errorf("%q: %s, want %s", command, got, want)
		}
	}
}

// Standard input is a pipe that stays open, for programs that leave when it ends.
func TestStandardInputStaysOpen(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	f := b.follow()
	defer f.Close()
	b.start(b.sh(1, `[ -p /proc/self/fd/0 ] && echo "kind pipe"; timeout 0.2 cat; echo "end $?"; `+roles["ready"]+"\n"+roles["wait"]), StartFirst)
	if got := line(t, f, "kind "); got != "pipe" {
		t.Errorf("it is a %s", got)
	}
	if got := line(t, f, "end "); got != "124" {
		t.Errorf("reading it ended by itself, with %s", got)
	}
	b.ready(1)
	s := b.node(2, `process.stdin.on('end', () => console.log('over')).resume(); setTimeout(() => console.log('still open'), 200); require('http').createServer().listen(3000)`)
	b.start(s, StartFirst)
	line(t, f, "still open")
	if strings.Contains(b.lines(), "over") {
		t.Error("Node.js sees its end")
	}
}

// The channel of Node's own goes to the process that runs the app, and not to one that starts it.
func TestWhoInheritsTheChannel(t *testing.T) {
	for command, want := range map[string]bool{"node server.js": true, "/opt/node-22 --import tsx app.ts": true, "node": true, "node --watch app.js": false,
		"node node_modules/.bin/tsx app.ts": false, "npm start": false, "sh -c node": false, "node -r ./x.js app.js": true,
		"node --run serve": false, "node --env-file .env --run=serve": false, "node app.js --run": true} {
		if got := inherits(strings.Fields(command)); got != want {
			t.Errorf("%q: %v, want %v", command, got, want)
		}
	}
}

func TestBackoffCurve(t *testing.T) {
	r := Restart{MinUptime: time.Second, Max: 16, Backoff: 100 * time.Millisecond}
	var b backoff
	now := time.Now()
	for i := 1; i <= r.Max; i++ {
		d, giveUp := b.next(r, run{}, now)
		want := min(time.Duration(float64(r.Backoff)*math.Pow(backoffFactor, float64(i-1))), backoffMax)
		if (d-want).Abs() > time.Microsecond || giveUp != (i == r.Max) {
			t.Errorf("failure %d: %s, give up %v; want %s", i, d, giveUp, want)
		}
	}
	b = backoff{failures: r.Max - 1, delay: time.Second}
	if d, giveUp := b.next(r, run{uptime: r.MinUptime}, now); giveUp || d != 1500*time.Millisecond {
		t.Errorf("a worker that lived is no failed start: %s, %v", d, giveUp)
	}
	if d, _ := b.next(r, run{uptime: backoffReset}, now); d != r.Backoff {
		t.Errorf("after a long life: %s", d)
	}
	r.Delay = 3 * time.Second
	if d, _ := b.next(r, run{}, now); d != r.Delay {
		t.Errorf("with a fixed delay: %s", d)
	}
}

// Short lives count as PM2 counts them: not for longer than min_uptime x max_restarts, where the waits are the operator's own or the program has done
// its work.
func TestShortLivesThatGoOn(t *testing.T) {
	for name, c := range map[string]struct {
		r     Restart
		last  run
		every time.Duration // from one end to the next
		given int           // after which of them it is given up; 0 = never
	}{
		"a poll every second":                      {Restart{Delay: time.Second}, run{uptime: 60 * time.Millisecond, well: true}, 1100 * time.Millisecond, 0},
		"a poll without a pause":                   {Restart{Delay: time.Millisecond}, run{uptime: 60 * time.Millisecond, well: true}, 61 * time.Millisecond, 16},
		"a job whose waits grow":                   {Restart{Backoff: 100 * time.Millisecond}, run{well: true}, 5 * time.Second, 0},
		"no database yet, with a delay of its own": {Restart{Delay: 5 * time.Second, Settled: true}, run{}, 5 * time.Second, 0},
		"no database yet, waits of its own":        {Restart{Backoff: time.Second, Settled: true}, run{}, 5 * time.Second, 0},
		"a crash":                                  {Restart{Backoff: 100 * time.Millisecond}, run{}, 5 * time.Second, 16},
	} {
		c.r.MinUptime, c.r.Max = time.Second, 16
		var b backoff
		now, given := time.Now(), 0
		for i := 1; i <= 100 && given == 0; i++ {
			if _, up := b.next(c.r, c.last, now); up {
				given = i
			}
			now = now.Add(c.every)
		}
		if given != c.given {
			t.Errorf("%s: given up after %d, want %d", name, given, c.given)
		}
	}
	b := backoff{delay: time.Second}
	if d, _ := b.next(Restart{MinUptime: time.Second, Backoff: 100 * time.Millisecond}, run{uptime: 5 * time.Second, well: true}, time.Now()); d != 100*time.Millisecond {
		t.Errorf("a job that took five seconds runs again after %s", d)
	}
}

func TestCrashWhileServingIsNoFailedStart(t *testing.T) {
	settings := Restart{MinUptime: time.Second, Max: 3, Backoff: 100 * time.Millisecond}
	var b backoff
	for i := range 100 {
		delay, giveUp := b.next(settings, run{uptime: 50 * time.Millisecond, wasServing: true}, time.Now())
		if giveUp || delay > time.Second {
			t.Fatalf("crash %d: a pause of %v, given up: %v", i, delay, giveUp)
		}
	}
}
