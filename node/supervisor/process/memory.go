package process

import (
	"bufio"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"meshnode/node/host/cgroup"
)

// TreeMemory is the resident memory of a process with all its descendants, in bytes.
func TreeMemory(pid int) uint64 {
	dir := filepath.Join("/proc", strconv.Itoa(pid))
	raw, err := os.ReadFile(filepath.Join(dir, "statm"))
	f := strings.Fields(string(raw))
	if err != nil || len(f) < 2 {
		return 0
	}
	pages, _ := strconv.ParseUint(f[1], 10, 64)
	sum := pages * uint64(os.Getpagesize())
	lists, _ := filepath.Glob(filepath.Join(dir, "task", "[0-9]*", "children"))
	for _, list := range lists {
		raw, _ := os.ReadFile(list) // a thread that has ended has none
		for _, child := range strings.Fields(string(raw)) {
			if n, err := strconv.Atoi(child); err == nil {
				sum += TreeMemory(n)
			}
		}
	}
	return sum
}

// OOMCounter knows whether the kernel has ended processes of late because memory had run out. It says so of no process, but counts: of a
// worker's control group where there is one, else of the whole server.
type OOMCounter struct {
	mu     sync.Mutex
	before [2]uint64 // at the last two looks, the older first: an end is noticed a moment after it was counted
}

// vmstat is where the kernel counts for the whole server.
const vmstat = "/proc/vmstat"

// NewOOMCounter begins with the present count.
func NewOOMCounter() *OOMCounter {
	k := oomKills(vmstat)
	return &OOMCounter{before: [2]uint64{k, k}}
}

// Sample notes the count. It is called once a second.
func (s *OOMCounter) Sample() {
	k := oomKills(vmstat)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.before = [2]uint64{s.before[1], k}
}

// HasKilled reports whether a process that the supervisor did not kill ended because memory had run out.
func (s *OOMCounter) HasKilled(groups *cgroup.Groups, number int) bool {
	if groups != nil && oomKills(filepath.Join(groups.Folder(number), "memory.events")) > 0 {
		return true
	}
	k := oomKills(vmstat)
	s.mu.Lock()
	defer s.mu.Unlock()
	return k > s.before[0]
}

// oomKills is the count in a file of the kernel's; 0 where it is not told.
func oomKills(path string) uint64 {
	f, err := os.Open(path)
	if err != nil {
		return 0
	}
	defer f.Close()
	for lines := bufio.NewScanner(f); lines.Scan(); {
		if text, ok := strings.CutPrefix(lines.Text(), "oom_kill "); ok {
			k, _ := strconv.ParseUint(text, 10, 64)
			return k
		}
	}
	return 0
}
