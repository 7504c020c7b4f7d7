package dataplane

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/host/filewatch"
	"meshnode/node/host/rights"
	"meshnode/node/supervisor"
)

// This file manages the Unix sockets that an app's workers share. A worker chooses the path, so all file operations run as its user.

// listenUnix listens on path and adds mode to the default permissions. It replaces a stale socket file, but not a live one.
func listenUnix(path string, mode uint32, user *rights.User) (*sharedSocket, error) {
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	e := &sharedSocket{file: os.NewFile(uintptr(fd), path), path: path, user: user, users: make(map[string]bool)}
	err = user.Do(func() error {
		removeStaleSocket(path)
		err := unix.Bind(fd, &unix.SockaddrUnix{Name: path})
		if err == nil {
			err = unix.Listen(fd, unix.SOMAXCONN)
		}
		var statErr error
		e.made, statErr = os.Lstat(path)
		if err == nil && statErr == nil && mode != 0 {
			err = os.Chmod(path, e.made.Mode().Perm()|os.FileMode(mode))
		}
		return errors.Join(err, statErr)
	})
	if err != nil {
		e.file.Close()
		return nil, err
	}
	return e, nil
}

func removeStaleSocket(path string) {
	if isStaleSocket(path) {
		_ = os.Remove(path) // the next bind reports any problem
	}
}

// isStaleSocket reports whether path is a socket without a listener. It does not block on a slow listener.
func isStaleSocket(path string) bool {
	if fi, err := os.Lstat(path); err != nil || fi.Mode()&os.ModeSocket == 0 {
		return false
	}
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return false
	}
	defer unix.Close(fd)
	return errors.Is(unix.Connect(fd, &unix.SockaddrUnix{Name: path}), syscall.ECONNREFUSED)
}

func (e *sharedSocket) isAtPath(path string) bool {
	same := false
	_ = e.user.Do(func() error {
		info, err := os.Lstat(path)
		same = err == nil && e.made != nil && os.SameFile(info, e.made)
		return nil
	})
	return same
}

func (e *sharedSocket) isUnlinked() bool { return e.path != "" && e.made != nil && !e.isAtPath(e.path) }

func (e *sharedSocket) removeLink(path string) {
	_ = e.user.Do(func() error { return os.Remove(path) }) // may already be gone
}

func backupPath(path string) string { return path + ".meshnode" }

// backUpLinks makes a backup hard link to each of an app's socket files before a worker is stopped. Apps remove the file on exit, even
// though other workers still listen on it.
func (s *sharedSockets) backUpLinks(w supervisor.Worker) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leaving[w.ID] = w.App
	for k, e := range s.open {
		if k.app != w.App || e.path == "" || e.isUnlinked() || e.users[w.ID] && len(e.users) == 1 {
			continue
		}
		e.removeLink(backupPath(e.path))
		if e.addLink(e.path, backupPath(e.path)) == nil { // on failure, the worker may still leave the file intact
			s.guarded = time.Now().Add(guardTimeout)
			s.watchFolder(filepath.Dir(e.path))
		}
	}
}

// Socket files are watched while workers stop. A busy server notices an exit late, and clients would find no file until then.
const (
	guardPollInterval = time.Second // in case the kernel reports no changes
	guardTimeout      = time.Minute // from the last stop; a slower worker's file is restored at exit
)

// watchFolder starts guarding the socket files in folder. The caller holds s.mu.
func (s *sharedSockets) watchFolder(folder string) {
	if s.guards == nil {
		w, err := filewatch.Open()
		if err != nil {
			return // the file is still restored when the worker exits
		}
		s.guards = w
		go s.guardLinks(w)
	}
	_ = s.guards.Add(folder)
}

func (s *sharedSockets) guardLinks(w *filewatch.Watcher) {
	t := time.NewTicker(guardPollInterval)
	defer t.Stop()
	for {
		select {
		case <-w.Events:
		case <-w.Overflow:
		case <-t.C:
		}
		if s.guardOnce() {
			_ = w.Close()
			return
		}
	}
}

// guardOnce restores missing socket files, and reports whether guarding is finished.
func (s *sharedSockets) guardOnce() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.open {
		e.restoreFromBackup()
	}
	if len(s.leaving) > 0 && time.Now().Before(s.guarded) {
		return false
	}
	s.guards = nil
	return true
}

// restoreFromBackup recreates a missing socket file from its backup link. It reports whether the backup exists.
func (e *sharedSocket) restoreFromBackup() bool {
	if e.path == "" {
		return false
	}
	if !e.isAtPath(backupPath(e.path)) {
		return false
	}
	_ = e.addLink(backupPath(e.path), e.path) // fails if the path exists, or if the folder is gone too
	return true
}

func (e *sharedSocket) addLink(from, to string) error {
	return e.user.Do(func() error { return os.Link(from, to) })
}

// restoreLinks runs after a worker has exited or returned to service. The app's last stopping worker also removes the backups.
func (s *sharedSockets) restoreLinks(w supervisor.Worker) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.leaving, w.ID)
	othersStopping := false
	for _, app := range s.leaving {
		othersStopping = othersStopping || app == w.App
	}
	for k, e := range s.open {
		if k.app == w.App && e.restoreFromBackup() && !othersStopping {
			e.removeLink(backupPath(e.path))
		}
	}
}
