package lab

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// isolatesAll runs every test of a suite with isolated projects.
var isolatesAll = os.Getenv("E2E_ISOLATE") != ""

// Isolate makes nodes started after this call run each project as a separate user.
func (l *Lab) Isolate() {
	l.t.Helper()
	if !l.Spaces() {
		l.t.Skip("needs root")
	}
	l.isolates = true
	for _, dir := range []string{l.dir, filepath.Dir(Binary(l.t))} {
		for ; strings.HasPrefix(dir, filepath.Clean(os.TempDir())+"/"); dir = filepath.Dir(dir) {
			if err := os.Chmod(dir, 0o755); err != nil {
				l.t.Fatal(err)
			}
		}
	}
}

// withOwnAccounts gives a node an overlay of /etc, so that the users it creates do not appear on the test machine.
func (n *Node) withOwnAccounts(c *exec.Cmd) *exec.Cmd {
	const script = `mkdir -p "$0/changes" && mount -n -t overlay -o "lowerdir=/etc,upperdir=$0/changes,workdir=$(mktemp -d -p "$0")" \
		overlay /etc && exec "$@"`
	return exec.Command("unshare", append([]string{"--mount", "--propagation", "slave", "sh", "-c", script,
		filepath.Join(n.lab.dir, "etc-"+n.Name)}, c.Args...)...)
}
