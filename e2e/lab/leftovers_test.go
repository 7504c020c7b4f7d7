package lab

import (
	"fmt"
	"os"
	"os/exec"
	"testing"
)

func TestOnlyHostsOfEndedTestsAreRemoved(t *testing.T) {
	if !haveSpaces() {
		t.Skip("needs root, for network namespaces")
	}
	owner := exec.CommandContext(t.Context(), "cat")
	input, err := owner.StdinPipe()
	if err != nil || owner.Start() != nil {
		t.Fatal("cat does not start", err)
	}
	name := fmt.Sprintf("mn%d-1-1", owner.Process.Pid)
	if out, err := exec.CommandContext(t.Context(), "ip", "netns", "add", name).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	RemoveLeftovers()
	if _, err := os.Stat("/run/netns/" + name); err != nil {
		t.Errorf("the host of a running test is gone: %v", err)
	}
	_ = input.Close()
	_ = owner.Wait()
	RemoveLeftovers()
	if _, err := os.Stat("/run/netns/" + name); err == nil {
		t.Error("the host of an ended test is still there")
	}
}
