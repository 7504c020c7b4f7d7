package lab

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
)

// RemoveLeftovers removes the hosts of test processes that have ended without cleaning up, as after Ctrl-C or a timeout.
func RemoveLeftovers() {
	paths, _ := filepath.Glob("/run/netns/mn*") // the pattern is valid
	for _, path := range paths {
		h := &Host{ns: filepath.Base(path)}
		var owner, lab int
		if _, err := fmt.Sscanf(h.ns, "mn%d-%d-", &owner, &lab); err != nil || !errors.Is(syscall.Kill(owner, 0), syscall.ESRCH) {
			continue
		}
		// Errors are ignored because another test process may be removing the same host.
		running, _ := h.Running()
		for _, pid := range running {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
		_ = os.RemoveAll(filepath.Join("/etc/netns", h.ns))
		_ = exec.Command("ip", "netns", "del", h.ns).Run()
	}
}
