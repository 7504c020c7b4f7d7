//go:build linux && !client

package backup

import (
	"archive/tar"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"maps"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/host/rights"
)

// With a rollback journal, a reader's lock fails the commits of an app that has set no busy timeout. So such a database is read again and
// again without a lock, until no commit has come between the first byte and the last.

const (
	// A snapshot then takes the lock. An hourly copy, which no operator has asked for, does without, and so tries for longer.
	unlockedTime, unlockedSinkTime = time.Second, 30 * time.Second
	blockSize                      = 128 << 10
	// idleTime without a write shows that a lock is that of the exclusive locking mode, and not of a commit.
	idleTime = 2 * time.Second
)

// readHeader returns the bytes of a database's header that end with its change counter.
func readHeader(db *os.File) (header [28]byte) {
	_, _ = db.ReadAt(header[:], 0) // the copy reports an unreadable file
	return header
}

// hasRollbackJournal reads the file format's write version, which is 2 in WAL mode.
func hasRollbackJournal(db *os.File) bool { return readHeader(db)[18] == 1 }

// mayBeWriting reports whether a connection holds the pending or the exclusive lock, without which it cannot change the file.
func mayBeWriting(db *os.File) bool {
	lock := unix.Flock_t{Type: unix.F_RDLCK, Start: pendingByte, Len: 1}
	if unix.FcntlFlock(db.Fd(), unix.F_OFD_GETLK, &lock) == nil && lock.Type == unix.F_UNLCK {
		return false
	}
	info, err := db.Stat()
	return err != nil || time.Since(info.ModTime()) < idleTime
}

// mirror is the copy of a file. It knows the sums of its blocks, so a pass that finds few changes only reads.
type mirror struct {
	from, to *os.File
	seed     maphash.Seed
	sums     map[int64]uint64 // by offset
	block    []byte
}

// update gives up as soon as isStale says so.
func (m mirror) update(size int64, isStale func() bool) error {
	for offset := int64(0); offset < size; offset += blockSize {
		n, err := m.from.ReadAt(m.block[:min(blockSize, size-offset)], offset)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		sum := maphash.Bytes(m.seed, m.block[:n])
		former, isKnown := m.sums[offset]
		if !isKnown || sum != former {
			_, err = m.to.WriteAt(m.block[:n], offset)
			if err != nil {
				return err
			}
			m.sums[offset] = sum
		}
		if isKnown && isStale() {
			return errBusy
		}
	}
	return nil
}

func (t treeWriter) copyUnlocked(dir *rights.Folder, db *os.File, name string, copies map[string]*os.File) error {
	_, err := t.createUnlinkedTemp(db, copies, "")
	if err != nil {
		return fmt.Errorf("copy it: %w", err)
	}
	m := mirror{from: db, to: copies[""], seed: maphash.MakeSeed(), sums: make(map[int64]uint64), block: make([]byte, blockSize)}
	limit := unlockedTime
	if t.sink != nil {
		limit = unlockedSinkTime
	}
	for deadline := time.Now().Add(limit); ; time.Sleep(time.Millisecond) {
		err = t.passUnlocked(dir, name, m, copies)
		if !errors.Is(err, errBusy) || time.Now().After(deadline) {
			return err
		}
	}
}

// passUnlocked relies on the header's counter, which each commit changes, and on the file's time, which a rollback changes too.
func (t treeWriter) passUnlocked(dir *rights.Folder, name string, m mirror, copies map[string]*os.File) error {
	header := readHeader(m.from)
	before, err := m.from.Stat()
	if err != nil {
		return err
	}
	if mayBeWriting(m.from) {
		return errBusy
	}
	hasCommitted := func() bool { return readHeader(m.from) != header }
	err = m.update(before.Size(), hasCommitted)
	if err != nil {
		return err
	}
	journals := make(map[string]*os.File)
	err = t.copyJournals(dir, name, journals)
	if err == nil &&
		(mayBeWriting(m.from) || hasCommitted() || hasChanged(m.from, before)) {
		err = errBusy
	}
	if err != nil {
		for _, file := range journals {
			file.Close()
		}
		return err
	}
	maps.Copy(copies, journals)
	return m.to.Truncate(before.Size())
}

// keepFormerDatabase leaves a sink with its last consistent copy of a database that has had no pause.
func (t treeWriter) keepFormerDatabase(name string, h *tar.Header, added map[string]bool) {
	for _, suffix := range []string{"", "-journal"} {
		added[name+suffix] = true
		t.sink.KeepFormer(h.Name + suffix)
	}
	t.AddMissing(fmt.Sprintf("the newest writes to %s, which never pause; run this on it once: PRAGMA journal_mode = WAL", h.Name))
}
