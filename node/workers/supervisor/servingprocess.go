package supervisor

import (
	"cmp"
	"fmt"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"meshnode/node/host/processes/procfs"
	"meshnode/node/workers/supervisor/nodeipc"
)

// How often the processes of a worker are searched. A launcher starts its program early, and a search reads many files.
const (
	youngWorkerAge     = 30 * time.Second
	youngSearchEvery   = 250 * time.Millisecond
	settledSearchEvery = 30 * time.Second
)

// servingProcess caches which of a worker's processes runs the app.
type servingProcess struct {
	mu       sync.Mutex // guards the fields below
	pid      int
	searched time.Time
}

// findServingPID returns the process that runs the app. Behind a launcher, such as npm or a shell, that is not the started one.
func (p *workerProcess) findServingPID() int {
	if p.PID <= 0 {
		return 0
	}
	if p.Channel != nil {
		if pid, listens := p.Channel.FindListener(); listens {
			return cmp.Or(pid, p.PID)
		}
	}
	cache := &p.servingProcess
	cache.mu.Lock()
	defer cache.mu.Unlock()
	age := time.Since(cache.searched)
	isDue := age > settledSearchEvery || (age > youngSearchEvery && cache.searched.Sub(p.started) < youngWorkerAge)
	if isDue || (cache.pid != p.PID && procfs.Ending(cache.pid)) {
		cache.pid = p.searchProcesses()
		cache.searched = time.Now()
	}
	return cache.pid
}

func (p *workerProcess) searchProcesses() int {
	tree := procfs.ListTree(p.PID)
	if len(tree) == 1 {
		return p.PID
	}
	if addr, err := netip.ParseAddrPort(p.Addr); err == nil {
		if pid := procfs.FindListenerAmong(tree, addr.Port()); pid > 0 {
			return pid
		}
	}
	return skipLaunchers(p.PID)
}

var runtimeRE = regexp.MustCompile(`^(node|nodejs|bun|deno|java|(python|ruby|php)[\d.]*)$`)

// skipLaunchers follows launchers that have one child. It must end at a runtime, because a shell script also runs tools such as sleep.
func skipLaunchers(started int) int {
	pid := started
	for launchesProgram(procfs.ReadCommandLine(pid)) {
		children := procfs.ListChildren(pid)
		if len(children) != 1 {
			break
		}
		pid = children[0]
	}
	if runtimeRE.MatchString(filepath.Base(procfs.Link(fmt.Sprintf("/proc/%d/exe", pid)))) {
		return pid
	}
	return started
}

// launchesProgram reports whether a running process, by its command line, only starts another.
func launchesProgram(command []string) bool {
	words := strings.Fields(strings.Join(command, " ")) // npm replaces its command line by one title
	if len(words) < 2 {
		return false
	}
	if nodeipc.IsNode(words[0]) {
		return !inherits(words) || slices.Contains([]string{"cross-env", "dotenv", "env-cmd", "yarn.js"}, filepath.Base(words[1]))
	}
	switch filepath.Base(words[0]) {
	case "sh", "bash", "dash":
		return true
	case "bun":
		return words[1] == "run" && len(words) > 2 && filepath.Ext(words[2]) == ""
	case "deno":
		return words[1] == "task"
	}
	return isLauncher(words[0])
}

// findServingPID is that of the slot's worker with this PID. A worker that still starts is described by its started process.
func (s *slot) findServingPID(started int) int {
	if p := s.serving.Load(); p != nil && p.PID == started {
		return p.findServingPID()
	}
	return started
}

// signalApp sends a signal to the serving process. A launcher would end instead of passing it on.
func (p *workerProcess) signalApp(signal syscall.Signal) error {
	if pid := p.findServingPID(); pid != p.PID && slices.Contains(procfs.ListTree(p.PID), pid) {
		return syscall.Kill(pid, signal)
	}
	return p.process.Signal(signal)
}
