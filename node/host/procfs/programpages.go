package procfs

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// ReleaseProgramPages drops the unmodified pages of this process's executable from its resident set. The kernel reloads them on demand.
func ReleaseProgramPages() {
	text, _ := os.ReadFile("/proc/self/smaps") // on error, nothing is released
	program := Link("/proc/self/exe")
	var start, end uintptr
	for line := range strings.Lines(string(text)) {
		switch f := strings.Fields(line); {
		case len(f) > 5 && strings.HasPrefix(f[1], "r-") && strings.HasSuffix(line, " "+program+"\n"):
			_, _ = fmt.Sscanf(f[0], "%x-%x", &start, &end)
		case len(f) > 1 && f[0] == "Anonymous:":
			if end > start && f[1] == "0" { // pages modified by the loader would lose their changes
				_, _, _ = unix.Syscall(unix.SYS_MADVISE, start, end-start, unix.MADV_DONTNEED)
			}
			start, end = 0, 0
		}
	}
}
