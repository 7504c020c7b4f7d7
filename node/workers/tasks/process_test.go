package tasks

import (
	"bytes"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"meshnode/node/host/processes/procfs"
	"meshnode/node/portable/api"
)

// A killed process holds its files and memory until it has exited, and the next build needs these resources.
func TestRunWaitsForTheChildrenThatItKills(t *testing.T) {
	if _, err := exec.LookPath("node"); err != nil {
		t.Skip("needs Node.js")
	}
	// The child is slow to exit because of its large heap, and holds none of the task's streams.
	const script = `mkfifo ready
		node -e 'kept = Buffer.alloc(3e8, 1); console.log(process.pid); setInterval(() => {}, 1000)' >ready 2>&1 </dev/null &
		head -n 1 ready`
	var out bytes.Buffer
	p := process{command: []string{"/bin/sh", "-c", script}, dir: t.TempDir(), env: os.Environ(),
		runID: t.Name() + strconv.Itoa(os.Getpid())}
	if code, err := p.run(t.Context(), api.Stdio{Out: &out, Err: &bytes.Buffer{}}); code != 0 || err != nil {
		t.Fatalf("exit code %d, %v", code, err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(out.String()))
	if err != nil {
		t.Fatal(err)
	}
	if files, _ := os.ReadDir("/proc/" + strconv.Itoa(pid) + "/fd"); len(files) > 0 {
		t.Errorf("the child still has %d open files", len(files))
	}
	stat := procfs.Stat(pid)
	if stat.PID != 0 &&
		((stat.State != "Z" && stat.State != "X") || stat.NumThreads > 1) {
		t.Errorf("the child has not ended: state %s, %d threads", stat.State, stat.NumThreads)
	}
}
