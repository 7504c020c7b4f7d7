package stateful

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

const loginServer = `const sessions = new Map();
require('http').createServer((q, r) => {
  if (q.method !== 'POST') return r.end(sessions.get(q.headers.cookie?.split(';')[0]) || 'nobody');
  const cookie = 'id=' + Math.random();
  sessions.set(cookie, 'ann');
  r.setHeader('Set-Cookie', cookie).end();
}).listen(process.env.PORT || 3000);`

const notesServer = `const fs = require('fs'), notes = JSON.parse(fs.readFileSync('db.json'));
require('http').createServer((q, r) => {
  if (q.method === 'POST' && notes.push('note')) fs.writeFileSync('db.json', JSON.stringify(notes));
  r.end('' + notes.length);
}).listen(process.env.PORT || 3000);`

func (s *sample) expectLoginToLast() {
	s.T.Helper()
	_, cookie := s.request(1, http.MethodPost, "")
	s.expectEverywhere(cookie, "ann")
}

func TestLoginIsRemembered(t *testing.T) {
	s := startSampleCluster(t).newSample(t, "shop", loginServer, "express-session")
	preview := s.deploySite("-dry-run")
	s.expectText(preview, "workers: one worker for shop (it may keep sessions in memory (a guess from express-session))")
	s.expectText(preview, "total (chosen by meshnode)")
	first := s.deploySite()
	s.expectLoginToLast()
	s.expectText(s.deploy(), "already runs these files")
	s.expectText(s.run("doctor"), "shop gets one worker")
	s.expectText(s.run("describe shop"), "sessions in memory")
	s.expectText(s.deploy("-stage", "test"), "shop-test gets one worker")
	s.expectText(s.run("scale shop-test max"), "warning: shop-test may not work")
	s.awaitWorkers("shop-test", everyCore)
	s.run("delete shop-test")

	s.rewrite(loginServer+"// 2", "express-session")
	s.expectNoAdvice(s.deploy())
	s.run("rollback shop")
	s.expectLoginToLast()
	s.expectText(s.deploy("-dry-run", "-i", "2"), "warning: shop may not work")
	s.expectText(s.deploy("-dry-run", "-total", "2"), "warning: shop may not work")

	_, cookie := s.request(1, http.MethodPost, "")
	s.expectNoAdvice(s.runRemedy(first, "with each visitor on the same worker"))
	s.awaitWorkers("shop", everyCore)
	s.expectEverywhere(cookie, "ann")
	s.run("change shop -i 3")
	s.expectEverywhere(cookie, "ann")
	s.expectText(s.run("change shop -total 1"), "1 of 1 worker")
	s.expectText(s.run("change shop -i max"), "6 of 6 workers")
	s.expectText(s.run("describe shop -json"), `"order": "start-first"`)
	s.expectLoginToLast()
}

func TestChatConnects(t *testing.T) {
	client := lab.App(t, "node_modules/socket.io-client")
	if _, err := os.Stat(client); err != nil {
		t.Skip("the packages are not installed: run npm ci in e2e/apps")
	}
	s := startSampleCluster(t).newSample(t, "chat", `const io = require('socket.io')(3000);
io.on('connection', (s) => s.on('say', () => io.emit('said')));`, "socket.io")
	s.Write("Procfile", "release: node -e 0\nweb: node server.js\n")
	s.expectText(s.deploy("-port", "3000", "-protocol", "http"), "chat gets one worker")
	s.Write("version", "2")
	s.expectNoAdvice(s.deploy())
	args := []string{"-e", `const [client, ...urls] = process.argv.slice(1);
const sockets = [...urls, ...urls].map((url) => require(client)(url, { forceNew: true }));
const all = (event) => Promise.all(sockets.map((s) => new Promise((done) => s.on(event, done))));
all('connect').then(() => sockets[0].emit('say'));
all('said').then(() => process.exit(0));
setTimeout(() => process.exit(1), 60000);`, client}
	for _, n := range s.nodes {
		args = append(args, n.URL(3000, "/"))
	}
	out, err := s.N.Command("node", args...).CombinedOutput()
	if err != nil {
		t.Fatalf("not all clients have heard the message: %v\n%s", err, out)
	}
}

func TestJSONFileStaysWhole(t *testing.T) {
	s := startSampleCluster(t).newSample(t, "notes", notesServer, "lowdb")
	s.Write("db.json", "[]")
	first := s.deploySite()
	for i := range 30 {
		s.request(i, http.MethodPost, "")
	}
	s.expectEverywhere("", "30")
	if strings.Contains(first, "meshnode change") {
		t.Errorf("a command is offered:\n%s", first)
	}
	for _, line := range []string{"change notes -i max", "scale notes max", "scale notes +1", "deploy -i 2", "change notes -total 3"} {
		s.expectRefusal(line, "has its data (db.json)")
	}
	s.expectRefusal("change notes -i max -on-node "+s.findServer("notes"), "would overwrite each other's data (db.json)")
	s.runRemedy(s.run("change notes -i max -split-data"), "or run one worker with all its files")
	s.expectEverywhere("", "30")
}

func TestStateMovesOut(t *testing.T) {
	s := startSampleCluster(t).newSample(t, "shop", loginServer, "express-session")
	s.run("init -yaml")
	s.expectText(s.deploy("-dry-run"), "shop gets one worker")
	s.Write("meshnode.yaml", `apps:
  - { name: migrate, script: migrate.js, total: 1, autorestart: false }
  - { name: shop, script: server.js, hosts: [shop.test], tls: "off" }`)
	s.Write("migrate.js", "")
	s.deploy()
	s.expectLoginToLast()

	s.rewrite(counterServer, "express-session", "connect-redis")
	moved := s.deploy()
	s.expectText(moved, "1 of 1 worker")
	s.expectNoAdvice(s.runRemedy(moved, "to use every core"))
	s.awaitWorkers("shop", everyCore)

	s.rewrite(counterServer, "express-rate-limit")
	warning := s.deploy()
	s.expectText(warning, "6 of 6 workers")
	s.runRemedy(warning, "or keep each client on one worker")
	s.awaitAffinity()
}

// awaitAffinity waits until the requests of one client reach one worker of a counterServer through all servers.
func (s *sample) awaitAffinity() {
	s.T.Helper()
	lab.Eventually(s.T, time.Minute, func() error {
		var counts []int
		for i := range 2 * everyCore {
			body, _ := s.request(i, http.MethodGet, "")
			count, _ := strconv.Atoi(body)
			counts = append(counts, count)
			if count != counts[0]+i {
				return fmt.Errorf("several workers count: %v", counts)
			}
		}
		return nil
	})
}

func TestRateLimiterGetsAffinity(t *testing.T) {
	s := startSampleCluster(t).newSample(t, "shop", counterServer, "express-rate-limit")
	first := s.deploySite()
	s.expectText(first, "6 of 6 workers")
	s.expectText(s.deploy(), "already runs these files")
	s.awaitAffinity()
	s.expectText(s.runRemedy(first, "to do so anyway"), "warning: shop may not work")
	s.expectText(s.deploy("-dry-run", "-sticky", "cookie"), `"none" -> "cookie"`)

	s.rewrite(counterServer, "multer")
	s.runRemedy(s.deploy("-i", "max"), "or run one worker with all its files") // before it has any
	s.awaitWorkers("shop", 1)
}

func TestSessionsWithoutAHostGetAffinity(t *testing.T) {
	s := startSampleCluster(t).newSample(t, "chat", counterServer, "socket.io", "@socket.io/redis-adapter")
	s.expectText(s.deploy(), "keeps each client address on one worker, because it has no host")
	s.rewrite(counterServer+"// 2", "socket.io", "@socket.io/redis-adapter")
	withHost := s.deploySite()
	s.awaitAffinity()
	s.expectNoAdvice(s.runRemedy(withHost, "to balance by load"))
}

func TestFirstDeployMigratesOnce(t *testing.T) {
	c := startSampleCluster(t)
	for name, flags := range map[string][]string{"plain": nil, "detached": {"-detach", "-i", "2"}} {
		t.Run(name, func(t *testing.T) {
			// The file stands for the database. As in common tools, a migration is recorded when it has finished.
			db := filepath.Join(lab.AppDir(t), "migrations")
			s := c.newSample(t, name, fmt.Sprintf(`const fs = require('fs'), db = %q, serve = () => { %s };
if (fs.existsSync(db)) serve(); else setTimeout(() => { fs.appendFileSync(db, 'migrated'); serve(); }, 1000);`, db, counterServer),
				"pg", "express-session", "connect-redis", "socket.io", "@socket.io/redis-adapter")
			s.expectNoAdvice(s.deploySite(flags...))
			s.awaitWorkers(name, everyCore)
			s.expectNoAdvice(s.run("doctor"))
			runs, err := os.ReadFile(db)
			if string(runs) != "migrated" {
				t.Errorf("migrations: %q, %v", runs, err)
			}
		})
	}
}

func TestFirstWorkerGivesEvidence(t *testing.T) {
	c := startSampleCluster(t)
	t.Run("warning", func(t *testing.T) {
		s := c.newSample(t, "shop", "process.env.KEY.trim(); console.warn('Warning: connect.session() MemoryStore is not');"+loginServer)
		s.Deploy(1, "-host", "shop.test", "-tls", "off")
		s.expectText(s.run("change shop -env KEY=1 -settle 0s"), "shop gets one worker, because it keeps sessions in memory")
		s.expectLoginToLast()
		s.rewrite(counterServer)
		s.expectNoAdvice(s.runRemedy(s.deploy(), "to use every core"))
		s.awaitWorkers("shop", everyCore)
		s.expectText(s.run("rollback shop -force"), "warning: shop may not work")
	})
	t.Run("written file", func(t *testing.T) {
		s := c.newSample(t, "notes",
			"if (!require('fs').existsSync('db.json')) require('fs').writeFileSync('db.json', '[]');"+notesServer)
		s.expectText(s.deploySite(), "notes gets one worker, because it writes files (seen: db.json)")
		s.expectRefusal("change notes -i max -on-node "+s.findServer("notes"), "would overwrite each other's data")
		s.request(1, http.MethodPost, "")
		s.run("data move notes -to " + s.nodes[2].Name)
		s.expectEverywhere("", "1")
		s.rewrite(counterServer, "pg")
		s.expectNoAdvice(s.runRemedy(s.deploy(), "to use every core, if it no longer needs db.json"))
		s.awaitWorkers("notes", everyCore)
	})
	t.Run("open database", func(t *testing.T) {
		s := c.newSample(t, "wiki", fmt.Sprintf("require('fs').openSync(%q, 'a+');", filepath.Join(lab.AppDir(t), "wiki.db"))+counterServer)
		s.deploySite("-detach")
		suite.AwaitOutput(t, s.N, "has a database on its disk (seen: SQLite in wiki.db)", "describe", "wiki")
		s.expectText(s.deploy(), "already runs these files")
		s.awaitWorkers("wiki", 1)
	})
	t.Run("no port yet", func(t *testing.T) {
		signal := filepath.Join(lab.AppDir(t), "listen")
		s := c.newSample(t, "bot", fmt.Sprintf(`(function wait() {
  if (!require('fs').existsSync(%q)) return setTimeout(wait, 100);
  %s
})();`, signal, counterServer))
		s.expectText(s.deploy(), "bot gets one worker, because it listens on no port")
		fixture.WriteFile(t, signal, "")
		s.awaitWorkers("bot", everyCore)
	})
}

func TestEvidenceClaimsOnlyWhatWasSeen(t *testing.T) {
	needPackages(t)
	c := startSampleCluster(t)
	t.Run("file of the first request", func(t *testing.T) {
		s := c.newSample(t, "notes", `require('http').createServer((q, r) => r.end(require('fs').appendFileSync('notes.json', '[]')))
  .listen(process.env.PORT || 3000);`)
		s.expectText(s.deploySite(), "notes gets one worker, because it writes files (seen: notes.json)")
	})
	t.Run("timer beside a queue worker", func(t *testing.T) {
		s := c.newSample(t, "shop", "require('cron');"+counterServer, "cron")
		s.Write("node_modules/cron/index.js", "")
		s.Write("mailer.js", "setInterval(() => {}, 1000);")
		s.Write("Procfile", "web: node server.js\nworker: node mailer.js\n")
		s.expectText(s.deploySite(), "shop gets one worker, because it may run timers")
		s.awaitWorkers("shop", 1)
	})
	t.Run("imported package", func(t *testing.T) {
		s := c.newSample(t, "bills", "require('express'); import('./app.mjs');"+counterServer, "express", "node-cron")
		s.Write("app.mjs", "import 'node-cron';")
		s.Write("node_modules/node-cron/package.json", `{"version": "1.0.0", "type": "module"}`)
		s.Write("node_modules/node-cron/index.js", "")
		said := s.deploySite()
		s.expectText(said, "bills gets one worker")
		if strings.Contains(said+s.run("status"), "not loaded") {
			t.Errorf("an imported package is called unused:\n%s", said)
		}
	})
}
