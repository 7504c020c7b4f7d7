package supervisor

import (
	"cmp"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"meshnode/node/host/rights"
	"meshnode/node/workers/supervisor/keeper"
)

// account is the system user that a worker runs as. A nil *account means the node's own user.
type account struct {
	// UID, GID and Groups
	keeper.Account
	name, home string
	tempDir    string // set only for a project's dedicated user
}

func (a *account) userEnv() []string {
	if a == nil || a.name == "" {
		return nil
	}
	env := []string{"USER=" + a.name, "LOGNAME=" + a.name, "HOME=" + a.home}
	if a.tempDir != "" {
		env = append(env, "TMPDIR="+a.tempDir)
	}
	return env
}

func lookupAccount(want Account) (*account, error) {
	want.User = cmp.Or(want.User, want.Project.Name)
	if want.User == "" && want.Group == "" {
		return nil, nil
	}
	a := &account{Account: keeper.Account{UID: uint32(os.Getuid()), GID: uint32(os.Getgid())}}
	if want.User != "" {
		if err := a.loadUser(want.User); err != nil {
			return nil, err
		}
	}
	if want.Group != "" {
		g, err := user.LookupGroup(want.Group)
		if err != nil {
			g, err = user.LookupGroupId(want.Group)
		}
		gid, parseErr := strconv.ParseUint(want.Group, 10, 32)
		switch {
		case err == nil:
			gid, _ = strconv.ParseUint(g.Gid, 10, 32)
		case parseErr != nil:
			return nil, fmt.Errorf("there is no group %q on this server", want.Group)
		}
		a.GID = uint32(gid)
		if !slices.Contains(a.Groups, a.GID) {
			a.Groups = append(a.Groups, a.GID)
		}
	}
	if os.Getuid() != 0 && (int(a.UID) != os.Getuid() || int(a.GID) != os.Getgid()) {
		return nil, fmt.Errorf("only a node that runs as root can start workers as user %q, group %q", want.User, want.Group)
	}
	if os.Getuid() != 0 { // same user as the node, which lacks the privilege to set groups
		return nil, nil
	}
	return a, a.applyProjectUser(want.Project)
}

func (a *account) applyProjectUser(p ProjectUser) error {
	switch p.Name {
	case "":
	case a.name:
		a.home, a.tempDir = p.Home, p.Temp
	default:
		var project account
		if err := project.loadUser(p.Name); err != nil {
			return err
		}
		a.Groups = append(a.Groups, project.GID)
	}
	return nil
}

// LookupOwner returns the UID and GID that own a worker's files, or -1 for both if the worker runs as the node's user.
func LookupOwner(a Account) (user, group int, err error) {
	found, err := lookupAccount(a)
	if found == nil || err != nil {
		return -1, -1, err
	}
	return int(found.UID), int(found.GID), nil
}

// LookupRights returns the identity with which a worker accesses files; nil = the node's own.
func LookupRights(a Account) (*rights.User, error) {
	found, err := lookupAccount(a)
	return found.fileRights(), err
}

func (a *account) fileRights() *rights.User {
	if a == nil {
		return nil
	}
	return &rights.User{UID: a.UID, GID: a.GID, Groups: a.Groups}
}

func (a *account) loadUser(name string) error {
	u, err := user.Lookup(name)
	if err != nil {
		u, err = user.LookupId(name)
	}
	if err != nil {
		uid, parseErr := strconv.ParseUint(name, 10, 32)
		if parseErr != nil {
			return fmt.Errorf("there is no user %q on this server", name)
		}
		a.UID, a.GID, a.Groups, a.name, a.home = uint32(uid), uint32(uid), []uint32{uint32(uid)}, name, "/"
		return nil
	}
	uid, _ := strconv.ParseUint(u.Uid, 10, 32)
	gid, _ := strconv.ParseUint(u.Gid, 10, 32)
	a.UID, a.GID, a.name, a.home, a.Groups = uint32(uid), uint32(gid), u.Username, u.HomeDir, nil
	ids, err := u.GroupIds()
	if err != nil {
		return fmt.Errorf("the groups of user %q: %w", name, err)
	}
	for _, id := range ids {
		g, _ := strconv.ParseUint(id, 10, 32)
		a.Groups = append(a.Groups, uint32(g))
	}
	return nil
}

// canReach reports whether the account may traverse all directories above path, ignoring ACLs and the file's own mode. Node.js exits if it
// cannot read a script that it is told to load.
func (a *account) canReach(path string) bool {
	if a == nil || a.UID == 0 {
		return true
	}
	for dir := filepath.Dir(path); ; dir = filepath.Dir(dir) {
		var st unix.Stat_t
		if err := unix.Stat(dir, &st); err != nil {
			return true // unknown; assume access
		}
		execBit := uint32(0o001)
		switch {
		case st.Uid == a.UID:
			execBit = 0o100
		case st.Gid == a.GID || slices.Contains(a.Groups, st.Gid):
			execBit = 0o010
		}
		if st.Mode&execBit == 0 {
			return false
		}
		if dir == "/" || dir == "." {
			return true
		}
	}
}
