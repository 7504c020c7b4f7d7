//go:build linux && !client

package rights

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"runtime"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"meshnode/node/host/processes/privilege"
)

// User is an identity for file access checks. A nil *User is the node's own user.
type User struct {
	UID, GID uint32
	Groups   []uint32 // supplementary groups
}

func lookupUser(uid uint32) *User {
	u := &User{UID: uid, GID: unknownUserGID}
	account, err := user.LookupId(strconv.FormatUint(uint64(uid), 10))
	if err != nil {
		return u
	}
	if gid, err := strconv.ParseUint(account.Gid, 10, 32); err == nil {
		u.GID = uint32(gid)
	}
	ids, _ := account.GroupIds() // on error, the user just has less access
	for _, id := range ids {
		if gid, err := strconv.ParseUint(id, 10, 32); err == nil {
			u.Groups = append(u.Groups, uint32(gid))
		}
	}
	return u
}

const unknownUserGID = 65534

// isUntrusted reports whether uid has fewer privileges than the node. It is always false if the node is not root and cannot switch users.
func isUntrusted(uid uint32) bool { return uid != 0 && os.Geteuid() == 0 }

// ID returns the UID, which for a nil User is the node's.
func (u *User) ID() int {
	if u == nil {
		return os.Getuid()
	}
	return int(u.UID)
}

// Equal reports whether two users have the same UID and groups.
func (u *User) Equal(other *User) bool {
	if u == nil || other == nil {
		return u == other
	}
	return u.UID == other.UID && u.GID == other.GID && slices.Equal(u.Groups, other.Groups)
}

// Do calls f with the user's filesystem permissions. They do not extend to goroutines that f starts.
func (u *User) Do(f func() error) error {
	if u == nil || u.UID == 0 || os.Geteuid() != 0 {
		return f()
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if unix.Gettid() == unix.Getpid() { // changing identity would clear the main thread's parent-death signal
		done := make(chan error)
		go func() { done <- u.Do(f) }() // runs on another thread, since the main thread is locked
		return <-done
	}
	groups, err := unix.Getgroups()
	if err != nil {
		return fmt.Errorf("look up the groups of this process: %w", err)
	}
	defer u.restoreIdentity(groups)
	if err := u.assumeIdentity(groups); err != nil {
		return privilege.ExplainDenial(err)
	}
	return f()
}

// openFile opens a path as the user. It rejects the magic links in /proc/PID/, which the kernel checks against the process's permissions
// and which lead into other users' folders.
func (u *User) openFile(dir int, path string, flags int, mode uint32) (fd int, err error) {
	how := unix.OpenHow{Flags: uint64(flags)}
	if flags&unix.O_CREAT != 0 {
		how.Mode = uint64(mode)
	}
	if isUntrusted(u.UID) {
		how.Resolve = unix.RESOLVE_NO_MAGICLINKS
	}
	err = u.Do(func() (err error) {
		for err = unix.EINTR; errors.Is(err, unix.EINTR); {
			fd, err = unix.Openat2(dir, path, &how)
		}
		if (errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EPERM)) && !HasOpenat2() {
			fd, err = openatNoEINTR(dir, path, flags, mode)
		}
		return err
	})
	return fd, err
}

// HasOpenat2 reports whether openat2 is available (Linux 5.6) and not blocked by a system call filter.
func HasOpenat2() bool {
	fd, err := unix.Openat2(unix.AT_FDCWD, "/", &unix.OpenHow{Flags: folderFlags})
	if err == nil {
		unix.Close(fd)
	}
	return !errors.Is(err, unix.ENOSYS) && !errors.Is(err, unix.EPERM)
}

// assumeIdentity switches the thread to the user. The UID is set last, because that may drop the privilege to change groups.
func (u *User) assumeIdentity(groups []int) error {
	wanted := make([]int, len(u.Groups))
	for i, g := range u.Groups {
		wanted[i] = int(g)
	}
	if !slices.Equal(wanted, groups) {
		if err := unix.Setgroups(wanted); err != nil {
			return fmt.Errorf("take the groups of user %d: %w", u.UID, err)
		}
	}
	_, err1 := unix.SetfsgidRetGid(int(u.GID))
	_, err2 := unix.SetfsuidRetUid(int(u.UID))
	uid, err3 := unix.SetfsuidRetUid(-1) // read back, because the calls above do not report failure
	gid, err4 := unix.SetfsgidRetGid(-1)
	if err := errors.Join(err1, err2, err3, err4); err != nil || uid != int(u.UID) || gid != int(u.GID) {
		return fmt.Errorf("take the rights of user %d: %w", u.UID, errors.Join(unix.EPERM, err))
	}
	return nil
}

// restoreIdentity switches the thread back to the node's user. It panics on failure, since other goroutines would run as the wrong user.
func (u *User) restoreIdentity(groups []int) {
	_ = unix.Setfsuid(os.Geteuid())
	_ = unix.Setfsgid(os.Getegid())
	uid, _ := unix.SetfsuidRetUid(-1)
	gid, _ := unix.SetfsgidRetGid(-1)
	if err := unix.Setgroups(groups); err != nil || uid != os.Geteuid() || gid != os.Getegid() {
		panic(fmt.Sprintf("a thread keeps the rights of user %d: %v", u.UID, err))
	}
	_ = unix.Prctl(unix.PR_SET_DUMPABLE, 1, 0, 0, 0) // a switch clears this flag, which the parent needs to read our /proc files
}

const (
	permOtherRead  = 0o4
	permOtherWrite = 0o2
)

// canAccess reports whether a file's mode grants the user perm, a permOther bit. It ignores ACLs, which may allow more.
func (u *User) canAccess(perm uint32, s *unix.Stat_t) bool {
	switch {
	case u == nil || u.UID == 0:
		return true
	case s.Uid == u.UID:
		perm <<= 6
	case s.Gid == u.GID || slices.Contains(u.Groups, s.Gid):
		perm <<= 3
	}
	return s.Mode&perm != 0
}
