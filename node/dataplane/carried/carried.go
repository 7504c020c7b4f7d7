package carried

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

const markPrefix = "carried-"

// markPath returns the path of a worker's first mark; further marks add a suffix. A mark is a file that a replaced node process keeps
// locked while it still relays connections to the worker.
func markPath(folder, worker string) string {
	sum := sha256.Sum256([]byte(worker))
	return filepath.Join(folder, "run", markPrefix+hex.EncodeToString(sum[:8]))
}

// IsMarked reports whether a previous process still has connections to a worker.
func IsMarked(folder, worker string) bool {
	return anyLocked(markPath(folder, worker) + "*")
}

// Sweep removes the marks left by killed processes.
func Sweep(folder string) { anyLocked(filepath.Join(folder, "run", markPrefix+"*")) }

// anyLocked reports whether any matching file is locked, and removes the unlocked ones.
func anyLocked(pattern string) bool {
	paths, err := filepath.Glob(pattern)
	if err != nil {
		return false
	}
	locked := false
	for _, path := range paths {
		f, err := os.Open(path)
		if err != nil {
			continue
		}
		if errors.Is(unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB), unix.EWOULDBLOCK) {
			locked = true
		} else {
			_ = os.Remove(path)
		}
		f.Close()
	}
	return locked
}

// maxMarks bounds the marks per worker. It exceeds the number of replaced processes that may linger.
const maxMarks = 64

// Lock marks a worker until the returned file is closed.
func Lock(folder, worker string) (*os.File, error) {
	first := markPath(folder, worker)
	path := first
	for i := 1; i < maxMarks; {
		f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
		if err != nil {
			return nil, err
		}
		err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if err == nil && isAtPath(f, path) {
			return f, nil
		}
		f.Close()
		switch {
		case errors.Is(err, unix.EWOULDBLOCK): // locked by another process
			path = fmt.Sprintf("%s-%d", first, i)
			i++
		case err != nil:
			return nil, err
		}
	}
	return nil, errors.New("too many processes have marked it")
}

// isAtPath reports whether path still refers to f. Another process may have removed the file before it was locked.
func isAtPath(f *os.File, path string) bool {
	opened, err := f.Stat()
	if err != nil {
		return false
	}
	current, err := os.Stat(path)
	return err == nil && os.SameFile(opened, current)
}

// RequestReset asks previous processes to reset their connections to a worker by setting each mark's size to 1, which works on a full disk.
func RequestReset(folder, worker string) error {
	marks, err := filepath.Glob(markPath(folder, worker) + "*")
	for _, path := range marks {
		if truncErr := os.Truncate(path, 1); !errors.Is(truncErr, os.ErrNotExist) {
			err = errors.Join(err, truncErr)
		}
	}
	return err
}

// ResetRequested reports whether RequestReset was called for a mark that Lock returned.
func ResetRequested(mark *os.File) bool {
	info, err := mark.Stat()
	return err == nil && info.Size() > 0
}
