package lab

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"meshnode/cmd/meshnode/servers/systemd"
	"meshnode/e2e/lab/binaries"
	"meshnode/e2e/lab/installed"
)

// RunAsPlainRoot starts the lab's nodes as root does by hand: with all capabilities, and without -isolate. Without it, nodes
// run as they are installed. Call it before the first start, and say why.
func (l *Lab) RunAsPlainRoot() { l.isPlainRoot = true }

// NeedIsolation skips a test where projects cannot get users of their own.
func (l *Lab) NeedIsolation() {
	l.t.Helper()
	if !l.Spaces() {
		l.t.Skip("needs root")
	}
}

// AppDir returns a temporary folder in which the user of any app may write.
func AppDir(t testing.TB) string {
	t.Helper()
	dir := t.TempDir()
	if err := cmp.Or(installed.OpenTempDir(dir), os.Chmod(dir, 0o777)); err != nil {
		t.Fatal(err)
	}
	return dir
}

// readUnit returns the drop-in that a program is installed with, or "" for none.
func (l *Lab) readUnit(program string) (string, error) {
	switch {
	case l.isPlainRoot || !l.Spaces():
		return "", nil
	case binaries.IsRelease(program):
		return installed.ReadUnit(program)
	}
	return systemd.IsolationDropIn, nil // the program may be a script that starts this version
}

// serviceCommand returns the command that runs the node. As on a server, the unit of the first start stays when the program changes.
func (n *Node) serviceCommand(program string, args []string) (_ *exec.Cmd, err error) {
	l := n.lab
	if n.cmd == nil && !n.IsPlainRoot {
		n.unit, err = l.readUnit(program)
	}
	if n.unit == "" && !n.AddsUsers {
		line := slices.Concat(n.Launcher, []string{program}, args)
		return n.Command(line[0], line[1:]...), err
	}
	err = cmp.Or(installed.OpenTempDir(l.dir), installed.OpenTempDir(filepath.Dir(Binary(l.t))))
	var confine []string
	if n.unit != "" {
		confine = installed.Confine(n.unit)
	}
	line := slices.Concat(n.Launcher, confine, []string{program}, args)
	accounts := installed.WithOwnAccounts(filepath.Join(l.dir, "etc-"+n.Name), Path(l.t, "e2e"), Path(l.t, "deploy"))
	line = append(accounts, n.Command(line[0], line[1:]...).Args...)
	return exec.Command(line[0], line[1:]...), err
}
