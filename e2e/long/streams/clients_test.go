package streams

import (
	"bufio"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/installed"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

const clientCount, patience = 5, 90 * time.Second

// listeners holds what the clients of one program have got.
type listeners struct {
	mu     sync.Mutex // guards both maps
	worker map[string]string
	shouts map[string]bool
}

// startProgram runs a program until the test ends, and follows the clients that it prints.
func startProgram(t *testing.T, h *lab.Host, args ...string) *listeners {
	t.Helper()
	cmd := h.Command(args[0], args[1:]...)
	out, err := cmd.StdoutPipe()
	cmd.Stderr, cmd.SysProcAttr = cmd.Stdout, &syscall.SysProcAttr{Setpgid: true}
	err = errors.Join(err, cmd.Start())
	if err != nil {
		t.Fatal(err)
	}
	l, done := &listeners{worker: make(map[string]string), shouts: make(map[string]bool)}, make(chan struct{})
	go func() {
		defer close(done)
		pattern := regexp.MustCompile(`client (\d) (\S+) end`)
		for lines := bufio.NewScanner(out); lines.Scan(); {
			l.record(pattern.FindStringSubmatch(lines.Text()))
		}
	}()
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // it may have ended
		_ = cmd.Wait()                                      // it was killed
		<-done
	})
	return l
}

func (l *listeners) record(match []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case match == nil:
	case match[2] == "shout":
		l.shouts[match[1]] = true
	default:
		l.worker[match[1]] = match[2]
	}
}

// await waits until so many clients are served by a wanted worker, and returns the workers of all.
func (l *listeners) await(t *testing.T, want int, isWanted func(worker string) bool) (workers map[string]string) {
	t.Helper()
	lab.Eventually(t, patience, func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		count := 0
		for _, worker := range l.worker {
			if isWanted(worker) {
				count++
			}
		}
		workers = maps.Clone(l.worker)
		return suite.AtLeast(count, want)
	})
	return workers
}

func installApp(t *testing.T) string {
	t.Helper()
	files := map[string]string{"package.json": "{}"}
	for _, name := range []string{"server.js", "clients.js"} {
		text, err := os.ReadFile(filepath.Join("testdata", name))
		if err != nil {
			t.Fatal(err)
		}
		files[name] = string(text)
	}
	return fixture.InstallProject(t, "live", files,
		"npm install --no-audit --no-fund socket.io@4 socket.io-client@4 @socket.io/redis-adapter@8 redis@5 graphql@16 graphql-ws@6 ws@8")
}

func TestRealClientsComeBack(t *testing.T) {
	for _, program := range []string{"node", "redis-server", "chromium"} {
		_, err := exec.LookPath(program)
		if err != nil {
			t.Skip("needs: apt-get install nodejs redis-server chromium")
		}
	}
	dir := installApp(t)
	err := installed.OpenTempDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, kind := range []string{"socket.io", "graphql-ws", "chromium"} {
		t.Run(kind, func(t *testing.T) { moveAndReload(t, dir, kind) })
	}
}

func moveAndReload(t *testing.T, dir, kind string) {
	t.Helper()
	l := lab.New(t, 1)
	n, outside := l.Cluster()[0], l.AddHost()
	startProgram(t, outside, "redis-server", "--protected-mode", "no", "--save", "")
	// Five clients need 1.15 workers.
	n.Must("start", "-n", "live", "-i", "1", "-path", "/", "-env", "TICK_MS=46", "-env", "REDIS_URL=redis://"+outside.IP,
		filepath.Join(dir, "server.js"))
	command := []string{"node", filepath.Join(dir, "clients.js"), kind, n.IP}
	if kind == "chromium" { // as root it starts only without its sandbox
		command = []string{"chromium", "--headless", "--no-sandbox", "--disable-gpu", "--disable-background-networking",
			"--no-proxy-server",
			"--enable-logging=stderr", "--user-data-dir=" + t.TempDir(), n.URL(80, "/")}
	}
	clients := startProgram(t, outside, command...)
	clients.await(t, clientCount, func(string) bool { return true })

	added := l.AddHost().Start("-join", n.IP+":7946")
	clients.await(t, 1, func(worker string) bool { return strings.HasPrefix(worker, added.Name+"/") })
	if kind == "socket.io" {
		expectBroadcast(t, l, n, clients)
	}

	old := make(map[string]bool)
	for name, pid := range suite.PidsOf(t, n) {
		server, _, _ := strings.Cut(name, "/")
		old[fmt.Sprint(server, "/", pid)] = true
	}
	n.Must("reload", "live")
	t.Log(clients.await(t, clientCount, func(worker string) bool { return !old[worker] }))
}

func expectBroadcast(t *testing.T, l *lab.Lab, n *lab.Node, clients *listeners) {
	t.Helper()
	lab.Eventually(t, patience, func() error {
		response, err := l.Client(true).Get(n.URL(80, "/shout")) //nolint:noctx // the client has a timeout
		if err != nil {
			return err
		}
		clients.mu.Lock()
		defer clients.mu.Unlock()
		return errors.Join(response.Body.Close(), suite.AtLeast(len(clients.shouts), clientCount))
	})
}
