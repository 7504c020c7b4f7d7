package procfs

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// ReleaseProgramPages unmaps the unchanged pages of this process's program. The kernel maps again those that are used.
func ReleaseProgramPages() {
	text, _ := os.ReadFile("/proc/self/smaps") // without it, they stay
	program := Link("/proc/self/exe")
	var start, end uintptr
	for line := range strings.Lines(string(text)) {
		switch f := strings.Fields(line); {
		case len(f) > 5 && strings.HasPrefix(f[1], "r-") && strings.HasSuffix(line, " "+program+"\n"):
			_, _ = fmt.Sscanf(f[0], "%x-%x", &start, &end)
		case len(f) > 1 && f[0] == "Anonymous:":
			if end > start && f[1] == "0" { // a page that the loader has changed would lose that change
				_, _, _ = unix.Syscall(unix.SYS_MADVISE, start, end-start, unix.MADV_DONTNEED)
			}
			start, end = 0, 0
		}
	}
}
