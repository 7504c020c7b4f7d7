package procfs

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"
)

// CountDiskWrites returns how many bytes the kernel has to write to disks because of the processes. See CountsReadsAsWrites.
func CountDiskWrites(pids []int) (sum uint64) {
	for _, pid := range pids {
		sum += readProcess(pid, procfs.Proc.IO).WriteBytes
	}
	return sum
}

// CountsReadsAsWrites reports whether an ext4 without a journal is mounted. There the reader of a file writes its new access time, which
// otherwise is the journal's work.
func CountsReadsAsWrites() bool {
	journals, _ := filepath.Glob("/sys/fs/ext4/*/journal_task") // the pattern is valid
	return slices.ContainsFunc(journals, func(path string) bool {
		task, _ := os.ReadFile(path) // it may have been unmounted
		return strings.TrimSpace(string(task)) == "<none>"
	})
}

// ListDisklessMounts returns the mount points whose file system needs no local disk, such as /proc, a tmpfs or NFS.
func ListDisklessMounts() (points []string) {
	kinds, _ := os.ReadFile("/proc/filesystems") // without /proc, none is known
	mounts, _ := procfs.GetMounts()
	for _, m := range mounts {
		if strings.Contains(string(kinds), "nodev\t"+m.FSType+"\n") {
			points = append(points, m.MountPoint)
		}
	}
	return points
}

// ReadIDs returns the user and all groups of a process. It returns no groups if the process has exited.
func ReadIDs(pid int) (user uint32, groups []uint32) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid)) // it may have exited
	for line := range strings.Lines(string(status)) {
		name, values, _ := strings.Cut(line, ":")
		for field := range strings.FieldsSeq(values) {
			id, _ := strconv.ParseUint(field, 10, 32) // the lines that count have only numbers
			switch name {
			case "Uid":
				user = uint32(id) // the last one is for files
			case "Gid", "Groups":
				groups = append(groups, uint32(id))
			}
		}
	}
	return user, groups
}
