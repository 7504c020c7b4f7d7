package supervisor

import (
	"context"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/armon/go-metrics"
	"github.com/hashicorp/go-hclog"

	"meshnode/node/host/processes/procfs"
	"meshnode/node/workers/logs"
	"meshnode/node/workers/supervisor/keeper"
	"meshnode/node/workers/supervisor/nodeipc"
)

// limit bounds every wait of these tests.
const limit = 15 * time.Second

// helperVariable has the test binary play what a shell cannot.
const helperVariable = "SUPERVISOR_TEST_HELPER"

func TestMain(m *testing.M) {
	switch os.Getenv(helperVariable) {
	case "":
		if flag.Parse(); testing.Short() { // these tests wait, and hardly compute
			_ = flag.Set("test.parallel", strconv.Itoa(max(runtime.GOMAXPROCS(0), 5)))
		}
		os.Exit(m.Run())
	case "ready":
		c, err := net.Dial("unixgram", os.Getenv("NOTIFY_SOCKET"))
		if err != nil {
			os.Exit(8)
		}
		fmt.Fprint(c, "STATUS=up\nREADY=1")
	case "listen":
		if _, err := net.Listen("tcp4", "127.0.0.1:"+os.Getenv("PORT")); err != nil {
			os.Exit(8)
		}
		time.Sleep(time.Minute)
	}
}

// roles are what a worker of these tests does, by the word: lines of a shell script.
var roles = map[string]string{
	"ready":    helperVariable + `=ready "$HELPER"`,
	"listen":   helperVariable + `=listen exec "$HELPER"`,
	"polite":   `trap 'echo told to end; exit 0' TERM`,
	"stubborn": `trap '' TERM`,
	"crash":    `echo 'TypeError: not today' >&2; exit 3`,
	"env":      `env`,
	"errs":     `echo "Error: handled" >&2`,
	"taken":    `[ -n "$PORT" ] || { echo 'listen tcp :8000: bind: address already in use' >&2; exit 1; }`,
	"child":    `sh -c 'trap "" TERM; echo pid $$; sleep 60; :' &`,        // in the group
	"daemon":   `setsid sh -c 'trap "" TERM; echo pid $$; sleep 60; :' &`, // and out of it
	"wait":     `echo waiting; while :; do sleep 1 & wait $!; done`,       // a signal just before a wait is seen after it
}

// router is a fake Router that writes down what it is told, in order.
type router struct {
	poke    chan struct{}
	hold    chan struct{} // Drain waits for its close, if there is one
	tie     time.Duration
	clients atomic.Pointer[[]string] // the client addresses of all apps
	// refuse has port 3000 be another program's.
	refuse atomic.Bool

	mu  sync.Mutex
	log []string
	ws  map[string]Worker
}

func (r *router) note(what string, w Worker) {
	r.mu.Lock()
	r.log = append(r.log, what+" "+w.ID)
	r.ws[w.ID] = w
	r.mu.Unlock()
	select {
	case r.poke <- struct{}{}:
	default:
	}
}

func (r *router) now(string) []string {
	if all := r.clients.Load(); all != nil {
		return *all
	}
	return nil
}

func (r *router) Route(w Worker)                     { r.note("route", w) }
func (r *router) AwaitQueue(context.Context, Worker) {}

func (r *router) TimeSinceStreamed(Worker) (time.Duration, bool) { return 0, false }

func (r *router) Unroute(w Worker) { r.note("unroute", w) }
func (r *router) Ended(w Worker)   { r.note("ended", w) }
func (r *router) Drain(ctx context.Context, w Worker, d Departure) int {
	d.Door.Close()
	r.note("drain", w)
	if r.hold == nil {
		return 0
	}
	select {
	case <-r.hold:
	case <-ctx.Done():
	case <-time.After(time.Until(d.Deadline)):
		return 1
	}
	return 0
}

func (r *router) Listen(w Worker, q nodeipc.Query) nodeipc.Reply {
	r.note("listen", w)
	return r.replyToListen(q)
}
func (r *router) Unlisten(w Worker, _ string) { r.note("unlisten", w) }

func (r *router) worker(id string) Worker {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ws[id]
}

// said returns what the router was told, without the named kinds.
func (r *router) said(but ...string) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var out []string
	for _, l := range r.log {
		if kind, _, _ := strings.Cut(l, " "); !slices.Contains(but, kind) {
			out = append(out, l)
		}
	}
	return out
}

func (r *router) has(line string) bool { return slices.Contains(r.said(), line) }

// bench is a supervisor under test.
type bench struct {
	t   *testing.T
	sup *Supervisor
	r   *router
	dir string
	id  string
	met *metrics.InmemSink
	o   Options
}

func newBench(t *testing.T) *bench {
	t.Helper()
	b := &bench{t: t, dir: t.TempDir(), r: &router{poke: make(chan struct{}, 1), ws: make(map[string]Worker)},
		id: fmt.Sprintf("t%d-%s", os.Getpid(), strings.ToLower(t.Name()))}
	c := metrics.DefaultConfig("")
	c.EnableHostname, c.EnableRuntimeMetrics = false, false
	const century = 100 * 365 * 24 * time.Hour // the sink starts a new interval at each multiple of it on the wall clock
	b.met = metrics.NewInmemSink(century, century)
	m, err := metrics.New(c, b.met)
	if err != nil {
		t.Fatal(err)
	}
	preload, err := nodeipc.WritePreload(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	client, run, stop, err := keeper.Local(hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	var thread sync.WaitGroup
	thread.Go(func() {
		runtime.LockOSThread() // and never unlocked: the thread ends with the test
		run()
	})
	b.o = Options{Dir: b.dir, Node: "n1", NodeID: b.id, Preload: preload, Keeper: client, Router: b.r, Traffic: b.r,
		Clients: b.r.now, Logger: hclog.NewNullLogger(), Metrics: m}
	b.sup = New(b.o)
	t.Cleanup(func() {
		ctx, cancel := context.WithCancel(context.Background())
		cancel() // all tests have seen what they wanted to see
		b.sup.Close(ctx)
		stop()
		client.Close()
		thread.Wait()
		if left := b.listProcesses(); len(left) > 0 {
			t.Errorf("processes left behind: %v", left)
		}
	})
	return b
}

// listProcesses returns the living processes of all the bench's workers.
func (b *bench) listProcesses() []int {
	return procfs.Marked([]byte(procfs.RunVariable+"="+b.id+"/"), nil)
}

// succeed hands all workers over to another supervisor, as at an upgrade. between is called while neither supervisor has them.
func (b *bench) succeed(between func()) {
	b.t.Helper()
	b.sup.HandOver()
	between()
	kept, err := b.o.Keeper.Kept()
	if err != nil {
		b.t.Fatal(err)
	}
	b.sup = New(b.o)
	b.sup.Adopt(kept)
}

// spec is a worker in mode port that plays a role, and says by itself when it is ready.
func (b *bench) spec(release uint64, role string) Spec {
	var script []string
	for word := range strings.FieldsSeq(role) {
		script = append(script, roles[word])
	}
	return b.sh(release, strings.Join(script, "\n"))
}

// sh is a worker in mode port that runs a shell script.
func (b *bench) sh(release uint64, script string) Spec {
	return Spec{App: "app", Release: release, Command: []string{"sh", "-c", script}, Dir: b.dir, Env: []string{"HELPER=/proc/" + itoa(os.Getpid()) + "/exe"},
		Mode: ModePort, WaitReady: true, Times: Times{Listen: limit, Drain: limit, Kill: limit},
		Restart: Restart{MinUptime: time.Second, Max: 16, Backoff: 100 * time.Millisecond}}
}

// node is a worker in mode cluster that runs a Node script.
func (b *bench) node(release uint64, script string) Spec {
	b.t.Helper()
	if _, err := exec.LookPath("node"); err != nil {
		b.t.Skip("there is no node in PATH: Node workers are not tried")
	}
	path := b.dir + "/app" + strconv.Itoa(int(release)) + ".js"
	if err := os.WriteFile(path, []byte(script), 0o600); err != nil {
		b.t.Fatal(err)
	}
	s := b.spec(release, "")
	s.Command, s.Mode, s.WaitReady = []string{"node", path}, ModeCluster, false
	return s
}

func (b *bench) start(s Spec, o Order) { b.sup.Start(0, s, o) }

// eventually waits until cond holds; it is asked again whenever the supervisor or the router has news.
func (b *bench) eventually(what string, cond func() bool) {
	b.t.Helper()
	b.within(limit, what, cond)
}

func (b *bench) within(limit time.Duration, what string, cond func() bool) {
	b.t.Helper()
	t := time.NewTimer(limit)
	defer t.Stop()
	for !cond() {
		select {
		case <-b.sup.Changed():
		case <-b.r.poke:
		case <-t.C:
			b.t.Fatalf("%s: not within %s; status %+v; router %v", what, limit, b.sup.Status(), b.r.said())
		}
	}
}

// until waits for a status of slot 0, and returns it.
func (b *bench) until(what string, ok func(Status) bool) Status {
	b.t.Helper()
	return b.untilWithin(limit, what, ok)
}

// slowStartLimit bounds the wait for a verdict on a slow start. A busy machine gives the worker twice its time.
const slowStartLimit = 2*minStartLimit + limit

func (b *bench) untilWithin(limit time.Duration, what string, ok func(Status) bool) (st Status) {
	b.t.Helper()
	b.within(limit, what, func() bool {
		all := b.sup.Status()
		if len(all) > 0 {
			st = all[0]
		}
		return len(all) > 0 && ok(st)
	})
	return st
}

func (b *bench) ready(release uint64) Status {
	b.t.Helper()
	return b.until(fmt.Sprintf("release %d ready", release), func(s Status) bool { return s.State == StateReady && s.Release == release })
}

// stopped waits until no slot is left.
func (b *bench) stopped() {
	b.t.Helper()
	b.eventually("all slots empty", func() bool { return len(b.sup.Status()) == 0 })
}

// lines returns what the app wrote so far.
func (b *bench) lines() string {
	b.t.Helper()
	var out []string
	err := b.sup.Logs().Read(b.t.Context(), logs.Query{Apps: []string{"app"}, Lines: 1000}, func(l logs.Line) error {
		out = append(out, l.Text)
		return nil
	})
	if err != nil {
		b.t.Fatal(err)
	}
	return strings.Join(out, "\n")
}

// line waits for a line that begins with prefix, and returns the rest of it.
func line(t *testing.T, f *followed, prefix string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	for {
		for len(f.lines) > 0 {
			l := f.lines[0]
			f.lines = f.lines[1:]
			if rest, ok := strings.CutPrefix(l.Text, prefix); ok {
				return strings.TrimSpace(rest)
			}
		}
		var err error
		if f.lines, err = f.Next(ctx); err != nil {
			t.Fatalf("no line %q within %s", prefix, limit)
		}
	}
}

// follow passes on what the app writes from now on.
func (b *bench) follow() *followed {
	return &followed{Follower: b.sup.book.Follow(logs.Query{Apps: []string{"app"}})}
}

// followed keeps the lines that came and were not looked at.
type followed struct {
	*logs.Follower
	lines []logs.Line
}

func pidLine(t *testing.T, f *followed) int {
	t.Helper()
	pid, err := strconv.Atoi(line(t, f, "pid "))
	if err != nil {
		t.Fatal(err)
	}
	return pid
}

// counted returns a counter of the supervisor.
func (b *bench) counted(name string) int {
	for _, i := range b.met.Data() {
		i.RLock()
		c, ok := i.Counters["supervisor."+name]
		i.RUnlock()
		if ok {
			return int(c.Sum)
		}
	}
	return 0
}

// alive reports whether a process runs; a zombie that nobody has reaped does not.
func alive(pid int) bool {
	raw, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	if err != nil {
		return false
	}
	_, rest, _ := strings.Cut(string(raw), ") ")
	return !strings.HasPrefix(rest, "Z") && !strings.HasPrefix(rest, "X")
}

func (r *router) StickyWait(string) time.Duration { return r.tie }

func (r *router) IsIdle(string, func()) bool { return false }
