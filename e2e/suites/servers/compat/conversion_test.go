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
		".env": "KEY=leaked\nOLD=1\n"})
	p.writeAppFile(name, "")
	p.deploy(program, name, 0)
}

func (p rootProjects) writeAppFile(name, keys string) {
	fixture.WriteFile(p.t, filepath.Join(p.folders[name], "meshnode.yaml"), fmt.Sprintf("apps: [{name: %[1]s, script: server.js, "+
		"total: 1, hosts: [%[1]s.example.com], shared_paths: [uploads], rollout: {watch: 100ms}, %s}]", name, keys))
}

func (p rootProjects) change(name string) {
	fixture.WriteFile(p.t, filepath.Join(p.folders[name], "VERSION"), time.Now().String())
}

func (p rootProjects) deploy(program, name string, code int, args ...string) lab.Result {
	p.t.Helper()
	r := p.n.RunIn(p.folders[name], program, append([]string{"deploy", "-settle", "0"}, args...)...)
	if r.Code != code {
		p.t.Fatalf("exit code %d, want %d\n%s%s", r.Code, code, r.Out, r.Err)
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

// startRootProjects returns this version on a data folder whose projects have neither their own user nor closed ports.
func startRootProjects(t *testing.T) rootProjects {
	l := lab.New(t, 1)
	l.NeedIsolation()
	l.RunAsPlainRoot()
	old := lab.Release(t, fixture.DatabasesRelease)
	n := l.Host(1).Prepare()
	n.Program, n.AddsUsers = old, true
	n.Restart()
	n.Voters(30*time.Second, 1, 1)
	if r := n.RunBy(old, "set", "acme_ca=https://127.0.0.1:1/directory"); r.Code != 0 {
		t.Fatal(r.Err)
	}

	p := rootProjects{t, l, n, map[string]string{}}
	reports := filepath.Join(fixture.Mkdir(t, filepath.Join(lab.AppDir(t), "reports")), "visits")
	p.add(old, "shop", "uploads/visits", 3000)
	p.add(old, "files", reports, 3001)
	p.add(old, "same", "uploads/visits", 3003)
	p.folders["plain"] = fixture.WriteFiles(t, map[string]string{"server.js": fmt.Sprintf(rootSite, os.DevNull, 3004)})
	p.deploy(old, "plain", 0, "-name", "plain", "-total", "1", "-host", "plain.example.com", "server.js")

	err := n.Stop(time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	n.Program = ""
	n.Restart()
	n.Voters(30*time.Second, 1, 1)
	return p
}

func TestOldProjectsStopOnceAtTheirDeploy(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	p, now := startRootProjects(t), lab.Binary(t)
	n := p.n
	p.expect("shop", 80, "/", "root") // still by plain HTTP
	project.ExpectText(t, n.Run("doctor"), "shop: its own port :3000 is open", "apps can read the cluster key")

	fixture.WriteFile(t, filepath.Join(p.folders["shop"], ".env"), "KEY=fresh\n")
	p.change("shop")
	project.ExpectText(t, p.deploy(now, "shop", 2), "runs with .env", "add the line !/.env")
	for _, folder := range p.folders {
		fixture.WriteFile(t, filepath.Join(folder, ".meshnodeignore"), "!/.env\n")
	}
	project.ExpectText(t, p.deploy(now, "shop", 2), "nothing was changed", "-isolate", "user: root and own_port: true")
	p.expect("shop", 3000, "/env", "KEY=leaked\nOLD=1\n")

	project.ExpectText(t, p.deploy(now, "shop", 0, "-isolate"), "own user in place of root", "closed to other machines")
	p.expect("shop", 80, "/", "mn-shop")
	p.expect("shop", 3000, "/", "")
	p.expect("files", 80, "/call/3000", "mn-shop")
	if r := n.Run("exec", "shop", "--", "cat", filepath.Join(n.Dir, "identity.json")); !strings.Contains(r.Err, "Permission denied") {
		t.Errorf("the converted project reads the node's files: %+v", r)
	}
	n.Must("rollback", "shop")
	p.expect("shop", 80, "/env", "KEY=fresh\n")
	p.expect("shop", 80, "/", "mn-shop")
	p.expect("shop", 3000, "/", "")
	p.deploy(now, "shop", 0)

	t.Log("a project whose files have not changed")
	p.deploy(now, "same", 0, "-isolate")
	p.expect("same", 80, "/", "mn-same")
	p.expect("same", 3003, "/", "")

	t.Log("projects that stay as they are, with an app file and without one")
	p.change("files")
	p.deploy(now, "files", 2)
	p.writeAppFile("files", "user: root, own_port: true")
	p.deploy(now, "files", 0)
	p.expect("files", 3001, "/", "root")

	p.change("plain")
	project.ExpectText(t, p.deploy(now, "plain", 2, "-name", "plain", "server.js"), "-user root -own-port")
	p.deploy(now, "plain", 0, "-name", "plain", "-user", "root", "-own-port", "server.js")
	p.change("plain")
	p.deploy(now, "plain", 0, "-name", "plain", "server.js")
	p.expect("plain", 3004, "/", "root")

	t.Log("a change of mind")
	project.ExpectText(t, p.deploy(now, "plain", 0, "-name", "plain", "-isolate", "server.js"), "add -user ''", "add -no-own-port")
	p.deploy(now, "plain", 0, "-name", "plain", "-isolate", "-user", "", "-no-own-port", "server.js")
	p.expect("plain", 80, "/", "mn-plain")
	p.expect("plain", 3004, "/", "")

	t.Log("a new project, and a new host")
	p.add(now, "blog", "uploads/visits", 3002)
	p.expect("blog", 3002, "/", "")
	project.ExpectText(t, n.Must("exec", "blog", "--", "sh", "-c", "id -un; curl -s 127.0.0.1:3000 || echo refused"), "mn-blog\nrefused")
	n.Must("change", "shop", "-host", "new.example.com")
	p.expect("shop", 80, "/", "mn-shop")
	page, _ := n.Command("curl", "-s", "-H", "Host: new.example.com", "127.0.0.1").Output() // the text says what has failed
	project.ExpectText(t, lab.Result{Out: string(page)}, "waiting for its HTTPS certificate")
}
