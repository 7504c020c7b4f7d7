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
	"time"

	"meshnode/node/host/tool"
)

// Beginnings of the names of users.
const (
	projectPrefix = "mn-"
	appPrefix     = "mna-"
)

// The IDs of the users lie above those of people, and below those that useradd hands out for containers (SUB_UID_MIN).
const (
	firstID = 70000
	lastID  = 99999
)

// User is the account of a project. Its group has the same name.
type User struct{ UID, GID int }

// ProjectUser is the name of a project's user, by the name of its folders.
func ProjectUser(folder string) string { return nameUser(projectPrefix, folder) }

// AppUser is the name of the user of an app that runs in place.
func AppUser(app string) string { return nameUser(appPrefix, app) }

// IsManaged reports whether a user's name is one of those.
func IsManaged(name string) bool {
	return strings.HasPrefix(name, projectPrefix) || strings.HasPrefix(name, appPrefix)
}

var unportable = regexp.MustCompile(`[^a-z0-9-]`)

// nameUser keeps to what useradd(8) takes everywhere. Only a name with a hash has an underscore, so no plain name can equal it.
func nameUser(prefix, name string) string {
	const longest, hashBytes = 32, 5
	plain := prefix + unportable.ReplaceAllString(strings.ToLower(name), "-")
	if plain == prefix+name && len(plain) <= longest {
		return plain
	}
	sum := sha256.Sum256([]byte(name))
	return fmt.Sprintf("%s_%x", plain[:min(len(plain), longest-1-2*hashBytes)], sum[:hashBytes])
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
	u, missing := findUser(name) // another node of this machine may have been faster
	if missing != nil {
		return u, cmp.Or(err, missing)
	}
	return u, nil
}

// findFreeID returns "" if useradd has to choose, as in a container that has only 65,536 IDs.
func findFreeID(name string) string {
	if ranges, err := os.ReadFile("/proc/self/uid_map"); err == nil && !mapsID(string(ranges), lastID) {
		return ""
	}
	const attempts = 100
	for i := range uint32(attempts) {
		id := fmt.Sprint(firstID + (crc32.ChecksumIEEE([]byte(name))+i)%(lastID-firstID+1))
		_, noUser := user.LookupId(id)
		if group, noGroup := user.LookupGroupId(id); noUser != nil && (noGroup != nil || group.Name == name) {
			return id
		}
	}
	return ""
}

// mapsID reads the format of uid_map in user_namespaces(7).
func mapsID(ranges string, id uint64) bool {
	for line := range strings.Lines(ranges) {
		var first, outside, count uint64
		if _, err := fmt.Sscan(line, &first, &outside, &count); err == nil && first <= id && id < first+count {
			return true
		}
	}
	return false
}

// runAccountTool does not use the node's PATH, which may lack sbin or lead into a user's folder.
func runAccountTool(command []string) error {
	for _, dir := range []string{"/usr/sbin", "/sbin", "/usr/bin"} {
		path := filepath.Join(dir, command[0])
		if _, err := os.Stat(path); err != nil {
			continue
		}
		answer, err := tool.Evaluate(context.Background(), tool.Evaluation{Command: append([]string{path}, command[1:]...),
			Env: []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin"}, Time: 30 * time.Second, Size: 64 << 10})
		if err == nil && answer.Code != 0 {
			err = fmt.Errorf("%s (exit code %d)", strings.Join(strings.Fields(string(answer.Err)), " "), answer.Code)
		}
		return err
	}
	return fmt.Errorf("this server has no %s; install its package passwd or shadow", command[0])
}

// AddProjectUsers makes the accounts of the projects that have files in a data folder, before any of them runs.
func AddProjectUsers(dataDir string) error {
	for _, path := range findPaths(dataDir, "releases/*") {
		name := ProjectUser(filepath.Base(path))
		if _, err := findOrAddUser(name, filepath.Join(dataDir, homesFolder, name)); err != nil {
			return fmt.Errorf("make the user %s: %w", name, err)
		}
	}
	return nil
}
