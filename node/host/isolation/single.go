package isolation

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"

	"golang.org/x/sys/unix"

	"meshnode/node/host/processes/tool"
	"meshnode/node/host/rights"
)

// A root node that does not isolate everything still isolates each new project, and each one whose operator has asked for that.

// IsolatesSingly reports whether each project's own record decides on its user here, as far as the settings go.
func (m *Manager) IsolatesSingly() bool { return m != nil && !m.IsOn() && !m.opts.IsForbidden() }

// CanIsolateSingly is IsolatesSingly on a server that has no obstacle.
func (m *Manager) CanIsolateSingly() bool { return m.IsolatesSingly() && m.findObstacle() == nil }

// CheckProject says why a project's user cannot run the programs on this server. It creates that user without folders, so that an
// operator can give it files before it runs anything.
func (m *Manager) CheckProject(name string, programs []string) error {
	err := m.findObstacle()
	if err != nil {
		return err
	}

	m.prepareMu.Lock()
	defer m.prepareMu.Unlock()

	_, err = findOrAddUser(name, m.Home(name))
	if err != nil {
		return fmt.Errorf("its user cannot be made: %w", err)
	}

	for _, program := range programs {
		err := checkReachable(tool.Find(program))
		if err != nil {
			return err
		}
	}
	return nil
}

func checkServer(folder string) error {
	if !rights.HasOpenat2() {
		return errors.New("the node cannot use openat2")
	}
	if findAccountTool("useradd") == "" {
		return errors.New("there is no useradd")
	}
	if err := TryUser(context.Background()); err != nil {
		return fmt.Errorf("no process can change its user: %w", err)
	}
	if !isWritable("/etc") {
		return errors.New("the node cannot add users, as /etc is read-only")
	}
	program, _ := os.Executable()
	for _, path := range []string{folder, program, tool.Find("node")} {
		err := checkReachable(path)
		if err != nil {
			return err
		}
	}
	return nil
}

func checkReachable(path string) error {
	if dir := findClosedParent(path); dir != "" {
		return fmt.Errorf("%s closes %s to other users", dir, path)
	}
	return nil
}

func isWritable(dir string) bool { return unix.Access(dir, unix.W_OK) == nil }

// findClosedParent returns a folder above path that other users cannot enter, or "". The path need not exist.
func findClosedParent(path string) string {
	resolved, _ := filepath.EvalSymlinks(path)
	for _, start := range []string{path, resolved} {
		for dir := filepath.Dir(start); len(dir) > 1; dir = filepath.Dir(dir) {
			info, err := os.Stat(dir)
			if err == nil && info.Mode()&0o001 == 0 {
				return dir
			}
		}
	}
	return ""
}

// closeNodeFiles is restrictOnce for a server on which other projects stay as they are, with the modes of their folders.
func (m *Manager) closeNodeFiles() error {
	if m.isClosed {
		return nil
	}
	err := restrictNodeFiles(m.opts.Folder)
	if err != nil {
		return err
	}
	m.isClosed = true
	err = limitProcesses(os.Getppid(), os.Getpid())
	if err != nil {
		m.opts.Logger.Warn("a project could use up the processes of this server", "err", err)
	}
	return MakeTraversable(m.opts.Folder)
}

// ResetOwner gives a folder of a project's user back to root, so that all its files change their owner before that user next runs.
func ResetOwner(path string) error {
	var st unix.Stat_t
	if unix.Stat(path, &st) != nil || st.Uid == 0 {
		return nil //nolint:nilerr // a missing folder has no files
	}
	owner, err := user.LookupId(fmt.Sprint(st.Uid))
	if err != nil || !IsManaged(owner.Username) {
		return nil //nolint:nilerr // it is no user of a project
	}
	return os.Chown(path, 0, -1)
}
