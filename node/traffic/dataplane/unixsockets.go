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
	"meshnode/node/workers/supervisor"
)

// This file manages the Unix sockets that an app's workers share. A worker chooses the path, so all file operations run as its user.

// listenUnix listens on path, replacing a stale socket file, and adds mode to its permissions. The made field identifies the new file.
func listenUnix(path string, mode uint32, user *rights.User) (*sharedSocket, error) {
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	sock := &sharedSocket{file: os.NewFile(uintptr(fd), path), path: path, user: user, users: make(map[string]bool)}
	err = user.Do(func() error {
		removeStaleSocket(path)
		err := unix.Bind(fd, &unix.SockaddrUnix{Name: path})
		if err == nil {
			err = unix.Listen(fd, unix.SOMAXCONN)
		}
		var statErr error
		sock.made, statErr = os.Lstat(path)
		if err == nil && statErr == nil && mode != 0 {
			err = os.Chmod(path, sock.made.Mode().Perm()|os.FileMode(mode))
		}
		return errors.Join(err, statErr)
	})
	if err != nil {
		sock.file.Close()
		return nil, err
	}
	return sock, nil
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

func (sock *sharedSocket) isAtPath(path string) bool {
	same := false
	_ = sock.user.Do(func() error {
		info, err := os.Lstat(path)
		same = err == nil && sock.made != nil && os.SameFile(info, sock.made)
		return nil
	})
	return same
}

func (sock *sharedSocket) isUnlinked() bool {
	return sock.path != "" && sock.made != nil && !sock.isAtPath(sock.path)
}

func (sock *sharedSocket) removeLink(path string) {
	_ = sock.user.Do(func() error { return os.Remove(path) }) // may already be gone
}

func backupPath(path string) string { return path + ".meshnode" }

// backUpLinks makes a backup hard link to each of an app's socket files before a worker is stopped. Apps remove the file on exit, even
// though other workers still listen on it.
func (s *sharedSockets) backUpLinks(w supervisor.Worker) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leaving[w.ID] = w.App
	for k, sock := range s.open {
		if k.app != w.App ||
			sock.path == "" ||
			sock.isUnlinked() ||
			(sock.users[w.ID] && len(sock.users) == 1) {
			continue
		}
		sock.removeLink(backupPath(sock.path))
		if sock.addLink(sock.path, backupPath(sock.path)) == nil { // best effort: the worker may not remove the file at all
			s.guarded = time.Now().Add(guardTimeout)
			s.watchFolder(filepath.Dir(sock.path))
		}
	}
}

// While workers stop, a watcher (s.guards) restores removed socket files at once, until s.guarded. Waiting for the exit may take too long.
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
	for _, sock := range s.open {
		sock.restoreFromBackup()
	}
	if len(s.leaving) > 0 && time.Now().Before(s.guarded) {
		return false
	}
	s.guards = nil
	return true
}

// restoreFromBackup recreates a missing socket file from its backup link. It reports whether the backup exists.
func (sock *sharedSocket) restoreFromBackup() bool {
	if sock.path == "" {
		return false
	}
	if !sock.isAtPath(backupPath(sock.path)) {
		return false
	}
	_ = sock.addLink(backupPath(sock.path), sock.path) // fails if the path exists, or if the folder is gone too
	return true
}

func (sock *sharedSocket) addLink(from, to string) error {
	return sock.user.Do(func() error { return os.Link(from, to) })
}

// restoreLinks runs after a worker has exited or returned to service. It removes the backups once no worker of the app is stopping.
func (s *sharedSockets) restoreLinks(w supervisor.Worker) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.leaving, w.ID)
	othersStopping := false
	for _, app := range s.leaving {
		othersStopping = othersStopping || app == w.App
	}
	for k, sock := range s.open {
		if k.app == w.App && sock.restoreFromBackup() && !othersStopping {
			sock.removeLink(backupPath(sock.path))
		}
	}
}
