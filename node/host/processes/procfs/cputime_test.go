package procfs

import (
	"bufio"
	"os/exec"
	"syscall"
	"testing"
	"time"
)

func TestCPUTimesIncludeChildren(t *testing.T) {
	const burn = `while read -r _ _ _ _ _ _ _ _ _ _ _ _ _ user system _ </proc/self/stat && [ $((user + system)) -lt 10 ]; do :; done`
	// One child has exited; another is still running in its own session.
	c := exec.Command("sh", "-c", "sh -c '"+burn+"'; setsid sh -c '"+burn+"; echo done; read -r _'; true")
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	in, _ := c.StdinPipe()
	out, _ := c.StdoutPipe()
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = in.Close(), c.Wait() }()
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	var trees CPUMeter
	for range 2 { // the second call uses the cache
		if got := trees.CPUTimes([]int{c.Process.Pid})[c.Process.Pid]; got < 200*time.Millisecond || got > 300*time.Millisecond {
			t.Errorf("%s, want two children of 100 ms", got)
		}
	}
}
