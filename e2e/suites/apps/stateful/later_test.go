package stateful

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
)

const (
	helloServer = "require('http').createServer((q, r) => r.end('%s')).listen(process.env.PORT || 3000);"
	orderServer = `const db = new (require('node:sqlite').DatabaseSync)('shop.db'); db.exec('create table if not exists orders (id)');
require('http').createServer((q, r) => { if (q.method == 'POST') db.exec('insert into orders values (1)');
  r.end('' + db.prepare('select count(*) n from orders').get().n); }).listen(process.env.PORT || 3000);`
)

var acceptRE = regexp.MustCompile(`-accept-risk \S+`)

func TestReleaseWithNewStateIsRefused(t *testing.T) {
	c := startSampleCluster(t)
	const deploy = "deploy -settle 0s"
	t.Run("packages", func(t *testing.T) {
		s := c.newSample(t, "photos", fmt.Sprintf(helloServer, "1"))
		s.deploySite()
		s.rewrite(fmt.Sprintf(helloServer, "2"), "multer", "node-cron")
		refusal := s.expectRefusal(deploy, "-accept-risk timers,uploads")
		s.awaitWorkers("photos", everyCore)
		s.expectEverywhere("", "1")

		s.runRemedy(refusal, "or else after")
		s.deploy()
		s.awaitWorkers("photos", 1)
		s.expectEverywhere("", "2")
	})

	t.Run("worker", func(t *testing.T) {
		s := c.newSample(t, "plain", fmt.Sprintf(helloServer, "1"))
		s.deploySite()
		s.awaitWorkers("plain", everyCore)
		const timer = "setInterval(() => {}, 1000);"
		for _, tt := range [][2]string{{orderServer, "SQLite in shop.db"}, {orderServer + "//", "SQLite in shop.db"},
			{timer + fmt.Sprintf(helloServer, "2"), "setInterval"}} {
			s.rewrite(tt[0])
			s.expectRefusal(deploy, tt[1])
			s.expectEverywhere("", "1")
		}
		s.expectText(s.run("data list plain"), "no server has data")

		s.deploy(strings.Fields(acceptRE.FindString(s.expectRefusal(deploy, "-accept-risk timers ")))...)
		s.rewrite(timer+fmt.Sprintf(helloServer, "3"), "node-cron")
		s.deploy()
		s.awaitWorkers("plain", everyCore)
	})
}

func TestNewAppWithATimerOfItsOwnGetsOneWorker(t *testing.T) {
	c := startSampleCluster(t)
	for name, tt := range map[string]struct {
		code    string
		workers int
	}{
		"own":     {"setInterval(() => {}, 1000);" + counterServer, 1},
		"library": {"require('pool');" + counterServer, everyCore},
		"request": {strings.Replace(counterServer, "r.end(", "setInterval(() => {}, 1000) && r.end(", 1), everyCore},
	} {
		s := c.newSample(t, name, tt.code)
		s.Write("node_modules/pool/index.js", "setInterval(() => {}, 1000)")
		s.deploySite()
		s.awaitWorkers(name, tt.workers)
	}
}

func TestAppStaysWithItsDataWhenAServerJoins(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 2)
	start := func(host int) *lab.Node { return l.Host(host).Start("-join", l.Host(1).IP+":7946", "-cores", "2") }
	c := sampleCluster{l, []*lab.Node{start(1)}}
	c.nodes[0].Voters(30*time.Second, 1, 1)

	s := c.newSample(t, "shop", fmt.Sprintf(helloServer, "1"))
	s.deploySite()
	s.rewrite(orderServer)
	s.deploy()
	s.request(0, http.MethodPost, "")

	s.nodes = append(s.nodes, start(2))
	s.nodes[1].Voters(30*time.Second, 2, 1)
	remedy := s.awaitFinding("keeps_state")
	s.rewrite(orderServer + "//")
	s.deploy()
	s.expectEverywhere("", "1")

	s.runRemedy(remedy, "use all servers")
	s.awaitWorkers("shop", 4)
}

func TestOneProcessOfPM2IsOneInTheCluster(t *testing.T) {
	c := startSampleCluster(t)
	runs := fixture.WriteFile(t, filepath.Join(t.TempDir(), "runs"), "")
	if err := os.Chmod(runs, 0o666); err != nil {
		t.Fatal(err)
	}

	s := c.newSample(t, "shop", orderServer)
	s.Write("job.js", fmt.Sprintf("require('fs').appendFileSync(%q, process.env.MESHNODE_APP + ' '); process.exit()", runs))
	s.Write("ecosystem.config.js", `module.exports = { apps: [{ name: 'seed', script: 'job.js', instances: 1, autorestart: false },
		{ name: 'shop', script: 'server.js', instances: 1, hosts: ['shop.test'], tls: 'off' },
		{ name: 'invoices', script: 'job.js', autorestart: false, cron_restart: '0 3 1 1 *' }] }`)
	s.deploy()
	s.request(1, http.MethodPost, "")
	s.expectEverywhere("", "1")
	s.expectText(s.deploy(), "unchanged")

	text, err := os.ReadFile(runs)
	if err != nil || strings.Count(string(text), "seed") != 1 || strings.Count(string(text), "invoices") > 1 {
		t.Errorf("these have run: %s, %v", text, err)
	}

	t.Log("an app that runs in place")
	inPlace := c.newSample(t, "local", counterServer, "node-cron")
	inPlace.expectText(inPlace.run("start server.js -name local -port 3100"), "gets one worker")
	inPlace.awaitWorkers("local", 1)
}

func TestFileThatBothHaveChangedStopsOnce(t *testing.T) {
	c := startSampleCluster(t)
	s := c.newSample(t, "texts", `const fs = require('fs'), names = ['locales/en.json', 'settings.json'];
require('http').createServer((q, r) => { if (q.method == 'POST') for (const name of names) fs.appendFileSync(name, '+app');
  r.end(names.map((name) => fs.readFileSync(name)).join(' ')); }).listen(process.env.PORT || 3000);`)
	write := func(version string) {
		s.Write("locales/en.json", version)
		s.Write("settings.json", version)
	}
	write("1")
	s.deploySite("-total", "1")
	s.request(0, http.MethodPost, "")

	write("2")
	s.expectRefusal("deploy", "-prefer-release locales/en.json -prefer-release settings.json")
	s.expectEverywhere("", "1+app 1+app")
	s.deploy("-prefer-release", "locales", "-prefer-app", "settings.json")
	s.expectEverywhere("", "2 1+app")

	s.request(0, http.MethodPost, "")
	write("3")
	s.deploy()
	s.expectEverywhere("", "3 1+app+app")

	t.Log("the answer changes")
	s.Write("other", "4")
	s.deploy("-prefer-release", "settings.json")
	s.expectEverywhere("", "3 3")
}
