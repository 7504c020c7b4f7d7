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

	"meshnode/node/host/processes/cgroup"
	"meshnode/store/wholefile"
)

const (
	markerFile  = "isolated" // exists in the data folder while isolation is on
	homesFolder = "homes"
	tempFolder  = "tmp"
)

// Options configures a Manager.
type Options struct {
	Folder string // the data folder
	// IsWanted reports whether the current settings enable isolation.
	IsWanted func() bool
	// IsForbidden reports whether they rule out even the isolation of single projects.
	IsForbidden func() bool
	Logger      hclog.Logger
}

// Manager decides whether this server runs each project as its own user, and creates the users. A nil *Manager means no isolation.
type Manager struct {
	opts Options

	mu              sync.Mutex // guards the next three fields
	isDecided, isOn bool
	groups          *cgroup.Groups

	prepareMu sync.Mutex // serializes PrepareUser, and guards isClosed
	isClosed  bool       // closeNodeFiles has run

	findObstacle func() error
}

// New returns a manager that has not decided yet. It returns nil for a node that is not root.
func New(opts Options) *Manager {
	if os.Geteuid() != 0 {
		return nil
	}
	return &Manager{opts: opts, findObstacle: sync.OnceValue(func() error { return checkServer(opts.Folder) })}
}

// Init is called once the supervisor has started. hasAdopted means that workers of the previous node process are still running; isolation
// then stays on or off as it was. Before Init, only these workers may be restarted.
func (m *Manager) Init(groups *cgroup.Groups, hasAdopted bool) {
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
	return m.isOn || (!m.isDecided && m.opts.IsWanted())
}

// Decide is like IsOn, but fixes the result until the service restarts. Use it before acting on the result.
func (m *Manager) Decide() bool {
	if m == nil {
		return false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.isDecided {
		return m.isOn
	}
	if m.isDecided, m.isOn = true, m.opts.IsWanted(); !m.isOn {
		_ = os.Remove(filepath.Join(m.opts.Folder, markerFile)) // there is usually none
		return false
	}
	// The users' folders themselves stay, because a full disk would not let them be made again.
	for _, path := range globPaths(m.opts.Folder, tempFolder+"/*/*") {
		if IsManaged(filepath.Base(filepath.Dir(path))) { // other entries belong to apps that used the data folder as their home
			_ = os.RemoveAll(path) // leftovers only waste space
		}
	}
	m.applyLimits()
	_ = m.restrictOnce() // PrepareUser retries and reports the error
	return true
}

func (m *Manager) applyLimits() {
	if err := errors.Join(limitProcesses(os.Getppid(), os.Getpid()), m.groups.ReserveMemory("/")); err != nil {
		m.opts.Logger.Warn("a project could use up the processes or the memory of this server", "err", err)
	}
}

func (m *Manager) hasMarker() bool {
	_, err := os.Lstat(filepath.Join(m.opts.Folder, markerFile))
	return !errors.Is(err, fs.ErrNotExist)
}

// Home returns a user's home folder.
func (m *Manager) Home(name string) string { return filepath.Join(m.opts.Folder, homesFolder, name) }

// TempDir returns a user's folder for temporary files.
func (m *Manager) TempDir(name string) string { return filepath.Join(m.opts.Folder, tempFolder, name) }

// PrepareUser creates a user and its home and temporary folders, if they are missing.
func (m *Manager) PrepareUser(name string) (User, error) {
	m.prepareMu.Lock()
	defer m.prepareMu.Unlock()
	restrict := m.restrictOnce
	if !m.IsOn() {
		restrict = m.closeNodeFiles
	}
	if err := restrict(); err != nil {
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

func (m *Manager) restrictOnce() error {
	if m.hasMarker() {
		return nil
	}
	if err := restrictDataFolder(m.opts.Folder); err != nil {
		return err
	}
	return wholefile.Write(filepath.Join(m.opts.Folder, markerFile), nil, 0o600)
}

// makePrivateFolder also chowns an existing folder, which may come from a server where the user had a different ID.
func makePrivateFolder(dir string, u User) error {
	if err := cmp.Or(MakeTraversable(filepath.Dir(dir)), os.MkdirAll(dir, 0o700)); err != nil {
		return err
	}
	return ChownFolder(dir, u)
}
