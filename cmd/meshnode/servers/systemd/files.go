package systemd

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"

	"meshnode/store/wholefile"
)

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

// Update writes the files that go with the unit, and leaves the unit to the operator. The caller has systemd read the files again.
func (f Files) Update() error {
	// The rule is written without needrestart too, which may be installed later.
	err := cmp.Or(f.writeMounts(), writeFile(filepath.Join(f.NeedrestartDir, needrestartFile), needrestartRule))
	if err != nil {
		return fmt.Errorf("update the service: %w", err)
	}
	return nil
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

// WriteIsolation makes the service isolate projects from its next start.
func (f Files) WriteIsolation() error {
	return writeFile(filepath.Join(f.UnitDir, IsolationFile), IsolationDropIn)
}

// Remove deletes the unit and the other files that meshnode has written for it.
func (f Files) Remove() error {
	return cmp.Or(os.Remove(filepath.Join(f.UnitDir, UnitName)), os.RemoveAll(filepath.Join(f.UnitDir, IsolationFile)),
		os.RemoveAll(filepath.Join(f.UnitDir, mountsFile)), os.RemoveAll(filepath.Join(f.NeedrestartDir, needrestartFile)))
}

func writeFile(path, text string) error {
	return cmp.Or(os.MkdirAll(filepath.Dir(path), 0o755), wholefile.Write(path, []byte(text), 0o644))
}
