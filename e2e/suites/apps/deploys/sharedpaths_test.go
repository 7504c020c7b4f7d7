package deploys

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/project"
)

func TestTwoAppsCannotShareAFile(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	apps := func(paths string) []string {
		return []string{"name: shop, script: server.js, shared_paths: " + paths,
			"name: admin, script: server.js, env: { PORT: 3001 }, shared_paths: " + paths}
	}
	p := project.New(t, l, l.Cluster()[0], apps("[db.json]")...)
	project.ExpectText(t, p.Release("1", 1), "shop and admin share the file db.json", "move it into a folder")
	if starts := p.Recorded("starts"); len(starts) > 0 {
		t.Errorf("%v have started", starts)
	}
	p.Apps(apps("['uploads/*']")...)
	project.ExpectText(t, p.Release("1", 1), "uploads/* is a pattern")
	p.Apps(apps("[data, .env, app.sqlite]")...)
	p.Release("1", 0, "-settle", "0")
}

// A deploy that was rolled back while the server was still flushing its files can be repeated.
func TestDeployAfterACancelledUnpacking(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	if _, err := exec.LookPath("strace"); err != nil || !l.Spaces() {
		t.Skip("needs root and strace")
	}
	p := project.New(t, l, l.Cluster()[0], "name: shop, script: server.js, shared_paths: [uploads]")
	p.Release("1", 0, "-settle", "0")
	p.ExpectAnswer(3000, "/write", "1")
	for i := range 100 {
		p.Write(fmt.Sprint("lib/", i), "x")
	}
	slow := exec.CommandContext(t.Context(), "strace", "-f", "-o", "/dev/null", "-e", "trace=syncfs,utimensat",
		"-e", "inject=syncfs:delay_enter=2s", "-e", "inject=utimensat:delay_enter=30ms", "-p", strconv.Itoa(p.N.Inner()))
	attached, err := slow.StderrPipe()
	if err == nil {
		err = slow.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = slow.Wait() }) // killed when the test ends
	_, _ = attached.Read(make([]byte, 1))
	p.Release("2", 0, "-detach")
	lab.Eventually(t, 30*time.Second, func() error {
		if last, _ := filepath.Glob(filepath.Join(p.N.Dir, "releases/shop/*.new/server.js")); len(last) == 0 {
			return fmt.Errorf("the files of %s are not unpacked", p.N.Name)
		}
		return nil
	})
	p.N.Must("rollback", "shop")
	p.Deploy(0)
	p.ExpectAnswer(3000, "/", "2")
	p.ExpectAnswer(3000, "/uploads", "[photo]")
}
