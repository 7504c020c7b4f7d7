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
	"meshnode/node/supervisor/keeper"
)

// account is a user that a worker runs as.
type account struct {
	keeper.Account
	name, home string
	temp       string // only a project's own user has one
}

// env tells programs who they are.
func (a *account) env() []string {
	if a == nil || a.name == "" {
		return nil
	}
	env := []string{"USER=" + a.name, "LOGNAME=" + a.name, "HOME=" + a.home}
	if a.temp != "" {
		env = append(env, "TMPDIR="+a.temp)
	}
	return env
}

// accountOf finds the user and group of a worker; nil = the node's own.
func accountOf(want Account) (*account, error) {
	want.User = cmp.Or(want.User, want.Project.Name)
	if want.User == "" && want.Group == "" {
		return nil, nil
	}
	a := &account{Account: keeper.Account{UID: uint32(os.Getuid()), GID: uint32(os.Getgid())}}
	if want.User != "" {
		if err := a.become(want.User); err != nil {
			return nil, err
		}
	}
	if want.Group != "" {
		g, err := user.LookupGroup(want.Group)
		if err != nil {
			g, err = user.LookupGroupId(want.Group)
		}
		gid, perr := strconv.ParseUint(want.Group, 10, 32)
		switch {
		case err == nil:
			gid, _ = strconv.ParseUint(g.Gid, 10, 32)
		case perr != nil:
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
	if os.Getuid() != 0 { // it is the node's own user, which may not even set its own groups
		return nil, nil
	}
	return a, a.joinProject(want.Project)
}

func (a *account) joinProject(p ProjectUser) error {
	switch p.Name {
	case "":
	case a.name:
		a.home, a.temp = p.Home, p.Temp
	default:
		var project account
		if err := project.become(p.Name); err != nil {
			return err
		}
		a.Groups = append(a.Groups, project.GID)
	}
	return nil
}

// Owner returns the numbers of the user and group that files of a worker belong to; -1 where those are the node's own.
func Owner(a Account) (user, group int, err error) {
	found, err := accountOf(a)
	if found == nil || err != nil {
		return -1, -1, err
	}
	return int(found.UID), int(found.GID), nil
}

// Rights are a worker's file permissions; nil = the node's own.
func Rights(a Account) (*rights.User, error) {
	found, err := accountOf(a)
	return found.rights(), err
}

func (a *account) rights() *rights.User {
	if a == nil {
		return nil
	}
	return &rights.User{UID: a.UID, GID: a.GID, Groups: a.Groups}
}

// become takes over a user, with all its groups.
func (a *account) become(name string) error {
	u, err := user.Lookup(name)
	if err != nil {
		u, err = user.LookupId(name)
	}
	if err != nil {
		uid, perr := strconv.ParseUint(name, 10, 32)
		if perr != nil {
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

// reads reports whether the account may read a file that anybody may, going by the folders above it: Node.js ends over a script that it is
// told to load and cannot. Nothing is known of other rights, such as access lists.
func (a *account) reads(path string) bool {
	if a == nil || a.UID == 0 {
		return true
	}
	for dir := filepath.Dir(path); ; dir = filepath.Dir(dir) {
		var st unix.Stat_t
		if err := unix.Stat(dir, &st); err != nil {
			return true // it is not for this to say
		}
		pass := uint32(0o001)
		switch {
		case st.Uid == a.UID:
			pass = 0o100
		case st.Gid == a.GID || slices.Contains(a.Groups, st.Gid):
			pass = 0o010
		}
		if st.Mode&pass == 0 {
			return false
		}
		if dir == "/" || dir == "." {
			return true
		}
	}
}
