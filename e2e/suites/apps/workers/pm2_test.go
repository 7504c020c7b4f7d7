package workers

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
)

// project is a typical PM2 project in testdata/pm2.
type project struct {
	dir       string
	startArgs string
	instances []string       // each writes a report of its environment
	ports     map[int]string // expected response by port
}

var projects = []project{
	{"express", "ecosystem.config.js --env production", []string{"shop-api-0", "shop-api-1"}, map[int]string{38001: "shop-api"}},
	{"nest", "ecosystem.config.js", []string{"nest-0"}, map[int]string{38002: "nest"}},
	{"next", "ecosystem.config.js", []string{"next-0"}, map[int]string{38003: "next"}},
	{"npm", "ecosystem.config.js", []string{"site-0"}, map[int]string{38004: "site"}},
	{"typescript", "ecosystem.config.js", []string{"ts-0"}, map[int]string{38005: "ts"}},
	{"worker", "ecosystem.config.js", []string{"queue-0", "queue-1", "queue-2"}, nil},
	{"cron", "ecosystem.config.js", []string{"backup-0"}, nil},
	{"poll", "ecosystem.config.js", []string{"poll-0"}, nil},
	{"python", "ecosystem.config.js", []string{"ml-0"}, nil},
	{"shell", "processes.json", []string{"shell-0"}, nil},
	{"logs", "ecosystem.config.js", []string{"one-0", "two-0", "two-1", "split-0", "split-1"}, nil},
	{"watch", "ecosystem.config.js", []string{"dev-0"}, map[int]string{38012: "dev"}},
	{"several", "ecosystem.config.js", []string{"web-0", "mailer-0"}, map[int]string{38013: "web"}},
	{"ready", "ecosystem.config.js", []string{"slow-0", "slow-1"}, map[int]string{38014: "slow"}},
	{"folder", "config/pm2.config.js", []string{"folder-0"}, map[int]string{38015: "folder"}},
	{"yaml", "process.yml", []string{"yml-0"}, map[int]string{38016: "yml"}},
	{"arguments", "ecosystem.config.js", []string{"text-0", "list-0"}, nil},
	{"module", "ecosystem.config.cjs --env staging", []string{"esm-0"}, map[int]string{38018: "esm"}},
	{"program", "ecosystem.config.js", []string{"line-0", "none-0"}, nil},
	{"user", "ecosystem.config.js", []string{"nobody-0"}, map[int]string{38020: "nobody"}},
	{"input", "ecosystem.config.js", []string{"reader-0", "fed-0"}, nil},
	{"codes", "ecosystem.config.js", []string{"done-0", "again-0"}, nil},
	{"ending", "ecosystem.config.js", []string{"forked-0", "clustered-0", "told-0"}, map[int]string{38021: "forked", 38022: "clustered", 38023: "told"}},
}

// restarting lists the instances that exit and are restarted. stopReports lists the reports written during a graceful stop.
var (
	restarting  = []string{"poll-0", "again-0"}
	stopReports = []string{"forked-end-0", "clustered-end-0", "told-end-0"}
)

// manager is a process manager under test: PM2 or meshnode.
type manager struct {
	name string
	host *lab.Host
	root string // folder with this manager's copy of the projects
	argv []string
	env  []string
	// mayFail holds the projects for which "start" may fail because one of their apps does not keep running.
	mayFail map[string]bool
}

// run runs a command of the manager in a project's folder.
func (m *manager) run(t *testing.T, dir string, args ...string) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	argv := slices.Concat(m.argv, args)
	c := m.host.Command(argv[0], argv[1:]...)
	c.Dir = filepath.Join(m.root, dir)
	c.Env = append(append(os.Environ(), "SHLVL=1"), m.env...) // without SHLVL, bash reads ~/.bashrc if stdin is a socket
	var out bytes.Buffer
	c.Stdout, c.Stderr, c.WaitDelay = &out, &out, time.Second
	if err := c.Start(); err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { _ = c.Process.Kill() })
	defer stop()
	if err := c.Wait(); err != nil && !errors.Is(err, exec.ErrWaitDelay) { // a daemon may keep the output pipe open
		return fmt.Errorf("%s %s in %s: %w\n%s", m.name, strings.Join(args, " "), dir, err, &out)
	}
	return nil
}

// readReport returns the facts that an instance has recorded about its environment, by name.
func (m *manager) readReport(dir, instance string) (map[string]string, error) {
	raw, err := os.ReadFile(filepath.Join(m.root, "seen", instance+".json"))
	if err != nil {
		return nil, fmt.Errorf("%s: %s of %s says nothing", m.name, instance, dir)
	}
	var all map[string]any
	if err := json.Unmarshal(raw, &all); err != nil {
		return nil, err
	}
	out := make(map[string]string)
	for k, v := range all {
		if env, ok := v.(map[string]any); ok {
			for name, value := range env {
				out["environment "+name] = m.normalize(value)
			}
			continue
		}
		out[k] = m.normalize(v)
	}
	return out, nil
}

// normalize returns v as JSON, with the manager's root folder replaced by "~".
func (m *manager) normalize(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		return err.Error()
	}
	return strings.ReplaceAll(string(text), m.root, "~")
}

// needPM2 returns the path of the PM2 version in the benchmark's package.json. It skips the test if npm cannot install PM2.
func needPM2(t *testing.T) string {
	t.Helper()
	path, err := installPM2()
	if err != nil {
		t.Skipf("npm, which comes with Node.js, cannot install PM2: %v", err)
	}
	return path
}

var installPM2 = sync.OnceValues(func() (string, error) {
	const cli = "node_modules/pm2/bin/pm2"
	bench, err := filepath.Abs("../../../bench")
	if err != nil {
		return "", err
	}
	if path := filepath.Join(bench, cli); exists(path) {
		return path, nil
	}
	dir, err := fixture.CommonDir() // workers of other users read it
	if err != nil {
		return "", err
	}
	for _, name := range []string{"package.json", "package-lock.json"} {
		raw, err := os.ReadFile(filepath.Join(bench, name))
		if err != nil {
			return "", err
		}
		if err := os.WriteFile(filepath.Join(dir, name), raw, 0o644); err != nil {
			return "", err
		}
	}
	c := exec.Command("npm", "ci", "--no-audit", "--no-fund", "--loglevel=error")
	c.Dir = dir
	if out, err := c.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w\n%s", err, out)
	}
	return filepath.Join(dir, cli), nil
})

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// copyProjects copies testdata/pm2, and adds the world-writable folder "seen" for the reports.
func copyProjects(t *testing.T, name string) string {
	t.Helper()
	root := publicTempDir(t, name)
	if err := os.CopyFS(root, os.DirFS("testdata/pm2")); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(filepath.Join(root, "seen"), 0o777); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(filepath.Join(root, "seen"), 0o777); err != nil { // override the umask
		t.Fatal(err)
	}
	return root
}

// publicTempDir creates a temporary folder that every user can enter.
func publicTempDir(t *testing.T, name string) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "meshnode-"+name+"-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}

// startAll starts every project, waits for all reports and ports, and returns the reports by "project instance".
func (m *manager) startAll(t *testing.T, l *lab.Lab) map[string]map[string]string {
	t.Helper()
	out := make(map[string]map[string]string)
	var wg sync.WaitGroup
	sem := make(chan struct{}, 8) // limits concurrent starts
	for _, p := range projects {
		wg.Go(func() {
			sem <- struct{}{}
			defer func() { <-sem }()
			if err := m.run(t, p.dir, append([]string{"start"}, strings.Fields(p.startArgs)...)...); err != nil && !m.mayFail[p.dir] {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	client := l.Client(true)
	deadline := time.Now().Add(15 * time.Second) // shared, because the apps start in parallel
	for _, p := range projects {
		for _, instance := range p.instances {
			pollUntil(t, deadline, func() (err error) {
				out[p.dir+" "+instance], err = m.readReport(p.dir, instance)
				return err
			})
		}
		for port, want := range p.ports {
			pollUntil(t, deadline, func() error { return checkBody(client, m.host.URL(port, "/"), want) })
		}
	}
	for _, instance := range restarting {
		pollUntil(t, deadline, func() error {
			if n := m.countStarts(instance); n < 3 {
				return fmt.Errorf("%s: %s has run %d times", m.name, instance, n)
			}
			return nil
		})
	}
	for key, facts := range out {
		facts["runs"] = "once"
		if m.countStarts(key[strings.Index(key, " ")+1:]) > 1 {
			facts["runs"] = "again and again"
		}
	}
	return out
}

func (m *manager) countStarts(instance string) int {
	raw, _ := os.ReadFile(filepath.Join(m.root, "seen", instance+".runs")) // missing until the first start
	return len(raw)
}

// stopAll stops all apps, and returns their stop reports and the contents of their configured log files.
func (m *manager) stopAll(t *testing.T) map[string]map[string]string {
	t.Helper()
	if err := m.run(t, ".", "stop", "all"); err != nil {
		t.Error(err)
	}
	out := make(map[string]map[string]string)
	deadline := time.Now().Add(10 * time.Second)
	for _, instance := range stopReports {
		pollUntil(t, deadline, func() (err error) {
			out["ending "+instance], err = m.readReport("ending", instance)
			return err
		})
	}
	files, err := filepath.Glob(filepath.Join(m.root, "logs", "logs", "*"))
	if err != nil || len(files) == 0 {
		t.Errorf("%s: no log files: %v", m.name, err)
	}
	logs := make(map[string]string)
	for _, path := range files {
		info, err := os.Stat(path)
		raw, rerr := os.ReadFile(path)
		if err := errors.Join(err, rerr); err != nil {
			t.Error(err)
			continue
		}
		logs[filepath.Base(path)] = fmt.Sprintf("%s, %q", info.Mode(), raw)
	}
	out["logs files-0"] = logs
	return out
}

// pollUntil polls cond until it returns nil. At the deadline it reports the last error, but lets the test continue.
func pollUntil(t *testing.T, deadline time.Time, cond func() error) {
	t.Helper()
	for err := cond(); err != nil; err = cond() {
		if time.Now().After(deadline) {
			t.Error(err)
			return
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func checkBody(c *http.Client, url, want string) error {
	res, err := c.Get(url)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	raw, err := io.ReadAll(res.Body)
	if err == nil && string(raw) != want {
		err = fmt.Errorf("%s answers %q, want %q", url, raw, want)
	}
	return err
}

// PM2 ecosystem files start under meshnode, and their programs see the same environment, except for documented differences.
func TestProgramsSeeWhatTheySeeUnderPM2(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	cli := needPM2(t)
	l := lab.New(t, 2)
	l.RunAsPlainRoot() // as after "meshnode startup", which runs apps as the caller, like PM2
	home := t.TempDir()
	pm2 := &manager{name: "pm2", host: l.Host(1), root: copyProjects(t, "pm2"), argv: []string{"node", cli},
		env: []string{"PM2_HOME=" + home, "PM2_DISABLE_VERSION_CHECK=true"}}
	defer func() { _ = pm2.run(t, ".", "kill") }()
	if err := pm2.run(t, ".", "ping"); err != nil { // start the daemon first, or parallel commands would each start one
		t.Fatal(err)
	}
	want := pm2.startAll(t, l)
	maps.Copy(want, pm2.stopAll(t))
	if err := pm2.run(t, ".", "kill"); err != nil {
		t.Error(err)
	}
	n := l.Host(2).Prepare()
	n.Dir = filepath.Join(publicTempDir(t, "data"), "data") // workers of other users read the preload
	n.Restart()
	n.Voters(20*time.Second, 1, 1)
	meshnode := &manager{name: "meshnode", host: l.Host(2), root: copyProjects(t, "own"), argv: []string{lab.Binary(t)},
		env: []string{"MESHNODE_DATA_DIR=" + n.Dir}, mayFail: map[string]bool{"codes": true}}
	got := meshnode.startAll(t, l)
	maps.Copy(got, meshnode.stopAll(t))
	for _, instance := range slices.Sorted(maps.Keys(want)) {
		if got[instance] == nil {
			continue // the missing report has already failed the test
		}
		for _, fact := range slices.Sorted(maps.Keys(mergeMaps(want[instance], got[instance]))) {
			a, b := want[instance][fact], got[instance][fact]
			if a != b && !mayDiffer(fact, instance) {
				t.Errorf("%s: %s: %s under PM2, %s here", instance, fact, orNone(a), orNone(b))
			}
		}
	}
}

func mergeMaps(a, b map[string]string) map[string]string {
	out := maps.Clone(a)
	maps.Copy(out, b)
	return out
}

func orNone(s string) string {
	if s == "" {
		return "nothing"
	}
	return s
}

// difference is a documented difference between PM2 and meshnode.
type difference struct {
	fact   *regexp.Regexp // matches "project instance: fact"
	manual string         // the text in the manual that documents it
}

var differences = []difference{
	{regexp.MustCompile(`: environment (\w*PM2_\w+|pm_\w+|axm_\w+|unique_id|status|username|version|vizion(_running)?|pmx|automation|km_link|windowsHide|SILENT|created_at|restart_time|unstable_restarts|` +
		`exit_code|node_version|prev_restart_delay|env|env_\w+|namespace|args|node_args|cwd|port|uid|gid|time|watch|watch_delay|ignore_watch|exec_\w+|instances|instance_var|increment_var|merge_logs|` +
		`log_date_format|source_map_support|autostart|autorestart|treekill|kill_\w+|listen_timeout|wait_ready|restart_delay|stop_exit_codes|cron_restart|max_memory_restart|shutdown_with_message|` +
		`_pm2_version)$`), "of PM2's, `name`, `pm_id` and `NODE_APP_INSTANCE`"},
	{regexp.MustCompile(`: environment (PWD|OLDPWD|_|SHLVL)$`), "of your shell do not reach the workers"},
	{regexp.MustCompile(`: environment (HOME|USER|LOGNAME)$`), "`HOME`, `USER` and `LOGNAME` belong to the `uid`"},
	{regexp.MustCompile(`: environment NODE_ENV$`), "A Node.js app gets `NODE_ENV=production`"},
	{regexp.MustCompile(`: environment (MESHNODE_\w+|NOTIFY_SOCKET)$`), "meshnode sets `MESHNODE_APP`, `MESHNODE_NODE`, `MESHNODE_WORKER`, `MESHNODE_RUN` and `NOTIFY_SOCKET`"},
	{regexp.MustCompile(`: environment NODE_OPTIONS$`), "through `NODE_OPTIONS`"},
	{regexp.MustCompile(`^(cron backup|next next|program none|shell shell|python ml)-0: ` +
		`(speaks to its parent|environment NODE_CHANNEL_\w+)$`),
		"`process.send` works with"},
	{regexp.MustCompile(`^input fed-0: standard input has ended$`), "in cluster mode too, where a worker of PM2 reads end-of-file"},
	{regexp.MustCompile(`^nest nest-0: arguments of node$`), "which `process.execArgv` shows"},
	{regexp.MustCompile(`^logs files-0: split-\d+\.log$`), "with the worker's number, not its id, if each worker has its own file"},
}

// launcherFacts matches facts that differ because PM2 starts programs through its own wrapper script.
var launcherFacts = regexp.MustCompile(`^(script|main)$`)

// mayDiffer reports whether a fact may differ between the managers. PM2 also sets a variable named after the app.
func mayDiffer(fact, instance string) bool {
	app := strings.TrimSuffix(instance[strings.Index(instance, " ")+1:strings.LastIndex(instance, "-")], "-end")
	return launcherFacts.MatchString(fact) || fact == "environment "+app ||
		slices.ContainsFunc(differences, func(d difference) bool { return d.fact.MatchString(instance + ": " + fact) })
}

// Every allowed difference is documented in the manual.
func TestManualNamesWhatDiffersFromPM2(t *testing.T) {
	manual, err := os.ReadFile("../../../../docs/pm2.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range differences {
		if !strings.Contains(string(manual), d.manual) {
			t.Errorf("docs/pm2.md does not say %q", d.manual)
		}
	}
}
