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

// NoContext stands for no context in the place of a name: a verb finds its node as if there were none.
const NoContext = "default"

// ContextStore holds the clusters that a user reaches from elsewhere: a folder with a file for each, and a file beside it that names the
// one in use. Each file is written whole, so that jobs which add contexts at the same time do not undo each other's.
type ContextStore struct{ Folder string }

// Context is the file of a context.
type Context struct {
	Addresses   []string `json:"addresses"`   // of servers of the cluster: all host:port, or all ssh://
	Certificate string   `json:"certificate"` // with its private key; empty with SSH
	// IsFounding is set until server add has seen the first server run.
	IsFounding bool `json:"founding,omitempty"`
}

// UsesSSH reports whether the context reaches its servers by SSH.
func (c Context) UsesSSH() bool { return len(c.Addresses) > 0 && IsSSH(c.Addresses[0]) }

// PathOf returns the file of a context.
func (s ContextStore) PathOf(name string) string {
	return filepath.Join(s.Folder, "contexts", name+".json")
}

func (s ContextStore) inUseFile() string { return filepath.Join(s.Folder, "context") }

var contextName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)

// IsContextName reports whether a context can have a name.
func IsContextName(name string) bool { return contextName.MatchString(name) }

// ListNames returns the names of all contexts, by the alphabet.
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
		if name, ok := strings.CutSuffix(e.Name(), ".json"); ok && contextName.MatchString(name) {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out, nil
}

// ReadCurrent returns the name of the context in use; "" where there is none.
func (s ContextStore) ReadCurrent() (string, error) {
	if s.Folder == "" {
		return "", nil
	}
	text, err := os.ReadFile(s.inUseFile())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("read which context is in use: %w", err)
	}
	name := strings.TrimSpace(string(text))
	if name != "" && !contextName.MatchString(name) {
		return "", fmt.Errorf("%s names no context; say which is in use: meshnode context use <name>", s.inUseFile())
	}
	return name, nil
}

// LoadContext reads a context. errors.Is tells fs.ErrNotExist where there is none of that name.
func (s ContextStore) LoadContext(name string) (Context, error) {
	var saved Context
	if s.Folder == "" || !contextName.MatchString(name) {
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

// SaveContext writes a context, in place of one of that name.
func (s ContextStore) SaveContext(name string, saved Context) error {
	text, err := json.MarshalIndent(saved, "", "  ")
	if err != nil {
		return fmt.Errorf("write the context: %w", err)
	}
	return s.write(s.PathOf(name), string(text)+"\n")
}

// SetCurrent puts a context in use, or none where name is "".
func (s ContextStore) SetCurrent(name string) error {
	if name != "" {
		return s.write(s.inUseFile(), name+"\n")
	}
	if err := os.Remove(s.inUseFile()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("put no context in use: %w", err)
	}
	return nil
}

// write makes a file appear whole, for its owner alone.
func (s ContextStore) write(path, text string) error {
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

// KeyPath returns the file with a context's cluster key. It outlasts the context, because backups need it.
func (s ContextStore) KeyPath(name string) string { return filepath.Join(s.Folder, name+".key") }

// LoadKey returns a context's cluster key; "" if none is saved.
func (s ContextStore) LoadKey(name string) (string, error) {
	text, err := os.ReadFile(s.KeyPath(name))
	if errors.Is(err, fs.ErrNotExist) || s.Folder == "" {
		return "", nil
	}
	return strings.TrimSpace(string(text)), err
}

// SaveKey reports whether the key is new here. A former one stays beside it, for earlier backups.
func (s ContextStore) SaveKey(name, key string) (isNew bool, err error) {
	former, err := s.LoadKey(name)
	if err == nil && former != "" && former != key {
		err = s.write(s.KeyPath(name)+time.Now().UTC().Format(".until-2006-01-02T150405.000"), former+"\n")
	}
	if err != nil || former == key {
		return false, err
	}
	return true, s.write(s.KeyPath(name), key+"\n")
}
