package former

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
)

// oldCluster is three servers that start on a previous release, with typical apps, settings and credentials.
type oldCluster struct {
	t           *testing.T
	l           *lab.Lab
	nodes       []*lab.Node
	shop        *Shop
	club        *Club
	oldBinary   string
	dir         string            // of the app files
	token       string            // join token
	oldSettings map[string]string // settings that the old release has
}

// oldApps lists the cluster's apps, with their ports and workers per server.
var oldApps = []struct {
	name          string
	port, workers int
}{{"several", 3000, 2}, {"single", 3100, 1}, {"typed", 3200, 2}, {"alone", 3300, 1}, {"any", 3400, 1}}

const totalWorkers = 21 + ShopWorkers + clubWorkers

// start starts the servers and configures the cluster with the old CLI.
func (c *oldCluster) start() {
	c.t.Helper()
	for i := range 3 {
		n := c.l.Host(i+1).Prepare("-join", c.l.Host(1).IP+":7946")
		n.Program = c.oldBinary
		n.Restart()
		c.nodes = append(c.nodes, n)
	}
	c.nodes[0].Voters(30*time.Second, 3, 3)
	c.club = DeployClub(c.t, c.l, c.nodes, c.oldBinary) // first, because its copy comes only at a full minute
	app := lab.App(c.t, "release.js")
	file := c.writeAppFile("ecosystem.config.js", fmt.Sprintf(`module.exports = { apps: [
  { name: 'several', script: %q, args: '3000', instances: 2, exec_mode: 'cluster', env: { GREETING: 'hello' }, secret_env: { PASSWORD: 'sesame' } },
  { name: 'single', script: %q, args: '3100' },
] };`, app, app))
	c.must(0, "start", file)
	c.must(1, "start", "-n", "typed", "-i", "2", app, "--", "3200")
	c.must(2, "start", "-n", "alone", "-i", "1", app, "--", "3300")
	c.must(0, "start", "-n", "any", "-i", "1", "-mode", "port", "-port", "3400", lab.App(c.t, "port.js"))
	c.must(0, "set", "idle_timeout=1h")
	var token struct{ Token string }
	if err := json.Unmarshal([]byte(c.must(1, "token", "create", "-ttl", "24h", "-uses", "3", "-json").Out), &token); err != nil {
		c.t.Fatal(err)
	}
	c.token = token.Token
	c.must(2, "operator", "create", "-ttl", "24h", "-out", filepath.Join(c.dir, "alice.pem"), "alice")
	c.shop = DeployShop(c.t, c.l, c.nodes, c.oldBinary)
	c.club.AwaitCopy(c.oldBinary)
	suite.Ready(c.t, c.nodes[0], totalWorkers, 30*time.Second)
}

func (c *oldCluster) writeAppFile(name, text string) string {
	c.t.Helper()
	path := filepath.Join(c.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		c.t.Fatal(err)
	}
	return path
}

// must runs a command of the old CLI on a server, upgraded or not, and fails the test on error.
func (c *oldCluster) must(server int, command string, args ...string) lab.Result {
	c.t.Helper()
	r := c.nodes[server].RunBy(c.oldBinary, append([]string{command}, args...)...)
	if r.Code != 0 {
		c.t.Fatalf("the former meshnode %s %s at h%d: exit %d\n%s%s", command, strings.Join(args, " "), server+1, r.Code, r.Out, r.Err)
	}
	return r
}

// configuration returns the cluster's configuration as the old CLI shows it.
func (c *oldCluster) configuration(server int) string {
	c.t.Helper()
	var out strings.Builder
	apps := slices.DeleteFunc(ShopApps(), func(app string) bool { return app == "report" }) // ExpectWhole gives it a release
	apps = append(apps, "club", "club-pr-1")
	for _, app := range oldApps {
		apps = append(apps, app.name)
	}
	for _, app := range apps {
		var described []struct{ App json.RawMessage }
		if err := json.Unmarshal([]byte(c.must(server, "describe", app, "-json").Out), &described); err != nil || len(described) != 1 {
			c.t.Fatalf("describe %s: %v", app, err)
		}
		fmt.Fprintf(&out, "%s\n%s", described[0].App, c.must(server, "releases", app, "-json").Out)
	}
	for _, q := range [][]string{{"token", "list", "-json"}, {"operator", "list", "-json"}, {"host", "list", "-json"},
		{"preview", "list", "-json", "-project", "club"}} {
		out.WriteString(c.must(server, q[0], q[1:]...).Out)
	}
	return out.String() + c.settings(server)
}

// settings returns only the settings that the old release has; the current one may have more.
func (c *oldCluster) settings(server int) string {
	c.t.Helper()
	var now map[string]string
	if err := json.Unmarshal([]byte(c.must(server, "set", "-json").Out), &now); err != nil {
		c.t.Fatalf("set: %v", err)
	}
	if c.oldSettings == nil {
		c.oldSettings = now
	}
	maps.DeleteFunc(now, func(key, _ string) bool { _, ok := c.oldSettings[key]; return !ok })
	return fmt.Sprintln(now)
}

// startLoad sends requests to every app on every server, on new and on keep-alive connections.
func (c *oldCluster) startLoad(rate int) *lab.Load {
	c.t.Helper()
	var urls []string
	for _, app := range oldApps {
		for _, n := range c.nodes {
			urls = append(urls, n.URL(app.port, "/"))
		}
	}
	load := lab.StartLoad(rate, []*http.Client{c.l.Client(true), c.l.Client(false)}, urls)
	lab.Eventually(c.t, 20*time.Second, func() error { return suite.AtLeast(load.Sent(), rate) })
	return load
}

// UpgradeCluster upgrades a cluster of the given release server by server under load, checks that old and new servers work together, and
// finally does a cold start and a restore. The upgrade must lose no request, and keep the workers, the configuration and all data.
func UpgradeCluster(t *testing.T, commit string) {
	lab.NeedNode(t)
	c := &oldCluster{t: t, oldBinary: lab.Release(t, commit), dir: t.TempDir()}
	c.l = lab.New(t, 3)
	c.l.NeedIsolation()
	key := c.l.Key
	c.start()
	before, configuration := suite.Pids(t, c.nodes[0]), c.configuration(0)
	load, shopLoad, clubLoad := c.startLoad(100), c.shop.startLoad(30), c.club.startLoad(10)
	for i, n := range c.nodes {
		// Use the old CLI, which is the one installed before the upgrade.
		if r := n.RunBy(c.oldBinary, "upgrade", fixture.Another(t, "meshnode-next")); r.Code != 0 {
			t.Fatalf("upgrade of h%d: exit %d\n%s%s", i+1, r.Code, r.Out, r.Err)
		}
		suite.AwaitSameWorkers(t, n, before)
		if now := c.configuration(i); now != configuration {
			t.Errorf("after the upgrade of h%d: the configuration was\n%s\nand is\n%s", i+1, configuration, now)
		}
		c.expectWhole()
		if i+1 < len(c.nodes) { // the last server is not upgraded yet
			c.checkMixedCluster(i)
		}
	}
	sent := load.Sent()
	lab.Eventually(t, 20*time.Second, func() error { return suite.AtLeast(load.Sent(), sent+100) })
	suite.Lost(t, "upgrade of three servers of "+commit[:7], load)
	suite.Lost(t, "its shop by HTTPS", shopLoad)
	suite.Lost(t, "its club by an added host", clubLoad)
	c.checkColdStart(configuration)
	snapshot := filepath.Join(c.dir, "upgraded.snap")
	c.shop.SaveSnapshot(lab.Binary(t), snapshot)
	c.checkCredentials()
	c.shop.ExpectRollback()
	c.club.ExpectCopy()
	for _, n := range c.nodes {
		n.Kill()
	}
	restored := RestoreShop(t, snapshot, key, c.shop.Certificate)
	restored.ExpectWhole()
	c.club.On(t, restored.Lab, restored.Nodes).ExpectWhole()
}

func (c *oldCluster) expectWhole() {
	c.t.Helper()
	c.shop.ExpectWhole()
	c.club.ExpectWhole()
	c.club.ExpectPreview()
}

// checkMixedCluster runs common commands on an upgraded server and on the last, still old one. It deletes the apps it creates.
func (c *oldCluster) checkMixedCluster(upgraded int) {
	c.t.Helper()
	file := c.writeAppFile("mixed.config.js",
		fmt.Sprintf("module.exports = { apps: [{ name: 'mixed', script: %q, args: '3500' }] };", lab.App(c.t, "release.js")))
	for _, from := range []struct {
		server  int
		program string
	}{{upgraded, lab.Binary(c.t)}, {2, c.oldBinary}} {
		n := c.nodes[from.server]
		for _, step := range []struct {
			args    []string
			workers int
		}{{[]string{"start", file}, 3}, {[]string{"reload", file}, 3}, {[]string{"scale", "mixed", "2"}, 6}, {[]string{"delete", "mixed"}, 0}} {
			if r := n.RunBy(from.program, step.args...); r.Code != 0 {
				c.t.Fatalf("%v at %s, with %d of 3 servers upgraded: exit %d\n%s%s", step.args, n.Name, upgraded+1, r.Code, r.Out, r.Err)
			}
			for _, n := range c.nodes {
				suite.Ready(c.t, n, totalWorkers+step.workers, 20*time.Second)
			}
		}
		lab.Eventually(c.t, 10*time.Second, func() error { return suite.CheckAgreed(n) })
	}
	c.checkSite(upgraded)
	c.checkDeploy(upgraded)
	c.checkClub(upgraded)
}

// checkClub lets each version undo what the other has added to the club.
func (c *oldCluster) checkClub(upgraded int) {
	c.t.Helper()
	c.nodes[upgraded].Must("host", "add", "club", "new.member.test")
	c.club.awaitPage(traffic.Exchange{Host: "new.member.test", Path: "/roster"}, "200 ann")
	c.must(2, "host", "remove", "club", "new.member.test")

	c.club.ExpectPreviewSettings() // through h1, which is upgraded
	c.must(2, "preview", "delete", "-project", "club", "pr-2")
	for _, n := range c.nodes {
		suite.Ready(c.t, n, totalWorkers, 20*time.Second)
	}
}

// checkSite starts a site in the mixed cluster.
func (c *oldCluster) checkSite(upgraded int) {
	c.t.Helper()
	c.nodes[upgraded].Must("start", "-n", "site", "-host", "site.test", "-tls", "off", "-sticky", "cookie", "-total", "1",
		lab.App(c.t, "release.js"), "--", "3600")
	for _, n := range c.nodes {
		lab.Eventually(c.t, 10*time.Second, func() error {
			body, err := traffic.AskSite(c.t.Context(), c.l, n.URL(80, "/"), "site.test")
			if err == nil && !strings.Contains(body, `"worker"`) {
				err = fmt.Errorf("%s answers for the site: %.200s", n.Name, body)
			}
			return err
		})
		_, h, err := traffic.Exchange{Host: "site.test", Path: "/"}.Send(c.l.Client(true), n)
		if err != nil || len(h["Set-Cookie"]) != 1 || h["Meshnode-Cookie"] != nil {
			c.t.Errorf("the sticky cookie at %s, with %d of 3 servers upgraded: %v, %v", n.Name, upgraded+1, h, err)
		}
	}
	c.must(2, "delete", "site")
}

// checkDeploy deploys a project through an upgraded server, and its next release through an old one.
func (c *oldCluster) checkDeploy(upgraded int) {
	c.t.Helper()
	const server = "require('http').createServer((q, s) => s.end(%q)).listen(3700)"
	dir := filepath.Join(c.dir, "blog")
	fixture.WriteFile(c.t, filepath.Join(dir, "mailer.js"), "setInterval(() => {}, 1000)")
	fixture.WriteFile(c.t, filepath.Join(dir, "meshnode.yaml"),
		"apps: [{ name: blog, script: server.js, instances: 1 }, { name: mailer, script: mailer.js, instances: 1 }]")
	fixture.WriteFile(c.t, filepath.Join(dir, "server.js"), fmt.Sprintf(server, "first"))
	c.nodes[upgraded].Must("deploy", dir)
	fixture.WriteFile(c.t, filepath.Join(dir, "server.js"), fmt.Sprintf(server, "second"))
	c.must(2, "deploy", "-settle", "0", dir)
	for _, n := range c.nodes {
		lab.Eventually(c.t, 10*time.Second, func() error {
			return traffic.CheckAnswer(c.t, c.l.Client(true), n.URL(3700, "/"), "", "second")
		})
	}
	c.must(2, "delete", "mailer")
	c.must(2, "delete", "blog")
	for _, n := range c.nodes {
		suite.Ready(c.t, n, totalWorkers, 20*time.Second)
	}
}

// checkColdStart stops all servers and starts them with the newest release, on the same data folders.
func (c *oldCluster) checkColdStart(configuration string) {
	c.t.Helper()
	for _, n := range c.nodes {
		if err := n.Stop(30 * time.Second); err != nil {
			c.t.Errorf("stop %s: %v", n.Name, err)
		}
		n.Program = ""
	}
	for _, n := range c.nodes {
		n.Restart()
	}
	c.nodes[0].Voters(30*time.Second, 3, 3)
	suite.Ready(c.t, c.nodes[0], totalWorkers, 30*time.Second)
	for i, n := range c.nodes {
		if now := c.configuration(i); now != configuration {
			c.t.Errorf("from cold at %s: the configuration was\n%s\nand is\n%s", n.Name, configuration, now)
		}
		for _, app := range oldApps {
			a, err := lab.Get(c.l.Client(true), n.URL(app.port, "/"))
			if err != nil || (app.name == "several" && a.Version != "hello sesame") {
				c.t.Errorf("from cold, %s at %s: %+v %v", app.name, n.Name, a, err)
			}
		}
	}
	c.expectWhole()
}

// checkCredentials checks that the operator certificate and the join token issued by the old release still work.
func (c *oldCluster) checkCredentials() {
	c.t.Helper()
	first := c.nodes[0].IP + ":7946"
	if out, err := c.nodes[1].Command(lab.Binary(c.t), "status", "-addr", first, "-cert",
		filepath.Join(c.dir, "alice.pem")).CombinedOutput(); err != nil || !strings.Contains(string(out), "several") {
		c.t.Errorf("status with the former certificate: %v\n%s", err, out)
	}
	h := c.l.AddHost()
	c.l.Key = ""
	n := h.Prepare("-join", first, "-no-workers")
	n.Env = []string{"MESHNODE_TOKEN=" + c.token}
	n.Restart()
	n.Voters(20*time.Second, 4, 3)
}
