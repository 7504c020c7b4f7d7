package systemd

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"meshnode/store/wholefile"
)

// RestartNote tells the operator when an update of the unit takes effect.
const RestartNote = "the unit is updated; the node gets its new rights at the next reboot, or after: systemctl restart meshnode"

const (
	mountsFile      = UnitName + ".d/data-folder.conf"
	needrestartFile = "meshnode.conf"
)

// needrestartRule is Perl. With override_rc, needrestart still lists the service among those that it has skipped.
const needrestartRule = `# Written by meshnode: a restart of the service would stop all apps.
# After an update of Node.js, run: meshnode reload all
$nrconf{override_rc}{qr(^meshnode\.service$)} = 0;
# The node restarts its databases in order, when their packages are updated.
$nrconf{override_rc}{qr(^meshnode-(postgres|redis|etcd))} = 0;
`

// Files are the service's files on a server.
type Files struct {
	UnitDir        string // /etc/systemd/system
	NeedrestartDir string // /etc/needrestart/conf.d
}

// Update gives an installed service what this version needs. It keeps the operator's edits, and whether the server isolates projects.
// The caller has systemd read the files again.
func (f Files) Update() (needsRestart bool, err error) {
	unitChanged, unitErr := editFile(filepath.Join(f.UnitDir, UnitName), updateUnit)
	isolationChanged, isolationErr := editFile(filepath.Join(f.UnitDir, IsolationFile), updateIsolation)
	// Only a node for which LacksUserChange is true gains from a restart after this edit.
	_, userErr := editFile(filepath.Join(f.UnitDir, IsolationFile), updateUser)
	// The rule is written without needrestart too, which may be installed later.
	err = cmp.Or(unitErr, isolationErr, userErr, f.writeMounts(),
		writeFile(filepath.Join(f.NeedrestartDir, needrestartFile), needrestartRule))
	if err != nil {
		return false, fmt.Errorf("update the service: %w", err)
	}
	return unitChanged || isolationChanged, nil
}

// writeMounts uses a drop-in, because the unit may belong to a package, and a variable or a link may move the data folder.
func (f Files) writeMounts() error {
	dir, _ := f.ReadPaths()
	text := "[Unit]\n" + requireMounts(dir)
	target, err := filepath.EvalSymlinks(dir)
	if err == nil && target != dir {
		text += "RequiresMountsFor=" + unitWord(target) + "\n"
	}
	return writeFile(filepath.Join(f.UnitDir, mountsFile), text)
}

// updateUnit adds the capabilities for floating addresses to a unit from before them, which it knows by a comment. In a later unit, the
// operator has removed them.
func updateUnit(text string) string {
	if !strings.Contains(text, "\n"+portsComment+"\n") {
		return text
	}
	for _, key := range []string{"AmbientCapabilities", "CapabilityBoundingSet"} {
		line := "\n" + key + "=CAP_NET_BIND_SERVICE"
		text = strings.Replace(text, line+"\n", line+" CAP_NET_ADMIN CAP_NET_RAW\n", 1)
	}
	return strings.Replace(text, portsComment, portsComment+addressComment, 1)
}

func updateIsolation(text string) string {
	if strings.Contains(text, "CAP_BPF") {
		return text
	}
	return strings.Replace(text, "\n"+fileCapabilities, "\n"+fileCapabilities+ebpfCapabilities, 1)
}

func updateUser(text string) string {
	return strings.Replace(text, "\nUser=root\nGroup=root\n", "\n"+rootUser, 1)
}

// IsIsolationCurrent reports whether a drop-in gives a node that can change its user all that IsolationDropIn does.
func IsIsolationCurrent(text string) bool { return updateUser(text) == IsolationDropIn }

// WriteIsolation makes the service isolate projects from its next start.
func (f Files) WriteIsolation() error {
	return writeFile(filepath.Join(f.UnitDir, IsolationFile), IsolationDropIn)
}

// Remove deletes the unit and the other files that meshnode has written for it.
func (f Files) Remove() error {
	return cmp.Or(os.Remove(filepath.Join(f.UnitDir, UnitName)), os.RemoveAll(filepath.Join(f.UnitDir, IsolationFile)),
		os.RemoveAll(filepath.Join(f.UnitDir, mountsFile)), os.RemoveAll(filepath.Join(f.NeedrestartDir, needrestartFile)))
}

// editFile does nothing if the file is missing. It keeps the file's mode, because a unit may hold secrets.
func editFile(path string, edit func(string) string) (changed bool, err error) {
	path, err = filepath.EvalSymlinks(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	info, statErr := os.Stat(path)
	before, readErr := os.ReadFile(path)
	if err := cmp.Or(err, statErr, readErr); err != nil {
		return false, err
	}
	after := edit(string(before))
	if after == string(before) {
		return false, nil
	}
	return true, wholefile.Write(path, []byte(after), info.Mode().Perm())
}

func writeFile(path, text string) error {
	return cmp.Or(os.MkdirAll(filepath.Dir(path), 0o755), wholefile.Write(path, []byte(text), 0o644))
}
