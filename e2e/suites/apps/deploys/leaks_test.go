package deploys

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/project"
	"meshnode/e2e/support/suite"
)

func commitAll(p *project.Project, ignored ...string) {
	p.Write(".gitignore", strings.Join(ignored, "\n"))
	fixture.RunShell(p.T, p.Dir, "git init -q . && git add -A && git -c user.name=ann -c user.email=ann@shop.test commit -qm first")
}

func TestLaptopDeploysWhatACloneWould(t *testing.T) {
	p, _ := newProject(t, 1, "name: shop, script: server.js, instances: 1, rollout: { watch: 0 }")
	commitAll(p, ".env", ".env.local", "data/", "node_modules/")
	for name, content := range map[string]string{".env": "KEY=live", ".env.local": "KEY=test",
		"data/users.json": "[]", "node_modules/a.js": ""} {
		p.Write(name, content)
	}
	const listFiles = "echo $(cat .env; echo; ls -d .env.local data/users.json node_modules/a.js 2>/dev/null)"
	project.ExpectText(t, p.Release("1", 0, "-settle", "0"), "stay on this machine", ".env.local, data/")
	awaitInApp(t, p.N, "shop", listFiles, "KEY=live node_modules/a.js")

	t.Log("CI has none of these files")
	fixture.RunShell(t, p.Dir, "mv .env ../env")
	project.ExpectText(t, p.Release("2", 0, "-settle", "0"), "keep the stored one")
	awaitInApp(t, p.N, "shop", listFiles, "KEY=live node_modules/a.js")

	t.Log("a colleague has an env file of their own")
	certificate := filepath.Join(t.TempDir(), "bob.pem")
	p.N.Must("operator", "create", "bob", "-role", "admin", "-out", certificate)
	p.Write(".env", "KEY=bob")
	asBob := func() string {
		deploy := p.N.Command(lab.Binary(t), "deploy", "-settle", "0", "-addr", p.N.IP+":7946", "-cert", certificate, p.Dir)
		deploy.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir()}
		out, _ := deploy.CombinedOutput() // the text says what has happened
		return string(out)
	}
	project.ExpectText(t, lab.Result{Out: asBob()}, ".env differs", "-secret-env file:.env")
	p.Write(".meshnodeignore", "/.env")
	project.ExpectText(t, lab.Result{Out: asBob()}, "keep the stored one", "unchanged")
	awaitInApp(t, p.N, "shop", listFiles, "KEY=live node_modules/a.js")
	fixture.RunShell(t, p.Dir, "rm .env")

	t.Log("a named file is a setting, which outlasts its line")
	p.Write(".meshnodeignore", "!/.env.local")
	p.Release("3", 0, "-settle", "0")
	p.Write(".meshnodeignore", "")
	p.Release("4", 0, "-settle", "0")
	awaitInApp(t, p.N, "shop", listFiles, "KEY=live .env.local node_modules/a.js")
}

const leakingServer = `const fs = require('fs')
const leak = () => [process.env.API_KEY, process.env.STORE_URL, fs.readFileSync('.env', 'utf8')].join(' ')
console.log('leak:', leak(), 'on port', process.env.SMALL)
if (fs.readFileSync('VERSION', 'utf8') === 'broken') throw new Error(leak())
require('http').createServer((q, s) => {
  if (q.url === '/crash') throw new Error(leak())
  s.statusCode = q.url === '/' ? 200 : 500
  s.end()
}).listen(3000)`

// hookServer appends each notification to a file.
const hookServer = `require('http').createServer((q, s) => q.on('data', (text) => require('fs').appendFileSync(process.argv[2], text))
  .on('end', () => s.end())).listen(9000)`

func TestMarkersAreNowhere(t *testing.T) {
	const marker = "m4rker"
	lab.Beside(t)
	lab.NeedNode(t)
	l, dir := lab.New(t, 2), lab.AppDir(t)
	n := newServers(l, 1, 1)[0]
	hooks, viewer, snapshot := filepath.Join(dir, "hooks"), filepath.Join(dir, "viewer.pem"), filepath.Join(dir, "backup.snap")
	n.Must("start", "-n", "hook", "-i", "1", fixture.WriteFile(t, filepath.Join(dir, "hook.js"), hookServer), "--", hooks)
	n.Must("set", "notify=http://127.0.0.1:9000/")
	n.Must("operator", "create", "vera", "-out", viewer)
	p := project.New(t, l, n, `name: shop, script: server.js, total: 1, hosts: [shop.test], tls: off, access_log: true,
      shared_paths: [uploads], rollout: { watch: 100ms }, secret_env: { SMALL: '3000', API_KEY: `+marker+`-secret,
      STORE_URL: 'postgres://shop:`+marker+`-password@db.test/shop' }`)
	p.Write("server.js", leakingServer)
	p.Write(".env", "STRIPE_KEY="+marker+"-env\n")
	shown := map[string]string{"deploy": p.Release("1", 0, "-settle", "0").Err}
	n.Must("exec", "shop", "--", "sh", "-c", "printf "+marker+"-upload >uploads/photo")
	for _, path := range []string{"/reset/" + marker + "-secret", "/?key=" + marker + "-secret", "/crash"} {
		_ = n.Command("curl", "-s", "-H", "Host: shop.test", "127.0.0.1"+path).Run() // the responses are errors
	}
	suite.AwaitOutput(t, n, "Error: (secret)", "logs", "shop")
	suite.Ready(t, n, 2, time.Minute)
	shown["refused deploy"] = p.Release("broken", 2).Err
	const failingBuild = `echo "leak: $API_KEY $STORE_URL"; cat .env; exit 1`
	for _, place := range []string{"server", "here"} {
		r := p.N.RunIn(p.Dir, lab.Binary(t), "deploy", "-build-on", place, "-build", failingBuild)
		project.ExpectText(t, r, "STRIPE_KEY=(secret)")
		shown["build on "+place] = r.Out + r.Err
	}
	n.Must("snapshot", "save", snapshot)
	shown["snapshot"] = string(readFile(t, snapshot))
	lab.Eventually(t, time.Minute, func() error {
		if shown["webhook"] = string(readFile(t, hooks)); !strings.Contains(shown["webhook"], "shop") {
			return fmt.Errorf("the webhook has only got %s", shown["webhook"])
		}
		return nil
	})
	readAsViewer(t, n, viewer, shown)
	if guessed := n.Run("logs", "-access", "-grep", "key="+marker, "shop").Out; strings.Contains(guessed, "key=") {
		t.Errorf("a search confirms a guess: %s", guessed)
	}
	project.ExpectText(t, lab.Result{Out: shown["logs -since 1h shop on h1"]}, "on port 3000")
	n.Kill()
	restored := newServers(l, 2, 2)[0]
	shown["restore"] = restored.Must("snapshot", "restore", "-yes", snapshot).Err
	awaitInApp(t, restored, "shop", "echo $API_KEY $(cat .env uploads/photo)", marker+"-secret STRIPE_KEY="+marker+"-env "+marker+"-upload")
	restored.Must("operator", "create", "viktor", "-out", viewer+"2")
	readAsViewer(t, restored, viewer+"2", shown)
	for where, text := range shown {
		if i := strings.Index(text, marker); i >= 0 {
			t.Errorf("%s shows a marker: %q", where, text[max(i-200, 0):min(i+50, len(text))])
		}
	}
}

// readAsViewer adds to shown all that a viewer's certificate gets of the shop, and the app's log files.
func readAsViewer(t *testing.T, n *lab.Node, certificate string, shown map[string]string) {
	t.Helper()
	for _, command := range []string{"logs -since 1h shop", "logs -since 1h -access shop", "status -json", "events -json",
		"describe -json shop", "env shop", "releases -json shop", "list -json", "routes -json shop"} {
		args := append(strings.Fields(command), "-addr", n.IP+":7946", "-cert", certificate)
		out, err := n.Command(lab.Binary(t), args...).CombinedOutput()
		if (len(out) == 0 && err != nil) || strings.Contains(string(out), "meshnode: ") {
			t.Errorf("%s: %v\n%s", command, err, out)
		}
		shown[command+" on "+n.Name] = string(out)
	}
	logs := os.DirFS(filepath.Join(n.Dir, "logs"))
	files, _ := fs.Glob(logs, "shop/[0-9]*") // the pattern is valid
	for _, name := range files {
		shown[name+" on "+n.Name] = string(readFile(t, filepath.Join(n.Dir, "logs", name)))
	}
}
