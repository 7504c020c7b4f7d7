package workers

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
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

const slowServer = `if (process.env.METRICS) require('http').createServer().listen(9464, process.env.METRICS);
require('http').createServer((request, response) => setTimeout(() => response.end(JSON.stringify({
  node: process.env.MESHNODE_NODE, worker: process.env.MESHNODE_WORKER.split('/')[1], pid: process.pid })), 5)).listen(%s);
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
		listen string
		args   []string
	}{
		"fixed port":           {"8000", []string{"npm start"}},
		"metrics first":        {"8000", []string{"-env", "METRICS=localhost", "npm start"}},
		"public metrics first": {"8000", []string{"-env", "METRICS=0.0.0.0", "-env", "PORT=8000", "npm start"}},
		"configured port": {"{ port: process.env.PORT || '3000', host: '0.0.0.0' }",
			[]string{"-port", "8000", "-protocol", "http", "npm start"}},
		"no launcher": {"8000", []string{"server.js"}},
	} {
		t.Run(name, func(t *testing.T) {
			l := lab.New(t, 1)
			n := l.Cluster()[0]
			change := startOnOtherNode(t, n, withoutListen2, c.listen, c.args...)
			client, url := l.Client(true), n.URL(8000, "/")
			awaitWorkers(t, client, url, 2)
			warned(t, n, "web", inModePort)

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
			reload := n.Run("reload", "web")
			if strings.Contains(reload.Err, "address already in use") {
				n.Must("stop", "web")
				n.Must("start", "web")
			}
			awaitWorkers(t, client, url, 2)
			lab.Eventually(t, 30*time.Second, func() error {
				status := n.Must("status").Out
				if strings.Contains(status, "_listen2") {
					return fmt.Errorf("the finding has stayed:\n%s", status)
				}
				return nil
			})
		})
	}
}

// The first release also has a port for metrics. The second listens on another port,
// and only on the loopback address, as apps behind NGINX do.
func TestDeployedSiteServesWithoutListen2(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	n := l.Cluster()[0]
	change := fixture.WriteFiles(t, map[string]string{"change.cjs": withoutListen2}) + "/change.cjs"
	dir := fixture.WriteFiles(t, map[string]string{"package.json": `{"scripts": {"start": "node server.js"}}`,
		"meshnode.yaml": "apps: [{name: web, script: npm, args: start, instances: 2, paths: [/], " +
			"env: {NODE_OPTIONS: --require " + change + "}}]"})
	for _, server := range []string{
		"process.env.METRICS = 'localhost';\n" + fmt.Sprintf(slowServer, "3000"),
		fmt.Sprintf(slowServer, "3001, '127.0.0.1'"),
	} {
		fixture.WriteFile(t, dir+"/server.js", server)
		n.Must("deploy", "-build", "true", dir)
		awaitWorkers(t, l.Client(true), n.URL(80, "/"), 2)
		warned(t, n, "web", "so the app runs in mode port")
	}
	events := n.Must("events").Out
	if strings.Contains(events, "failed") {
		t.Errorf("the restarts in mode port count as failures:\n%s", events)
	}
	_, err := lab.Get(l.Client(true), n.URL(3000, "/"))
	if err == nil {
		t.Error("the site's own port is open")
	}
}

func TestStepRunsOnceWithoutListen2(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	n := lab.New(t, 1).Cluster()[0]
	dir := fixture.WriteFiles(t, map[string]string{"change.cjs": withoutListen2,
		"step.js": "console.log('begun'); const s = require('net').createServer();\n" +
			"s.listen(8000, () => s.close(() => console.log('ended')));",
		"package.json": `{"scripts": {"start": "node step.js"}}`})
	n.Must("start", "-n", "step", "-total", "1", "-no-autorestart", "-cwd", dir, "-env", "NODE_OPTIONS=--require "+dir+"/change.cjs",
		"npm start")
	suite.AwaitOutput(t, n, "ended", "logs", "step")
	output := n.Must("logs", "step").Out
	if strings.Count(output, "begun") != 1 {
		t.Errorf("the step has not run once:\n%s", output)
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
