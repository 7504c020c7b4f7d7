package join

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"meshnode/store/wholefile"
)

// cookiesFile stores up to maxFormer cookie keys from before key rotations. The cluster key cannot be derived from them.
const cookiesFile = "cookies.former"

// cookieKeys holds the keys of sticky-session cookies. Old keys are kept because a cookie can outlive a cluster key.
type cookieKeys struct {
	previous [][]byte                 // from replaced cluster keys, newest first; guarded by the Keyring's lock
	all      atomic.Pointer[[][]byte] // the result of CookieKeys
}

// CookieKeys returns the sticky-session keys. The first creates cookies; the others are only accepted. A nil Keyring has none.
func (k *Keyring) CookieKeys() [][]byte {
	if k == nil {
		return nil
	}
	return *k.cookies.all.Load()
}

// deriveCookieKeys recomputes the keys from both cluster keys (two exist during a rotation). Hold the lock if k is already shared.
func (k *Keyring) deriveCookieKeys() {
	primary, accepted := k.both()
	all := [][]byte{primary.Cookies()}
	for _, other := range accepted {
		all = append(all, other.Cookies())
	}
	all = append(all, k.cookies.previous...)
	k.cookies.all.Store(&all)
}

// archiveCookieKey saves the cookie key of the current cluster key, which is about to be removed.
func (k *Keyring) archiveCookieKey() error {
	current := k.current.Cookies()
	if slices.ContainsFunc(k.cookies.previous, func(key []byte) bool { return bytes.Equal(key, current) }) {
		return nil
	}
	previous := append([][]byte{current}, k.cookies.previous...)
	previous = previous[:min(len(previous), maxFormer)]
	var text strings.Builder
	for _, key := range previous {
		text.WriteString(hex.EncodeToString(key) + "\n")
	}
	if err := wholefile.Write(k.dir.Path(cookiesFile), []byte(text.String()), 0o600); err != nil {
		return fmt.Errorf("write %s: %w", k.dir.Path(cookiesFile), err)
	}
	k.cookies.previous = previous
	return nil
}

// readArchivedCookieKeys ignores errors: without the old keys, clients just get new cookies.
func (key *Folder) readArchivedCookieKeys() (keys [][]byte) {
	raw, err := os.ReadFile(key.Path(cookiesFile))
	if err != nil {
		return nil
	}
	for _, field := range strings.Fields(string(raw)) {
		if key, err := hex.DecodeString(field); err == nil && len(keys) < maxFormer {
			keys = append(keys, key)
		}
	}
	return keys
}
