package remote

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

// laptop is a machine outside the cluster that has the portable client and a project.
type laptop struct {
	*suite.Shop
	host *lab.Host
	env  []string
}

func newLaptop(t *testing.T, l *lab.Lab, n *lab.Node) *laptop {
	t.Helper()
	lab.NeedNode(t)
	if !l.Spaces() {
		t.Skip("needs network namespaces")
	}
	return &laptop{Shop: suite.NewShop(t, n), host: l.AddHost(),
		env: []string{"HOME=" + t.TempDir(), "PATH=" + filepath.Dir(lab.PortableClient(t)) + ":" + os.Getenv("PATH")}}
}

// useCertificate creates an operator certificate for role, and adds a client context of the same name.
func (m *laptop) useCertificate(role string, nodes ...*lab.Node) {
	m.T.Helper()
	file, line := filepath.Join(m.T.TempDir(), "op.pem"), "meshnode context add "+role
	m.N.Must("operator", "create", role, "-role", role, "-out", file)
	for _, n := range nodes {
		line += " " + n.IP
	}
	m.expect(line+" -cert "+file, 0, role)
}

// hideOwnNode hides any node installed on the test machine. Otherwise the client would take the laptop for a server and ignore the current
// context.
const hideOwnNode = "[ ! -d /var/lib/meshnode ] || mount -t tmpfs none /var/lib/meshnode\n"

func (m *laptop) command(script string, args ...string) *exec.Cmd {
	c := m.host.Command("sh", append([]string{"-c", hideOwnNode + script, "sh"}, args...)...)
	c.Dir, c.Env = m.Dir, m.env
	return c
}

// expect runs a script in the project folder, checks its exit code and that it prints all texts, and returns the output.
func (m *laptop) expect(script string, code int, texts ...string) string {
	m.T.Helper()
	c := m.command(script)
	out, _ := c.CombinedOutput()
	missing := slices.DeleteFunc(texts, func(text string) bool { return bytes.Contains(out, []byte(text)) })
	if got := c.ProcessState.ExitCode(); got != code || len(missing) > 0 {
		m.T.Fatalf("%s: exit %d, want %d; missing %q:\n%s", script, got, code, missing, out)
	}
	return string(out)
}

// runningCmd is a background command with writable input and captured output.
type runningCmd struct {
	*exec.Cmd
	t  *testing.T
	in io.WriteCloser

	mu  sync.Mutex
	out bytes.Buffer
}

func (r *runningCmd) Write(b []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.out.Write(b)
}

func (m *laptop) start(line string) *runningCmd {
	m.T.Helper()
	r := &runningCmd{Cmd: m.command("exec " + line), t: m.T}
	r.Stdout, r.Stderr, r.WaitDelay = r, r, time.Second
	var err error
	if r.in, err = r.StdinPipe(); cmp.Or(err, r.Start()) != nil {
		m.T.Fatalf("%s does not start", line)
	}
	m.T.Cleanup(func() { _, _ = r.Process.Kill(), r.Wait() })
	return r
}

// await waits until the output matches pattern, and returns the last submatch.
func (r *runningCmd) await(pattern string) (found string) {
	r.t.Helper()
	lab.Eventually(r.t, time.Minute, func() error {
		r.mu.Lock()
		defer r.mu.Unlock()
		match := regexp.MustCompile(pattern).FindStringSubmatch(r.out.String())
		if match == nil {
			return fmt.Errorf("no %q in:\n%s", pattern, &r.out)
		}
		found = match[len(match)-1]
		return nil
	})
	return found
}

func awaitGone(t *testing.T, pid string) {
	t.Helper()
	number, _ := strconv.Atoi(pid)
	lab.Eventually(t, 20*time.Second, func() error { return suite.Gone(number) })
}

// allowTraversal lets apps of other users traverse the parents of the data folders.
func allowTraversal(t *testing.T, nodes []*lab.Node) {
	t.Helper()
	for dir := filepath.Dir(nodes[0].Dir); dir != filepath.Clean(os.TempDir()); dir = filepath.Dir(dir) {
		if err := os.Chmod(dir, 0o711); err != nil {
			t.Fatal(err)
		}
	}
}
