package process

import (
	"os"
	"path/filepath"
	"testing"

	"meshnode/node/host/processes/cgroup"
)

func TestOOMCounter(t *testing.T) {
	dir := t.TempDir()
	groups := &cgroup.Groups{Base: dir}
	own := groups.Folder(7)
	if err := os.MkdirAll(own, 0o755); err != nil {
		t.Fatal(err)
	}
	events := filepath.Join(own, "memory.events")
	s := NewOOMCounter()
	s.samples = [2]uint64{1 << 62, 1 << 62} // ignores other OOM kills on this machine
	for text, want := range map[string]bool{"low 0\noom 1\noom_kill 0\n": false, "low 0\noom 1\noom_kill 2\noom_group_kill 0\n": true,
		"": false} {
		if err := os.WriteFile(events, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		if got := s.HasKilled(groups, 7); got != want {
			t.Errorf("%q: %v", text, got)
		}
	}
	if s.HasKilled(nil, 7) {
		t.Error("ended for want of memory where nobody was")
	}
}
