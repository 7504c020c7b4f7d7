package deploys

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/project"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
)

// fileServer saves the query of /PATH?TEXT as that file, and responds with the file. /~/ is its home.
const fileServer = `const fs = require('fs'), path = require('path')
require('http').createServer((q, s) => {
  const [name, text] = q.url.slice(1).replace('~', process.env.HOME).split('?')
  if (text) fs.mkdirSync(path.dirname(name), { recursive: true }), fs.writeFileSync(name, text)
  fs.readFile(name, (error, data) => s.writeHead(error ? 404 : 200).end(data))
}).listen(process.env.PORT || 3000)`

// fileSite is a project without an app file or shared paths, and what each of its files should hold.
type fileSite struct {
	*project.Project
	nodes []*lab.Node
	files map[string]string
}

func newFileSite(t *testing.T, servers int, flags ...string) fileSite {
	t.Helper()
	p, nodes := newProject(t, servers, shopApp)
	p.Lab.NeedIsolation()
	s := fileSite{newScriptClone(p, "shop", "shop"), nodes, make(map[string]string)}
	s.Write("server.js", fileServer)
	s.Write("public/app.js", "old")
	s.Write("db.json", "seed")
	s.Release("1", 0, append([]string{"-host", "shop.test", "-tls", "off", "-settle", "0", "-watch-time", "100ms"}, flags...)...)
	return s
}

func (s fileSite) save(name, text string) {
	s.T.Helper()
	via := s.nodes[len(s.files)%len(s.nodes)]
	s.awaitFile(via, name+"?"+text, text)
	s.files[name] = text
}

// awaitFile allows for the moment that gossip needs to tell a server where a worker is.
func (s fileSite) awaitFile(via *lab.Node, name, want string) {
	s.T.Helper()
	lab.Eventually(s.T, 30*time.Second, func() error {
		return traffic.CheckAnswer(s.T, s.Lab.Client(true), via.URL(80, "/public/app.js"), "shop.test", "")
	})
	got, err := traffic.AskSite(s.T.Context(), s.Lab, via.URL(80, "/"+name), "shop.test")
	if got != want {
		s.T.Fatalf("%s through %s is %q, %v; want %q", name, via.Name, got, err, want)
	}
}

func (s fileSite) expectAllFiles() {
	s.T.Helper()
	for _, n := range s.nodes {
		for name, want := range s.files {
			s.awaitFile(n, name, want)
		}
	}
}

// runRemedy runs the command that a message names, word by word.
func (s fileSite) runRemedy(message lab.Result) lab.Result {
	s.T.Helper()
	words := strings.Fields(regexp.MustCompile(`meshnode\s+data\s+move\s+\w+(\s+-to\s+\w+)?`).FindString(message.Out + message.Err))
	if len(words) == 0 {
		s.T.Fatalf("no remedy in:\n%s%s", message.Out, message.Err)
	}
	r := s.N.Must(words[1], words[2:]...)
	s.expectAllFiles()
	return r
}

func (s fileSite) findServer() string {
	s.T.Helper()
	workers, err := s.N.Workers()
	if err != nil || len(workers) != 1 {
		s.T.Fatalf("want one worker: %+v, %v", workers, err)
	}
	return workers[0].Node
}

func TestUndeclaredDataIsKeptAndSaved(t *testing.T) {
	s := newFileSite(t, 1)
	s.save("public/uploads/a.png", "a")
	s.save("db.json", "orders")
	s.save("~/.config/shop/key", "key")
	s.Write("public/app.js", "new")
	s.Write("db.json", "another seed")
	project.ExpectText(t, s.Release("2", 0, "-dry-run"), "keep ~/.config/shop, db.json, public/uploads")
	project.ExpectText(t, s.Release("2", 2), "-prefer-app db.json")
	project.ExpectText(t, s.Release("2", 0, "-prefer-app", "db.json"), "both changed db.json: the app's version is used")
	s.files["public/app.js"] = "new"
	s.save("public/uploads/b.png", "b")
	s.save("notes/1", "note")
	s.expectAllFiles()

	s.N.Must("rollback", "shop")
	s.files["public/app.js"] = "old"
	s.expectAllFiles()
	s.Release("3", 0, "-shared", "public/uploads")
	s.files["public/app.js"] = "new"
	s.save("invoices/1", "invoice")
	s.expectAllFiles()

	snapshot := filepath.Join(t.TempDir(), "snapshot")
	project.ExpectText(t, s.N.Must("snapshot", "save", "-shared", snapshot), "@home/.config/shop", "shop/invoices")
	s.N.Kill()
	host := s.Lab.AddHost()
	s.N = host.Start("-join", host.IP+":7946")
	s.nodes = []*lab.Node{s.N}
	s.N.Voters(time.Minute, 1, 1)
	s.N.Must("snapshot", "restore", "-yes", snapshot)
	s.expectAllFiles()
}

func TestSplitDataIsGatheredAndMoved(t *testing.T) {
	s := newFileSite(t, 3)
	lab.Eventually(t, time.Minute, func() error {
		s.save(fmt.Sprint("public/uploads/", len(s.files)), "photo")
		return suite.AtLeast(strings.Count(s.N.Must("data", "list", "shop").Out, "public/uploads"), 3)
	})
	s.save("~/.shop/key", "key")
	for _, n := range s.nodes {
		s.N.Must("exec", "shop", "-node", n.Name, "--", "sh", "-c", "printf "+n.Name+" >db.json")
	}
	project.ExpectText(t, s.Release("1", 2, "-total", "1", "-shared", "public/uploads"), "stay behind", "meshnode data move shop;")
	suite.AwaitOutput(t, s.N, "each server sees only its own files", "status")

	gathered := s.runRemedy(s.N.Run("status"))
	versions := regexp.MustCompile(`db.json of (\w+): (\S+)`).FindAllStringSubmatch(gathered.Err, -1)
	if len(versions) != 2 {
		t.Fatalf("two versions are not listed:\n%s", gathered.Err)
	}
	for _, version := range versions {
		text, err := os.ReadFile(version[2])
		if string(text) != version[1] {
			t.Errorf("%s has %q, %v", version[0], text, err)
		}
	}
	first := s.findServer()
	s.files["db.json"] = first
	s.runRemedy(s.N.Run("drain", first))
	s.save("public/uploads/last", "photo")
	s.Release("2", 0)
	s.N.Must("rollback", "shop")
	s.expectAllFiles()
	status := s.N.Run("status").Out
	if s.findServer() == first || strings.Contains(status, "data move") {
		t.Errorf("the app has not left %s for good:\n%s", first, status)
	}
}

func TestSingleWorkerStaysWithItsFirstFile(t *testing.T) {
	s := newFileSite(t, 2, "-total", "1")
	s.save("db.json", "orders")
	suite.AwaitOutput(t, s.N, `"pinned": true`, "describe", "shop", "-json")
	first := s.findServer()
	s.runRemedy(s.Release("2", 2, "-on-node", map[string]string{"h1": "h2", "h2": "h1"}[first]))

	if s.N.Run("change", "shop", "-on-node", first).Code == 0 {
		t.Fatal("change has moved the app away from its files unasked")
	}
	s.N.Must("change", "shop", "-on-node", first, "-leave-files")
	suite.AwaitOutput(t, s.N, "without the files that it wrote", "status")
	s.runRemedy(s.N.Run("status"))
}
