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

	"meshnode/e2e/fixture"
	"meshnode/e2e/lab"
	"meshnode/e2e/suite"
	"meshnode/e2e/traffic"
)

// past is a cluster of three servers of a former release, with what its users have put into it.
type past struct {
	t      *testing.T
	l      *lab.Lab
	nodes  []*lab.Node
	commit string            // of the former release
	old    string            // the former release's binary
	dir    string            // of the app files
	token  string            // lets servers in
	known  map[string]string // the settings that the former release has
}

// The apps of a former cluster: the port of each, and how many workers it has on a server.
var pastApps = []struct {
	name          string
	port, workers int
}{{"several", 3000, 2}, {"single", 3100, 1}, {"typed", 3200, 2}, {"alone", 3300, 1}, {"any", 3400, 1}}

const pastWorkers = 21 // of the cluster

// begin starts the servers, and does what a user did with the command line of that time.
func (p *past) begin() {
	p.t.Helper()
	for i := range 3 {
		n := p.l.Host(i+1).Prepare("-join", p.l.Host(1).IP+":7946")
		n.Program = p.old
		n.Restart()
		p.nodes = append(p.nodes, n)
	}
	p.nodes[0].Voters(30*time.Second, 3, 3)
	app := lab.App(p.t, "release.js")
	file := p.file("ecosystem.config.js", fmt.Sprintf(`module.exports = { apps: [
  { name: 'several', script: %q, args: '3000', instances: 2, exec_mode: 'cluster', env: { GREETING: 'hello' }, secret_env: { PASSWORD: 'sesame' } },
  { name: 'single', script: %q, args: '3100' },
] };`, app, app))
	p.must(0, "start", file)
	p.must(1, "start", "-n", "typed", "-i", "2", app, "--", "3200")
	p.must(2, "start", "-n", "alone", "-i", "1", app, "--", "3300")
	p.must(0, "start", "-n", "any", "-i", "1", "-mode", "port", "-port", "3400", lab.App(p.t, "port.js"))
	p.must(0, "set", "idle_timeout=1h")
	var token struct{ Token string }
	if err := json.Unmarshal([]byte(p.must(1, "token", "create", "-ttl", "24h", "-uses", "3", "-json").Out), &token); err != nil {
		p.t.Fatal(err)
	}
	p.token = token.Token
	p.must(2, "operator", "create", "-ttl", "24h", "-out", filepath.Join(p.dir, "alice.pem"), "alice")
	suite.Ready(p.t, p.nodes[0], pastWorkers, 30*time.Second)
}

// file writes an app file.
func (p *past) file(name, text string) string {
	p.t.Helper()
	path := filepath.Join(p.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		p.t.Fatal(err)
	}
	return path
}

// must runs a verb of the former release's command line at a server, whichever release that is of by now.
func (p *past) must(server int, verb string, args ...string) lab.Result {
	p.t.Helper()
	r := p.nodes[server].RunBy(p.old, append([]string{verb}, args...)...)
	if r.Code != 0 {
		p.t.Fatalf("the former meshnode %s %s at h%d: exit %d\n%s%s", verb, strings.Join(args, " "), server+1, r.Code, r.Out, r.Err)
	}
	return r
}

// configuration is what the cluster is to do, as the former release's command line shows it.
func (p *past) configuration(server int) string {
	p.t.Helper()
	var out strings.Builder
	for _, app := range pastApps {
		var described []struct{ App json.RawMessage }
		if err := json.Unmarshal([]byte(p.must(server, "describe", app.name, "-json").Out), &described); err != nil || len(described) != 1 {
			p.t.Fatalf("describe %s: %v", app.name, err)
		}
		fmt.Fprintf(&out, "%s\n%s", described[0].App, p.must(server, "releases", app.name, "-json").Out)
	}
	for _, q := range [][]string{{"token", "list", "-json"}, {"operator", "list", "-json"}} {
		out.WriteString(p.must(server, q[0], q[1:]...).Out)
	}
	return out.String() + p.settings(server)
}

// settings are those that the former release has; the newest may have more.
func (p *past) settings(server int) string {
	p.t.Helper()
	var now map[string]string
	if err := json.Unmarshal([]byte(p.must(server, "set", "-json").Out), &now); err != nil {
		p.t.Fatalf("set: %v", err)
	}
	if p.known == nil {
		p.known = now
	}
	maps.DeleteFunc(now, func(key, _ string) bool { _, ok := p.known[key]; return !ok })
	return fmt.Sprintln(now)
}

// load sends requests to every app at every server, on new connections and on kept ones.
func (p *past) load(rate int) *lab.Load {
	p.t.Helper()
	var urls []string
	for _, app := range pastApps {
		for _, n := range p.nodes {
			urls = append(urls, n.URL(app.port, "/"))
		}
	}
	load := lab.StartLoad(rate, []*http.Client{p.l.Client(true), p.l.Client(false)}, urls)
	lab.Eventually(p.t, 20*time.Second, func() error { return suite.AtLeast(load.Sent(), rate) })
	return load
}

// UpgradeCluster upgrades a cluster of a release server by server under load, while old and new servers work together, and then
// opens it from cold with the newest release: no request is lost, the workers stay, and the configuration is the same.
func UpgradeCluster(t *testing.T, commit string) {
	lab.NeedNode(t)
	p := &past{t: t, commit: commit, old: lab.Release(t, commit), dir: t.TempDir()}
	p.l = lab.New(t, 3)
	p.begin()
	before, configuration := suite.Pids(t, p.nodes[0]), p.configuration(0)
	load := p.load(100)
	for i, n := range p.nodes {
		// With the command line that is installed there until then.
		if r := n.RunBy(p.old, "upgrade", fixture.Another(t, "meshnode-next")); r.Code != 0 {
			t.Fatalf("upgrade of h%d: exit %d\n%s%s", i+1, r.Code, r.Out, r.Err)
		}
		suite.AwaitSameWorkers(t, n, before)
		if now := p.configuration(i); now != configuration {
			t.Errorf("after the upgrade of h%d: the configuration was\n%s\nand is\n%s", i+1, configuration, now)
		}
		if i+1 < len(p.nodes) { // the last one is old
			p.together(i)
		}
	}
	sent := load.Sent()
	lab.Eventually(t, 20*time.Second, func() error { return suite.AtLeast(load.Sent(), sent+100) })
	suite.Lost(t, "upgrade of three servers of "+commit[:7], load)
	p.cold(configuration)
}

// together has servers of both releases do what users ask for, from a new server and from the last one, which is an old one. What it makes it deletes again.
func (p *past) together(upgraded int) {
	p.t.Helper()
	file := p.file("mixed.config.js", fmt.Sprintf("module.exports = { apps: [{ name: 'mixed', script: %q, args: '3500' }] };", lab.App(p.t, "release.js")))
	for _, from := range []struct {
		server  int
		program string
	}{{upgraded, lab.Binary(p.t)}, {2, p.old}} {
		n := p.nodes[from.server]
		for _, step := range []struct {
			args    []string
			workers int
		}{{[]string{"start", file}, 3}, {[]string{"reload", file}, 3}, {[]string{"scale", "mixed", "2"}, 6}, {[]string{"delete", "mixed"}, 0}} {
			if r := n.RunBy(from.program, step.args...); r.Code != 0 {
				p.t.Fatalf("%v at %s, with %d of 3 servers upgraded: exit %d\n%s%s", step.args, n.Name, upgraded+1, r.Code, r.Out, r.Err)
			}
			for _, n := range p.nodes {
				suite.Ready(p.t, n, pastWorkers+step.workers, 20*time.Second)
			}
		}
		lab.Eventually(p.t, 10*time.Second, func() error { return suite.CheckAgreed(n) })
	}
	site := func(flags ...string) []string {
		return slices.Concat([]string{"-n", "guarded", "-host", "site.test", "-tls", "off"}, flags, []string{lab.App(p.t, "release.js"), "--", "3600"})
	}
	if fixture.IsBefore(p.commit, fixture.ProjectsRelease) {
		p.refuses(upgraded, "own_port", site("-no-own-port"))
		p.refuses(upgraded, "built-in checks",
			[]string{"-n", "db", "-connect", "5433", "-port", "127.0.0.1:5432", "-serves", "redis-primary"})
	}
	if fixture.IsBefore(p.commit, fixture.ServicesRelease) {
		p.refuses(upgraded, "serves", []string{"-n", "db", "-connect", "5433", "-port", "127.0.0.1:5432"})
		p.refuses(upgraded, "deny", site("-deny", "all")) // that server would let everybody in
	}
	p.sites(upgraded)
	p.deploys(upgraded)
}

// refuses expects that start refuses a key which the old servers do not know.
func (p *past) refuses(upgraded int, key string, args []string) {
	p.t.Helper()
	if r := p.nodes[upgraded].Run("start", args...); r.Code == 0 || !strings.Contains(r.Err, "does not know "+key) {
		p.t.Errorf("%s, with %d of 3 servers upgraded: exit %d\n%s%s", key, upgraded+1, r.Code, r.Out, r.Err)
	}
}

// sites asks for a site while an old server is there. The first release knows none.
func (p *past) sites(upgraded int) {
	p.t.Helper()
	first := p.commit == fixture.FirstRelease
	args := []string{"-n", "site", "-host", "site.test", "-tls", "off"}
	if !first { // it would refuse these flags before it came to the site
		args = append(args, "-sticky", "cookie", "-total", "1")
	}
	r := p.nodes[upgraded].Run("start", append(args, lab.App(p.t, "release.js"), "--", "3600")...)
	switch {
	case first:
		if r.Code == 0 || !strings.Contains(r.Err, "knows no sites") {
			p.t.Errorf("a site, with %d of 3 servers upgraded: exit %d\n%s%s", upgraded+1, r.Code, r.Out, r.Err)
		}
		return
	case r.Code != 0:
		p.t.Fatalf("a site, with %d of 3 servers upgraded: exit %d\n%s%s", upgraded+1, r.Code, r.Out, r.Err)
	}
	for _, n := range p.nodes {
		lab.Eventually(p.t, 10*time.Second, func() error {
			body, err := traffic.AskSite(p.t.Context(), p.l, n.URL(80, "/"), "site.test")
			if err == nil && !strings.Contains(body, `"worker"`) {
				err = fmt.Errorf("%s answers for the site: %.200s", n.Name, body)
			}
			return err
		})
		_, h, err := traffic.Exchange{Host: "site.test", Path: "/"}.Ask(p.l.Client(true), n)
		if err != nil || len(h["Set-Cookie"]) != 1 || h["Meshnode-Cookie"] != nil {
			p.t.Errorf("the sticky cookie at %s, with %d of 3 servers upgraded: %v, %v", n.Name, upgraded+1, h, err)
		}
	}
	p.must(2, "delete", "site")
}

// deploys sends the files of an app while an old server is there, which the first release cannot take.
func (p *past) deploys(upgraded int) {
	p.t.Helper()
	project := suite.NewShop(p.t, p.nodes[upgraded])
	project.Write("server.js", "require('http').createServer((req, res) => res.end('deployed')).listen(3700);")
	r := p.nodes[upgraded].Run("deploy", project.Dir)
	switch {
	case p.commit == fixture.FirstRelease:
		if r.Code == 0 || !strings.Contains(r.Err, "older version of meshnode, to which nothing can be deployed") {
			p.t.Errorf("a deploy, with %d of 3 servers upgraded: exit %d\n%s%s", upgraded+1, r.Code, r.Out, r.Err)
		}
	case r.Code != 0:
		p.t.Errorf("a deploy, with %d of 3 servers upgraded: exit %d\n%s%s", upgraded+1, r.Code, r.Out, r.Err)
	default:
		project.Write("mailer.js", "setInterval(() => {}, 1000);")
		project.Write("meshnode.yaml", "apps: [{ name: shop, script: server.js }, { name: mailer, script: mailer.js }]")
		r := p.nodes[upgraded].Run("deploy", project.Dir)
		asExpected := r.Code == 0
		if fixture.IsBefore(p.commit, fixture.ProjectsRelease) {
			asExpected = r.Code != 0 && strings.Contains(r.Err, p.nodes[upgraded+1].Name) && strings.Contains(r.Err, "upgrade")
		}
		if !asExpected {
			p.t.Errorf("a deploy of two apps, with %d of 3 servers upgraded: exit %d\n%s%s", upgraded+1, r.Code, r.Out, r.Err)
		}
		if r.Code == 0 {
			p.must(2, "delete", "mailer")
		}
		p.must(2, "delete", "shop")
		for _, n := range p.nodes {
			suite.Ready(p.t, n, pastWorkers, 20*time.Second)
		}
	}
}

// cold stops all servers and starts them with the newest release, on the same data folders.
func (p *past) cold(configuration string) {
	p.t.Helper()
	for _, n := range p.nodes {
		if err := n.Stop(30 * time.Second); err != nil {
			p.t.Errorf("stop %s: %v", n.Name, err)
		}
		n.Program = ""
	}
	for _, n := range p.nodes {
		n.Restart()
	}
	p.nodes[0].Voters(30*time.Second, 3, 3)
	suite.Ready(p.t, p.nodes[0], pastWorkers, 30*time.Second)
	for i, n := range p.nodes {
		if now := p.configuration(i); now != configuration {
			p.t.Errorf("from cold at %s: the configuration was\n%s\nand is\n%s", n.Name, configuration, now)
		}
		for _, app := range pastApps {
			a, err := lab.Get(p.l.Client(true), n.URL(app.port, "/"))
			if err != nil || app.name == "several" && a.Version != "hello sesame" {
				p.t.Errorf("from cold, %s at %s: %+v %v", app.name, n.Name, a, err)
			}
		}
	}
	p.keys()
}

// keys has a client look into the cluster with the certificate, and a server join with the token, that the former release has made.
func (p *past) keys() {
	p.t.Helper()
	first := p.nodes[0].IP + ":7946"
	if out, err := p.nodes[1].Command(lab.Binary(p.t), "status", "-addr", first, "-cert", filepath.Join(p.dir, "alice.pem")).CombinedOutput(); err != nil || !strings.Contains(string(out), "several") {
		p.t.Errorf("status with the former certificate: %v\n%s", err, out)
	}
	h := p.l.AddHost()
	p.l.Key = ""
	n := h.Prepare("-join", first, "-no-workers")
	n.Env = []string{"MESHNODE_TOKEN=" + p.token}
	n.Restart()
	n.Voters(20*time.Second, 4, 3)
}
