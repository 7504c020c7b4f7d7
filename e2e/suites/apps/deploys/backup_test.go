package deploys

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/project"
	"meshnode/e2e/support/suite"
)

// newServers starts a cluster on the lab's hosts from first to last, with the lab's key.
func newServers(l *lab.Lab, first, last int) (nodes []*lab.Node) {
	for i := first; i <= last; i++ {
		nodes = append(nodes, l.Host(i).Start("-join", l.Host(first).IP+":7946"))
	}
	for _, n := range nodes {
		n.Voters(30*time.Second, len(nodes), 1)
	}
	return nodes
}

// A snapshot saved by a remote admin restores everything on servers with different names, and a damaged copy changes nothing.
func TestSnapshotBringsAProjectBack(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l, dir := lab.New(t, 4), t.TempDir()
	old, file, admin := newServers(l, 1, 2), filepath.Join(dir, "backup.snap"), filepath.Join(dir, "ci.pem")
	p := project.New(t, l, old[0], project.Migration+", on: { node: h2 }",
		"name: shop, script: server.js, total: 1, on: { node: h2 }, shared_paths: [uploads], secret_env: { GREETING: sesame }",
		"name: report, script: migrate.sh, total: 1, autorestart: false, cron: '0 3 1 1 *'")
	p.Release("1", 0, "-settle", "0")
	p.ExpectAnswer(3000, "/write", "1sesame")
	lab.SelfSigned(t, dir, "shop.test")
	old[0].Must("cert", "import", filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem"))
	old[0].Must("operator", "create", "-role", "admin", "-out", admin, "ci")
	asAdmin := func(n *lab.Node, args ...string) []byte {
		command := n.Command(lab.PortableClient(t), append([]string{args[0], "-addr", n.IP + ":7946", "-cert", admin}, args[1:]...)...)
		out, err := command.Output()
		if exitErr, ok := errors.AsType[*exec.ExitError](err); ok {
			t.Fatalf("%v: %v\n%s", args, err, exitErr.Stderr)
		}
		return out
	}
	snapshot, runs := asAdmin(old[0], "snapshot", "save", "-shared", "-"), strings.Join(p.Recorded("runs"), " ")
	old[1].Kill()
	suite.AwaitOutput(t, old[0], "failed", "members")
	if r := old[0].Run("snapshot", "save", "-shared", file); r.Code != 1 || !strings.Contains(r.Err, "lacks the data of shop") {
		t.Errorf("without h2: exit %d\n%s", r.Code, r.Err)
	}
	old[0].Kill()

	p.N = newServers(l, 3, 4)[1]
	altered := slices.Clone(snapshot)
	altered[len(altered)/2] ^= 1
	for _, damaged := range []string{string(snapshot[:len(snapshot)-2048]), string(altered)} {
		r := p.N.Run("snapshot", "restore", "-yes", fixture.WriteFile(t, file, damaged))
		if r.Code != 1 || !strings.Contains(r.Err, "damaged or cut short") || strings.Contains(p.N.Must("status").Out, "shop") {
			t.Errorf("a damaged file: exit %d\n%s", r.Code, r.Err)
		}
	}
	r := p.N.Must("snapshot", "restore", "-yes", fixture.WriteFile(t, file, string(snapshot)))
	project.ExpectText(t, r, "h3 takes the place of the server h2", "the certificate of shop.test comes back")
	p.ExpectAnswer(3000, "/", "1sesame")
	p.ExpectAnswer(3000, "/uploads", "[photo]")
	p.ExpectRuns(runs)
	if certificates := asAdmin(p.N, "cert", "list"); !strings.Contains(string(certificates), "shop.test") {
		t.Errorf("the certificates are:\n%s", certificates)
	}
	r = p.N.Must("snapshot", "restore", "-yes", file)
	project.ExpectText(t, r, "shop: unchanged", "shared/shop/uploads on h3 has the files of the snapshot already")
}

func TestRestoreRunsNoStepOfEveryServer(t *testing.T) {
	p, _ := newProject(t, 1, "name: migrate, script: migrate.sh, instances: 1, autorestart: false", shopApp)
	file := filepath.Join(t.TempDir(), "backup.snap")
	p.Release("1", 0, "-settle", "0")
	p.N.Must("snapshot", "save", file)
	p.N.Must("delete", "all")
	p.N.Must("snapshot", "restore", "-yes", file)
	p.ExpectAnswer(3000, "/", "1")
	p.ExpectRuns("1")
}

// The server that an app is pinned to freezes during a backup. Neither backup nor restore hangs, and a server with a different name takes
// over the app.
func TestPinnedAppReturnsOnANewServer(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l, file := lab.New(t, 4), filepath.Join(t.TempDir(), "backup.snap")
	nodes := newServers(l, 1, 1)
	lost := l.Host(2).Start("-join", nodes[0].IP+":7946", "-zone", "data")
	nodes[0].Voters(30*time.Second, 2, 1)
	p := project.New(t, l, nodes[0], "name: shop, script: server.js, total: 1, on: { zone: data }, shared_paths: [uploads]")
	p.Release("1", 0, "-settle", "0")
	p.ExpectAnswer(3000, "/write", "1")
	p.N.Must("snapshot", "save", "-shared", file)

	writeRandom(t, filepath.Join(lost.Dir, "shared/shop/uploads/video"), 64<<20) // larger than all buffers in between
	save := exec.CommandContext(t.Context(), lab.PortableClient(t), "snapshot", "-data-dir", p.N.Dir, "save", "-shared", "-")
	var stderr strings.Builder
	save.Stderr = &stderr
	out, err := save.StdoutPipe()
	if err = errors.Join(err, save.Start()); err != nil {
		t.Fatal(err)
	}
	defer time.AfterFunc(time.Minute, func() { _ = save.Process.Kill() }).Stop()
	_, headErr := io.CopyN(io.Discard, out, 1<<20)
	lost.SignalAll(syscall.SIGSTOP)
	_, tailErr := io.Copy(io.Discard, out)
	if err := errors.Join(headErr, tailErr, save.Wait()); save.ProcessState.ExitCode() != 1 ||
		!strings.Contains(stderr.String(), "h2 is down") {
		t.Errorf("a frozen server: %v\n%s", err, &stderr)
	}
	lost.Kill()

	p.N.Must("set", "idle_timeout=1h")
	if r := p.N.Run("snapshot", "restore", "-yes", file); r.Code != 1 || !strings.Contains(r.Err, "h2 does not get its shared files") {
		t.Errorf("while h2 is down: exit %d\n%s", r.Code, r.Err)
	}
	p.N.Must("force-leave", "h2")
	suite.AwaitOutput(t, p.N, "left", "members")
	if r := p.N.Run("snapshot", "restore", "-yes", file); r.Code != 2 || !strings.Contains(r.Err, "no server may take the place of h2") {
		t.Errorf("without a server in the zone: exit %d\n%s", r.Code, r.Err)
	}
	p.N.Kill() // a restart forgets the servers that have left
	p.N.Restart()
	p.N.Voters(30*time.Second, 1, 1)
	l.Host(3).Start("-join", p.N.IP+":7946", "-zone", "data")
	p.N.Voters(30*time.Second, 2, 1)
	project.ExpectText(t, p.N.Must("snapshot", "restore", "-yes", file), "h3 takes the place of the server h2")
	p.ExpectAnswer(3000, "/uploads", "[photo]")
	p.N.Must("snapshot", "restore", "-yes", file)
	p.ExpectAnswer(3000, "/uploads", "[photo]")
}

// peakMemory returns the peak resident memory of a process, in MB.
func peakMemory(t *testing.T, pid int) int {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		t.Fatal(err)
	}
	kilobytes, _ := strconv.Atoi(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindStringSubmatch(string(status))[1])
	return kilobytes >> 10
}

func writeRandom(t *testing.T, path string, bytes int64) {
	t.Helper()
	file, err := os.Create(path)
	if err == nil {
		_, err = io.CopyN(file, rand.Reader, bytes)
	}
	if err = errors.Join(err, file.Close()); err != nil {
		t.Fatal(err)
	}
}

// Backup and restore stream 2 GB through a second server in under 100 MB of memory: a 256 MB release, one large file and 20,000 small ones.
func TestLargeBackupNeedsLittleMemory(t *testing.T) {
	if !suite.Full() {
		t.Skip("make test-deploys runs it")
	}
	l, file := lab.New(t, 4), filepath.Join(t.TempDir(), "backup.snap")
	nodes := newServers(l, 1, 2)
	p := project.New(t, l, nodes[0], "name: shop, script: server.js, total: 1, on: { node: h2 }, shared_paths: [uploads]")
	writeRandom(t, filepath.Join(p.Dir, "assets"), 256<<20)
	nodes[0].Must("set", "deploy_rate=0")
	p.Release("1", 0)
	writeRandom(t, filepath.Join(nodes[1].Dir, "shared/shop/uploads/video"), 1<<30)
	for i := range 20_000 {
		writeRandom(t, filepath.Join(nodes[1].Dir, "shared/shop/uploads", strconv.Itoa(i)), 40<<10)
	}
	measure := func(nodes []*lab.Node, args ...string) {
		added := 0
		for _, n := range nodes {
			fixture.WriteFile(t, fmt.Sprintf("/proc/%d/clear_refs", n.Inner()), "5") // resets the peak
			added -= peakMemory(t, n.Inner())
		}
		command := exec.CommandContext(t.Context(), lab.PortableClient(t),
			append([]string{"snapshot", "-data-dir", nodes[0].Dir}, args...)...)
		out, err := command.CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %v\n%s", args, err, out)
		}
		cliMB := int(command.ProcessState.SysUsage().(*syscall.Rusage).Maxrss >> 10)
		for _, n := range nodes {
			added += peakMemory(t, n.Inner())
		}
		if t.Logf("%s: the command had %d MB, and both nodes %d MB more than before\n%s", args[0], cliMB, added, out); cliMB+added >= 100 {
			t.Error("that is not less than 100 MB")
		}
	}
	measure(nodes, "save", "-shared", file)
	for _, n := range nodes {
		n.Kill()
	}
	nodes = newServers(l, 3, 4)
	p.N = nodes[0]
	measure(nodes, "restore", "-yes", file)
	lab.Eventually(t, 2*time.Minute, func() error {
		if list, err := p.Get(3000, "/uploads"); strings.Count(list, ",") != 20_000 {
			return fmt.Errorf("the uploads are %.50s: %w", list, err)
		}
		return nil
	})
}
