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

// The bytes that SQLite locks: SHARED_FIRST and SHARED_SIZE in the database, WAL_CKPT_LOCK and WAL_READ_LOCK(1) in its -shm file.
const (
	sharedFirst    = 0x40000000 + 2
	sharedSize     = 510
	checkpointLock = 120 + 1
	readLock       = 120 + 4
)

// lockPatience is how long a database may be busy. One in exclusive locking mode always is.
const lockPatience = 10 * time.Second

var errBusy = errors.New("the database is busy")

// addDatabase adds a database and its journals as they were at one moment. It marks the journals in added.
func (t treeWriter) addDatabase(in *rights.Folder, db *os.File, name string, h *tar.Header, added map[string]bool) error {
	copies := make(map[string]*os.File) // by the end of the name
	closeCopies := func() {
		for end, file := range copies {
			file.Close()
			delete(copies, end)
		}
	}
	defer closeCopies()
	err := t.copyLocked(in, db, name, copies)
	for deadline := time.Now().Add(lockPatience); errors.Is(err, errBusy) && time.Now().Before(deadline); {
		closeCopies()
		time.Sleep(time.Millisecond) // the kernel's wait for a lock has no time limit
		err = t.copyLocked(in, db, name, copies)
	}
	if err != nil {
		t.AddMissing(fmt.Sprintf("a safe copy of %s, which is saved as a plain file and may be damaged: %v", h.Name, err))
		return t.addFile(db, h)
	}
	for _, end := range []string{"", "-journal", "-shm", "-wal"} {
		one := *h
		if added[name+end], one.Name = true, h.Name+end; copies[end] != nil && err == nil {
			err = t.addFile(copies[end], &one)
		}
	}
	return err
}

// copyLocked copies a database while nobody can change it. With a write-ahead log, writers go on and only add to that.
func (t treeWriter) copyLocked(in *rights.Folder, db *os.File, name string, copies map[string]*os.File) error {
	if err := lock(db, unix.F_RDLCK, sharedFirst, sharedSize); err != nil {
		return err
	}
	defer func() { _ = lock(db, unix.F_UNLCK, sharedFirst, sharedSize) }() // closing the file unlocks it too
	if shm, err := in.Open(name + "-shm"); err == nil {
		defer shm.Close()
		if err := errors.Join(lock(shm, unix.F_RDLCK, checkpointLock, 1), lock(shm, unix.F_RDLCK, readLock, 1)); err != nil {
			return err
		}
	}
	before, err := db.Stat()
	if err == nil {
		err = t.copyFile(db, copies, "")
	}
	for _, end := range []string{"-journal", "-wal"} {
		if journal, failed := in.Open(name + end); failed == nil {
			err = errors.Join(err, t.copyFile(journal, copies, end), journal.Close())
		} else if !errors.Is(failed, fs.ErrNotExist) {
			err = errors.Join(err, failed)
		}
	}
	if err == nil && hasChanged(db, before) { // the first connection came after the look for -shm
		return errBusy
	}
	return err
}

func lock(file *os.File, kind int16, start, length int64) error {
	err := unix.FcntlFlock(file.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: kind, Start: start, Len: length})
	if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EACCES) {
		return errBusy
	}
	return err
}

// copyFile copies into a file without a name.
func (t treeWriter) copyFile(from *os.File, copies map[string]*os.File, end string) error {
	to, err := os.CreateTemp(t.scratch, ".copy-")
	if err != nil {
		return err
	}
	copies[end] = to
	info, err := from.Stat()
	if err = errors.Join(err, os.Remove(to.Name())); err == nil {
		_, err = io.Copy(to, io.NewSectionReader(from, 0, info.Size()))
	}
	if err != nil {
		return fmt.Errorf("copy it: %w", err)
	}
	return nil
}
