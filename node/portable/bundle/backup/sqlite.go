//go:build linux && !client

package backup

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/host/rights"
)

// The bytes that SQLite locks: PENDING_BYTE, SHARED_FIRST and SHARED_SIZE in the database, WAL_CKPT_LOCK and WAL_READ_LOCK(1) in its
// -shm file.
const (
	pendingByte    = 0x40000000
	sharedFirst    = pendingByte + 2
	sharedSize     = 510
	checkpointLock = 120 + 1
	readLock       = 120 + 4
)

// lockTimeout limits the wait for a busy database. A database in exclusive locking mode is always busy.
const lockTimeout = 10 * time.Second

// copyReserve is what the copy of a database leaves free, for the app's own writes.
const copyReserve = 256 << 20

var errBusy = errors.New("the database is busy")

// addDatabase adds a consistent copy of a database and its journals, and records their names in added.
func (t treeWriter) addDatabase(dir *rights.Folder, db *os.File, name string, h *tar.Header, added map[string]bool) error {
	copies := make(map[string]*os.File) // by file name suffix
	closeCopies := func() {
		for suffix, file := range copies {
			file.Close()
			delete(copies, suffix)
		}
	}
	defer closeCopies()
	err := errBusy
	if hasRollbackJournal(db) {
		err = t.copyUnlocked(dir, db, name, copies)
		if errors.Is(err, errBusy) && t.sink != nil {
			t.keepFormerDatabase(name, h, added)
			return nil
		}
	}
	for deadline := time.Now().Add(lockTimeout); errors.Is(err, errBusy) && time.Now().Before(deadline); {
		closeCopies()
		err = t.copyLocked(dir, db, name, copies)
		if errors.Is(err, errBusy) {
			time.Sleep(time.Millisecond) // poll, because a blocking lock has no timeout
		}
	}
	if err != nil {
		t.AddMissing(fmt.Sprintf("a safe copy of %s, which is saved as a plain file and may be damaged: %v", h.Name, err))
		return t.addFile(db, h)
	}
	for _, suffix := range []string{"", "-journal", "-shm", "-wal"} {
		header := *h
		if added[name+suffix], header.Name = true, h.Name+suffix; copies[suffix] != nil && err == nil {
			err = t.addFile(copies[suffix], &header)
		}
	}
	return err
}

// copyLocked copies a database under SQLite's own locks. In WAL mode writers can continue, since they only append to the log.
func (t treeWriter) copyLocked(dir *rights.Folder, db *os.File, name string, copies map[string]*os.File) error {
	if err := lockRange(db, unix.F_RDLCK, sharedFirst, sharedSize); err != nil {
		return err
	}
	defer func() { _ = lockRange(db, unix.F_UNLCK, sharedFirst, sharedSize) }() // closing the file unlocks it too
	if shm, err := dir.Open(name + "-shm"); err == nil {
		defer shm.Close()
		if err := errors.Join(lockRange(shm, unix.F_RDLCK, checkpointLock, 1), lockRange(shm, unix.F_RDLCK, readLock, 1)); err != nil {
			return err
		}
	}
	before, err := db.Stat()
	if err == nil {
		err = t.copyToUnlinkedTemp(db, copies, "")
	}
	err = errors.Join(err, t.copyJournals(dir, name, copies))
	if err == nil && hasChanged(db, before) { // the app opened the database after the -shm check, so the WAL locks were not held
		return errBusy
	}
	return err
}

func (t treeWriter) copyJournals(dir *rights.Folder, name string, copies map[string]*os.File) (err error) {
	for _, suffix := range []string{"-journal", "-wal"} {
		if journal, openErr := dir.Open(name + suffix); openErr == nil {
			err = errors.Join(err, t.copyToUnlinkedTemp(journal, copies, suffix), journal.Close())
		} else if !errors.Is(openErr, fs.ErrNotExist) {
			err = errors.Join(err, openErr)
		}
	}
	return err
}

func lockRange(file *os.File, kind int16, start, length int64) error {
	err := unix.FcntlFlock(file.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: kind, Start: start, Len: length})
	if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EACCES) {
		return errBusy
	}
	return err
}

// createUnlinkedTemp makes the file for the copy of src, and returns src's size.
func (t treeWriter) createUnlinkedTemp(src *os.File, copies map[string]*os.File, suffix string) (size int64, _ error) {
	dst, err := os.CreateTemp(t.tempDir, ".copy-")
	if err != nil {
		return 0, err
	}
	copies[suffix] = dst
	info, err := src.Stat()
	if err = errors.Join(err, os.Remove(dst.Name())); err != nil {
		return 0, err
	}
	return info.Size(), reserveRoom(dst, info.Size())
}

func (t treeWriter) copyToUnlinkedTemp(src *os.File, copies map[string]*os.File, suffix string) error {
	size, err := t.createUnlinkedTemp(src, copies, suffix)
	if err == nil {
		_, err = io.Copy(copies[suffix], io.NewSectionReader(src, 0, size))
	}
	if err != nil {
		return fmt.Errorf("copy it: %w", err)
	}
	return nil
}

// reserveRoom takes the room at once, so that a second copy which begins meanwhile sees what is left.
func reserveRoom(file *os.File, bytes int64) error {
	var disk unix.Statfs_t
	err := unix.Fstatfs(int(file.Fd()), &disk)
	if err != nil {
		return err
	}
	if int64(disk.Bavail)*disk.Bsize < bytes+min(bytes, copyReserve) {
		return unix.ENOSPC
	}
	_ = unix.Fallocate(int(file.Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, bytes) // not every file system can
	return nil
}
