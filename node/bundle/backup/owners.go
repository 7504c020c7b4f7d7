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
	Name     string // of the user on the server that was saved; empty if it had none
}

// OwnerMap chooses the owner of a project's restored files. A nil one keeps the saved owner.
type OwnerMap func(project string, saved Owner) (Owner, error)

// ownerIDs caches the numbers that the users and groups of a snapshot have on this server.
type ownerIDs struct {
	mapOwner OwnerMap
	known    map[string]Owner
}

// translate puts this server's numbers into a header; -1 unless the node is root.
func (ids ownerIDs) translate(project string, h *tar.Header) (err error) {
	if os.Getuid() != 0 {
		h.Uid, h.Gid = -1, -1
		return nil
	}
	key := fmt.Sprintln(project, h.Uname, h.Uid, h.Gname, h.Gid)
	owner, known := ids.known[key]
	if !known {
		if owner = findOwner(h); ids.mapOwner != nil {
			owner, err = ids.mapOwner(project, owner)
		}
		ids.known[key] = owner
	}
	h.Uid, h.Gid = owner.UID, owner.GID
	return err
}

// findOwner prefers names, because a new server may give them other numbers.
func findOwner(h *tar.Header) Owner {
	owner := Owner{UID: h.Uid, GID: h.Gid, Name: h.Uname}
	if u, err := user.Lookup(h.Uname); err == nil {
		owner.UID, _ = strconv.Atoi(u.Uid) // it is a number on Linux
	}
	if g, err := user.LookupGroup(h.Gname); err == nil {
		owner.GID, _ = strconv.Atoi(g.Gid)
	}
	return owner
}
