package isolation

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/user"
	"slices"
	"syscall"
	"time"

	"meshnode/node/host/processes/tool"
)

// RemoveUser ends a user's processes, and removes the account with its home and temporary files. It is only for a user whose other
// files are removed too, because the next account may get its ID.
func (m *Manager) RemoveUser(name string) error {
	if m == nil {
		return nil
	}
	m.prepareMu.Lock()
	defer m.prepareMu.Unlock()
	u, err := findUser(name)
	if err == nil {
		err = removeAccount(name, u)
	} else if errors.As(err, new(user.UnknownUserError)) {
		err = nil
	}
	if err != nil {
		return fmt.Errorf("remove the user %s: %w", name, err)
	}
	_, err = user.LookupGroup(name)
	if err == nil { // userdel removes it only where login.defs says so
		err = runAccountTool([]string{"groupdel", name})
		if err != nil {
			return fmt.Errorf("remove the group %s: %w", name, err)
		}
	}
	return errors.Join(os.RemoveAll(m.Home(name)), os.RemoveAll(m.TempDir(name)))
}

func removeAccount(name string, u User) error {
	// One call of kill(2) reaches all processes of the user, also those that have left their worker or are forking.
	_, err := tool.Evaluate(context.Background(), tool.Evaluation{Command: []string{"/bin/sh", "-c", "kill -KILL -1"}, Dir: "/",
		Env: []string{}, User: &syscall.Credential{Uid: uint32(u.UID), Gid: uint32(u.GID)}, Time: 10 * time.Second, Size: 4 << 10})
	if err != nil {
		return err
	}
	for _, path := range listSystemTempFiles(u) {
		err = os.RemoveAll(path)
		if err != nil {
			return err
		}
	}
	return runAccountTool([]string{"userdel", name})
}

// listSystemTempFiles returns what a user has put into the folders in which all users may write.
func listSystemTempFiles(u User) []string {
	return slices.DeleteFunc(globPaths("/", "tmp/*", "var/tmp/*", "dev/shm/*"), func(path string) bool {
		var st syscall.Stat_t
		return syscall.Lstat(path, &st) != nil || int(st.Uid) != u.UID
	})
}

// ListFolders returns a user's home and temporary files, or nil if there is no such user.
func (m *Manager) ListFolders(name string) []string {
	u, err := findUser(name)
	if m == nil || err != nil {
		return nil
	}
	return append(listSystemTempFiles(u), m.Home(name), m.TempDir(name))
}
