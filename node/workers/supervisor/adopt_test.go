package supervisor

import (
	"os/exec"
	"testing"
	"time"
)

// The start time of an adopted process must not be too early, or a job would run a second time for the same scheduled time.
func TestStartOfAnAdoptedProcess(t *testing.T) {
	for range 20 {
		before := time.Now()
		c := exec.Command("sleep", "60")
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
		after := time.Now()
		if at := startOf(c.Process.Pid, time.Time{}); !at.After(before) || at.After(after.Add(time.Second)) {
			t.Errorf("a process that was started between %v and %v counts as started at %v", before, after, at)
		}
		_ = c.Process.Kill()
		_ = c.Wait()
	}
}
