package stateful

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
	"meshnode/node/portable/api"
)

// sqliteProgram stores a row for each POST, and responds with their number.
const sqliteProgram = `import http.server, os, sqlite3, time
db = sqlite3.connect("shop.db", isolation_level=None, timeout=30)
db.execute("create table if not exists rows (id)")
%s
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        if self.command == "POST": db.execute("insert into rows values (1)")
        self.send_response(200); self.end_headers()
        self.wfile.write(b"%%d" %% db.execute("select count(*) from rows").fetchone())
    do_POST = do_GET
    def log_message(self, *args): pass
http.server.socketserver.TCPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
`

// keepVisiting sends requests through all servers until stop is called. Each must succeed.
func (s *sample) keepVisiting() (stop func()) {
	ctx, cancel := context.WithCancel(s.T.Context())
	var visitors sync.WaitGroup
	var count atomic.Int64
	for _, n := range s.nodes {
		visitors.Go(func() {
			for pace := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-pace {
				_, _, err := s.send(n, http.MethodGet, "/", "")
				if err != nil {
					s.T.Errorf("through %s: %v", n.Name, err)
				}
				count.Add(1)
			}
		})
	}
	stop = sync.OnceFunc(func() {
		cancel()
		visitors.Wait()
		s.T.Logf("%d requests", count.Load())
	})
	s.T.Cleanup(stop)
	return stop
}

// refuseReleases deploys a release that throws, and one that never listens.
func (s *sample) refuseReleases(file, throws, hangs string) (said string) {
	s.T.Helper()
	defer s.keepVisiting()()
	for _, code := range []string{throws, hangs} {
		s.Write(file, code)
		said += s.expectRefusal("deploy -listen-timeout 1s", "is refused")
	}
	return said
}

func TestRefusedReleaseCostsNothing(t *testing.T) {
	const throws, hangs = "throw new Error('broken')", "setInterval(() => {}, 1000)"
	c := startSampleCluster(t)
	var all sync.WaitGroup // each waits for a release that never listens
	defer all.Wait()
	run := func(name string, test func(t *testing.T)) { all.Go(func() { t.Run(name, test) }) }
	for i, kind := range []string{"express-session", "socket.io", "multer"} {
		run(kind, func(t *testing.T) {
			port := fmt.Sprint("PORT=", 3001+i)
			s := c.newSample(t, fmt.Sprint("shop", i), loginServer, kind)
			if kind == "multer" {
				s.Write("server.js", "require('fs').mkdirSync('uploads'); require('fs').writeFileSync('uploads/a', 'a');"+loginServer)
			}
			s.expectText(s.deploySite("-env", port), "gets one worker")
			_, cookie := s.request(1, http.MethodPost, "")
			s.expectText(s.refuseReleases("server.js", throws, hangs), "goes on everywhere")
			s.expectEverywhere(cookie, "ann")
		})
	}
	run("SQLite", func(t *testing.T) {
		s := &sample{suite.Shop{T: t, Dir: filepath.Join(t.TempDir(), "rows"), N: c.nodes[0]}, c, "rows"}
		s.Write("Procfile", "web: /usr/bin/python3 app.py\n")
		s.Write("app.py", fmt.Sprintf(sqliteProgram, ""))
		first := s.deploySite()
		s.request(1, http.MethodPost, "")
		s.refuseReleases("app.py", fmt.Sprintf(sqliteProgram, "raise SystemExit(1)"), fmt.Sprintf(sqliteProgram, "time.sleep(1000)"))
		s.expectRefusal("change rows -i max", "has its data (shop.db)")
		s.expectNoAdvice(s.runRemedy(first, "to use every core of "+s.findServer("rows")))
		s.awaitWorkers("rows", 2)
		s.expectEverywhere("", "1")
	})
}

func TestWorkerThatStopsFirstIsDrained(t *testing.T) {
	const slowServer = `let open = 0;
require('http').createServer((q, r) => {
  if (q.url === '/') return r.end('' + open);
  open++;
  setTimeout(() => r.end('done'), Number(q.url.slice(1)));
}).listen(process.env.PORT || 3000);`
	s := startSampleCluster(t).newSample(t, "shop", slowServer, "node-cron")
	s.deploySite()
	// deployDuring deploys while a request of that many milliseconds is open.
	deployDuring := func(milliseconds string, flags ...string) (said string, err error) {
		result := make(chan error, 1)
		go func() {
			_, _, err := s.send(s.nodes[1], http.MethodPost, "/"+milliseconds, "")
			result <- err
		}()
		lab.Eventually(t, time.Minute, func() error {
			open, _ := s.request(0, http.MethodGet, "")
			return suite.AtLeast(len(strings.Trim(open, "0")), 1)
		})
		s.Write("version", milliseconds)
		return s.deploy(flags...), <-result
	}
	stop := s.keepVisiting()
	said, err := deployDuring("12000", "-drain-timeout", "2s") // the next release gets this limit
	if err != nil || strings.Contains(said, " cut") {
		t.Errorf("the slow request: %v\n%s", err, said)
	}
	stop()
	said, _ = deployDuring("600000")
	s.expectText(said, "1 open request or connection was cut")
	s.Write("server.js", "throw new Error('broken')")
	s.expectRefusal("deploy", "had to stop for it, and runs again")
}

func TestUploadsInMemoryPinNothing(t *testing.T) {
	s := startSampleCluster(t).newSample(t, "shop", counterServer, "multer")
	first := s.deploySite()
	lab.Eventually(t, time.Minute, func() error { // until then the leader may change the app too
		var found []api.Description
		err := json.Unmarshal([]byte(s.N.Must("describe", "shop", "-json").Out), &found)
		if err == nil && found[0].App.IsObserved() {
			return errors.New("the leader still watches the first worker")
		}
		return err
	})
	if strings.Contains(s.run("describe shop -json"), `"pinned": true`) {
		t.Error("it is pinned without data")
	}
	s.runRemedy(first, "if the guess from multer is wrong")
	s.awaitWorkers("shop", everyCore)
}

func TestWriteOutsideTheProjectPinsAndAReadDoesNot(t *testing.T) {
	const fileServer = `require('http').createServer((q, r) => {
  if (q.method === 'POST') require('fs').%s(%q, 'utf8');
  r.end('ok');
}).listen(process.env.PORT);`
	lab.Beside(t)
	lab.NeedNode(t)
	l, dir := lab.New(t, 1), lab.AppDir(t)
	c, old := sampleCluster{l, l.Cluster("-cores", "2")}, fixture.WriteFile(t, filepath.Join(dir, "old.jpg"), "photo")
	reader := c.newSample(t, "archive", fmt.Sprintf(fileServer, "readFileSync", old), "multer")
	writer := c.newSample(t, "gallery", fmt.Sprintf(fileServer, "writeFileSync", filepath.Join(dir, "new.jpg")), "multer")
	reader.deploySite()
	writer.deploySite()

	fixture.RunShell(t, dir, "sync old.jpg") // only the first to change a block is charged for it
	reader.request(0, http.MethodPost, "")
	writer.request(0, http.MethodPost, "")

	isPinned := func(s *sample) bool { return strings.Contains(s.run("describe "+s.name+" -json"), `"pinned": true`) }
	lab.Eventually(t, time.Minute, func() error {
		if !isPinned(writer) {
			return errors.New("the writer is not pinned to its file")
		}
		return nil
	})
	if isPinned(reader) { // the server judges its apps in the order of their names
		t.Error("the reader is pinned without data")
	}
}

func TestSessionsBesideADatabaseGetACookie(t *testing.T) {
	s := startSampleCluster(t).newSample(t, "shop", loginServer, "express-session", "pg")
	first := s.deploySite()
	s.expectText(first, "6 of 6 workers")
	s.expectText(first, "keep sessions in PostgreSQL with connect-pg-simple")
	s.expectText(s.deploy(), "already runs these files")
	s.expectLoginToLast()
	s.rewrite(loginServer+"// 2", "express-session", "pg")
	s.deploy()
	s.run("rollback shop")
	s.expectLoginToLast()
}
