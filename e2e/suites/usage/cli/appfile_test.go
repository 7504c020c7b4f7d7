package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

// PM2's users start what they have: an ecosystem.config.js with profiles, which the user's own Node.js evaluates. Changing the file and
// applying it replaces the workers without losing a request; what is unchanged keeps its processes.
func TestEcosystemFile(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	n := l.Cluster()[0]
	file := filepath.Join(t.TempDir(), "ecosystem.config.js")
	write := func(version string, more string) {
		t.Helper()
		text := fmt.Sprintf(`const path = require('path');
console.log('noise on standard output');
module.exports = {
  apps: [
    { name: 'web', script: path.relative(__dirname, %q), instances: 2, exec_mode: 'cluster', vizion: false, %s
      env: { APP_VERSION: 'development' }, env_production: { APP_VERSION: '%s' } },
    { name: 'job', script: 'sleep 1000 && true', namespace: 'batch' },
  ],
};
`, lab.App(t, "plain.js"), more, version)
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	version := func() string {
		t.Helper()
		a, err := lab.Get(l.Client(true), n.URL(3000, "/"))
		if err != nil {
			t.Fatal(err)
		}
		return a.Version
	}
	write("one", "kill_timeout: 3000,")
	r := n.Must("start", file, "-env", "production")
	if got := version(); got != "one" || strings.Contains(r.Out, "noise") || !strings.Contains(r.Err, "vizion") {
		t.Errorf("version %q; %s%s", got, r.Out, r.Err)
	}
	processes := func(app string) string { return n.Must("pid", app).Out }
	web, job := processes("web"), processes("job")
	if r := n.Run("plan", file, "-env", "production"); r.Code != 0 {
		t.Errorf("plan of what runs: exit %d\n%s%s", r.Code, r.Out, r.Err)
	}
	if n.Must("start", file, "-env", "production"); processes("web") != web {
		t.Error("starting an unchanged file replaced workers")
	}
	write("two", "")
	if r := n.Run("plan", file, "-env", "production"); r.Code != 2 || !strings.Contains(r.Out, "env.APP_VERSION") || !strings.Contains(r.Out, "timeouts.kill_seconds  3 -> 10") {
		t.Errorf("plan: exit %d\n%s%s", r.Code, r.Out, r.Err)
	}
	load := lab.StartLoad(100, []*http.Client{l.Client(true), l.Client(false)}, []string{n.URL(3000, "/")})
	lab.Eventually(t, 20*time.Second, func() error { return suite.AtLeast(load.Sent(), 50) })
	n.Must("apply", file, "-env", "production")
	total, failed, _ := load.Stop()
	t.Logf("apply: %d of %d requests lost", len(failed), total)
	for _, f := range failed {
		t.Error(f)
	}
	if got := version(); got != "two" || processes("web") == web || processes("job") != job {
		t.Errorf("version %q, processes %s, %s", got, processes("web"), processes("job"))
	}
	write("three", "instnces: 3,")
	if r := n.Run("apply", file); r.Code != 1 || !strings.Contains(r.Err, "app web: instnces: there is no such key; did you mean instances?") {
		t.Errorf("apply of a mistake: exit %d\n%s", r.Code, r.Err)
	}
	write("two", "")
	web = processes("web")
	if n.Must("reload", file, "-env", "production", "-only", "web"); processes("web") == web || version() != "two" {
		t.Error("reload of an unchanged file kept the workers")
	}
	web = processes("web")
	r = n.Must("reload", file, "-only", "web") // whoever deploys at night leaves a word out
	if processes("web") == web || version() != "two" || !strings.Contains(r.Err, "web: -env production, as before") {
		t.Errorf("reload without -env: version %q\n%s", version(), r.Err)
	}
	r = n.Must("reload", file, "-only", "web", "-env", "default")
	if version() != "development" || !strings.Contains(r.Err, "web: changes, and its workers are replaced\n  env.APP_VERSION ") {
		t.Errorf("reload with another -env: version %q\n%s", version(), r.Err)
	}
	n.Must("stop", "batch")
	if r := n.Must("list"); !strings.Contains(r.Out, "stopped") || !strings.Contains(r.Out, "batch") {
		t.Errorf("list:\n%s", r.Out)
	}
	n.Must("delete", file)
	if r := n.Must("list"); !strings.Contains(r.Out, "no apps yet") {
		t.Errorf("after delete:\n%s", r.Out)
	}
}

// Apps are called what people call them. Each verb knows them by that name and by the id that list shows.
func TestNamesAsPeopleWriteThem(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	n := l.Cluster()[0]
	names := []string{"API Server", "@acme/mail", "queue:mail #1/0", "магазин $(id)"}
	var apps []string
	for _, name := range names {
		apps = append(apps, fmt.Sprintf("{ name: %q, namespace: 'a b', script: 'sleep 1000' }", name))
	}
	file := filepath.Join(t.TempDir(), "names.json")
	if err := os.WriteFile(file, []byte("{ apps: ["+strings.Join(apps, ", ")+"] }"), 0o644); err != nil {
		t.Fatal(err)
	}
	n.Must("start", file)
	var workers []struct {
		App string
		ID  uint64
		PID int
	}
	if err := json.Unmarshal([]byte(n.Must("list", "-json").Out), &workers); err != nil || len(workers) != len(names) {
		t.Fatalf("%v %+v", err, workers)
	}
	uptime := regexp.MustCompile(`(?m) +(\d+[ms])+$`) // it changes each second, and on a busy machine a command takes as long
	for _, w := range workers {
		id := strconv.FormatUint(w.ID, 10)
		for _, verb := range []string{"describe", "env", "pid", "explain", "releases", "logs", "reset", "flush"} {
			lab.Eventually(t, 20*time.Second, func() error { // a worker's load may change between the two commands
				byName, byID := n.Must(verb, w.App).Out, n.Must(verb, id).Out
				if uptime.ReplaceAllString(byName, "") != uptime.ReplaceAllString(byID, "") {
					return fmt.Errorf("%s %s: %q, by its id %q", verb, w.App, byName, byID)
				}
				return nil
			})
		}
		n.Must("restart", id)
		if now := strings.TrimSpace(n.Must("pid", w.App).Out); now == "" || now == strconv.Itoa(w.PID) {
			t.Errorf("%s has not been restarted by its id: %s", w.App, now)
		}
	}
	n.Must("stop", "a b")
	n.Must("start", names[0])
	if r := n.Must("delete", file); strings.Count(r.Out, "deleted") != len(names) {
		t.Error(r.Out)
	}
}
