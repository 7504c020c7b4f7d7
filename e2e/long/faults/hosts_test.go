package faults

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/fixture"
	"meshnode/e2e/lab"
	"meshnode/node/api"
)

// younger are the system calls that Linux 4.19 lacks and a program may make, and older ones that containers refuse. strace passes over a name that it does not know.
var younger = []string{"pidfd_send_signal", "io_uring_setup", "io_uring_register", "io_uring_enter", "open_tree", "move_mount", "fsopen", "fsmount", "fspick", "pidfd_open", "clone3", "close_range", "openat2",
	"pidfd_getfd", "faccessat2", "process_madvise", "epoll_pwait2", "mount_setattr", "landlock_create_ruleset", "memfd_secret", "process_mrelease", "futex_waitv",
	"cachestat", "fchmodat2", "futex_wake", "futex_wait", "futex_requeue", "statmount", "listmount", "mseal",
	"bpf", "memfd_create", "copy_file_range", "statx", "membarrier", "rseq", "userfaultfd", "perf_event_open"}

// toldOf is what is named, once, where a call is refused; for all others nothing is lost that an operator would notice.
var toldOf = map[string]string{
	"bpf":         "workers are given their connections one by one",
	"pidfd_open":  "what waits for a worker that accepts nothing has to wait for it",
	"pidfd_getfd": "what waits for a worker that accepts nothing has to wait for it",
}

// host is a server whose kernel can be told to lack calls.
type host struct {
	*lab.Node
	t    *testing.T
	dir  string
	runs int
}

// under has the next start of the node made under strace with these arguments, in a control group of its own as systemd gives one, so that workers are
// forked into theirs. It returns the file that the trace goes to.
func (h *host) under(args string) string {
	h.t.Helper()
	h.runs++
	trace := filepath.Join(h.dir, fmt.Sprintf("trace-%d", h.runs))
	group := filepath.Join(h.dir, "groups")
	own := filepath.Join(group, fmt.Sprintf("meshnode-e2e-%d", os.Getpid()))
	h.Program = filepath.Join(h.dir, "node.sh")
	text := fmt.Sprintf("#!/bin/sh\nmkdir -p %s && mount -t cgroup2 none %[1]s && mkdir -p %s && echo $$ >%[2]s/cgroup.procs\nexec strace -D -f -qq --seccomp-bpf -o %s %s %s \"$@\"\n",
		group, own, trace, args, lab.Binary(h.t))
	fixture.WriteExecutable(h.t, h.Program, []byte(text), 0o755)
	return trace
}

// groupsEnd removes the control groups, which outlive their mount.
func groupsEnd(dir string) {
	group := filepath.Join(dir, "groups")
	_ = exec.Command("unshare", "-m", "sh", "-c", fmt.Sprintf("mount -t cgroup2 none %s && find %[1]s/meshnode-e2e-%d -depth -type d -exec rmdir {} +", group, os.Getpid())).Run()
}

// serves waits until each app answers with both of its workers.
func (h *host) serves(l *lab.Lab, urls ...string) {
	h.t.Helper()
	for _, url := range urls {
		lab.Eventually(h.t, 40*time.Second, func() error {
			by, err := lab.Many(l.Client(true), url, 12, 6)
			if err == nil && len(by) != 2 {
				err = fmt.Errorf("%s is served by %v, want both workers", url, by)
			}
			return err
		})
	}
}

// hangs stops a worker while connections wait for it, until the node has said so, and has it go on. All are answered: by the other worker, or by this one in the end.
func (h *host) hangs(l *lab.Lab, url string) {
	h.t.Helper()
	workers, err := h.Workers()
	i := slices.IndexFunc(workers, func(w api.WorkerStatus) bool { return w.App == "any" })
	if err != nil || i < 0 {
		h.t.Fatalf("%+v, %v", workers, err)
	}
	since := time.Now()
	if err := syscall.Kill(workers[i].PID, syscall.SIGSTOP); err != nil {
		h.t.Fatal(err)
	}
	answered, said := make(chan error), make(chan struct{})
	go func() { // on a slow machine the other worker may have answered all, before one was given to this
		for {
			_, err := lab.Many(l.Client(true), url, 6, 6)
			select {
			case <-said:
			default:
				if err == nil {
					continue
				}
			}
			answered <- err
			return
		}
	}()
	lab.Eventually(h.t, 10*time.Second, func() error {
		if h.Logged("worker accepts nothing", since).IsZero() {
			return errors.New("nothing is said of the stopped worker")
		}
		return nil
	})
	close(said)
	if err := syscall.Kill(workers[i].PID, syscall.SIGCONT); err != nil {
		h.t.Fatal(err)
	}
	if err := <-answered; err != nil {
		h.t.Error(err)
	}
}

// ends has the verb kill end the node, though it may not use the names that newer kernels have for processes.
func (h *host) ends(how string) {
	h.t.Helper()
	for _, name := range []string{"pidfd_send_signal", "pidfd_open"} {
		r := h.RunBy("strace", "-f", "-qq", "-o", "/dev/null", "-e", "inject="+name+":error="+how, lab.Binary(h.t), "kill", "-data-dir", h.Dir)
		if r.Code != 0 {
			h.t.Errorf("kill without %s: exit %d, %s", name, r.Code, r.Err)
		}
		if _, _, err := h.Exited(10 * time.Second); err != nil {
			h.t.Error(err)
		}
		if name == "pidfd_send_signal" {
			h.Restart()
			lab.Eventually(h.t, 20*time.Second, func() error { _, err := h.Status(); return err })
		}
	}
}

var (
	callMade = regexp.MustCompile(`^\d+ +([a-z0-9_]+)\(`)
	numbers  = regexp.MustCompile(`[0-9]+`)
)

// called are the calls in a trace, by name.
func called(t *testing.T, trace string) []string {
	t.Helper()
	f, err := os.Open(trace)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	seen := make(map[string]bool)
	for lines := bufio.NewScanner(f); lines.Scan(); {
		if m := callMade.FindStringSubmatch(lines.Text()); m != nil {
			seen[m[1]] = true
		}
	}
	var out []string
	for _, name := range younger {
		if seen[name] {
			out = append(out, name)
		}
	}
	return out
}

// repeated are lines of a log that speak of something refused and come more than once, whoever they are about.
func repeated(log string) []string {
	seen := make(map[string]int)
	for line := range strings.Lines(log) {
		if _, said, ok := strings.Cut(line, "] "); ok && (strings.Contains(said, "not implemented") || strings.Contains(said, "not permitted") || strings.Contains(said, "not supported")) {
			seen[numbers.ReplaceAllString(said, "n")]++
		}
	}
	var out []string
	for said, n := range seen {
		if n > 1 {
			out = append(out, fmt.Sprintf("%d times: %s", n, said))
		}
	}
	return out
}

// A kernel of 4.19, and a container whose filter refuses what it does not know, lack system calls that this node, Go's runtime and Node.js make where they are. Which
// ones they make here is traced; then each is refused, in both ways that there are: workers start and serve, and what is lost is named once.
func TestCallsThatTheKernelLacks(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	if _, err := exec.LookPath("strace"); err != nil {
		t.Skip("needs strace: apt-get install strace")
	}
	dir := t.TempDir()
	t.Cleanup(func() { groupsEnd(dir) }) // once the lab has ended what runs in them
	l := lab.New(t, 1)
	if !l.Spaces() {
		t.Skip("needs root")
	}
	h := &host{Node: l.Host(1).Prepare("-join", l.Host(1).IP+":7946"), t: t, dir: dir}
	trace := h.under("-e trace=?" + strings.Join(younger, ",?"))
	h.Restart()
	h.Voters(20*time.Second, 1, 1)
	// A large environment goes from the node to its keeper by another way than a small one.
	web := fmt.Sprintf(`{ name: 'web', script: %q, instances: 2, exec_mode: 'cluster', env: { LARGE: 'x'.repeat(60000) } }`, lab.App(t, "plain.js"))
	h.Must("start", fixture.WriteEcosystem(t, web))
	h.Must("start", "-n", "any", "-i", "2", "-mode", "port", "-port", "8080", fixture.GoProgram(t))
	h.serves(l, h.URL(3000, "/?ms=20"), h.URL(8080, "/?ms=20"))
	h.hangs(l, h.URL(8080, "/?ms=20"))
	if err := h.Stop(30 * time.Second); err != nil {
		t.Fatal(err)
	}
	made := called(t, trace)
	t.Logf("made here: %v", made)
	expected := []string{"bpf", "memfd_create", "pidfd_getfd"}
	if err := exec.Command("unshare", "-m", "sh", "-c", "mount -t cgroup2 none "+dir+"/groups && mkdir "+dir+"/groups/meshnode-probe && rmdir "+dir+"/groups/meshnode-probe").Run(); err == nil {
		expected = append(expected, "clone3")
	} else {
		t.Logf("control groups cannot be made here, so no worker is forked into one: %v", err)
	}
	for _, name := range expected {
		if !slices.Contains(made, name) {
			t.Errorf("%s is not among the calls that were made: this test does not see what it should", name)
		}
	}
	for _, name := range made {
		for _, how := range []string{"ENOSYS", "EPERM"} {
			t.Run(name+" "+how, func(t *testing.T) {
				h.t = t
				urls := []string{h.URL(8080, "/?ms=20"), h.URL(3000, "/?ms=20")}
				if name == "clone3" && how == "EPERM" {
					urls = urls[:1] // the C library that Node.js runs on takes that for its last word, with or without us
				}
				before := len(h.Output())
				h.under(fmt.Sprintf("-e trace=%s -e inject=%[1]s:error=%s", name, how))
				h.Restart()
				defer h.Kill() // where it is not stopped below
				h.serves(l, urls...)
				if strings.HasPrefix(name, "pidfd_") {
					h.hangs(l, urls[0])
					h.ends(how)
				}
				if err := h.Stop(30 * time.Second); err != nil {
					t.Error(err)
				}
				log := h.Output()[before:]
				if again := repeated(log); len(again) > 0 {
					t.Errorf("said again and again: %v", again)
				}
				if what := toldOf[name]; what != "" && strings.Count(log, what) != 1 {
					t.Errorf("%q is said %d times in:\n%s", what, strings.Count(log, what), log)
				}
			})
		}
	}
}
