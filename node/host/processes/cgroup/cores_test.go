package cgroup

import (
	"math"
	"os"
	"path/filepath"
	"testing"
)

func TestUsableCores(t *testing.T) {
	mask := affinity()
	for name, c := range map[string]struct {
		files map[string]string
		want  float64
	}{
		"nothing":                       {nil, 0},
		"v2, none":                      {map[string]string{"proc/self/cgroup": "0::/app\n", "sys/fs/cgroup/app/cpu.max": "max 100000\n"}, 0},
		"v2":                            {map[string]string{"proc/self/cgroup": "0::/app\n", "sys/fs/cgroup/app/cpu.max": "50000 100000\n"}, 0.5},
		"v2, from above":                {map[string]string{"proc/self/cgroup": "0::/a/b\n", "sys/fs/cgroup/a/b/cpu.max": "400000 100000", "sys/fs/cgroup/a/cpu.max": "150000 100000"}, 1.5},
		"v2, in a container":            {map[string]string{"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/cpu.max": "100000 100000"}, 1},
		"v2, outside of its name space": {map[string]string{"proc/self/cgroup": "0::/../x\n", "sys/fs/cgroup/cpu.max": "100000 100000"}, 1},
		"v1": {map[string]string{"proc/self/cgroup": "5:memory:/m\n4:cpu,cpuacct:/app\n", "sys/fs/cgroup/cpu,cpuacct/app/cpu.cfs_quota_us": "75000\n",
			"sys/fs/cgroup/cpu,cpuacct/app/cpu.cfs_period_us": "100000\n"}, 0.75},
		"v1, none": {map[string]string{"proc/self/cgroup": "4:cpu:/\n", "sys/fs/cgroup/cpu/cpu.cfs_quota_us": "-1\n", "sys/fs/cgroup/cpu/cpu.cfs_period_us": "100000\n"}, 0},
		"v1, in a container under another name": {map[string]string{"proc/self/cgroup": "4:cpu,cpuacct:/docker/0123\n", "sys/fs/cgroup/cpu/cpu.cfs_quota_us": "100000",
			"sys/fs/cgroup/cpu/cpu.cfs_period_us": "100000"}, 1},
		"junk": {map[string]string{"proc/self/cgroup": "x\n0::/\n", "sys/fs/cgroup/cpu.max": "many few"}, 0},
	} {
		root := t.TempDir()
		for path, text := range c.files {
			path = filepath.Join(root, path)
			if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got := quota(root); got != c.want {
			t.Errorf("%s: quota %v, want %v", name, got, c.want)
		}
		want := mask
		if c.want > 0 {
			want = min(mask, max(1, int(math.Ceil(c.want))))
		}
		if got := UsableCores(root); got != want {
			t.Errorf("%s: %d cores, want %d", name, got, want)
		}
	}
}
