package random

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
)

// stopping is how long a server may take to stop in order: what is open gets the drain time, workers the time to end, and a busy machine some more; it is less than twice the drain time.
const stopping = drain + ending + 4*time.Second

// world is one run: servers, what they should be, and their clients.
type world struct {
	t       testing.TB
	lab     *lab.Lab
	dir     string // dir holds programs, app files, and the notes of programs that may run only once.
	binary  string // binary is what servers are upgraded to: the same program under another name.
	names   []string
	nodes   map[string]*lab.Node
	now     *state
	clients *clients
	past    []done
	idle    int // idle is the number of descriptors that a server had before there were apps (count).

	external string // external is the address of the program that apps with connect lead to.
}

// done is a step that has been carried out.
type done struct {
	Step
	begun, settled time.Time
}

// run carries out steps on new servers, and returns what did not hold, and how many steps that took. Steps that are not possible, because others before them were
// taken out, are left out.
func run(t testing.TB, steps []Step) (taken int, err error) {
	t.Helper()
	w := build(t)
	w.found()
	defer w.clients.close()
	for i, s := range steps {
		if !s.possible(w.now) {
			continue
		}
		if err := w.step(s); err != nil {
			return i + 1, fmt.Errorf("%s: %w", s, err)
		}
	}
	return len(steps), w.finish()
}

// build prepares the servers and the programs of the apps.
func build(t testing.TB) *world {
	t.Helper()
	w := &world{t: t, lab: lab.New(t, most+1), dir: t.TempDir(), now: begin(), nodes: make(map[string]*lab.Node)}
	w.binary = filepath.Join(w.dir, "meshnode-next")
	w.programs()
	w.serveExternal()
	addrs := make(map[string]string)
	for i := range most + 1 {
		h := w.lab.Host(i + 1)
		w.names = append(w.names, h.Name)
		w.nodes[h.Name] = w.prepare(h, w.lab.Host(1).IP)
		if h.Name != temporary {
			addrs[h.Name] = h.IP
		}
	}
	w.clients = startClients(w.lab, addrs, newCard(t, w.dir, "vault.test"))
	return w
}

// programs puts the apps, and what they read, into the folder.
func (w *world) programs() {
	w.t.Helper()
	program := filepath.Join(w.dir, "witness")
	build := exec.Command("go", "build", "-trimpath", "-o", program, ".")
	build.Dir = lab.App(w.t, "witness")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	shipped := filepath.Join(w.dir, "shipped")
	for _, c := range []*exec.Cmd{build, exec.Command("cp", lab.Binary(w.t), w.binary), exec.Command("cp", lab.App(w.t, "witness.js"), w.dir),
		exec.Command("mkdir", "-p", filepath.Join(shipped, "data"), filepath.Join(w.dir, "pages")), exec.Command("cp", program, shipped)} {
		if out, err := c.CombinedOutput(); err != nil {
			w.t.Fatalf("%s: %v: %s", c, err, out)
		}
	}
	for name, text := range map[string]string{watched: "", "pages/hello.txt": hello, "pages/index.html": "home"} {
		if err := os.WriteFile(filepath.Join(w.dir, name), []byte(text), 0o600); err != nil {
			w.t.Fatal(err)
		}
	}
}

// prepare returns a server that joins by another one's address, with a folder of its own for temporary files.
func (w *world) prepare(h *lab.Host, by string) *lab.Node {
	zone := "odd"
	if slices.Index(w.names, h.Name)%2 == 1 {
		zone = "even"
	}
	n := h.Prepare("-join", by+":7946", "-zone", zone, "-tag", tag, fmt.Sprint("-temporary=", h.Name == temporary))
	files := filepath.Join(w.dir, "tmp-"+h.Name)
	if err := os.MkdirAll(files, 0o755); err != nil {
		w.t.Fatal(err)
	}
	n.Env = []string{"TMPDIR=" + files}
	return n
}

// found starts the first servers, and every feature on them.
func (w *world) found() {
	w.t.Helper()
	for _, name := range w.now.up() {
		w.nodes[name].Restart()
	}
	w.nodes["h1"].Voters(returning, 3, 3)
	w.idle = len(descriptors(w.nodes["h1"]))
	if err := certified(w, "", w.nodes["h1"]); err != nil {
		w.t.Fatal(err)
	}
	if err := w.float(); err != nil {
		w.t.Fatal(err)
	}
	for _, f := range features() {
		if err := f.publish(w, "start", w.now.apps[f.name], w.nodes["h1"]); err != nil {
			w.t.Fatal(err)
		}
	}
	if _, err := w.settled(returning, w.now); err != nil {
		w.t.Fatal(err)
	}
	w.clients.follow(w.now)
}

// step carries out one step, and looks whether all is as it should be.
func (w *world) step(s Step) error {
	o, _ := named(s.Do)
	next := w.now.clone()
	o.then(next, s.On)
	meets := next
	if o.between != nil {
		meets = w.now.clone()
		o.between(meets, s.On)
	}
	w.clients.follow(w.now, next, meets)
	w.past = append(w.past, done{Step: s, begun: time.Now()})
	last := &w.past[len(w.past)-1]
	fault, failed := w.meanwhile(s)
	err := o.do(w, s.On, w.nodes[s.By])
	took := time.Since(last.begun)
	if fault := <-failed; fault != nil {
		return fault
	}
	outcomes := []*state{next}
	if code := exitCode(err); s.Fault != "" && code == refusedCode {
		outcomes = []*state{w.now}
	} else if s.Fault != "" && code > 0 {
		outcomes = []*state{w.now, next} // the verb may say that it does not know
	} else if err != nil {
		return err
	}
	w.now, err = w.settled(max(o.limit, fault.limit, confirming), outcomes...)
	last.settled = time.Now()
	w.t.Logf("%-32s # %s, %.1f s, and %.1f s until all is well", s, last.begun.UTC().Format("15:04:05"), took.Seconds(), time.Since(last.begun).Seconds()-took.Seconds())
	if err != nil {
		return err
	}
	w.clients.follow(w.now)
	time.Sleep(calm)
	return w.unlost()
}

// meanwhile has the fault of a step come while that is carried out.
func (w *world) meanwhile(s Step) (operation, <-chan error) {
	failed := make(chan error, 1)
	o, ok := named(s.Fault)
	if !ok {
		failed <- nil
		return o, failed
	}
	go func() {
		time.Sleep(300 * time.Millisecond) // the verb has begun
		failed <- o.do(w, s.At, w.nodes[s.By])
	}()
	return o, failed
}

// refusedCode is the exit code of a verb that has changed nothing.
const refusedCode = 2

// exit is the error of a verb that did not end with 0.
type exit struct {
	code int
	text string
}

func (e exit) Error() string { return e.text }

// exitCode is that of the verb which an error is of, 0 where it is of none.
func exitCode(err error) int {
	var e exit
	errors.As(err, &e)
	return e.code
}

// refusal returns what is wrong with the outcome of a verb that had to be refused.
func refusal(err error) error {
	if exitCode(err) == refusedCode {
		return nil
	}
	return fmt.Errorf("not refused: %w", err)
}

// verb runs a verb that has to succeed.
func (w *world) verb(n *lab.Node, name string, args ...string) error {
	if r := n.Run(name, args...); r.Code != 0 {
		if r.Code < 0 { // it was given up: what its servers are at, they print when they end so
			for _, up := range w.now.up() {
				_ = syscall.Kill(w.nodes[up].Inner(), syscall.SIGQUIT)
			}
		}
		return exit{r.Code, fmt.Sprintf("meshnode %s %s ended with exit code %d: %s%s", name, strings.Join(args, " "), r.Code, r.Out, r.Err)}
	}
	return nil
}

// stop stops a server in order, after its clients have left, which has to end in time, by itself and well.
func (w *world) stop(name string) error {
	w.clients.without(name)
	n := w.nodes[name]
	if err := n.Stop(stopping); err != nil {
		return fmt.Errorf("%s was stopped: %w", name, err)
	}
	return w.gone(name)
}
