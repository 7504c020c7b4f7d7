package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
)

// A machine outside the cluster deploys through a context, as the example CI job does. The context still works with one server down, and
// gives a clear error with all of them down.
func TestContextFromElsewhere(t *testing.T) {
	lab.Alone(t)
	lab.NeedNode(t)
	l := lab.New(t, 2)
	nodes := l.Cluster()
	home, bin := t.TempDir(), t.TempDir()
	project := filepath.Join(home, "shop")
	if err := os.Symlink(lab.PortableClient(t), filepath.Join(bin, "meshnode")); err != nil {
		t.Fatal(err)
	}
	code, err := os.ReadFile(lab.App(t, "plain.js"))
	if err != nil {
		t.Fatal(err)
	}
	write := func(path, text string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Mkdir(project, 0o755); err != nil {
		t.Fatal(err)
	}
	write(filepath.Join(project, "server.js"), string(code))
	write(filepath.Join(project, "meshnode.yaml"), "apps:\n- name: shop\n  script: server.js\n  instances: 1\n")
	write(filepath.Join(project, "lost.yaml"), "apps:\n- name: lost\n  cwd: /srv/of/nobody\n  script: server.js\n  instances: 1\n")
	certificate := nodes[0].Must("operator", "create", "ci", "-role", "admin", "-out", "-").Out
	run := func(script string) (int, string) {
		t.Helper()
		c := nodes[1].Command("sh", "-ec", script)
		c.Dir = project
		c.Env = []string{"HOME=" + home, "PATH=" + bin + ":" + os.Getenv("PATH"), "MESHNODE_CONTEXT=prod", "CERTIFICATE=" + certificate}
		out, err := c.CombinedOutput()
		if c.ProcessState == nil {
			t.Fatal(err)
		}
		return c.ProcessState.ExitCode(), string(out)
	}
	expect := func(script string, code int, words ...string) {
		t.Helper()
		got, out := run(script)
		for _, w := range words {
			if got != code || !strings.Contains(out, w) {
				t.Errorf("%s: exit %d, want %d and %q:\n%s", script, got, code, w, out)
			}
		}
	}
	both := nodes[0].IP + ":7946, " + nodes[1].IP + ":7946"
	expect(deployStep(t, nodes), 0, "prod: "+both+", as ci (admin)", "context prod: "+both, "shop: ")
	expect("meshnode list", 0, "shop")
	expect("printenv CERTIFICATE | meshnode context add test "+nodes[1].IP+" -cert -; meshnode context use test; meshnode context list", 0, "test is in use", nodes[1].IP+":7946 ")
	expect("meshnode stop shop", 0, "context prod: "+both)
	expect("meshnode apply lost.yaml", 2, "the app's folder /srv/of/nobody is not on the server h", "; copy the app to the same path on every server")
	expect("meshnode start -cwd / /srv/of/nobody.js -n lost", 1, "/srv/of/nobody.js is not on this server; copy the app here, to the same path")
	expect("meshnode delete lost", 0, "lost")

	nodes[0].Kill()
	began := time.Now()
	expect("meshnode whoami", 0, "ci, by a certificate with the role admin")
	if took := time.Since(began); took > 3*time.Second {
		t.Errorf("with one server down an answer took %s", took)
	}
	nodes[1].SignalAll(syscall.SIGSTOP)
	expect("meshnode status", 1, fmt.Sprintf("meshnode: the context prod cannot be reached: %s:7946: nothing listens there; look whether the node runs; "+
		"%s:7946: no answer within 5s; look whether the server is up, and lets you in at that port\n", nodes[0].IP, nodes[1].IP))
	nodes[1].Kill()
	expect("meshnode status", 1, fmt.Sprintf("meshnode: the context prod cannot be reached: %s: nothing listens there; look whether the node runs\n", both))
}

// deployStep returns the last step of the example CI job, with the lab's servers filled in.
func deployStep(t *testing.T, nodes []*lab.Node) string {
	t.Helper()
	text, err := os.ReadFile("../../../../deploy/examples/github-actions.yaml")
	if err != nil {
		t.Fatal(err)
	}
	_, step, ok := strings.Cut(string(text), "secrets.MESHNODE_CERTIFICATE }}\n        run: |\n")
	if !ok || regexp.MustCompile(`(?m)^ {0,9}\S`).MatchString(step) {
		t.Fatalf("the example does not end with the step that deploys:\n%s", step)
	}
	return strings.NewReplacer("web-1.example.com", nodes[0].IP, "web-2.example.com", nodes[1].IP).Replace(step)
}
