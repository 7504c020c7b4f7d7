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
)

// User is a user whose rights count. A nil one is the node's own.
type User struct {
	UID, GID uint32
	Groups   []uint32 // Groups are the supplementary ones.
}

// owner is the user that a file belongs to, with the groups that the system knows.
func owner(uid uint32) *User {
	u := &User{UID: uid, GID: nobody}
	known, err := user.LookupId(strconv.FormatUint(uint64(uid), 10))
	if err != nil {
		return u
	}
	if gid, err := strconv.ParseUint(known.Gid, 10, 32); err == nil {
		u.GID = uint32(gid)
	}
	ids, _ := known.GroupIds() // without them fewer files are open to that user
	for _, id := range ids {
		if gid, err := strconv.ParseUint(id, 10, 32); err == nil {
			u.Groups = append(u.Groups, uint32(gid))
		}
	}
	return u
}

// nobody is the group of a user that the system does not know.
const nobody = 65534

// foreign reports whether a file of this owner was made by a user with other rights than the node. A node that is not root has its own rights and no others.
func foreign(uid uint32) bool { return uid != 0 && os.Geteuid() == 0 }

// Number is the user's number.
func (u *User) Number() int {
	if u == nil {
		return os.Getuid()
	}
	return int(u.UID)
}

// Same reports whether two users have the same rights.
func (u *User) Same(as *User) bool {
	if u == nil || as == nil {
		return u == as
	}
	return u.UID == as.UID && u.GID == as.GID && slices.Equal(u.Groups, as.Groups)
}

// Do calls f with the rights of the user on files. Only the calling goroutine has them, so f must not start others that need them.
func (u *User) Do(f func() error) error {
	if u == nil || u.UID == 0 || os.Geteuid() != 0 {
		return f()
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if unix.Gettid() == unix.Getpid() { // a change of identity takes the parent-death signal off the thread, and the main thread needs it
		done := make(chan error)
		go func() { done <- u.Do(f) }() // this goroutine holds the main thread meanwhile
		return <-done
	}
	groups, err := unix.Getgroups()
	if err != nil {
		return fmt.Errorf("look up the groups of this process: %w", err)
	}
	defer u.back(groups)
	if err := u.become(groups); err != nil {
		return err
	}
	return f()
}

// open opens a path with the user's rights. The links in /proc/PID/ are refused: for those the kernel asks what the process may do, and
// they lead into other users' folders.
func (u *User) open(dir int, path string, flags int, mode uint32) (fd int, err error) {
	how := unix.OpenHow{Flags: uint64(flags)}
	if flags&unix.O_CREAT != 0 {
		how.Mode = uint64(mode)
	}
	if foreign(u.UID) {
		how.Resolve = unix.RESOLVE_NO_MAGICLINKS
	}
	err = u.Do(func() (err error) {
		for err = unix.EINTR; errors.Is(err, unix.EINTR); {
			fd, err = unix.Openat2(dir, path, &how)
		}
		if (errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EPERM)) && !HasOpenat2() {
			fd, err = openat(dir, path, flags, mode)
		}
		return err
	})
	return fd, err
}

// HasOpenat2 reports whether the kernel has that system call (Linux 5.6), and no filter blocks it.
func HasOpenat2() bool {
	fd, err := unix.Openat2(unix.AT_FDCWD, "/", &unix.OpenHow{Flags: folderFlags})
	if err == nil {
		unix.Close(fd)
	}
	return !errors.Is(err, unix.ENOSYS) && !errors.Is(err, unix.EPERM)
}

// become gives the thread the identity. The user comes last: with it the right to change groups may go.
func (u *User) become(groups []int) error {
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
	now, err3 := unix.SetfsuidRetUid(-1) // the calls before do not say whether they have done it
	group, err4 := unix.SetfsgidRetGid(-1)
	if err := errors.Join(err1, err2, err3, err4); err != nil || now != int(u.UID) || group != int(u.GID) {
		return fmt.Errorf("take the rights of user %d: %w", u.UID, errors.Join(unix.EPERM, err))
	}
	return nil
}

// back gives the thread the node's identity again. A thread that keeps another one would spoil what runs on it later, so there is no way on.
func (u *User) back(groups []int) {
	_ = unix.Setfsuid(os.Geteuid())
	_ = unix.Setfsgid(os.Getegid())
	now, _ := unix.SetfsuidRetUid(-1)
	group, _ := unix.SetfsgidRetGid(-1)
	if err := unix.Setgroups(groups); err != nil || now != os.Geteuid() || group != os.Getegid() {
		panic(fmt.Sprintf("a thread keeps the rights of user %d: %v", u.UID, err))
	}
	_ = unix.Prctl(unix.PR_SET_DUMPABLE, 1, 0, 0, 0) // each change of identity takes it away, and the keeper reads this process's files in /proc
}

// What a mode lets others do.
const (
	mayRead  = 0o4
	mayWrite = 0o2
)

// may reports whether the mode of a file lets the user do something. Access lists may allow more, which the kernel knows.
func (u *User) may(do uint32, s *unix.Stat_t) bool {
	switch {
	case u == nil || u.UID == 0:
		return true
	case s.Uid == u.UID:
		do <<= 6
	case s.Gid == u.GID || slices.Contains(u.Groups, s.Gid):
		do <<= 3
	}
	return s.Mode&do != 0
}
