package carried

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

const markPrefix = "carried-"

// markName returns the name of a worker's first mark; further marks add a suffix. A mark is a file that a replaced node process keeps
// locked while it still relays connections to the worker.
func markName(worker string) string {
	sum := sha256.Sum256([]byte(worker))
	return markPrefix + hex.EncodeToString(sum[:8])
}

// listFiles is no glob, because the name of the data folder may have a bracket.
func listFiles(folder, prefix string) (paths []string) {
	dir := filepath.Join(folder, "run")
	entries, _ := os.ReadDir(dir) // without the folder, there is no previous process
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), prefix) {
			paths = append(paths, filepath.Join(dir, entry.Name()))
		}
	}
	return paths
}

// IsMarked reports whether a previous process still has connections to a worker.
func IsMarked(folder, worker string) bool {
	return anyLocked(listFiles(folder, markName(worker)))
}

// Sweep removes the marks left by killed processes.
func Sweep(folder string) { anyLocked(listFiles(folder, markPrefix)) }

// anyLocked reports whether any of the files is locked, and removes the unlocked ones.
func anyLocked(paths []string) bool {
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
	first := filepath.Join(folder, "run", markName(worker))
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
func RequestReset(folder, worker string) (err error) {
	for _, path := range listFiles(folder, markName(worker)) {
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
