package workers

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/fixture"
	"meshnode/e2e/lab"
	"meshnode/e2e/suite"
)

// withoutListen2 makes this Node.js act as one that has removed _listen2: the prototype lacks it, and listen ignores a replacement.
const withoutListen2 = `const { prototype } = require('net').Server;
const { listen, _listen2 } = prototype;
delete prototype._listen2;
prototype.listen = function (...args) {
  this._listen2 = _listen2;
  return listen.apply(this, args);
};
`

// deprecatedListen2 makes it act as Node.js 27, which warns of each call.
const deprecatedListen2 = `const { prototype } = require('net').Server;
prototype._listen2 = require('util').deprecate(prototype._listen2, 'Server.prototype._listen2 is deprecated.', 'DEP0208');
`

const slowServer = `require('http').createServer((request, response) => setTimeout(() => response.end(JSON.stringify({
  node: process.env.MESHNODE_NODE, worker: process.env.NODE_APP_INSTANCE, pid: process.pid })), 5)).listen(%s);
`

// startOnOtherNode starts an app whose Node.js first runs the script change, and returns that script's path.
func startOnOtherNode(t *testing.T, n *lab.Node, change, listen string, args ...string) string {
	t.Helper()
	dir := fixture.WriteFiles(t, map[string]string{"change.cjs": change, "server.js": fmt.Sprintf(slowServer, listen),
		"package.json": `{"scripts": {"start": "node server.js"}}`})
	options := "NODE_OPTIONS=--require " + dir + "/change.cjs"
	if change == deprecatedListen2 {
		options += " --throw-deprecation"
	}
	n.Must("start", append([]string{"-n", "web", "-i", "2", "-cwd", dir, "-env", options}, args...)...)
	return dir + "/change.cjs"
}

func awaitWorkers(t *testing.T, c *http.Client, url string, want int) {
	t.Helper()
	lab.Eventually(t, 60*time.Second, func() error {
		by, err := lab.Many(c, url, 40, 8)
		if err == nil && len(by) < want {
			err = fmt.Errorf("reached %v, want %d workers", by, want)
		}
		return err
	})
}

func TestAppServesWithoutListen2(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	const inModePort = "lacks _listen2, which meshnode needs, so the app runs in mode port"
	for name, c := range map[string]struct {
		listen, finding string
		args            []string
	}{
		"fixed port": {"8000", inModePort, []string{"npm start"}},
		"site": {"{ port: process.env.PORT || '3000', host: '0.0.0.0' }", inModePort,
			[]string{"-port", "8000", "-protocol", "http", "npm start"}},
		"no launcher": {"8000", "lacks _listen2, which meshnode needs, so its workers serve", []string{"server.js"}},
	} {
		t.Run(name, func(t *testing.T) {
			l := lab.New(t, 1)
			n := l.Cluster()[0]
			change := startOnOtherNode(t, n, withoutListen2, c.listen, c.args...)
			client, url := l.Client(true), n.URL(8000, "/")
			awaitWorkers(t, client, url, 2)
			warned(t, n, "web", c.finding)

			before := suite.Pids(t, n)
			load := startLoad(t, client, url)
			n.Must("reload", "web")
			lab.Eventually(t, 60*time.Second, func() error { return suite.CheckReplaced(before, suite.Pids(t, n)) })
			_, failed, _ := load.Stop()
			if len(failed) > 0 {
				t.Errorf("a reload lost %v", failed)
			}

			// The remedy, after the previous Node.js is back.
			fixture.WriteFile(t, change, "")
			n.Must("stop", "web")
			n.Must("start", "web")
			awaitWorkers(t, client, url, 2)
			status := n.Must("status").Out
			if strings.Contains(status, "_listen2") {
				t.Errorf("the finding has stayed:\n%s", status)
			}
		})
	}
}

func TestDeprecatedListen2DoesNotDisturbTheApp(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	n := l.Cluster()[0]
	startOnOtherNode(t, n, deprecatedListen2, "8000", "npm start")
	awaitWorkers(t, l.Client(true), n.URL(8000, "/"), 2)
}
