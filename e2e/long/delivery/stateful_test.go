package delivery

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/project"
	"meshnode/e2e/support/suite"
)

func readSource(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// installApp makes a project from files and packages of npm.
func installApp(t *testing.T, n *lab.Node, name, packages string, files map[string]string) *suite.Shop {
	t.Helper()
	files["package.json"] = `{"name": "` + name + `"}`
	return &suite.Shop{T: t, N: n, Dir: fixture.InstallProject(t, name, files, "npm install --no-audit "+packages)}
}

// startDatabases starts three servers, and runs PostgreSQL and Redis on the last. Only Redis is offered on all.
func startDatabases(t *testing.T) (*lab.Lab, []*lab.Node) {
	t.Helper()
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/pg_ctl")
	if _, err := exec.LookPath("redis-server"); err != nil || len(found) == 0 || os.Getuid() != 0 {
		t.Skip("needs root, PostgreSQL and Redis: apt-get install postgresql redis-server")
	}
	l, dir := lab.New(t, 3), t.TempDir()
	nodes := l.Cluster()
	host, control := nodes[2], "cd "+dir+" && runuser -u postgres -- "+found[0]+" -D data -s"
	fixture.RunShell(t, dir, "chmod o+x .. && chown postgres .")
	host.Shell("%[1]s initdb -o '-A trust -N' && %[1]s start -l log -o '-k %[2]s'", control, dir)
	t.Cleanup(func() { host.Shell("%s stop -m immediate", control) })
	host.Must("start", "-n", "redis", "-cwd", "/", "-port", "127.0.0.1:6379", "-total", "1", "-pinned", "-on-node", host.Name,
		`exec redis-server --bind 127.0.0.1 --save "" --port $PORT`)
	return l, nodes
}

// findRemedy returns the words that a command has printed after lead.
func findRemedy(t *testing.T, r lab.Result, lead string) []string {
	t.Helper()
	match := regexp.MustCompile(lead + `([^;)\n]+)`).FindStringSubmatch(r.Out + r.Err)
	t.Log(r.Out + r.Err)
	if match == nil {
		t.Fatalf("no remedy after %q", lead)
	}
	return strings.Fields(match[1])
}

func TestAppWithDatabasesGetsEveryCore(t *testing.T) {
	l, nodes := startDatabases(t)
	n := nodes[0]
	app := installApp(t, n, "notes",
		"express@5 express-session@1 connect-redis@9 redis@5 pg@8 socket.io@4 socket.io-client@4 @socket.io/redis-adapter@8",
		map[string]string{"server.js": readSource(t, "testdata/notes.js"), "visitor.js": readSource(t, "testdata/visitor.js")})
	n.Must("start", "-n", "db", "-connect", "127.0.0.1:5432", "-on-node", "h3", "-port", "127.0.0.1:5432")
	deployed := app.Deploy(0, "-path", "/")
	visitor := l.AddHost().Command("node", filepath.Join(app.Dir, "visitor.js"), nodes[0].IP, nodes[1].IP, nodes[2].IP)
	if out, err := visitor.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	status, err := n.Status()
	if err != nil || len(status.Warnings) > 0 {
		t.Errorf("status: %+v, %v", status.Warnings, err)
	}
	cores := 0
	for _, member := range status.Members {
		cores += member.Cores
	}
	project.ExpectText(t, deployed, fmt.Sprintf("%[1]d of %[1]d workers ready on 3 nodes", cores))
	doctor := n.Must("doctor")
	t.Log(deployed.Err, deployed.Out, doctor.Out)
	project.ExpectText(t, doctor, "No problems were found")
	// The lab cannot download a Node.js, so doctor may advise against this machine's.
	if strings.Contains(strings.ReplaceAll(doctor.Out, "is out of support, and runs notes", ""), "notes") {
		t.Errorf("doctor has a finding about the app:\n%s", doctor.Out)
	}
}
