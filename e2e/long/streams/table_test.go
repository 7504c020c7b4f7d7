package streams

import (
	"crypto/sha256"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/installed"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

// ledger is what the workers of testdata/table have written.
type ledger struct {
	worker    map[string]string // by client, the last process that it has connected to
	sent, got map[string]int
	answers   map[string]int // by how they have ended
}

func readLedger(t *testing.T, path string) ledger {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	l := ledger{worker: make(map[string]string), sent: make(map[string]int), got: make(map[string]int), answers: make(map[string]int)}
	for line := range strings.Lines(string(text)) {
		switch words := append(strings.Fields(line), "", ""); words[0] {
		case "open":
			l.worker[words[1]] = words[2]
		case "got":
			l.got[words[1]]++
		case "sent":
			l.sent[words[1]], _ = strconv.Atoi(words[2])
		case "answer":
			l.answers[words[2]]++
		}
	}
	return l
}

func listClients() (names []string) {
	for _, runtime := range []string{"node", "chromium-h1", "chromium-h2", "firefox-h1", "firefox-h2"} {
		for _, kind := range []string{"WebSocket", "RxJS", "Socket.IO", "graphql-ws", "EventSource", "fetch-event-source", "MCP"} {
			if runtime != "node" || kind != "EventSource" {
				names = append(names, runtime+"/"+kind)
			}
		}
	}
	return names
}

func installTable(t *testing.T) string {
	t.Helper()
	files := map[string]string{"package.json": "{}"}
	for _, name := range []string{"server.js", "clients.js"} {
		text, err := os.ReadFile(filepath.Join("testdata", "table", name))
		if err != nil {
			t.Fatal(err)
		}
		files[name] = string(text)
	}
	dir := fixture.InstallProject(t, "table", files,
		"npm install --no-audit --no-fund socket.io@4 socket.io-client@4 graphql@16 graphql-ws@6 ws@8 rxjs@7 ai@6 zod@4 esbuild@0 "+
			"@microsoft/fetch-event-source@2 @modelcontextprotocol/sdk@1",
		"npx esbuild clients.js --bundle --external:ws --outfile=page.js")
	err := installed.OpenTempDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// newFirefoxProfile makes Firefox find shop.test at ip, accept its certificate, and ask nobody else.
func newFirefoxProfile(t *testing.T, ip, certificateFile string) string {
	t.Helper()
	text, err := os.ReadFile(certificateFile)
	if err != nil {
		t.Fatal(err)
	}
	block, _ := pem.Decode(text)
	fingerprint := strings.ReplaceAll(fmt.Sprintf("% X", sha256.Sum256(block.Bytes)), " ", ":")
	settings := fmt.Sprintf(`user_pref("network.dns.forceResolve", %q); user_pref("network.proxy.type", 0);
user_pref("network.manage-offline-status", false); user_pref("dom.security.https_first", false);`, ip)
	return fixture.InstallProject(t, "firefox", map[string]string{"user.js": settings,
		"cert_override.txt": "shop.test:443:\tOID.2.16.840.1.101.3.4.2.1\t" + fingerprint + "\t\n"})
}

// The table of clients in balancer/streams/DESIGN.md: in Node.js, and in both browsers over HTTP/1.1 and HTTP/2.
func TestEveryKindOfClientComesBackAndLosesNoMessage(t *testing.T) {
	for _, program := range []string{"node", "chromium", "firefox-esr"} {
		_, err := exec.LookPath(program)
		if err != nil {
			t.Skip("needs: apt-get install nodejs chromium firefox-esr")
		}
	}
	dir := installTable(t)
	t.Run("local worker that starts first", func(t *testing.T) { reloadTable(t, dir, 2, "-i", "1", "-on-node", "h1") })
	t.Run("remote worker that stops first", func(t *testing.T) { reloadTable(t, dir, 3, "-total", "1", "-on-node", "h2") })
}

func reloadTable(t *testing.T, dir string, reloads int, flags ...string) {
	t.Helper()
	l, own := lab.New(t, 2), lab.AppDir(t)
	n, outside := l.Cluster()[0], l.AddHost()
	path, certificate := filepath.Join(own, "ledger"), filepath.Join(own, "cert.pem")
	err := errors.Join(os.WriteFile(path, nil, 0o600), os.Chmod(path, 0o666))
	if err != nil {
		t.Fatal(err)
	}
	lab.SelfSigned(t, own, "shop.test")
	n.Must("cert", "import", certificate, filepath.Join(own, "key.pem"))
	n.Must("start", append(flags, "-n", "table", "-host", "shop.test", "-tls", "manual", "-port", "3000", "-protocol", "http",
		"-env", "LEDGER="+path,
		filepath.Join(dir, "server.js"))...)
	startProgram(t, outside, "node", filepath.Join(dir, "clients.js"), n.URL(3000, ""))
	startProgram(t, outside, "chromium", "--headless", "--no-sandbox", "--disable-gpu", "--disable-background-networking",
		"--no-proxy-server", "--ignore-certificate-errors", "--host-resolver-rules=MAP shop.test "+n.IP, "--user-data-dir="+t.TempDir(),
		"http://shop.test:3000/?chromium")
	startProgram(t, outside, "env", "HOME="+t.TempDir(), "firefox-esr", "--headless", "--profile", newFirefoxProfile(t, n.IP, certificate),
		"http://shop.test:3000/?firefox")
	awaitAllOnWorker(t, n, path)
	for range reloads {
		n.Must("reload", "table")
		awaitAllOnWorker(t, n, path)
	}
	err = os.WriteFile(path+".stop", nil, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	expectAllMessages(t, path)
}

func awaitAllOnWorker(t *testing.T, n *lab.Node, path string) {
	t.Helper()
	pids := suite.Pids(t, n)
	lab.Eventually(t, patience, func() error {
		var missing []string
		workers := readLedger(t, path).worker
		for _, client := range listClients() {
			pid, _ := strconv.Atoi(workers[client])
			if !pids[pid] {
				missing = append(missing, client)
			}
		}
		if len(missing) > 0 {
			return fmt.Errorf("not on the new worker: %v", missing)
		}
		return nil
	})
}

func expectAllMessages(t *testing.T, path string) {
	t.Helper()
	const senders = 10
	lab.Eventually(t, patience/3, func() error {
		l := readLedger(t, path)
		problems := []error{suite.AtLeast(len(l.sent), senders), suite.AtLeast(l.answers["whole"], 1)}
		for client, sent := range l.sent {
			if l.got[client] != sent {
				problems = append(problems, fmt.Errorf("%s has sent %d messages, and %d have arrived", client, sent, l.got[client]))
			}
		}
		if l.answers["short"] > 0 {
			problems = append(problems, fmt.Errorf("answers look complete: %v", l.answers))
		}
		return errors.Join(problems...)
	})
	l := readLedger(t, path)
	t.Logf("messages: %v; answers: %v", l.sent, l.answers)
}
