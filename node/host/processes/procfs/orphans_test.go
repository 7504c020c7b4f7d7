package procfs

import (
	"bufio"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

func TestMarkBehindALargeEnvironment(t *testing.T) {
	run := t.TempDir() + "/app/0#1"
	c := exec.Command("sh", "-c", "echo started; read line")
	c.Env = []string{"LARGE=" + strings.Repeat("x", 100<<10), RunVariable + "=" + run}
	in, err := c.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := c.StdoutPipe()
	if err == nil {
		err = c.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer func() { in.Close(); _ = c.Wait() }() // the shell exits on EOF
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	mark := []byte(RunVariable + "=" + run + "\x00")
	if got := Marked(mark, nil); !slices.Equal(got, []int{c.Process.Pid}) || RunOf(c.Process.Pid) != run {
		t.Errorf("found %v with the mark %q, want %d with %q", got, RunOf(c.Process.Pid), c.Process.Pid, run)
	}
	if got := Marked(mark, []string{run}); len(got) > 0 {
		t.Errorf("found %v, which is to be spared", got)
	}
}
