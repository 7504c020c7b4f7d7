package join

import (
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"meshnode/mesh"
	"meshnode/node/api"
	"meshnode/node/config"
	"meshnode/store"
)

// CheckTemporary refuses a -temporary that contradicts the data folder, or that would have to found a cluster. It needs no lock on the
// folder, so the successor in an upgrade can ask while the node still serves.
func CheckTemporary(s config.Settings) error {
	member, err := store.HasState(filepath.Join(s.DataDir, "raft"))
	var id Identity
	if raw, readErr := os.ReadFile(filepath.Join(s.DataDir, IdentityFile)); readErr == nil {
		_ = json.Unmarshal(raw, &id) // Open reports a damaged file
	}
	switch {
	case err != nil || member && id.ID == "":
		return nil //nolint:nilerr // Open reports that too
	case member && s.Temporary && !mesh.IsTemporary(id.ID):
		return errors.New("-temporary: this server has joined as a permanent one; " +
			"to change that, start it without the flag and run: meshnode leave")
	case member && !s.Temporary && mesh.IsTemporary(id.ID):
		return errors.New("this server has joined as a temporary one; start it with -temporary, and to change that run: meshnode leave")
	case !member && s.Temporary && !slices.ContainsFunc(s.Join, func(addr string) bool { return !own(addr, s) }):
		return errors.New("-temporary: such a server cannot found a cluster; give -join the address of a permanent server")
	}
	return nil
}

// checkMembersKnowTemporary keeps a temporary server out while a member could lead that would give it a vote.
func (j *Joiner) checkMembersKnowTemporary() error {
	members := j.Cluster.Members()
	for _, name := range slices.Sorted(maps.Keys(members)) {
		if m := members[name]; !m.IsGone() && !m.KnowsTemporary() {
			return olderServerError(name)
		}
	}
	return nil
}

func olderServerError(node string) error {
	return api.Errorf(api.CodeUnavailable, "", "%s runs an older version of meshnode, which would give a temporary server a vote; "+
		"upgrade it, or remove it", node)
}
