package isolation

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/host/cgroup"
	"meshnode/store/wholefile"
)

// Names in the data folder.
const (
	markerFile  = "isolated" // exists while this server isolates
	homesFolder = "homes"
	tempFolder  = "tmp"
)

// Options are what New needs.
type Options struct {
	Folder string // the data folder
	// IsWanted reports whether the settings ask for isolation now.
	IsWanted func() bool
	Logger   hclog.Logger
}

// Manager knows whether this server isolates, and makes the users. A nil *Manager does not isolate.
type Manager struct {
	o Options

	mu              sync.Mutex // guards the decision
	isDecided, isOn bool
	groups          *cgroup.Groups

	preparing sync.Mutex // is held while a user is made
}

// New returns a manager that has not decided yet. It returns nil for a node that is not root.
func New(o Options) *Manager {
	if os.Geteuid() != 0 {
		return nil
	}
	return &Manager{o: o}
}

// Begin tells the manager what the supervisor has found. With apps of the node's former process, the old decision holds. Only their
// restarts may come before it.
func (m *Manager) Begin(groups *cgroup.Groups, hasAdopted bool) {
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.groups, m.isDecided, m.isOn = groups, hasAdopted, hasAdopted && m.hasMarker()
	if m.isOn {
		m.applyLimits()
	}
}

// IsOn reports whether an app would be isolated if it started now.
func (m *Manager) IsOn() bool {
	if m == nil {
		return false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.isOn || !m.isDecided && m.o.IsWanted()
}

// Decide is IsOn for a caller that acts on the answer, which then holds until the service restarts.
func (m *Manager) Decide() bool {
	if m == nil {
		return false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.isDecided {
		return m.isOn
	}
	if m.isDecided, m.isOn = true, m.o.IsWanted(); !m.isOn {
		_ = os.Remove(filepath.Join(m.o.Folder, markerFile)) // there is usually none
		return false
	}
	for _, path := range findPaths(m.o.Folder, tempFolder+"/*") {
		if IsManaged(filepath.Base(path)) { // the rest is from apps whose home the data folder was
			_ = os.RemoveAll(path) // what stays only takes room
		}
	}
	m.applyLimits()
	_ = m.closeOnce() // PrepareUser tries again, and reports it
	return true
}

func (m *Manager) applyLimits() {
	if err := errors.Join(limitProcesses(os.Getppid(), os.Getpid()), m.groups.ReserveMemory("/")); err != nil {
		m.o.Logger.Warn("a project could use up the processes or the memory of this server", "err", err)
	}
}

func (m *Manager) hasMarker() bool {
	_, err := os.Lstat(filepath.Join(m.o.Folder, markerFile))
	return !errors.Is(err, fs.ErrNotExist)
}

// Home is a user's home folder.
func (m *Manager) Home(name string) string { return filepath.Join(m.o.Folder, homesFolder, name) }

// TempDir is a user's folder for temporary files.
func (m *Manager) TempDir(name string) string { return filepath.Join(m.o.Folder, tempFolder, name) }

// PrepareUser makes a user with its folders, as far as they are missing.
func (m *Manager) PrepareUser(name string) (User, error) {
	m.preparing.Lock()
	defer m.preparing.Unlock()
	if err := m.closeOnce(); err != nil {
		return User{}, fmt.Errorf("close the data folder to projects: %w", err)
	}
	u, err := findOrAddUser(name, m.Home(name))
	for _, dir := range []string{m.Home(name), m.TempDir(name)} {
		if err == nil {
			err = makePrivateFolder(dir, u)
		}
	}
	if err != nil {
		return User{}, fmt.Errorf("make the user %s: %w", name, err)
	}
	return u, nil
}

func (m *Manager) closeOnce() error {
	if m.hasMarker() {
		return nil
	}
	if err := closeDataFolder(m.o.Folder); err != nil {
		return err
	}
	return wholefile.Write(filepath.Join(m.o.Folder, markerFile), nil, 0o600)
}

// makePrivateFolder also takes over a folder that has come from another server, where the user had another ID.
func makePrivateFolder(dir string, u User) error {
	if err := cmp.Or(MakePassable(filepath.Dir(dir)), os.MkdirAll(dir, 0o700)); err != nil {
		return err
	}
	return GiveFolder(dir, u)
}
