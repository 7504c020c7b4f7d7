package isolation

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"meshnode/node/host/processes/tool"
)

const (
	projectUserPrefix = "mn-"
	appUserPrefix     = "mna-"
)

// This ID range lies above login accounts and below the subordinate IDs that useradd assigns for containers (SUB_UID_MIN).
const (
	firstID = 70000
	lastID  = 99999
)

// User is the account of a project. Its group has the same name.
type User struct{ UID, GID int }

// ProjectUser returns the user name for a project, given the project's folder name.
func ProjectUser(folder string) string { return formatUserName(projectUserPrefix, folder) }

// AppUser returns the user name for an app that runs in place rather than from a deployed release.
func AppUser(app string) string { return formatUserName(appUserPrefix, app) }

// IsManaged reports whether a user name has the prefix of ProjectUser or AppUser.
func IsManaged(name string) bool {
	return strings.HasPrefix(name, projectUserPrefix) || strings.HasPrefix(name, appUserPrefix)
}

var unportableChars = regexp.MustCompile(`[^a-z0-9-]`)

// formatUserName returns a name that every useradd(8) accepts. Only hashed names contain "_", so they cannot collide with plain ones.
func formatUserName(prefix, name string) string {
	const maxLen, hashBytes = 32, 5
	plain := prefix + unportableChars.ReplaceAllString(strings.ToLower(name), "-")
	if plain == prefix+name && len(plain) <= maxLen {
		return plain
	}
	sum := sha256.Sum256([]byte(name))
	return fmt.Sprintf("%s_%x", plain[:min(len(plain), maxLen-1-2*hashBytes)], sum[:hashBytes])
}

func findUser(name string) (User, error) {
	found, err := user.Lookup(name)
	if err != nil {
		return User{}, err
	}
	uid, errUser := strconv.Atoi(found.Uid)
	gid, errGroup := strconv.Atoi(found.Gid)
	if uid == 0 || gid == 0 {
		return User{}, errors.New("it exists with the ID of root; remove that account")
	}
	return User{UID: uid, GID: gid}, cmp.Or(errUser, errGroup)
}

func findOrAddUser(name, home string) (User, error) {
	if u, err := findUser(name); !errors.As(err, new(user.UnknownUserError)) {
		return u, err
	}
	addGroup := []string{"groupadd", "--force", "--system"}
	addUser := []string{"useradd", "--system", "--no-create-home", "--no-log-init", "--home-dir", home, "--gid", name,
		"--shell", "/usr/sbin/nologin", "--comment", "meshnode project"}
	if id := findFreeID(name); id != "" {
		addGroup, addUser = append(addGroup, "--gid", id), append(addUser, "--uid", id)
	}
	err := runAccountTool(append(addGroup, name))
	if err == nil {
		err = runAccountTool(append(addUser, name))
	}
	u, lookupErr := findUser(name) // another node on this machine may have created the user first
	if lookupErr != nil {
		return u, cmp.Or(err, lookupErr)
	}
	return u, nil
}

// findFreeID derives an unused UID and GID from name. It returns "" if useradd has to choose, as in a container with only 65,536 IDs.
func findFreeID(name string) string {
	if uidMap, err := os.ReadFile("/proc/self/uid_map"); err == nil && !isIDMapped(string(uidMap), lastID) {
		return ""
	}
	const attempts = 100
	for i := range uint32(attempts) {
		id := fmt.Sprint(firstID + (crc32.ChecksumIEEE([]byte(name))+i)%(lastID-firstID+1))
		_, userErr := user.LookupId(id)
		if group, groupErr := user.LookupGroupId(id); userErr != nil && (groupErr != nil || group.Name == name) {
			return id
		}
	}
	return ""
}

func isIDMapped(uidMap string, id uint64) bool {
	for line := range strings.Lines(uidMap) {
		var first, outside, count uint64
		if _, err := fmt.Sscan(line, &first, &outside, &count); err == nil && first <= id && id < first+count {
			return true
		}
	}
	return false
}

// findAccountTool ignores the node's PATH, which may lack sbin or include a user's folder.
func findAccountTool(name string) string {
	for _, dir := range []string{"/usr/sbin", "/sbin", "/usr/bin"} {
		path := filepath.Join(dir, name)
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	return ""
}

func runAccountTool(command []string) error {
	path := findAccountTool(command[0])
	if path == "" {
		return fmt.Errorf("this server has no %s; install its package passwd or shadow", command[0])
	}
	result, err := tool.Evaluate(context.Background(), tool.Evaluation{Command: append([]string{path}, command[1:]...),
		Env: []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin"}, Time: 30 * time.Second, Size: 64 << 10})
	if err == nil && result.Code != 0 {
		err = fmt.Errorf("%s (exit code %d)", strings.Join(strings.Fields(string(result.Err)), " "), result.Code)
	}
	return err
}

// TryUser starts a shell with an ID such as projects get. It makes no account, so it changes nothing on the server.
func TryUser(ctx context.Context) error {
	const nobodyID, timeout = 65534, 3 * time.Second
	id, err := strconv.ParseUint(findFreeID(projectUserPrefix), 10, 32)
	if err != nil {
		id = nobodyID
	}
	result, err := tool.Evaluate(ctx, tool.Evaluation{Command: []string{"/bin/sh", "-c", ":"}, Dir: "/", Env: []string{},
		User: &syscall.Credential{Uid: uint32(id), Gid: uint32(id)}, Time: timeout, Size: 4 << 10})
	if err == nil && result.Code != 0 {
		return fmt.Errorf("/bin/sh ends with exit code %d", result.Code)
	}
	return err
}

// AddProjectUsers makes the accounts of the projects that have files in a data folder, before any of them runs.
func AddProjectUsers(dataDir string) error {
	for _, path := range globPaths(dataDir, "releases/*") {
		name := ProjectUser(filepath.Base(path))
		if _, err := findOrAddUser(name, filepath.Join(dataDir, homesFolder, name)); err != nil {
			return fmt.Errorf("make the user %s: %w", name, err)
		}
	}
	return nil
}
