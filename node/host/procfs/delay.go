package procfs

import (
	"bytes"
	"os"
	"path/filepath"
	"strconv"
	"time"
)

// RunQueueDelay returns the total time that a process's main thread (the event loop in Node.js) has waited for a CPU core. It returns 0 if
// the kernel does not track this or the process is gone.
func RunQueueDelay(pid int) time.Duration {
	text, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "schedstat"))
	if err != nil {
		return 0
	}
	fields := bytes.Fields(text) // run time in ns, wait time in ns, time slices
	if len(fields) < 2 {
		return 0
	}
	ns, err := strconv.ParseInt(string(fields[1]), 10, 64)
	if err != nil {
		return 0
	}
	return time.Duration(ns)
}
