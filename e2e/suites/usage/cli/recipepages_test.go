package cli

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/manual"
	"meshnode/e2e/support/suite"
)

const (
	leavingPage   = "leaving.md"
	profilingPage = "profiling.md"
)

// hasOwnProject reports whether a page's commands and files need a project that the page's own test makes.
func hasOwnProject(page string) bool {
	return page == deployPage || page == leavingPage || page == profilingPage
}

// reader follows a page in a project's folder, on the only server.
type reader struct {
	t         *testing.T
	n         *lab.Node
	page      string
	home, dir string
}

// newReader writes files into the home folder. The project is its folder shop, and the programs in bin are on the path.
func newReader(t *testing.T, page string, files map[string]string) *reader {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	if !l.Spaces() {
		t.Skip("needs network namespaces")
	}
	text, err := os.ReadFile("../../../../docs/" + page)
	if err != nil {
		t.Fatal(err)
	}
	home := fixture.WriteFiles(t, files)
	fixture.RunShell(t, home, "mkdir -p bin && chmod -R +x . && ln -s "+lab.Binary(t)+" bin/meshnode")
	return &reader{t: t, n: l.Cluster()[0], page: string(text), home: home, dir: filepath.Join(home, "shop")}
}

func (r *reader) command(line string) *exec.Cmd {
	cmd := r.n.Command("sh", "-c", line)
	cmd.Dir = r.dir
	cmd.Env = append(os.Environ(), "MESHNODE_DATA_DIR="+r.n.Dir, "HOME="+r.home, "PATH="+r.home+"/bin:"+os.Getenv("PATH"))
	return cmd
}

func (r *reader) run(line string) string {
	r.t.Helper()
	out, err := r.command(line).CombinedOutput()
	if err != nil {
		r.t.Fatalf("%s: %v\n%s", line, err, out)
	}
	r.t.Logf("%s\n%s", line, out)
	return strings.TrimSpace(string(out))
}

func (r *reader) expect(line, want string) {
	r.t.Helper()
	got := r.run(line)
	if !strings.Contains(got, want) {
		r.t.Errorf("%s: want %q in:\n%s", line, want, got)
	}
}

// findBlock returns the page's first block in a language.
func (r *reader) findBlock(language string) string {
	return regexp.MustCompile("(?s)```" + language + "\n(.*?)```").FindStringSubmatch(r.page)[1]
}

// platformProject has stand-ins for the platforms' programs, which write their formats.
var platformProject = map[string]string{
	"bin/heroku": `#!/bin/sh
printf %s '{"KEY": "it\u0027s\n$2b", "CRON_SECRET": "sesame", "NODE_ENV": "production", "DATABASE_URL": "old", "REDIS_URL": "old"}'`,
	"bin/vercel": `#!/bin/sh
printf '%s\n' '# Created by Vercel CLI' 'KEY="it'"'"'s\n$2b"' 'CRON_SECRET="sesame"' 'DATABASE_URL="old"' 'REDIS_URL="old"' >"$4"`,
	"shop/package.json": `{"name": "shop"}`,
	"shop/Procfile":     "web: node server.js\nworker: ./worker.sh\nrelease: node report.js\n",
	"shop/report.js":    `console.log('has its key:', process.env.KEY === "it's\n$2b");`,
	"shop/worker.sh":    "#!/bin/sh\nnode report.js; exec sleep 600", // Node.js without a port would be ready only after 10 s
	"shop/server.js": `require('./report.js');
require('http').createServer((q, r) => {
  console.log(q.method, q.url, 'is allowed:', q.headers.authorization === 'Bearer sesame');
  r.end();
}).listen(process.env.PORT);`,
}

// The commands for the databases themselves are on the page that TestDatabasesPage follows.
func TestLeavingPage(t *testing.T) {
	r := newReader(t, leavingPage, platformProject)
	const printURLs = `meshnode exec shop -- sh -c 'echo "[$DATABASE_URL$REDIS_URL]"'`
	// No CA certifies these names, so they are served by plain HTTP.
	adapt := strings.NewReplacer("https://shop.example.com", "http://localhost", "shop.example.com", "localhost",
		"new.example.com", "new.test", "meshnode deploy", "meshnode deploy -settle 0", "meshnode change", "meshnode change -settle 0",
		"meshnode start", "meshnode start -settle 0")
	var exportFromVercel string // the first deploy reads Heroku's format, and the second Vercel's
	for _, line := range manual.ListCommands(r.page) {
		if strings.HasPrefix(line, "vercel") {
			exportFromVercel = line
			continue
		}
		r.run(adapt.Replace(line))
		switch {
		case strings.HasPrefix(line, "meshnode deploy -host"):
			for _, app := range []string{"shop/shop", "shop-worker", "shop-release"} {
				suite.AwaitOutput(r.t, r.n, "has its key: true", "logs", app)
			}
			r.expect(printURLs, "[oldold]")
		case strings.HasPrefix(line, "meshnode init"):
			appFile := r.run("cat meshnode.yaml") + "\n" + adapt.Replace(r.findBlock("yaml"))
			fixture.WriteFile(r.t, filepath.Join(r.dir, "meshnode.yaml"), appFile)
			fixture.WriteFile(r.t, filepath.Join(r.dir, "cron.mjs"), r.findBlock("js"))
			r.run(exportFromVercel)
		}
	}
	suite.AwaitOutput(r.t, r.n, "GET /api/digest is allowed: true", "logs", "shop")
	r.run(`node -e 'fetch("http://localhost").then((r) => assert(r.ok))'`)
	r.run("meshnode deploy -settle 0")
	r.expect("meshnode exec report -- node report.js", "has its key: true")
	r.expect(printURLs, "[]")
}

// leakingProject has no compiler, which could fold computePrices into its caller.
var leakingProject = map[string]string{
	"shop/package.json":  `{"name": "shop", "scripts": {"start": "node --jitless server.js"}}`,
	"shop/meshnode.yaml": "apps: [{ name: shop, script: npm start, instances: 2, env: { NPM_CONFIG_UPDATE_NOTIFIER: 'false' } }]",
	"shop/server.js": `globalThis.kept = new (class LeakedCart {})();
setInterval(function computePrices() { for (const end = Date.now() + 10; Date.now() < end; ); }, 100);
setInterval(() => console.log('serving as', process.pid), 500);
require('http').createServer().listen(3000);`,
}

func TestProfilingPage(t *testing.T) {
	r := newReader(t, profilingPage, leakingProject)
	r.run("meshnode deploy -settle 0")
	pids := awaitServingPIDs(r)
	script := lab.Path(t, "deploy/examples/profile.js")
	adapt := strings.NewReplacer("web-1", "h1", "profile.js", script, "cpu 4711 30", "cpu "+pids[0]+" 2", "4711", pids[1])
	for _, line := range manual.ListCommands(r.page) {
		switch {
		case strings.HasPrefix(line, "ssh "): // the test is on the server already, so it asks the port that ssh would forward
			expectInspectorOf(r, pids[1], adapt.Replace("meshnode exec shop -- node - heap "+pids[0]+" < profile.js"))
		case strings.HasPrefix(line, "meshnode logs -f"):
			expectFollowedLine(r, line)
		default: // the second worker gets the port only if profile.js has closed the inspector of the first
			r.run(adapt.Replace(line))
		}
	}
	r.run(`node -e 'for (const f of process.argv.slice(1)) JSON.parse(fs.readFileSync(f))' ~/shop.cpuprofile ~/shop.heapsnapshot`)
	r.run("grep -q computePrices ~/shop.cpuprofile")
	r.run("grep -q LeakedCart ~/shop.heapsnapshot")

	pattern := regexp.MustCompile(`file="/var/lib/meshnode(.*?)"`).FindStringSubmatch(r.page)[1]
	r.run(`grep -Eq '^[0-9-]{10}T[0-9:.]+Z serving as' ` + r.n.Dir + pattern)
}

// awaitServingPIDs waits until "pid" names the two programs behind npm.
func awaitServingPIDs(r *reader) (pids []string) {
	lab.Eventually(r.t, time.Minute, func() error {
		pids = strings.Fields(r.n.Must("pid", "shop").Out)
		logs := r.n.Must("logs", "shop").Out
		if len(pids) != 2 || !strings.Contains(logs, "serving as "+pids[0]) || !strings.Contains(logs, "serving as "+pids[1]) {
			return fmt.Errorf("the process IDs are %v, but the logs say:\n%s", pids, logs)
		}
		return nil
	})
	return pids
}

// expectInspectorOf checks that a worker has the inspector's port, and that profile.js does not take it for another worker.
func expectInspectorOf(r *reader, pid, profileAnother string) {
	lab.Eventually(r.t, time.Minute, func() error {
		return r.command(`node -e 'fetch("http://127.0.0.1:9229/json")'`).Run()
	})
	r.expect("! "+profileAnother, "process "+pid+" has the inspector's port")
}

func expectFollowedLine(r *reader, line string) {
	cmd := r.command("exec timeout 60 " + line)
	out, err := cmd.StdoutPipe()
	if err != nil {
		r.t.Fatal(err)
	}
	err = cmd.Start()
	if err != nil {
		r.t.Fatal(err)
	}
	defer func() {
		_ = cmd.Process.Signal(os.Interrupt)
		_ = cmd.Wait()
	}()
	for lines := bufio.NewScanner(out); lines.Scan(); {
		var got struct{ Node, App, Text string }
		err = json.Unmarshal(lines.Bytes(), &got)
		if err != nil {
			r.t.Fatalf("%v: %s", err, lines.Text())
		}
		if got.Node == "h1" && got.App == "shop" && strings.HasPrefix(got.Text, "serving as") {
			return
		}
	}
	r.t.Errorf("%s has printed no line of the app", line)
}
