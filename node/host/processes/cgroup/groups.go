//go:build linux && !client

package cgroup

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Names of the control groups below the node's own.
const (
	nodeGroup    = "meshnode-node"    // where keeper and node move to: a group that limits others holds no process itself
	workersGroup = "meshnode-workers" // where each worker has its own
	cpuPeriod    = 100000             // microseconds, the kernel's default
)

// A killed process is in its group until the kernel is done with it.
const (
	rounds = 20
	pause  = 2 * time.Millisecond // between two
)

// Limits bound a worker; 0 = none.
type Limits struct {
	Memory    uint64  `json:"Memory"`    // bytes
	CPU       float64 `json:"CPU"`       // cores
	Tasks     uint64  `json:"Tasks"`     // processes and threads (count)
	OpenFiles uint64  `json:"OpenFiles"` // descriptors of each process (count)
}

// Groups puts each worker with all that it starts into a control group of its own, where the node may (cgroup v2, and the group it runs in
// is its own: systemd's Delegate=yes, or a container that may write to its groups). A nil *Groups does nothing: process groups and marks in the environment do without.
type Groups struct {
	Base string // Base is the group below which the workers have theirs.
}

// Open takes over the group that this process runs in; keeperPID moves along. mounts and own are /proc/self/mounts and
// /proc/self/cgroup outside tests. Where it cannot, it returns nil.
func Open(mounts, own string, keeperPID int) *Groups {
	root, path := unifiedMount(mounts), unifiedPath(own)
	if root == "" || path == "" {
		return nil
	}
	if path == "/" && !contained(root) {
		return nil // the root group is everybody's
	}
	base := filepath.Join(root, strings.TrimSuffix(path, "/"+nodeGroup)) // a former run moved the keeper, and with it this process
	c := &Groups{Base: base}
	aside := []int{keeperPID, os.Getpid()}
	if path == "/" {
		aside = append(aside, members(base)...) // what else runs in the container; it ends with the container's first process
	}
	if c.claim(aside) != nil {
		return nil
	}
	return c
}

// contained reports whether what is mounted there is the group of a container, whose root looks like the kernel's own. That one alone has no type.
func contained(root string) bool {
	_, err := os.Stat(filepath.Join(root, "cgroup.type"))
	return err == nil
}

// members are the processes in a group itself.
func members(dir string) []int {
	raw, _ := os.ReadFile(filepath.Join(dir, "cgroup.procs"))
	var out []int
	for _, f := range strings.Fields(string(raw)) {
		if pid, err := strconv.Atoi(f); err == nil && pid > 0 { // 0 is one from outside the container
			out = append(out, pid)
		}
	}
	return out
}

// claim moves processes aside, the node's own first, and asks for the controllers that the limits need.
func (c *Groups) claim(aside []int) error {
	node := filepath.Join(c.Base, nodeGroup)
	for _, dir := range []string{node, filepath.Join(c.Base, workersGroup)} {
		if err := os.Mkdir(dir, 0o755); err != nil && !errors.Is(err, os.ErrExist) {
			return err
		}
	}
	for i, pid := range aside {
		if err := write(filepath.Join(node, "cgroup.procs"), strconv.Itoa(pid)); err != nil && i < 2 {
			return err // of the others, one may have ended
		}
	}
	for _, controller := range []string{"memory", "cpu", "pids"} {
		for _, dir := range []string{c.Base, filepath.Join(c.Base, workersGroup)} {
			_ = write(filepath.Join(dir, "cgroup.subtree_control"), "+"+controller) // a limit that needs it says so
		}
	}
	return nil
}

// write writes a control file.
func write(path, text string) error { return os.WriteFile(path, []byte(text), 0o644) }

// unifiedMount is where cgroup v2 is mounted.
func unifiedMount(mounts string) string {
	f, err := os.Open(mounts)
	if err != nil {
		return ""
	}
	defer f.Close()
	for s := bufio.NewScanner(f); s.Scan(); {
		if w := strings.Fields(s.Text()); len(w) > 2 && w[2] == "cgroup2" {
			return w[1]
		}
	}
	return ""
}

// unifiedPath is this process's group in cgroup v2.
func unifiedPath(own string) string {
	raw, err := os.ReadFile(own)
	if err != nil {
		return ""
	}
	for line := range strings.Lines(string(raw)) {
		if path, ok := strings.CutPrefix(strings.TrimSpace(line), "0::"); ok {
			return path
		}
	}
	return ""
}

// Folder is one worker's.
func (c *Groups) Folder(number int) string {
	if _, err := os.Stat(c.previewFolder(number)); err == nil {
		return c.previewFolder(number)
	}
	return filepath.Join(c.Base, workersGroup, strconv.Itoa(number))
}

// Missing says what the limits of workers need where Open returns nil.
func Missing() error { return noGroups("/proc/self/mounts", "/proc/self/cgroup") }

func noGroups(mounts, own string) error {
	if root := unifiedMount(mounts); root != "" && unifiedPath(own) == "/" && contained(root) {
		return errors.New("limits on memory, CPU and tasks need control groups that this container may change: give it " + root +
			" writable, or limit the container itself, or take the limits out")
	}
	return errors.New("limits on memory, CPU and tasks need cgroup v2, delegated to the node: run it by systemd with Delegate=yes, or take the limits out")
}

// Make makes a worker's group with its limits, and returns its folder, open; -1 where there are no groups. A limit that cannot be kept is an
// error: whoever set it counts on it.
func (c *Groups) Make(number int, l Limits) (int, error) {
	if c == nil {
		if l.Memory > 0 || l.CPU > 0 || l.Tasks > 0 {
			return -1, Missing()
		}
		return -1, nil
	}
	dir := c.Folder(number)
	if err := os.Mkdir(dir, 0o755); err != nil && !errors.Is(err, os.ErrExist) {
		return -1, fmt.Errorf("make the worker's control group: %w", err)
	}
	for _, limit := range []struct {
		file, text string
		set        bool
	}{
		{"memory.max", strconv.FormatUint(l.Memory, 10), l.Memory > 0},
		{"cpu.max", fmt.Sprintf("%d %d", int(l.CPU*cpuPeriod), cpuPeriod), l.CPU > 0},
		{"pids.max", strconv.FormatUint(l.Tasks, 10), l.Tasks > 0},
	} {
		if !limit.set {
			continue
		}
		if err := write(filepath.Join(dir, limit.file), limit.text); err != nil {
			c.Remove(number)
			return -1, fmt.Errorf("limit the worker (%s): %w", limit.file, err)
		}
	}
	fd, err := unix.Open(dir, unix.O_DIRECTORY|unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		c.Remove(number)
		return -1, fmt.Errorf("open the worker's control group: %w", err)
	}
	return fd, nil
}

// End ends all that is left in a worker's group; whoever left its process group and wiped its environment is there all the same.
func (c *Groups) End(number int) {
	if c != nil && write(filepath.Join(c.Folder(number), "cgroup.kill"), "1") != nil {
		c.endEach(number)
	}
}

// endEach is end before Linux 5.14: one process after the other, and again for those that they have started meanwhile.
func (c *Groups) endEach(number int) {
	for range rounds {
		left := members(c.Folder(number))
		if len(left) == 0 {
			return
		}
		for _, pid := range left {
			_ = unix.Kill(pid, unix.SIGKILL) // one that has ended stays in the list until its parent has heard of it
		}
		time.Sleep(pause)
	}
}

// Remove removes a worker's group, once it is empty.
func (c *Groups) Remove(number int) {
	if c == nil {
		return
	}
	for range rounds { // what was killed a moment ago is in there until the kernel is done with it
		if !errors.Is(unix.Rmdir(c.Folder(number)), unix.EBUSY) {
			return
		}
		time.Sleep(pause)
	}
}

// Sweep ends and removes the groups of workers that a former run has left, but for those in spare.
func (c *Groups) Sweep(spare map[int]bool) {
	if c == nil {
		return
	}
	entries, _ := os.ReadDir(filepath.Join(c.Base, workersGroup))
	ofPreviews, _ := os.ReadDir(filepath.Join(c.Base, workersGroup, previewsGroup))
	for _, e := range append(entries, ofPreviews...) {
		if number, err := strconv.Atoi(e.Name()); err == nil && e.IsDir() && !spare[number] {
			c.End(number)
			c.Remove(number)
		}
	}
}
