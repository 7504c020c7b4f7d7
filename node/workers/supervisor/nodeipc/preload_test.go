package nodeipc

import (
	"os/exec"
	"strings"
	"testing"
)

// The preload script works for an app that --permission restricts to reading its own files.
func TestPreloadUnderPermissions(t *testing.T) {
	node := nodePath(t)
	if out, err := exec.Command(node, "--permission", "-e", "0").CombinedOutput(); err != nil {
		t.Skipf("this Node.js has no --permission: %s", strings.TrimSpace(string(out)))
	}
	app := script(t, "app.js", hello)
	flags := []string{"--permission", "--allow-fs-read=" + app}
	if exec.Command(node, "--permission", "--allow-net", "-e", "0").Run() == nil { // servers need this flag since Node.js 25
		flags = append(flags, "--allow-net")
	}
	startTree(t, true, exec.Command(node, append(flags, app)...)).served("hello")
}
