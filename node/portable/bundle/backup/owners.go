//go:build linux && !client

package backup

import (
	"archive/tar"
	"fmt"
	"os"
	"os/user"
	"strconv"
)

// Owner is the user and the group of a file on this server.
type Owner struct {
	UID, GID int
	Name     string // user name on the original server; empty if there was none
}

// OwnerMap chooses the owner of a project's restored files. A nil OwnerMap keeps the saved owner.
type OwnerMap func(project string, saved Owner) (Owner, error)

type ownerCache struct {
	mapOwner OwnerMap
	known    map[string]Owner
}

// setLocalIDs replaces the UID and GID in h with this server's IDs, or with -1 if the node is not running as root.
func (c ownerCache) setLocalIDs(project string, h *tar.Header) (err error) {
	if os.Getuid() != 0 {
		h.Uid, h.Gid = -1, -1
		return nil
	}
	key := fmt.Sprintln(project, h.Uname, h.Uid, h.Gname, h.Gid)
	owner, known := c.known[key]
	if !known {
		if owner = findOwner(h); c.mapOwner != nil {
			owner, err = c.mapOwner(project, owner)
		}
		c.known[key] = owner
	}
	h.Uid, h.Gid = owner.UID, owner.GID
	return err
}

// findOwner prefers user and group names to the saved IDs, which may differ on a new server.
func findOwner(h *tar.Header) Owner {
	owner := Owner{UID: h.Uid, GID: h.Gid, Name: h.Uname}
	if u, err := user.Lookup(h.Uname); err == nil {
		owner.UID, _ = strconv.Atoi(u.Uid) // always numeric on Linux
	}
	if g, err := user.LookupGroup(h.Gname); err == nil {
		owner.GID, _ = strconv.Atoi(g.Gid)
	}
	return owner
}
