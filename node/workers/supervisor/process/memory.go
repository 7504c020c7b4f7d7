package process

import (
	"bufio"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"meshnode/node/host/processes/cgroup"
)

// OOMCounter detects recent out-of-memory kills. The kernel does not name the victim; it only counts kills per cgroup and per server.
type OOMCounter struct {
	mu      sync.Mutex
	samples [2]uint64 // the last two, older first: an exit is noticed shortly after it is counted
}

const vmstatPath = "/proc/vmstat"

// NewOOMCounter returns a counter that ignores earlier kills.
func NewOOMCounter() *OOMCounter {
	kills := readOOMKills(vmstatPath)
	return &OOMCounter{samples: [2]uint64{kills, kills}}
}

// Sample records the server's kill count. Call it once a second.
func (c *OOMCounter) Sample() {
	kills := readOOMKills(vmstatPath)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.samples = [2]uint64{c.samples[1], kills}
}

// HasKilled reports whether an unexpected SIGKILL of the worker with this number probably came from the OOM killer.
func (c *OOMCounter) HasKilled(groups *cgroup.Groups, number int) bool {
	if groups != nil && readOOMKills(filepath.Join(groups.Folder(number), "memory.events")) > 0 {
		return true
	}
	kills := readOOMKills(vmstatPath)
	c.mu.Lock()
	defer c.mu.Unlock()
	return kills > c.samples[0]
}

func readOOMKills(path string) uint64 {
	f, err := os.Open(path)
	if err != nil {
		return 0
	}
	defer f.Close()
	for lines := bufio.NewScanner(f); lines.Scan(); {
		if text, ok := strings.CutPrefix(lines.Text(), "oom_kill "); ok {
			kills, _ := strconv.ParseUint(text, 10, 64)
			return kills
		}
	}
	return 0
}
