package systemd

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

var rootCapabilities = regexp.MustCompile(`(?ms)^Uid:\t0\t0\t.*^CapEff:\t([0-9a-f]+)$`) // see proc_pid_status(5)

// LacksUserChange reports whether the node of a data folder runs as root, but without CAP_SETUID. It can start no project's process.
func LacksUserChange(dataDir string) bool {
	pid, err := os.ReadFile(filepath.Join(dataDir, "lock"))
	if err != nil {
		return false
	}
	status, _ := os.ReadFile(filepath.Join("/proc", strings.TrimSpace(string(pid)), "status")) // the node may have ended
	found := rootCapabilities.FindSubmatch(status)
	if found == nil {
		return false
	}
	const capSetUID = 7
	effective, err := strconv.ParseUint(string(found[1]), 16, 64)
	return err == nil && effective&(1<<capSetUID) == 0
}
