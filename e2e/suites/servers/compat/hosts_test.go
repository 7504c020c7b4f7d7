package compat

import (
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
)

// A server of the last release would halt at the command.
func TestHostIsNotAddedBesideAnOlderServer(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 2)
	current := l.Host(1).Start()
	current.Voters(30*time.Second, 1, 1)
	older := l.Host(2).Prepare("-join", current.IP+":7946")
	older.Program = lab.Release(t, fixture.OldestPeer)
	older.Restart()
	current.Voters(30*time.Second, 2, 1)
	current.Must("start", "-n", "shop", "-i", "1", "-host", "shop.test", "-tls", "off", "-settle", "0", lab.App(t, "plain.js"))

	r := current.Run("host", "add", "shop", "customer.test")
	if r.Code == 0 || !strings.Contains(r.Err, "h2 runs an older version") {
		t.Errorf("exit %d: %s%s", r.Code, r.Out, r.Err)
	}
	current.Must("reload", "shop") // which waits for both servers
}
