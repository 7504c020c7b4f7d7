package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// terminal is a running demo as its user sees it: what it prints, and a second terminal to paste into.
type terminal struct {
	t       *testing.T
	cmd     *exec.Cmd
	exited  chan struct{}
	logPath string
	home    string // the user's HOME and TMPDIR, which must be empty at the end
	env     []string
	pasted  map[string]bool
}

// count is a line of the demo's counter.
type count struct{ answered, failed, lost int }

// buildDemo builds what "make demo" needs, so that the demo finds a warm build. It returns the folder of the programs.
func buildDemo(t *testing.T) string {
	t.Helper()
	bin := t.TempDir()
	for _, pkg := range []string{"./cmd/meshnode", "./e2e/cmd/demo", "./e2e/cmd/demo/shop"} {
		if err := build(t.Context(), "../../..", pkg, filepath.Join(bin, filepath.Base(pkg))); err != nil {
			t.Fatal(err)
		}
	}
	return bin
}

// makeUser returns an empty folder, and an environment that puts all files there. Its PATH has Go, but no Node.js.
func makeUser(t *testing.T) (home string, env []string) {
	t.Helper()
	home, err := os.MkdirTemp("", "a user's ") // pasted commands must quote it; the path of t.TempDir is too long for sockets
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(home) })
	text, err := exec.Command("go", "env", "GOROOT", "GOCACHE", "GOMODCACHE").Output()
	if err != nil {
		t.Fatal(err)
	}
	goEnv := strings.Split(string(text), "\n")
	// Go keeps its counters in the configuration folder, and the shells write there too.
	other := t.TempDir()
	return home, append(os.Environ(), "HOME="+home, "TMPDIR="+home, "XDG_CACHE_HOME=", "XDG_CONFIG_HOME="+other, "XDG_DATA_HOME="+other,
		"PATH="+filepath.Join(goEnv[0], "bin"), "GOCACHE="+goEnv[1], "GOMODCACHE="+goEnv[2], "MESHNODE_CONTEXT=production")
}

func startDemo(t *testing.T, bin, first string) *terminal {
	t.Helper()
	term := &terminal{t: t, logPath: filepath.Join(t.TempDir(), "output"), exited: make(chan struct{}), pasted: map[string]bool{}}
	term.home, term.env = makeUser(t)
	log, err := os.Create(term.logPath)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	term.cmd = exec.Command(filepath.Join(bin, "demo"), "-first", first, "-bin", filepath.Join(bin, "meshnode"))
	term.cmd.Env = term.env
	term.cmd.Stdout = log
	term.cmd.Stderr = log
	term.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // as a shell does, so that Ctrl-C reaches its group
	if err := term.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		_ = term.cmd.Wait() // ProcessState has the result
		close(term.exited)
	}()
	t.Cleanup(func() {
		_ = term.cmd.Process.Signal(os.Interrupt) // it has ended, unless the test has failed
		<-term.exited
		if t.Failed() {
			t.Logf("the demo printed:\n%s", term.output())
		}
	})
	return term
}

func (term *terminal) output() string {
	text, err := os.ReadFile(term.logPath)
	if err != nil {
		term.t.Fatal(err)
	}
	return string(text)
}

func (term *terminal) await(what string, isDone func() bool) {
	term.t.Helper()
	deadline := time.After(2 * time.Minute)
	for !isDone() {
		select {
		case <-term.exited:
			term.t.Fatalf("the demo has exited before %s", what)
		case <-deadline:
			term.t.Fatalf("timed out waiting for %s", what)
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// find returns the first group of a pattern in the demo's output.
func (term *terminal) find(pattern string) string {
	term.t.Helper()
	match := regexp.MustCompile("(?m)" + pattern).FindStringSubmatch(term.output())
	if match == nil {
		term.t.Fatalf("the demo has not printed %s", pattern)
	}
	return match[1]
}

// count returns the last line of the counter, or zeros before the first.
func (term *terminal) count() count {
	pattern := regexp.MustCompile(`requests: (\d+) answered, (\d+) failed on purpose, (\d+) lost\n`)
	lines := pattern.FindAllStringSubmatch(term.output(), -1)
	if len(lines) == 0 {
		return count{}
	}
	var numbers []int
	for _, digits := range lines[len(lines)-1][1:] {
		n, _ := strconv.Atoi(digits) // the pattern has checked them
		numbers = append(numbers, n)
	}
	return count{answered: numbers[0], failed: numbers[1], lost: numbers[2]}
}

// awaitAnswers waits until a second's worth of further requests is answered.
func (term *terminal) awaitAnswers() count {
	term.t.Helper()
	want := term.count().answered + requestRate
	term.await("more answers", func() bool { return term.count().answered >= want })
	return term.count()
}

// paste runs the command that the demo has printed below a title, and returns its output.
func (term *terminal) paste(shell, title string, wantCode int) string {
	term.t.Helper()
	command := term.find("^" + title + ".*:\n  (.+)$")
	term.pasted[command] = true
	return term.run(shell, command, wantCode)
}

// meshnode runs a command of the user's own.
func (term *terminal) meshnode(args string) string {
	term.t.Helper()
	return term.run("sh", term.find(`^  (.+) routes shop$`)+" "+args, 0)
}

func (term *terminal) run(shell, command string, wantCode int) string {
	term.t.Helper()
	cmd := exec.CommandContext(term.t.Context(), shell, "-c", command)
	cmd.Env = slices.Clone(term.env)
	cmd.Env = append(cmd.Env, "PATH="+os.Getenv("PATH"))
	if shell == "fish" {
		cmd.Env = append(cmd.Env, "XDG_CACHE_HOME="+term.t.TempDir()) // it makes a folder there
	}
	text, err := cmd.CombinedOutput()
	if _, exited := errors.AsType[*exec.ExitError](err); err != nil && !exited {
		term.t.Fatal(err)
	}
	if code := cmd.ProcessState.ExitCode(); code != wantCode {
		term.t.Fatalf("%s: %s: exit code %d, want %d:\n%s", shell, command, code, wantCode, text)
	}
	return string(text)
}

func (term *terminal) pressCtrlC() {
	term.t.Helper()
	if err := syscall.Kill(-term.cmd.Process.Pid, syscall.SIGINT); err != nil {
		term.t.Fatal(err)
	}
	<-term.exited
	if !term.cmd.ProcessState.Success() {
		term.t.Errorf("after Ctrl-C: %s", term.cmd.ProcessState)
	}
}

func (term *terminal) expectNothingLeft() {
	term.t.Helper()
	files, err := os.ReadDir(term.home)
	if err != nil || len(files) > 0 {
		term.t.Errorf("files left behind: %v, %v", files, err)
	}
	if processes := term.listProcesses(); len(processes) > 0 {
		term.t.Errorf("processes left behind: %q", processes)
	}
}

// listProcesses returns the command lines of the processes that have the user's folder in their environment.
func (term *terminal) listProcesses() []string {
	folders, err := filepath.Glob("/proc/[0-9]*")
	if err != nil {
		term.t.Fatal(err)
	}
	var processes []string
	for _, folder := range folders {
		// A process may end meanwhile.
		environ, _ := os.ReadFile(folder + "/environ")
		if strings.Contains(string(environ), term.home) {
			args, _ := os.ReadFile(folder + "/cmdline")
			processes = append(processes, fmt.Sprint(folder, " ", strings.ReplaceAll(string(args), "\x00", " ")))
		}
	}
	return processes
}
