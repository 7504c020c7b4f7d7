package bundle

import (
	"bytes"
	"encoding/gob"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"meshnode/node/host/rights"
)

// fileStamp detects changes to a file without reading it. Every write updates the ctime, and unlike the mtime it cannot be set back.
type fileStamp struct {
	Inode   uint64
	Size    int64
	Changed int64 // ctime in Unix nanoseconds
}

// clockTick is the longest interval within which the kernel may give two file changes the same timestamp.
const clockTick = 10 * time.Millisecond

// isCoarse reports whether the file system appears to have one-second timestamps.
func (s fileStamp) isCoarse() bool { return s.Changed%int64(time.Second) == 0 }

func stampFromInfo(info fs.FileInfo) fileStamp {
	s := info.Sys().(*syscall.Stat_t)
	return fileStamp{Inode: s.Ino, Size: s.Size, Changed: changeTime(s)}
}

func saveCache(path string, cache any) error {
	var b bytes.Buffer
	if err := gob.NewEncoder(&b).Encode(cache); err != nil {
		return err
	}
	return writeChecksummed(path, b.Bytes())
}

// writeChecksummed writes data followed by its SHA-256 (NameOf), because a corrupt cache could point to the wrong contents.
func writeChecksummed(path string, data []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	sum := NameOf(data)
	_ = os.Remove(path) // may not exist; a symlink at path must not be followed
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(append(data, sum[:]...))
	return errors.Join(err, f.Close())
}

const maxCacheBytes = 256 << 20

func loadCache[V any](path string) (cache map[string]V) {
	if gob.NewDecoder(bytes.NewReader(readChecksummed(path))).Decode(&cache) != nil {
		return nil
	}
	return cache
}

// readChecksummed reads a file written by writeChecksummed. It returns nil if the file is missing, corrupt or owned by another user.
func readChecksummed(path string) []byte {
	f, err := rights.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || info.Size() > maxCacheBytes || int(info.Sys().(*syscall.Stat_t).Uid) != os.Geteuid() {
		return nil
	}
	data := make([]byte, info.Size())
	end := len(data) - len(Name{})
	if _, err := f.ReadAt(data, 0); err != nil || end < 0 || NameOf(data[:end]) != Name(data[end:]) {
		return nil
	}
	return data[:end]
}
