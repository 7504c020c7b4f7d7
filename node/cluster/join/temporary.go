package join

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"meshnode/mesh"
	"meshnode/node/portable/config"
	"meshnode/store"
)

// CheckTemporary fails if -temporary (a short-lived, non-voting server) contradicts the data folder, or if such a server has only its own
// address to join. It takes no folder lock, so an upgrade can call it while the old node is still serving.
func CheckTemporary(s config.Settings) error {
	isMember, err := store.HasState(filepath.Join(s.DataDir, "raft"))
	var id Identity
	if raw, readErr := os.ReadFile(filepath.Join(s.DataDir, IdentityFile)); readErr == nil {
		_ = json.Unmarshal(raw, &id) // Open reports a damaged file
	}
	switch {
	case err != nil || (isMember && id.ID == ""):
		return nil //nolint:nilerr // Open reports that too
	case isMember && s.Temporary && !mesh.IsTemporary(id.ID):
		return errors.New("-temporary: this server has joined as a permanent one; " +
			"to change that, start it without the flag and run: meshnode leave")
	case isMember && !s.Temporary && mesh.IsTemporary(id.ID):
		return errors.New("this server has joined as a temporary one; start it with -temporary, and to change that run: meshnode leave")
	case !isMember && s.Temporary && !slices.ContainsFunc(s.Join, func(addr string) bool { return !own(addr, s) }):
		return errors.New("-temporary: such a server cannot found a cluster; give -join the address of a permanent server")
	}
	return nil
}
