package monitoring

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
	"meshnode/node/portable/api"
)

// Events of all kinds survive the loss of the server that first recorded them and a restart of the other nodes.
func TestEventsOfANight(t *testing.T) {
	lab.Beside(t)
	c := startCluster(t, 3)
	first, last := c.nodes[0], c.nodes[2]
	shop := suite.NewShop(t, first)
	shop.Deploy(0, "-i", "1", "-settle", "0")
	shop.Write("server.js", "throw new Error('no such table')")
	shop.Deploy(2)
	first.Must("start", "-n", "leak", "-i", "1", "-on-node", "h1", "-settle", "0", "-env", "PORT=3001", "-max-memory-restart", "150M",
		lab.App(t, "slowable.js"))
	first.Must("start", "-n", "report", "-total", "1", "-no-autorestart", "-settle", "0", "true")
	get(t.Context(), c.Client(true), first.URL(3001, "/?grow"), "leak")
	want := []string{"the deploy of shop is done: shop runs release 1", "the deploy of shop was taken back", "no such table",
		"leak/0 on h1 was replaced: it uses", "has run: exited with code 0", "the node of h2 has started"}
	for _, text := range want {
		suite.AwaitOutput(t, last, text, "events")
	}
	suite.AwaitOutput(t, last, "asked to stop: it uses", "describe", "leak")

	first.Kill()
	if m := c.awaitMessage(api.FindingServer, 1, "started"); m.Finding.Subject != "h1" || m.Finding.Severity != api.SeverityCritical {
		t.Errorf("%+v", m)
	}
	for _, n := range c.nodes[1:] {
		n.Must("upgrade", lab.Binary(t))
	}
	if status, err := last.Status(); err != nil || status.Settings["notify"] != "(secret)" {
		t.Errorf("%v, %v", status.Settings, err)
	}
	suite.AwaitOutput(t, last, "h1 ("+first.IP+":7946) has failed", "status") // known from before the upgrades
	out := last.Must("events", "-since", "1h").Out
	for _, text := range append(want, "h2 has lost contact with h1", "h1 ("+first.IP+":7946) has failed") {
		if !strings.Contains(out, text) {
			t.Errorf("no %q in:\n%s", text, out)
		}
	}
	if strings.Count(out, want[0]) != 1 {
		t.Errorf("an event is there twice:\n%s", out)
	}
	if err := os.Remove(filepath.Join(first.Dir, "events.log")); err != nil {
		t.Fatal(err)
	}
	first.Restart()
	c.awaitMessage(api.FindingServer, 2, "resolved")
	lab.Eventually(t, 20*time.Second, func() error {
		text, err := os.ReadFile(filepath.Join(first.Dir, "events.log"))
		return cmp.Or(err, suite.AtLeast(strings.Count(string(text), want[3]), 1))
	})
	for _, text := range []string{last.Must("audit").Out, last.Must("set").Out, last.Must("events").Out, first.Output(), last.Output()} {
		if strings.Contains(text, webhookPath) {
			t.Errorf("the webhook's URL is in:\n%s", text)
		}
	}
}

func TestEventsOfAStopAndAFailover(t *testing.T) {
	lab.Beside(t)
	c := startCluster(t, 3)
	first, stopped := c.nodes[0], c.nodes[2]
	primaries := t.TempDir()
	fixture.WriteFile(t, primaries+"/h1", "")
	for _, n := range c.nodes[:2] {
		first.Must("drain", n.Name) // places the queue on the server that will stop
	}
	first.Must("start", "-n", "queue", "-total", "1", "-settle", "0", "sleep", "--", "1000")
	for _, n := range c.nodes[:2] {
		first.Must("drain", "-undo", n.Name)
	}
	first.Must("start", "-n", "db", "-i", "1", "-settle", "0", "-serves", "test -e "+primaries+"/$MESHNODE_NODE",
		"-mode", "port", "-port", "127.0.0.1:5000", lab.App(t, "slowable.js"))
	if err := os.Rename(primaries+"/h1", primaries+"/h2"); err != nil {
		t.Fatal(err)
	}
	first.Run("start", "-n", "report", "-total", "1", "-no-autorestart", "-settle", "0", "false")
	stopped.Signal(syscall.SIGTERM)
	for _, text := range []string{"db/0 on h1 is on standby: ", "db/0 on h2 serves", "the node of h3 is stopping", "h3 has stopped",
		"queue moves from h3 to h", "has failed: exited with code 1\n"} {
		suite.AwaitOutput(t, first, text, "events")
	}
	if out := first.Must("events").Out; strings.Contains(out, "lost contact") || strings.Contains(out, "db/0 on h1 serves") {
		t.Errorf("an orderly stop or start is told as trouble:\n%s", out)
	}
	if out := first.Must("status", "-json").Out; !strings.Contains(out, `"server_stopped"`) || strings.Contains(out, `"server_failed"`) {
		t.Errorf("a server that was stopped in order is an alarm:\n%s", out)
	}

	stopped.Kill()
	stopped.Restart()
	suite.AwaitOutput(t, first, "h1 reaches h3 again", "events")
	stopped.Kill()
	suite.AwaitOutput(t, first, "h1 has lost contact with h3", "events")
}

// A partitioned server sees the others as failed and cannot reach the webhook. It must not report these failures after it reconnects.
func TestCutOffServerLeavesNoFalseAlarm(t *testing.T) {
	if !suite.Full() {
		t.Skip("takes a minute: make test-monitoring")
	}
	lab.Beside(t)
	c := startCluster(t, 3)
	first, cut := c.nodes[0], c.nodes[2]
	cut.Cut()
	c.awaitMessage(api.FindingServer, 1, "started")
	awaitWarning := func(want bool) {
		lab.Eventually(t, 90*time.Second, func() error {
			if out := cut.Must("status").Out; strings.Contains(out, "a notification from h3 has not arrived") != want {
				return errors.New(out)
			}
			return nil
		})
	}
	awaitWarning(true)
	cut.Mend()
	c.awaitMessage(api.FindingServer, 2, "resolved")
	awaitWarning(false)
	out := first.Must("events").Out
	if !strings.Contains(out, "h3 has lost contact with h") || regexp.MustCompile(`h[12] (\S+ )?has failed`).MatchString(out) {
		t.Errorf("want that h3 has lost contact, and no other server as failed:\n%s", out)
	}
}

func TestCrashesShowNoSecret(t *testing.T) {
	lab.Beside(t)
	n, secret := startCluster(t, 1).nodes[0], strings.Repeat("token", 60)
	dir := fixture.WriteFiles(t, map[string]string{"server.js": "throw new Error('rejected ' + process.env.TOKEN)",
		"meshnode.yaml": "apps: [{ name: shop, script: server.js, instances: 1, secret_env: { TOKEN: " + secret + " } }]"})
	n.Run("start", filepath.Join(dir, "meshnode.yaml"))
	for _, command := range [][]string{{"events"}, {"status"}, {"describe", "shop"}} {
		suite.AwaitOutput(t, n, "rejected (secret)", command[0], command[1:]...)
		if out := n.Must(command[0], append(command[1:], "-json")...).Out; strings.Contains(out, secret[:20]) {
			t.Errorf("%s shows the secret:\n%s", command[0], out)
		}
	}
}
