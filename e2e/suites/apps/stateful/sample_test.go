package stateful

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
	"meshnode/node/portable/api"
)

// everyCore is the number of cores in a sampleCluster.
const everyCore = 6

// counterServer responds with the number of requests that its process has seen.
const counterServer = `let count = 0;
require('http').createServer((q, r) => r.end('' + ++count)).listen(process.env.PORT || 3000);`

type sampleCluster struct {
	lab   *lab.Lab
	nodes []*lab.Node
}

func startSampleCluster(t *testing.T) sampleCluster {
	t.Helper()
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	return sampleCluster{l, l.Cluster("-cores", "2")}
}

// sample is a project with one app, whose site is NAME.test.
type sample struct {
	suite.Shop
	sampleCluster
	name string
}

func (c sampleCluster) newSample(t *testing.T, name, code string, packages ...string) *sample {
	t.Helper()
	s := &sample{suite.Shop{T: t, Dir: filepath.Join(t.TempDir(), name), N: c.nodes[0]}, c, name}
	s.rewrite(code, packages...)
	t.Cleanup(func() { s.N.Run("delete", name) })
	return s
}

// rewrite installs packages that lead to those of e2e/apps. The others can be listed, but not loaded.
func (s *sample) rewrite(code string, packages ...string) {
	var entries []string
	for _, name := range packages {
		entries = append(entries, fmt.Sprintf(`%q: "1.0.0"`, name))
		s.Write("node_modules/"+name+"/package.json", `{"version": "1.0.0"}`)
		s.Write("node_modules/"+name+"/index.js", fmt.Sprintf("module.exports = require(%q)", lab.App(s.T, "node_modules/"+name)))
	}
	s.Write("package.json", fmt.Sprintf(`{"name": %q, "scripts": {"start": "node server.js"}, "dependencies": {%s}}`, s.name,
		strings.Join(entries, ", ")))
	s.Write("server.js", code)
}

func (s *sample) deploy(flags ...string) string {
	s.T.Helper()
	r := s.Deploy(0, append(flags, "-settle", "0s")...)
	s.T.Log(r.Err + r.Out)
	return r.Err + r.Out
}

func (s *sample) deploySite(flags ...string) string {
	s.T.Helper()
	return s.deploy(append(flags, "-host", s.name+".test", "-tls", "off")...)
}

func (s *sample) run(line string) string {
	s.T.Helper()
	words := strings.Fields(line)
	r := s.N.RunLong(s.Dir, words...)
	if r.Code != 0 && words[0] != "doctor" { // doctor also judges the test machine
		s.T.Fatalf("%s: exit %d\n%s%s", line, r.Code, r.Err, r.Out)
	}
	return r.Err + r.Out
}

func (s *sample) expectRefusal(line, want string) string {
	s.T.Helper()
	r := s.N.RunLong(s.Dir, strings.Fields(line)...)
	if r.Code == 0 {
		s.T.Fatalf("%s has succeeded:\n%s%s", line, r.Err, r.Out)
	}
	s.expectText(r.Err, want)
	return r.Err
}

// findServer returns the server of an app's first worker.
func (s *sample) findServer(app string) string {
	s.T.Helper()
	workers, err := s.N.Workers()
	i := slices.IndexFunc(workers, func(w api.WorkerStatus) bool { return w.App == app })
	if err != nil || i < 0 {
		s.T.Fatalf("%s has no worker: %v", app, err)
	}
	return workers[i].Node
}

// runRemedy runs the command that follows these words in a message.
func (s *sample) runRemedy(message, words string) string {
	s.T.Helper()
	match := regexp.MustCompile(regexp.QuoteMeta(words) + `: meshnode (.*)`).FindStringSubmatch(message)
	if match == nil {
		s.T.Fatalf("no command after %q in:\n%s", words, message)
	}
	return s.run(match[1])
}

func (s *sample) expectText(text, want string) {
	s.T.Helper()
	if !strings.Contains(strings.Join(strings.Fields(text), " "), want) {
		s.T.Fatalf("no %q in:\n%s", want, text)
	}
}

func (s *sample) expectNoAdvice(text string) {
	s.T.Helper()
	if strings.Contains(text, "one worker") || strings.Contains(text, "several workers") {
		s.T.Fatalf("needless advice:\n%s", text)
	}
}

func (s *sample) awaitWorkers(app string, want int) {
	s.T.Helper()
	lab.Eventually(s.T, time.Minute, func() error {
		workers, err := s.N.Workers()
		workers = slices.DeleteFunc(workers, func(w api.WorkerStatus) bool { return w.App != app || w.Status != api.WorkerReady })
		if err == nil && len(workers) != want {
			err = fmt.Errorf("%s has %d workers, want %d", app, len(workers), want)
		}
		return err
	})
}

// request sends a request through the server with this number, modulo three.
func (s *sample) request(server int, method, cookie string) (body, newCookie string) {
	s.T.Helper()
	body, newCookie, err := s.send(s.nodes[server%len(s.nodes)], method, "/", cookie)
	if err != nil {
		s.T.Fatal(err)
	}
	return body, newCookie
}

func (s *sample) send(n *lab.Node, method, path, cookie string) (body, newCookie string, _ error) {
	req, err := http.NewRequestWithContext(s.T.Context(), method, n.URL(80, path), nil)
	if err != nil {
		return "", "", err
	}
	req.Host = s.name + ".test"
	if cookie != "" {
		req.Header.Set("Cookie", cookie)
	}
	client := s.lab.Client(true)
	client.Timeout = time.Minute // visitors wait while the only worker is replaced
	resp, err := client.Do(req)
	if err != nil {
		return "", "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		return "", "", errors.Join(err, fmt.Errorf("%s: %s", resp.Status, text))
	}
	var pairs []string
	for _, c := range resp.Cookies() {
		pairs = append(pairs, c.Name+"="+c.Value)
	}
	return string(text), strings.Join(pairs, "; "), nil
}

func (s *sample) expectEverywhere(cookie, want string) {
	s.T.Helper()
	for i := range 2 * everyCore {
		got, _ := s.request(i, http.MethodGet, cookie)
		if got != want {
			s.T.Fatalf("request %d: got %q, want %q", i, got, want)
		}
	}
}
