package cgroup

import (
	"os"
	"path/filepath"
	"testing"
)

func TestFreeMemory(t *testing.T) {
	const unit = "sys/fs/cgroup/system.slice/meshnode.service/"
	for name, c := range map[string]struct {
		files map[string]string
		want  uint64
	}{
		"without cgroups": {nil, 8 << 10},
		"without a limit": {map[string]string{
			"proc/self/cgroup": "0::/system.slice/meshnode.service\n", unit + "memory.max": "max\n", unit + "memory.current": "900\n",
		}, 8 << 10},
		"the cache can be freed": {map[string]string{
			"proc/self/cgroup": "0::/system.slice/meshnode.service\n", unit + "memory.max": "1000\n", unit + "memory.current": "900\n",
			unit + "memory.stat": "anon 600\nactive_file 100\ninactive_file 200\n",
		}, 300},
		"a parent is over its limit": {map[string]string{
			"proc/self/cgroup": "0::/system.slice/meshnode.service\n", unit + "memory.max": "1000\n",
			"sys/fs/cgroup/system.slice/memory.max": "2000\n", "sys/fs/cgroup/system.slice/memory.current": "2100\n",
		}, 0},
		"version 1 in a container": {map[string]string{
			"proc/self/cgroup":                           "5:cpu:/docker/a\n4:memory:/docker/a\n",
			"sys/fs/cgroup/memory/memory.limit_in_bytes": "1000\n", "sys/fs/cgroup/memory/memory.usage_in_bytes": "400\n",
		}, 600},
	} {
		root := t.TempDir()
		write := func(name, text string) {
			if err := os.MkdirAll(filepath.Dir(filepath.Join(root, name)), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(filepath.Join(root, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		write("proc/meminfo", "MemTotal:  64 kB\nMemFree:  2 kB\nMemAvailable:  8 kB\n")
		for name, text := range c.files {
			write(name, text)
		}
		if got := FreeMemory(root); got != c.want {
			t.Errorf("%s: %d bytes, want %d", name, got, c.want)
		}
	}
}
