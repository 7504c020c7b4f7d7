package raftlog

import (
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// reserveBytes is the room that the log keeps on the disk beyond its size: enough for about a thousand ordinary changes.
const reserveBytes = 2 << 20

// reserve has the disk allocate the log's file and some room behind it, so that this server follows the configuration after others have
// filled the disk. A spare file that is deleted at that moment would give its room to them. The caller holds the lock for writing.
func (d *database) reserve() {
	var st unix.Stat_t
	path := filepath.Join(d.dir, logFile)
	if unix.Stat(path, &st) != nil || st.Blocks*512 >= st.Size+reserveBytes {
		return
	}
	if file, err := os.OpenFile(path, os.O_WRONLY, 0); err == nil {
		// Bolt's lock is an flock, which that does not end.
		defer file.Close()
		_ = unix.Fallocate(int(file.Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, st.Size+reserveBytes) // the next write tries again
	}
}

// Refuses reports whether the last entries could not be written.
func (l *Log) Refuses() bool { return l.last.refused.Load() }
