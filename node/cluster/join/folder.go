package join

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/gofrs/flock"

	"meshnode/mesh"
	"meshnode/node/portable/config"
	"meshnode/store"
	"meshnode/store/wholefile"
)

// Identity is who this server is: made once with its data folder and never used again after that is lost.
type Identity struct {
	ID      string    `json:"id"`   // "<node>-<8 hex digits>", with mesh.TemporaryMark before the digits of a temporary server
	Label   string    `json:"node"` // the name at the time of making
	Created time.Time `json:"created"`
}

// IdentityFile is where it is kept in the data folder.
const IdentityFile = config.IdentityFile

// lockFile is held by the process that has the folder, whose number stands in it.
const lockFile = "lock"

// Folder is the data folder, locked for this process.
type Folder struct {
	Dir  string // Dir is its path.
	lock *flock.Flock
}

const passable = 0o711 // its owner's, and a way through for others

// How long a lock is waited for: one that was killed a moment ago may not be gone yet.
const (
	lockLimit = time.Second
	lockEvery = 20 * time.Millisecond
)

// OpenFolder makes and locks the data folder. Other users may pass through it, but not look: their workers find the preload and their rendezvous in run/, and those to whom
// the socket for verbs was opened find that. All else is closed to them by its own mode.
func OpenFolder(path string) (*Folder, error) {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, fmt.Errorf("the data folder %s cannot be made: %w; choose another with -data-dir", path, bare(err))
	}
	if fi, err := os.Stat(path); err == nil && fi.Mode().Perm() == 0o700 {
		_ = os.Chmod(path, passable) // without it they say what they miss
	}
	name := filepath.Join(path, lockFile)
	l := flock.New(name, flock.SetPermissions(0o600))
	ctx, cancel := context.WithTimeout(context.Background(), lockLimit)
	defer cancel()
	ok, err := l.TryLockContext(ctx, lockEvery)
	if err != nil && !errors.Is(err, context.DeadlineExceeded) {
		return nil, fmt.Errorf("the data folder %s is not writable: %w; choose another with -data-dir, or run as its owner", path, bare(err))
	}
	if !ok {
		holder, _ := os.ReadFile(name)
		return nil, fmt.Errorf("the data folder %s is in use by another meshnode (pid %s); stop that one, or choose another folder with -data-dir",
			path, strings.TrimSpace(string(holder)))
	}
	// The number is only for the message above; the lock is the kernel's.
	if err := os.WriteFile(name, []byte(strconv.Itoa(os.Getpid())+"\n"), 0o600); err != nil {
		l.Close()
		return nil, fmt.Errorf("the data folder %s is not writable: %w; free some space, or choose another with -data-dir", path, bare(err))
	}
	for _, dir := range []string{path, filepath.Join(path, "raft"), filepath.Join(path, "run")} {
		wholefile.Sweep(dir)
	}
	return &Folder{Dir: path, lock: l}, nil
}

// bare takes the path off an error whose message names it already.
func bare(err error) error {
	var p *os.PathError
	if errors.As(err, &p) {
		return p.Err
	}
	return err
}

// Path is where a file of the folder is.
func (f *Folder) Path(name string) string { return filepath.Join(f.Dir, name) }

// Close lets another process have the folder.
func (f *Folder) Close() { f.lock.Close() }

// identity reads who this server is, or makes it up at the first start.
func (f *Folder) identity(node string, temporary bool) (Identity, error) {
	path := f.Path(IdentityFile)
	raw, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return f.newIdentity(node, temporary)
	}
	var id Identity
	if err == nil {
		err = json.Unmarshal(raw, &id)
	}
	if err == nil && id.ID == "" {
		err = errors.New("it names no server")
	}
	if err != nil {
		return Identity{}, fmt.Errorf("%s cannot be read (%w); restore it from a backup, or empty the data folder to join as a new server", path, err)
	}
	if mesh.IsTemporary(id.ID) != temporary { // CheckTemporary has found that it is no member
		return f.newIdentity(node, temporary)
	}
	return id, nil
}

// newIdentity makes a new identity, in place of the one there is.
func (f *Folder) newIdentity(node string, temporary bool) (Identity, error) {
	var b [4]byte
	if _, err := rand.Read(b[:]); err != nil {
		return Identity{}, fmt.Errorf("make an identity: %w", err)
	}
	mark := ""
	if temporary {
		mark = mesh.TemporaryMark
	}
	id := Identity{ID: node + "-" + mark + hex.EncodeToString(b[:]), Label: node, Created: time.Now().UTC()}
	raw, err := json.MarshalIndent(id, "", "  ")
	if err == nil {
		err = wholefile.Write(f.Path(IdentityFile), append(raw, '\n'), 0o600)
	}
	if err != nil {
		return Identity{}, fmt.Errorf("write the identity of this server: %w", err)
	}
	return id, nil
}

// NewClusterID makes the identity of a new cluster.
func NewClusterID() (string, error) {
	var b [8]byte
	if _, err := rand.Read(b[:]); err != nil {
		return "", fmt.Errorf("make a cluster identity: %w", err)
	}
	return hex.EncodeToString(b[:]), nil
}

// Reset makes the folder that of a new server: no configuration, another identity.
func (f *Folder) Reset(node string) error {
	if err := store.Remove(f.Path("raft")); err != nil {
		return fmt.Errorf("remove the configuration of the former cluster: %w", err)
	}
	_, err := f.newIdentity(node, false) // a start with -temporary replaces it
	return err
}
