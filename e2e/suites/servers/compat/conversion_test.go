package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/project"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
)

// rootSite responds with its user, after it has appended to a file. /call/PORT responds with what that local port gives.
const rootSite = `const fs = require('fs');
require('http').createServer((q, r) => {
  if (q.url.startsWith('/call/')) {
    const asked = fetch('http://127.0.0.1:' + q.url.slice(6), { headers: { connection: 'close' } });
    return asked.then((answer) => answer.text()).then((text) => r.end(text), () => r.end('refused'));
  }
  if (q.url === '/env') return r.end(fs.readFileSync('.env'));
  fs.appendFileSync(%q, 'x');
  r.end(require('os').userInfo().username);
}).listen(%d);`

// rootProjects are sites on a server whose node was started by hand.
type rootProjects struct {
	t       *testing.T
	lab     *lab.Lab
	n       *lab.Node
	folders map[string]string
}

func (p rootProjects) add(program, name, file string, port int) {
	p.folders[name] = fixture.WriteFiles(p.t, map[string]string{"server.js": fmt.Sprintf(rootSite, file, port),
		".env": "KEY=leaked\nOLD=1\n",
		"meshnode.yaml": fmt.Sprintf("apps: [{name: %[1]s, script: server.js, total: 1, hosts: [%[1]s.example.com], "+
			"shared_paths: [uploads], rollout: {watch: 100ms}}]", name)})
	p.deploy(program, name)
}

func (p rootProjects) deploy(program, name string) lab.Result {
	p.t.Helper()
	fixture.WriteFile(p.t, filepath.Join(p.folders[name], "VERSION"), time.Now().String())
	r := p.n.RunIn(p.folders[name], program, "deploy", "-settle", "0")
	if r.Code != 0 {
		p.t.Fatalf("exit code %d\n%s%s", r.Code, r.Out, r.Err)
	}
	return r
}

func (p rootProjects) expect(name string, port int, path, want string) {
	p.t.Helper()
	lab.Eventually(p.t, 20*time.Second, func() error {
		got, err := traffic.AskSite(p.t.Context(), p.lab, p.n.URL(port, path), name+".example.com")
		if got != want {
			return fmt.Errorf("%s at port %d%s gives %q, want %q: %w", name, port, path, got, want, err)
		}
		return nil
	})
}

func TestOldProjectsConvertAtTheirDeploy(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l, outside := lab.New(t, 1), lab.AppDir(t)
	l.NeedIsolation()
	l.RunAsPlainRoot() // such a cluster was neither closed nor isolated
	old, now := lab.Release(t, fixture.OldestPeer), lab.Binary(t)
	n := l.Host(1).Prepare()
	n.Program, n.AddsUsers = old, true
	n.Restart()
	n.Voters(30*time.Second, 1, 1)
	if r := n.RunBy(old, "set", "acme_ca=https://127.0.0.1:1/directory"); r.Code != 0 {
		t.Fatal(r.Err)
	}
	p, reports := rootProjects{t, l, n, map[string]string{}}, fixture.Mkdir(t, filepath.Join(outside, "reports"))
	p.add(old, "shop", "uploads/visits", 3000)
	p.add(old, "files", filepath.Join(reports, "visits"), 3001)
	p.expect("shop", 80, "/", "root")

	n.Must("upgrade", now)
	p.expect("shop", 80, "/", "root") // still by plain HTTP
	p.expect("files", 3001, "/", "root")
	fixture.WriteFile(t, filepath.Join(p.folders["shop"], ".env"), "KEY=fresh\n")
	project.ExpectText(t, p.deploy(now, "shop"), "own user in place of root", "closed to other machines")
	p.expect("shop", 80, "/", "mn-shop")
	p.expect("shop", 3000, "/", "")
	p.expect("files", 80, "/call/3000", "mn-shop")
	if r := n.Run("exec", "shop", "--", "cat", filepath.Join(n.Dir, "identity.json")); !strings.Contains(r.Err, "Permission denied") {
		t.Errorf("the converted project reads the node's files: %+v", r)
	}
	n.Must("rollback", "shop")
	p.expect("shop", 80, "/env", "KEY=fresh\nOLD=1\n")
	p.expect("shop", 80, "/", "mn-shop")
	p.expect("shop", 3000, "/", "")

	t.Log("a project that would lose a folder and a client")
	p.deploy(now, "files")
	p.expect("files", 3001, "/", "root")
	suite.AwaitOutput(t, n, "the user mn-files would have no access to "+reports, "status")
	suite.AwaitOutput(t, n, l.ClientIP()+" has connected", "status")
	err := os.Chmod(filepath.Join(reports, "visits"), 0o666)
	if err != nil {
		t.Fatal(err)
	}
	p.deploy(now, "files")
	p.expect("files", 3001, "/", "mn-files")

	t.Log("a new project, and a new host")
	p.add(now, "blog", "uploads/visits", 3002)
	p.expect("blog", 3002, "/", "")
	project.ExpectText(t, n.Must("exec", "blog", "--", "sh", "-c", "id -un; curl -s 127.0.0.1:3000 || echo refused"), "mn-blog\nrefused")
	n.Must("change", "shop", "-host", "new.example.com")
	p.expect("shop", 80, "/", "mn-shop")
	page, _ := n.Command("curl", "-s", "-H", "Host: new.example.com", "127.0.0.1").Output() // the text says what has failed
	project.ExpectText(t, lab.Result{Out: string(page)}, "waiting for its HTTPS certificate")
}
