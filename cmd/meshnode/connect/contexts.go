package connect

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"meshnode/store/wholefile"
)

// NoContext is the reserved context name that makes a command find its node as if no context existed.
const NoContext = "default"

// ContextStore keeps one file per context, so that concurrent adds cannot collide, and a file naming the current one. Writes are atomic.
type ContextStore struct{ Folder string }

// Context holds the addresses and credentials of a remote cluster.
type Context struct {
	Addresses   []string `json:"addresses"`   // servers; either all host:port or all ssh://
	Certificate string   `json:"certificate"` // includes the private key; empty for SSH
	// IsFounding marks a cluster that is being created: "server add" has not yet seen its first server running.
	IsFounding bool `json:"founding,omitempty"`
	// Cluster is the ID of the context's cluster. It and the fields below are learned from its servers.
	Cluster string `json:"cluster,omitempty"`
	// Nodes has the server's name for each address at which it is known.
	Nodes map[string]string `json:"nodes,omitempty"`
	// Gone are the Addresses of servers that have left, and Found the guessed addresses of the other servers.
	Gone  []string `json:"gone,omitempty"`
	Found []string `json:"found,omitempty"`
	// Preferred is the address that last had a majority, and LoginSeconds the time that its login took, rounded.
	Preferred    string `json:"preferred,omitempty"`
	LoginSeconds int    `json:"login_seconds,omitempty"`
}

// UsesSSH reports whether the context reaches its servers by SSH.
func (c Context) UsesSSH() bool { return len(c.Addresses) > 0 && IsSSH(c.Addresses[0]) }

// PathOf returns the path of the named context's file.
func (s ContextStore) PathOf(name string) string {
	return filepath.Join(s.Folder, "contexts", name+".json")
}

func (s ContextStore) currentFilePath() string { return filepath.Join(s.Folder, "context") }

var contextNameRE = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)

// IsContextName reports whether name is a valid context name.
func IsContextName(name string) bool { return contextNameRE.MatchString(name) }

// ListNames returns the sorted names of all contexts.
func (s ContextStore) ListNames() ([]string, error) {
	if s.Folder == "" {
		return nil, nil
	}
	entries, err := os.ReadDir(filepath.Dir(s.PathOf("")))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read the contexts: %w", err)
	}
	var out []string
	for _, e := range entries {
		if name, ok := strings.CutSuffix(e.Name(), ".json"); ok && contextNameRE.MatchString(name) {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out, nil
}

// ReadCurrent returns the name of the current context, or "" if none is selected.
func (s ContextStore) ReadCurrent() (string, error) {
	if s.Folder == "" {
		return "", nil
	}
	text, err := os.ReadFile(s.currentFilePath())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("read which context is in use: %w", err)
	}
	name := strings.TrimSpace(string(text))
	if name != "" && !contextNameRE.MatchString(name) {
		return "", fmt.Errorf("%s names no context; say which is in use: meshnode context use <name>", s.currentFilePath())
	}
	return name, nil
}

// LoadContext reads the named context. The error matches fs.ErrNotExist if there is no such context.
func (s ContextStore) LoadContext(name string) (Context, error) {
	var saved Context
	if s.Folder == "" || !contextNameRE.MatchString(name) {
		return saved, fs.ErrNotExist
	}
	text, err := os.ReadFile(s.PathOf(name))
	if err != nil {
		return saved, err
	}
	if json.Unmarshal(text, &saved) != nil || len(saved.Addresses) == 0 {
		return saved, fmt.Errorf("%s cannot be read as a context; add it again: meshnode context add -replace %s <addr> -cert <file>",
			s.PathOf(name), name)
	}
	return saved, nil
}

// SaveContext creates or replaces the named context.
func (s ContextStore) SaveContext(name string, saved Context) error {
	text, err := json.MarshalIndent(saved, "", "  ")
	if err != nil {
		return fmt.Errorf("write the context: %w", err)
	}
	return s.writePrivateFile(s.PathOf(name), string(text)+"\n")
}

// SetCurrent selects the current context. An empty name clears the selection.
func (s ContextStore) SetCurrent(name string) error {
	if name != "" {
		return s.writePrivateFile(s.currentFilePath(), name+"\n")
	}
	if err := os.Remove(s.currentFilePath()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("clear the current context: %w", err)
	}
	return nil
}

func (s ContextStore) writePrivateFile(path, text string) error {
	if s.Folder == "" {
		return errors.New("there is no folder for your contexts: set HOME, or XDG_CONFIG_HOME")
	}
	err := os.MkdirAll(filepath.Dir(path), 0o700)
	if err == nil {
		err = wholefile.Write(path, []byte(text), 0o600)
	}
	if err != nil {
		return fmt.Errorf("write the context: %w", err)
	}
	return nil
}

// KeyPath returns the path of a context's cluster key. The file outlives the context, because backups need the key.
func (s ContextStore) KeyPath(name string) string { return filepath.Join(s.Folder, name+".key") }

// LoadKey returns a context's cluster key; "" if none is saved.
func (s ContextStore) LoadKey(name string) (string, error) {
	text, err := os.ReadFile(s.KeyPath(name))
	if errors.Is(err, fs.ErrNotExist) || s.Folder == "" {
		return "", nil
	}
	return strings.TrimSpace(string(text)), err
}

// ListKeys returns all cluster keys that can be read here, also the previous ones.
func (s ContextStore) ListKeys() (keys []string) {
	entries, _ := os.ReadDir(s.Folder) // a server has no such folder
	for _, entry := range entries {
		if !strings.HasSuffix(entry.Name(), ".key") && !strings.Contains(entry.Name(), ".key.until-") {
			continue
		}
		text, err := os.ReadFile(filepath.Join(s.Folder, entry.Name()))
		if err == nil {
			keys = append(keys, strings.TrimSpace(string(text)))
		}
	}
	return keys
}

// SaveKey stores a context's cluster key and reports whether it changed. The previous key is kept in a dated file, for older backups.
func (s ContextStore) SaveKey(name, key string) (isNew bool, err error) {
	previous, err := s.LoadKey(name)
	if err == nil && previous != "" && previous != key {
		err = s.writePrivateFile(s.KeyPath(name)+time.Now().UTC().Format(".until-2006-01-02T150405.000"), previous+"\n")
	}
	if err != nil || previous == key {
		return false, err
	}
	return true, s.writePrivateFile(s.KeyPath(name), key+"\n")
}
