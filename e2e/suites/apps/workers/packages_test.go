package workers

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

// npmApp is an app built on an unmodified npm package.
type npmApp struct {
	name   string
	script string // relative to e2e/apps
	args   []string
	keys   string // additional app file keys
	serial bool   // workers must start one at a time, because each rewrites a shared file
	check  func(t *testing.T, n *lab.Node, c *http.Client) error
}

// npmApps returns the apps to test, which keep their data in dir.
func npmApps(t *testing.T, dir string) []npmApp {
	t.Helper()
	config := filepath.Join(dir, "verdaccio.yaml")
	text := fmt.Sprintf("storage: %s\nauth:\n  htpasswd:\n    file: %s\npackages:\n  '**':\n    access: $all\n    publish: $anonymous\nlog: { type: stdout, format: json, level: warn }\n",
		filepath.Join(dir, "storage"), filepath.Join(dir, "htpasswd"))
	if err := os.WriteFile(config, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	logFile := filepath.Join(dir, "log4js.log")
	return []npmApp{
		{name: "http-server", script: "node_modules/http-server/bin/http-server", args: []string{lab.App(t, ""), "-p", "3000"},
			check: checkFiles},
		{name: "verdaccio", script: "node_modules/verdaccio/bin/verdaccio", args: []string{"--config", config, "--listen", "0.0.0.0:3000"},
			serial: true, check: checkRegistry},
		{name: "log4js", script: "log4js.js", args: []string{logFile}, check: func(t *testing.T, n *lab.Node, c *http.Client) error {
			return checkLogLines(t, n, c, logFile)
		}},
		{name: "http-proxy", script: "proxy.js", check: checkProxy},
		{name: "express", script: "express.js", check: func(_ *testing.T, n *lab.Node, c *http.Client) error {
			_, err := lab.Many(c, n.URL(3000, "/"), 20, 4)
			return err
		}},
		// long polling needs sticky clients
		{name: "socket.io", script: "chat.js", keys: "balance: { policy: 'hash' }, ", check: checkChat},
	}
}

// Packages from npm run unmodified, with one worker and with two, before and after a reload.
func TestPackagesRunUnmodified(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	if _, err := os.Stat(lab.App(t, "node_modules/verdaccio")); err != nil {
		t.Skip("the packages are not installed: run npm ci in e2e/apps")
	}
	for _, app := range npmApps(t, lab.AppDir(t)) {
		t.Run(app.name, func(t *testing.T) {
			lab.Beside(t)
			l := lab.New(t, 1)
			n := l.Cluster()[0]
			for _, workers := range []int{1, 2} {
				t.Run(fmt.Sprint(workers), func(t *testing.T) { app.run(t, l, n, workers) })
			}
		})
	}
}

// run starts the app with the given number of workers, and checks it before and after a reload.
func (app npmApp) run(t *testing.T, l *lab.Lab, n *lab.Node, workers int) {
	keys := ""
	switch {
	case workers > 1 && app.serial:
		keys = "instances: 1, exec_mode: 'cluster', "
	case workers > 1:
		keys = fmt.Sprintf("instances: %d, ", workers)
	}
	args, err := json.Marshal(append([]string{}, app.args...))
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "ecosystem.config.js")
	text := fmt.Sprintf("module.exports = { apps: [{ name: 'web', script: %q, args: %s, %s%s}] };\n", lab.App(t, app.script), args,
		keys, app.keys)
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	n.Must("start", file)
	defer n.Must("delete", "web")
	if workers > 1 && app.serial {
		n.Must("scale", "web", strconv.Itoa(workers))
	}
	before := suite.Pids(t, n)
	if len(before) != workers {
		t.Errorf("%d workers, want %d", len(before), workers)
	}
	for _, when := range []string{"after the start", "after a reload"} {
		if err := app.check(t, n, l.Client(true)); err != nil {
			t.Errorf("%s: %v", when, err)
		}
		if when == "after the start" {
			n.Must("reload", "web")
		}
	}
	for pid := range suite.Pids(t, n) {
		if before[pid] {
			t.Errorf("worker %d was not replaced", pid)
		}
	}
}

// fetch sends a request and returns the response header and body. A status of 300 or above is an error.
func fetch(c *http.Client, method, url string, body []byte) (http.Header, []byte, error) {
	req, err := http.NewRequest(method, url, bytes.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	res, err := c.Do(req)
	if err != nil {
		return nil, nil, err
	}
	defer res.Body.Close()
	raw, err := io.ReadAll(res.Body)
	if err == nil && res.StatusCode >= 300 {
		err = fmt.Errorf("%s %s: %s: %s", method, url, res.Status, raw)
	}
	return res.Header, raw, err
}

func checkFiles(_ *testing.T, n *lab.Node, c *http.Client) error {
	want, err := os.ReadFile("../../../apps/plain.js")
	if err != nil {
		return err
	}
	for range 20 {
		if _, got, err := fetch(c, http.MethodGet, n.URL(3000, "/plain.js"), nil); err != nil || !bytes.Equal(got, want) {
			return fmt.Errorf("%d bytes of %d, %w", len(got), len(want), err)
		}
	}
	return nil
}

// checkRegistry publishes a package and downloads it repeatedly.
func checkRegistry(_ *testing.T, n *lab.Node, c *http.Client) error {
	name := fmt.Sprintf("tried-%d", os.Getpid()+len(n.Output()))
	body := fmt.Sprintf(`{"_id": %[1]q, "name": %[1]q, "dist-tags": {"latest": "1.0.0"}, "versions": {"1.0.0": {"name": %[1]q, "version": "1.0.0", "dist": {"tarball": "http://x/%[1]s/-/%[1]s-1.0.0.tgz",
		"shasum": "aaf4c61ddcc5e8a2dabede0f3b482cd9aea9434d"}}}, "_attachments": {"%[1]s-1.0.0.tgz": {"content_type": "application/octet-stream", "data": "aGVsbG8=", "length": 5}}}`, name)
	if _, _, err := fetch(c, http.MethodPut, n.URL(3000, "/"+name), []byte(body)); err != nil {
		return err
	}
	for range 10 {
		if _, got, err := fetch(c, http.MethodGet, n.URL(3000, "/"+name+"/-/"+name+"-1.0.0.tgz"), nil); err != nil || string(got) != "hello" {
			return fmt.Errorf("the package is %q, %w", got, err)
		}
	}
	return nil
}

// checkLogLines checks that each request is logged both in file and in the output that the node captures.
func checkLogLines(t *testing.T, n *lab.Node, c *http.Client, file string) error {
	mark := fmt.Sprintf("/asked-%d", len(n.Output()))
	if _, err := lab.Many(c, n.URL(3000, mark), 20, 4); err != nil {
		return err
	}
	lab.Eventually(t, 5*time.Second, func() error {
		raw, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		captured := n.Run("logs", "web", "-lines", "1000", "-grep", mark+"$").Out
		if a, b := strings.Count(string(raw), mark+"\n"), strings.Count(captured, mark+"\n"); a != 20 || b != 20 {
			return fmt.Errorf("%d lines in the file, %d in the logs, want 20", a, b)
		}
		return nil
	})
	return nil
}

// checkProxy checks that a worker's proxy reaches the server of its own process.
func checkProxy(_ *testing.T, n *lab.Node, c *http.Client) error {
	for range 40 {
		header, raw, err := fetch(c, http.MethodGet, n.URL(3000, "/"), nil)
		if err != nil {
			return err
		}
		var a lab.Answer
		if err := json.Unmarshal(raw, &a); err != nil {
			return err
		}
		if front := header.Get("X-Front"); front != strconv.Itoa(a.PID) {
			return fmt.Errorf("worker %s asked its own server, and process %d answered", front, a.PID)
		}
	}
	return nil
}

func checkChat(_ *testing.T, n *lab.Node, _ *http.Client) error {
	for _, transport := range []string{"polling", "websocket"} {
		if out, err := n.Command("node", "../../../apps/chat.js", n.URL(3000, ""), transport).CombinedOutput(); err != nil ||
			string(out) != "20\n" {
			return fmt.Errorf("%s: %w: %s", transport, err, out)
		}
	}
	return nil
}
