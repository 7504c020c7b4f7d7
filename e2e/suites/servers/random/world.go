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

// stopTimeout limits a graceful shutdown: time to drain, time for workers to exit, and a margin for a busy machine. It does not exceed
// twice the drain timeout.
const stopTimeout = drainTimeout + killTimeout + 4*time.Second

// world is one run: the servers, their expected state and their clients.
type world struct {
	t       testing.TB
	lab     *lab.Lab
	dir     string // holds programs, app files and the start records of singletons
	binary  string // upgrade target: the same program under another name
	names   []string
	nodes   map[string]*lab.Node
	want    *state
	clients *clients
	history []stepRecord
	baseFDs int // descriptors that a node had open before the first app

	external string // upstream address for apps with the connect key
}

// stepRecord is an executed step. settled is zero while it is in progress.
type stepRecord struct {
	Step
	begun, settled time.Time
}

// run executes steps on new servers, and returns the first failure and the number of steps up to it. It skips steps that shrinking has made
// impossible.
func run(t testing.TB, steps []Step) (taken int, err error) {
	t.Helper()
	w := newWorld(t)
	w.startCluster()
	defer w.clients.close()
	for i, s := range steps {
		if !s.isPossible(w.want) {
			continue
		}
		if err := w.runStep(s); err != nil {
			return i + 1, fmt.Errorf("%s: %w", s, err)
		}
	}
	return len(steps), w.finish()
}

// newWorld prepares the servers and the programs of the apps.
func newWorld(t testing.TB) *world {
	t.Helper()
	w := &world{t: t, lab: lab.New(t, maxServers+1), dir: lab.AppDir(t), want: initialState(), nodes: make(map[string]*lab.Node)}
	w.binary = filepath.Join(w.dir, "meshnode-next")
	w.installApps()
	w.serveExternal()
	addrs := make(map[string]string)
	for i := range maxServers + 1 {
		h := w.lab.Host(i + 1)
		w.names = append(w.names, h.Name)
		w.nodes[h.Name] = w.prepareNode(h, w.lab.Host(1).IP)
		if h.Name != temporary {
			addrs[h.Name] = h.IP
		}
	}
	w.clients = startClients(w.lab, addrs, w.storeDir(), newMutualTLS(t, w.dir, "vault.test"))
	return w
}

// storeDir is the folder that stands in for the apps' database.
func (w *world) storeDir() string { return filepath.Join(w.dir, "store") }

// installApps puts the apps' programs and files into w.dir.
func (w *world) installApps() {
	w.t.Helper()
	program := filepath.Join(w.dir, "witness")
	build := exec.Command("go", "build", "-trimpath", "-o", program, ".")
	build.Dir = lab.App(w.t, "witness")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	shipped := filepath.Join(w.dir, "shipped")
	for _, c := range []*exec.Cmd{build, exec.Command("cp", lab.Binary(w.t), w.binary), exec.Command("cp", lab.App(w.t, "witness.js"), w.dir),
		exec.Command("mkdir", "-p", filepath.Join(shipped, "data"), filepath.Join(w.dir, "pages"), w.storeDir()),
		exec.Command("cp", program, shipped)} {
		if out, err := c.CombinedOutput(); err != nil {
			w.t.Fatalf("%s: %v: %s", c, err, out)
		}
	}
	if err := os.Chmod(w.storeDir(), 0o777); err != nil { // each project has its own user
		w.t.Fatal(err)
	}
	for name, text := range map[string]string{watchedFile: "", "pages/hello.txt": helloText, "pages/index.html": "home"} {
		if err := os.WriteFile(filepath.Join(w.dir, name), []byte(text), 0o644); err != nil {
			w.t.Fatal(err)
		}
	}
}

// prepareNode returns an unstarted node that will join through joinIP and has its own TMPDIR.
func (w *world) prepareNode(h *lab.Host, joinIP string) *lab.Node {
	zone := "odd"
	if slices.Index(w.names, h.Name)%2 == 1 {
		zone = "even"
	}
	n := h.Prepare("-join", joinIP+":7946", "-zone", zone, "-tag", serverTag, fmt.Sprint("-temporary=", h.Name == temporary))
	files := filepath.Join(w.dir, "tmp-"+h.Name)
	if err := os.MkdirAll(files, 0o755); err != nil {
		w.t.Fatal(err)
	}
	n.Env = []string{"TMPDIR=" + files}
	return n
}

// startCluster starts the first servers, and every feature on them.
func (w *world) startCluster() {
	w.t.Helper()
	for _, name := range w.want.up() {
		w.nodes[name].Restart()
	}
	w.nodes["h1"].Voters(rejoinTimeout, 3, 3)
	w.baseFDs = len(listDescriptors(w.nodes["h1"]))
	if err := importCertificate(w, "", w.nodes["h1"]); err != nil {
		w.t.Fatal(err)
	}
	if err := w.setFloatingIPs(); err != nil {
		w.t.Fatal(err)
	}
	for _, f := range features() {
		if err := f.publish(w, "start", w.want.apps[f.name], w.nodes["h1"]); err != nil {
			w.t.Fatal(err)
		}
	}
	if _, err := w.awaitState(rejoinTimeout, w.want); err != nil {
		w.t.Fatal(err)
	}
	w.clients.setTargets(w.want)
}

// runStep executes one step and checks the invariants.
func (w *world) runStep(s Step) error {
	o, _ := findOperation(s.Do)
	next := w.want.clone()
	o.update(next, s.On)
	interim := next
	if o.interim != nil {
		interim = w.want.clone()
		o.interim(interim, s.On)
	}
	w.clients.setTargets(w.want, next, interim)
	w.history = append(w.history, stepRecord{Step: s, begun: time.Now()})
	last := &w.history[len(w.history)-1]
	fault, failed := w.injectFault(s)
	err := o.do(w, s.On, w.nodes[s.By])
	took := time.Since(last.begun)
	if fault := <-failed; fault != nil {
		return fault
	}
	outcomes := []*state{next}
	if code := exitCode(err); s.Fault != "" && code == refusedCode {
		outcomes = []*state{w.want}
	} else if s.Fault != "" && code > 0 {
		outcomes = []*state{w.want, next} // the command may report an unknown outcome
	} else if err != nil {
		return err
	}
	w.want, err = w.awaitState(max(o.timeout, fault.timeout, settleTimeout), outcomes...)
	last.settled = time.Now()
	w.t.Logf("%-32s # %s, %.1f s, and %.1f s until all is well", s, last.begun.UTC().Format("15:04:05"), took.Seconds(), time.Since(last.begun).Seconds()-took.Seconds())
	if err != nil {
		return err
	}
	w.clients.setTargets(w.want)
	time.Sleep(stepPause)
	return errors.Join(w.checkLosses(), w.clients.ledger.check())
}

// injectFault triggers the step's fault, if any, in the background.
func (w *world) injectFault(s Step) (operation, <-chan error) {
	failed := make(chan error, 1)
	o, ok := findOperation(s.Fault)
	if !ok {
		failed <- nil
		return o, failed
	}
	go func() {
		time.Sleep(300 * time.Millisecond) // let the command begin
		failed <- o.do(w, s.At, w.nodes[s.By])
	}()
	return o, failed
}

// refusedCode is the exit code of a command that changed nothing.
const refusedCode = 2

type exitError struct {
	code int
	text string
}

func (e exitError) Error() string { return e.text }

// exitCode returns the code of an exitError, or 0 for any other error.
func exitCode(err error) int {
	var e exitError
	errors.As(err, &e)
	return e.code
}

// expectRefusal returns nil only if err means that the command was refused.
func expectRefusal(err error) error {
	if exitCode(err) == refusedCode {
		return nil
	}
	return fmt.Errorf("not refused: %w", err)
}

// runCLI runs a meshnode command, and returns an exitError if it fails.
func (w *world) runCLI(n *lab.Node, name string, args ...string) error {
	if r := n.Run(name, args...); r.Code != 0 {
		if r.Code < 0 { // timed out: make the nodes dump their goroutines
			for _, up := range w.want.up() {
				_ = syscall.Kill(w.nodes[up].Inner(), syscall.SIGQUIT)
			}
		}
		return exitError{r.Code, fmt.Sprintf("meshnode %s %s ended with exit code %d: %s%s", name, strings.Join(args, " "),
			r.Code, r.Out, r.Err)}
	}
	return nil
}

// stopServer directs clients away from a server and stops it gracefully. It must exit cleanly within stopTimeout.
func (w *world) stopServer(name string) error {
	w.clients.excludeServer(name)
	w.clients.isStopping.Store(true)
	n := w.nodes[name]
	if err := n.Stop(stopTimeout); err != nil {
		return fmt.Errorf("%s was stopped: %w", name, err)
	}
	return w.checkNoProcesses(name)
}
