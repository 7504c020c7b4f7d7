package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
)

// occupyPort starts another program that listens on the port until the test ends.
func occupyPort(t *testing.T, n *lab.Node, port int) {
	t.Helper()
	c := n.Command("node", "-e", fmt.Sprintf("require('net').createServer().listen(%d, %q)", port, n.IP))
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Process.Kill(); err != nil {
			t.Error(err)
		}
		_ = c.Wait() // it was killed
	})
	lab.Eventually(t, 10*time.Second, func() error {
		out, err := n.Command("sh", "-c", "cat /proc/net/tcp").CombinedOutput()
		if err == nil && !strings.Contains(string(out), fmt.Sprintf(":%04X 00000000:0000 0A", port)) {
			err = fmt.Errorf("nobody listens on %d", port)
		}
		return err
	})
}

// The warning about an occupied port disappears once no app needs that port.
func TestWarningsOfPortsEnd(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	n := lab.New(t, 1).Cluster()[0]
	occupyPort(t, n, 3000)
	expectWarning := func(want bool, after string) {
		t.Helper()
		lab.Eventually(t, 20*time.Second, func() error {
			if r := n.Must("status"); strings.Contains(r.Out, "3000 is not open") != want {
				return fmt.Errorf("after %s:\n%s", after, r.Out)
			}
			return nil
		})
	}
	program := []string{"-n", "any", "-i", "1", "-mode", "port", lab.App(t, "port.js"), "-port"}
	n.Run("start", append(program, "3000")...) // fails: no client reaches it
	expectWarning(true, "start")
	n.Must("start", append(program, "3001", "-replace")...)
	expectWarning(false, "another port")
	n.Run("start", append(program, "3000", "-replace")...)
	expectWarning(true, "the old port")
	n.Must("stop", "any")
	expectWarning(false, "stop")

	// A Node.js app chooses its own port.
	app := lab.App(t, "release.js")
	n.Run("start", "-n", "web", "-i", "1", "-wait", "5s", app, "--", "3000")
	expectWarning(true, "start of a Node.js app")
	n.Must("start", "-replace", "-n", "web", "-i", "1", app, "--", "3002")
	expectWarning(false, "its own other port")
}
