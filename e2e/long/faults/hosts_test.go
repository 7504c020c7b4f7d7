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

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/node/portable/api"
)

// optionalSyscalls are system calls that Linux 4.19 lacks or that containers refuse. strace ignores names that it does not know.
var optionalSyscalls = []string{"pidfd_send_signal", "io_uring_setup", "io_uring_register", "io_uring_enter", "open_tree", "move_mount",
	"fsopen", "fsmount", "fspick", "pidfd_open", "clone3", "close_range", "openat2",
	"pidfd_getfd", "faccessat2", "process_madvise", "epoll_pwait2", "mount_setattr", "landlock_create_ruleset", "memfd_secret", "process_mrelease", "futex_waitv",
	"cachestat", "fchmodat2", "futex_wake", "futex_wait", "futex_requeue", "statmount", "listmount", "mseal",
	"bpf", "memfd_create", "copy_file_range", "statx", "membarrier", "rseq", "userfaultfd", "perf_event_open"}

// syscallWarnings holds the message that is logged once when a system call is refused. Other refusals have no visible effect.
var syscallWarnings = map[string]string{
	"bpf":         "workers are given their connections one by one",
	"pidfd_open":  "what waits for a worker that accepts nothing has to wait for it",
	"pidfd_getfd": "what waits for a worker that accepts nothing has to wait for it",
}

// host is a server whose system calls can be made to fail.
type host struct {
	*lab.Node
	t    *testing.T
	dir  string
	runs int
}

// useStrace makes the node's next start run under strace with args, and returns the trace file. As under systemd, the node gets its own
// cgroup, so that workers are forked into cgroups too.
func (h *host) useStrace(args string) string {
	h.t.Helper()
	h.runs++
	trace := filepath.Join(h.dir, fmt.Sprintf("trace-%d", h.runs))
	group := filepath.Join(h.dir, "groups")
	own := filepath.Join(group, fmt.Sprintf("meshnode-e2e-%d", os.Getpid()))
	h.Launcher = []string{filepath.Join(h.dir, "node.sh")}
	text := fmt.Sprintf("#!/bin/sh\nmkdir -p %s && mount -t cgroup2 none %[1]s && mkdir -p %s && echo $$ >%[2]s/cgroup.procs\n"+
		"exec strace -D -f -qq --seccomp-bpf -o %s %s \"$@\"\n",
		group, own, trace, args)
	fixture.WriteExecutable(h.t, h.Launcher[0], []byte(text), 0o755)
	return trace
}

// removeCgroups removes the control groups, which outlive their mount.
func removeCgroups(dir string) {
	group := filepath.Join(dir, "groups")
	_ = exec.Command("unshare", "-m", "sh", "-c", fmt.Sprintf("mount -t cgroup2 none %s && find %[1]s/meshnode-e2e-%d -depth -type d -exec rmdir {} +", group, os.Getpid())).Run()
}

// awaitServing waits until each URL is served by both workers of its app.
func (h *host) awaitServing(l *lab.Lab, urls ...string) {
	h.t.Helper()
	for _, url := range urls {
		lab.Eventually(h.t, 40*time.Second, func() error {
			byWorker, err := lab.Many(l.Client(true), url, 12, 6)
			if err == nil && len(byWorker) != 2 {
				err = fmt.Errorf("%s is served by %v, want both workers", url, byWorker)
			}
			return err
		})
	}
}

// checkHungWorker suspends a worker under load until the node logs the hang, and then resumes it. No request may fail.
func (h *host) checkHungWorker(l *lab.Lab, url string) {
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
	result, logged := make(chan error), make(chan struct{})
	go func() { // repeats because the other worker may get a whole batch
		for {
			_, err := lab.Many(l.Client(true), url, 6, 6)
			select {
			case <-logged:
			default:
				if err == nil {
					continue
				}
			}
			result <- err
			return
		}
	}()
	lab.Eventually(h.t, 10*time.Second, func() error {
		if h.Logged("worker accepts nothing", since).IsZero() {
			return errors.New("nothing is said of the stopped worker")
		}
		return nil
	})
	close(logged)
	if err := syscall.Kill(workers[i].PID, syscall.SIGCONT); err != nil {
		h.t.Fatal(err)
	}
	if err := <-result; err != nil {
		h.t.Error(err)
	}
}

// checkKill checks that the kill command stops the node when the pidfd calls fail with errno.
func (h *host) checkKill(errno string) {
	h.t.Helper()
	for _, name := range []string{"pidfd_send_signal", "pidfd_open"} {
		r := h.RunBy("strace", "-f", "-qq", "-o", "/dev/null", "-e", "inject="+name+":error="+errno, lab.Binary(h.t), "kill",
			"-data-dir", h.Dir)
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
	syscallLine = regexp.MustCompile(`^\d+ +([a-z0-9_]+)\(`)
	numbers     = regexp.MustCompile(`[0-9]+`)
)

// tracedSyscalls returns the optionalSyscalls that appear in a trace file.
func tracedSyscalls(t *testing.T, trace string) []string {
	t.Helper()
	f, err := os.Open(trace)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	seen := make(map[string]bool)
	for lines := bufio.NewScanner(f); lines.Scan(); {
		if m := syscallLine.FindStringSubmatch(lines.Text()); m != nil {
			seen[m[1]] = true
		}
	}
	var out []string
	for _, name := range optionalSyscalls {
		if seen[name] {
			out = append(out, name)
		}
	}
	return out
}

// repeatedRefusals returns the log messages about refused calls that appear more than once, ignoring numbers.
func repeatedRefusals(log string) []string {
	seen := make(map[string]int)
	for line := range strings.Lines(log) {
		if _, msg, ok := strings.Cut(line, "] "); ok &&
			(strings.Contains(msg, "not implemented") || strings.Contains(msg, "not permitted") || strings.Contains(msg, "not supported")) {
			seen[numbers.ReplaceAllString(msg, "n")]++
		}
	}
	var out []string
	for msg, n := range seen {
		if n > 1 {
			out = append(out, fmt.Sprintf("%d times: %s", n, msg))
		}
	}
	return out
}

// Old kernels and containers lack some system calls that meshnode, Go and Node.js use when available. The test traces which are used, then
// fails each with ENOSYS and EPERM. Workers must still serve, and a lost feature is logged once.
func TestCallsThatTheKernelLacks(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	if _, err := exec.LookPath("strace"); err != nil {
		t.Skip("needs strace: apt-get install strace")
	}
	dir := t.TempDir()
	t.Cleanup(func() { removeCgroups(dir) }) // runs after the lab has stopped its processes
	l := lab.New(t, 1)
	if !l.Spaces() {
		t.Skip("needs root")
	}
	h := &host{Node: l.Host(1).Prepare("-join", l.Host(1).IP+":7946"), t: t, dir: dir}
	trace := h.useStrace("-e trace=?" + strings.Join(optionalSyscalls, ",?"))
	h.Restart()
	h.Voters(20*time.Second, 1, 1)
	// A large environment takes a different path from the node to its keeper than a small one.
	web := fmt.Sprintf(`{ name: 'web', script: %q, instances: 2, exec_mode: 'cluster', env: { LARGE: 'x'.repeat(60000) } }`, lab.App(t, "plain.js"))
	h.Must("start", fixture.WriteEcosystem(t, web))
	h.Must("start", "-n", "any", "-i", "2", "-mode", "port", "-port", "8080", fixture.GoProgram(t))
	h.awaitServing(l, h.URL(3000, "/?ms=20"), h.URL(8080, "/?ms=20"))
	h.checkHungWorker(l, h.URL(8080, "/?ms=20"))
	if err := h.Stop(30 * time.Second); err != nil {
		t.Fatal(err)
	}
	used := tracedSyscalls(t, trace)
	t.Logf("made here: %v", used)
	expected := []string{"bpf", "memfd_create", "pidfd_getfd"}
	if err := exec.Command("unshare", "-m", "sh", "-c", "mount -t cgroup2 none "+dir+"/groups && mkdir "+dir+"/groups/meshnode-probe && rmdir "+dir+"/groups/meshnode-probe").Run(); err == nil {
		expected = append(expected, "clone3")
	} else {
		t.Logf("control groups cannot be made here, so no worker is forked into one: %v", err)
	}
	for _, name := range expected {
		if !slices.Contains(used, name) {
			t.Errorf("%s is not among the calls that were made: this test does not see what it should", name)
		}
	}
	for _, name := range used {
		for _, errno := range []string{"ENOSYS", "EPERM"} {
			t.Run(name+" "+errno, func(t *testing.T) {
				h.t = t
				urls := []string{h.URL(8080, "/?ms=20"), h.URL(3000, "/?ms=20")}
				if name == "clone3" && errno == "EPERM" {
					urls = urls[:1] // Node.js fails regardless: its C library has no fallback after EPERM
				}
				if name == "io_uring_enter" {
					urls = urls[:1] // only Node.js makes this call, and a kernel that lacks it lacks io_uring_setup too
				}
				before := len(h.Output())
				h.useStrace(fmt.Sprintf("-e trace=%s -e inject=%[1]s:error=%s", name, errno))
				h.Restart()
				defer h.Kill() // in case the test fails before Stop
				h.awaitServing(l, urls...)
				if strings.HasPrefix(name, "pidfd_") {
					h.checkHungWorker(l, urls[0])
					h.checkKill(errno)
				}
				if err := h.Stop(30 * time.Second); err != nil {
					t.Error(err)
				}
				log := h.Output()[before:]
				if repeats := repeatedRefusals(log); len(repeats) > 0 {
					t.Errorf("said again and again: %v", repeats)
				}
				if warning := syscallWarnings[name]; warning != "" && strings.Count(log, warning) != 1 {
					t.Errorf("%q is said %d times in:\n%s", warning, strings.Count(log, warning), log)
				}
			})
		}
	}
}
