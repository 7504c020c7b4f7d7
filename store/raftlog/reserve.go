package raftlog

import (
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// reserveBytes is the disk space preallocated past the end of the log: enough for about a thousand typical changes.
const reserveBytes = 2 << 20

// reserveSpace preallocates reserveBytes past the end of the log, so that changes can be stored on a full disk. Unlike space freed by
// deleting a spare file, other programs cannot take it. Stat counts 512-byte blocks. The caller must hold the write lock.
func (d *database) reserveSpace() {
	var st unix.Stat_t
	path := filepath.Join(d.dir, logFile)
	if unix.Stat(path, &st) != nil || st.Blocks*512 >= st.Size+reserveBytes {
		return
	}
	if file, err := os.OpenFile(path, os.O_WRONLY, 0); err == nil {
		// Bolt locks the file with flock, so closing this descriptor does not release the lock.
		defer file.Close()
		_ = unix.Fallocate(int(file.Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, st.Size+reserveBytes) // the next write tries again
	}
}

// LastWriteFailed reports whether the last entries could not be written.
func (l *Log) LastWriteFailed() bool { return l.last.refused.Load() }
