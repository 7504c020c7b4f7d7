package join

import (
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"meshnode/mesh/peerport"
	"meshnode/node/portable/api"
	"meshnode/store/wholefile"
)

// Files of a cluster key that is being replaced, and of what came before.
const (
	nextFile   = "cluster.key.next"   // the new key; behind it, where it is used already, the line usingLine
	formerFile = "cluster.key.former" // fingerprints of keys that were replaced
	usingLine  = "using"
	maxFormer  = 16
)

// installGrace is for how long a new key that was installed is not replaced by another: whoever installed it may be at work.
const installGrace = 2 * time.Minute

// Keyring is the cluster key, and beside it a new one while that takes its place.
type Keyring struct {
	dir *Folder
	// set has all that is encrypted and signed follow.
	set func(use peerport.Key, also ...peerport.Key) error

	mu        sync.Mutex
	current   peerport.Key
	next      *peerport.Key // nil = none
	using     bool          // next is signed with, current is only taken
	installed time.Time
	cookies   cookieKeys
}

// NewKeyring is one that has a key, and no folder to keep another in.
func NewKeyring(current peerport.Key) *Keyring {
	k := &Keyring{current: current}
	k.deriveCookieKeys()
	return k
}

// openKeyring reads what is left of a rotation that was interrupted.
func openKeyring(dir *Folder, current peerport.Key) (*Keyring, error) {
	k := &Keyring{dir: dir, current: current, set: func(peerport.Key, ...peerport.Key) error { return nil }}
	k.cookies.previous = dir.readArchivedCookieKeys()
	defer k.deriveCookieKeys()
	raw, err := os.ReadFile(dir.Path(nextFile))
	if errors.Is(err, os.ErrNotExist) {
		return k, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the next cluster key %s: %w", dir.Path(nextFile), bare(err))
	}
	text, rest, _ := strings.Cut(string(raw), "\n")
	next, err := peerport.ParseKey(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", dir.Path(nextFile), err)
	}
	if next.String() == current.String() { // it was stored in its place, and then the node ended
		return k, dir.forgetNext()
	}
	k.next, k.using = &next, strings.TrimSpace(rest) == usingLine
	return k, nil
}

// FollowKeys has gossip and the peer port follow the keys from now on.
func (j *Joiner) FollowKeys() {
	if j.Keys == nil {
		return
	}
	j.Keys.mu.Lock()
	defer j.Keys.mu.Unlock()
	j.Keys.set = func(use peerport.Key, also ...peerport.Key) error {
		var other []byte
		if len(also) > 0 {
			other = also[0].Gossip()
		}
		if err := j.Cluster.Gossip.SetKeys(use.Gossip(), other); err != nil {
			return err
		}
		if err := j.Cluster.Mux.SetKeys(use, also...); err != nil {
			return err
		}
		j.Admissions.server.Expire()
		return nil
	}
}

// Text is the key that this node signs with, which is the secret itself.
func (k *Keyring) Text() string {
	use, _ := k.keys()
	return use.String()
}

// Gossip are the keys that gossip is encrypted with: the one that is used, and another that is taken; nil = none.
func (k *Keyring) Gossip() (use, also []byte) {
	if k == nil {
		return nil, nil
	}
	first, others := k.keys()
	if len(others) > 0 {
		also = others[0].Gossip()
	}
	return first.Gossip(), also
}

// keys are the one to sign with, and the other that is taken, if any.
func (k *Keyring) keys() (use peerport.Key, also []peerport.Key) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.both()
}

func (k *Keyring) both() (use peerport.Key, also []peerport.Key) {
	switch {
	case k.next == nil:
		return k.current, nil
	case k.using:
		return *k.next, []peerport.Key{k.current}
	}
	return k.current, []peerport.Key{*k.next}
}

// others are the keys that are taken and not signed with.
func (k *Keyring) others() []peerport.Key {
	_, also := k.keys()
	return also
}

// seal seals a value with the key that is signed with: all servers have it by then.
func (k *Keyring) seal(purpose, value string) string {
	use, _ := k.keys()
	return use.Seal(purpose, value)
}

// open opens what either key has sealed.
func (k *Keyring) open(purpose, sealed string) (string, error) {
	use, also := k.keys()
	value, err := use.Open(purpose, sealed)
	for _, other := range also {
		if err != nil {
			value, err = other.Open(purpose, sealed)
		}
	}
	return value, err
}

// holds reports whether a sealed text is that of the value.
func (k *Keyring) holds(purpose, value, sealed string) bool {
	have, err := k.open(purpose, sealed)
	return err == nil && have == value
}

// Settled is the cluster key, while it is not being replaced.
func (k *Keyring) Settled() (peerport.Key, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.current, k.next == nil
}

// state tells how far this node is.
func (k *Keyring) state(node string) api.KeyState {
	use, also := k.keys()
	k.mu.Lock()
	defer k.mu.Unlock()
	s := api.KeyState{Node: node, Key: printOf(use), Using: k.using}
	if len(also) > 0 {
		s.Other = printOf(also[0])
	}
	return s
}

// printOf names a key without giving anything of it away.
func printOf(k peerport.Key) string {
	b, err := k.Fingerprint()
	if err != nil {
		return "unknown" // is no fingerprint, so that no step goes on with it
	}
	return hex.EncodeToString(b)
}

// step takes the node one step on; what was done already is done. Each is on the disk before it is in effect, so that a node which ends in between
// comes back to it.
func (k *Keyring) step(s api.KeyStep) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if printOf(k.current) == s.Key && k.next == nil {
		return nil // it has been through all of it
	}
	switch s.Step {
	case api.KeyInstall:
		return k.install(s)
	case api.KeyUse:
		return k.use(s)
	case api.KeyRemove:
		return k.remove(s)
	}
	return api.Errorf(api.CodeInvalid, "use the same version on all servers", "nothing is known of the step %q", s.Step)
}

func (k *Keyring) install(s api.KeyStep) error {
	if k.next != nil && printOf(*k.next) == s.Key {
		return nil
	}
	if k.next != nil && (k.using || !s.Replace || time.Since(k.installed) < installGrace) {
		return api.Errorf(api.CodeConflict, "wait two minutes, and repeat it", "another new key is being installed")
	}
	next, err := peerport.ParseKey(s.Text)
	if err != nil || printOf(next) != s.Key {
		return api.Errorf(api.CodeInvalid, "", "the new key is malformed")
	}
	if err := k.dir.writeNext(next, false); err != nil {
		return err
	}
	k.next, k.using, k.installed = &next, false, time.Now()
	return k.follow()
}

func (k *Keyring) use(s api.KeyStep) error {
	switch {
	case k.next == nil || printOf(*k.next) != s.Key:
		return api.Errorf(api.CodeConflict, "repeat it", "the new key is not installed here")
	case k.using:
		return nil
	}
	if err := k.dir.writeNext(*k.next, true); err != nil {
		return err
	}
	k.using = true
	return k.follow()
}

func (k *Keyring) remove(s api.KeyStep) error {
	if k.next == nil || printOf(*k.next) != s.Key || !k.using {
		return api.Errorf(api.CodeConflict, "repeat it", "the new key is not used here")
	}
	if err := k.dir.noteFormer(printOf(k.current)); err != nil {
		return err
	}
	if err := k.archiveCookieKey(); err != nil {
		return err
	}
	if err := k.dir.writeKey(*k.next); err != nil {
		return err
	}
	if err := k.dir.forgetNext(); err != nil {
		return err
	}
	k.current, k.next, k.using = *k.next, nil, false
	return k.follow()
}

// follow has the node's parts use the keys as they are now.
func (k *Keyring) follow() error {
	k.deriveCookieKeys()
	use, also := k.both()
	return k.set(use, also...)
}

func (f *Folder) writeNext(k peerport.Key, using bool) error {
	text := k.String() + "\n"
	if using {
		text += usingLine + "\n"
	}
	if err := wholefile.Write(f.Path(nextFile), []byte(text), 0o600); err != nil {
		return fmt.Errorf("write the next cluster key: %w", err)
	}
	return nil
}

func (f *Folder) forgetNext() error {
	if err := os.Remove(f.Path(nextFile)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("remove %s: %w", f.Path(nextFile), bare(err))
	}
	return nil
}

// former are the fingerprints of keys that were replaced here, the latest last.
func (f *Folder) former() []string {
	raw, err := os.ReadFile(f.Path(formerFile))
	if err != nil {
		return nil
	}
	return strings.Fields(string(raw))
}

// noteFormer remembers a key that was replaced by its fingerprint: a command line that still names it is then known to be old, and not wrong.
func (f *Folder) noteFormer(fingerprint string) error {
	all := f.former()
	if slices.Contains(all, fingerprint) {
		return nil
	}
	if all = append(all, fingerprint); len(all) > maxFormer {
		all = all[len(all)-maxFormer:]
	}
	if err := wholefile.Write(f.Path(formerFile), []byte(strings.Join(all, "\n")+"\n"), 0o600); err != nil {
		return fmt.Errorf("write %s: %w", f.Path(formerFile), err)
	}
	return nil
}
