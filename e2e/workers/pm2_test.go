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

	"meshnode/e2e/fixture"
	"meshnode/e2e/lab"
)

// project is a folder of testdata/pm2 as somebody has it in his repository, and what is typed there.
type project struct {
	dir   string
	start string   // behind "start"
	apps  []string // the instances that tell what they see
	ports map[int]string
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

// runAgain are the instances that end by themselves and are started again, and endings what is told at an orderly stop.
var (
	runAgain = []string{"poll-0", "again-0"}
	endings  = []string{"forked-end-0", "clustered-end-0", "told-end-0"}
)

// manager runs projects: PM2, or meshnode.
type manager struct {
	name string
	host *lab.Host
	root string // its copies of the projects
	argv []string
	env  []string
	// fails are the projects of which "start" tells that something of them does not run.
	fails map[string]bool
}

// do types a command in a project's folder.
func (m *manager) do(t *testing.T, dir string, args ...string) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	argv := slices.Concat(m.argv, args)
	c := m.host.Command(argv[0], argv[1:]...)
	c.Dir = filepath.Join(m.root, dir)
	c.Env = append(append(os.Environ(), "SHLVL=1"), m.env...) // as in a terminal: below it, bash reads the startup files of whoever runs it over a socket
	var out bytes.Buffer
	c.Stdout, c.Stderr, c.WaitDelay = &out, &out, time.Second
	if err := c.Start(); err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { _ = c.Process.Kill() })
	defer stop()
	if err := c.Wait(); err != nil && !errors.Is(err, exec.ErrWaitDelay) { // what it started may hold its output
		return fmt.Errorf("%s %s in %s: %w\n%s", m.name, strings.Join(args, " "), dir, err, &out)
	}
	return nil
}

// seen waits for what an instance has written down, and returns it as lines: one for each fact.
func (m *manager) seen(dir, who string) (map[string]string, error) {
	raw, err := os.ReadFile(filepath.Join(m.root, "seen", who+".json"))
	if err != nil {
		return nil, fmt.Errorf("%s: %s of %s says nothing", m.name, who, dir)
	}
	var all map[string]any
	if err := json.Unmarshal(raw, &all); err != nil {
		return nil, err
	}
	out := make(map[string]string)
	for k, v := range all {
		if env, ok := v.(map[string]any); ok {
			for name, value := range env {
				out["environment "+name] = m.plain(value)
			}
			continue
		}
		out[k] = m.plain(v)
	}
	return out, nil
}

// plain is a value without what differs between two copies.
func (m *manager) plain(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		return err.Error()
	}
	return strings.ReplaceAll(string(text), m.root, "~")
}

// pm2 is the PM2 that package.json of the benchmark names; the test is skipped where npm cannot install it.
func pm2(t *testing.T) string {
	t.Helper()
	path, err := installPM2()
	if err != nil {
		t.Skipf("npm, which comes with Node.js, cannot install PM2: %v", err)
	}
	return path
}

var installPM2 = sync.OnceValues(func() (string, error) {
	const cli = "node_modules/pm2/bin/pm2"
	bench, err := filepath.Abs("../bench")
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

// copyOfProjects is a copy in which programs of every user may tell what they see.
func copyOfProjects(t *testing.T, name string) string {
	t.Helper()
	root := openDir(t, name)
	if err := os.CopyFS(root, os.DirFS("testdata/pm2")); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(filepath.Join(root, "seen"), 0o777); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(filepath.Join(root, "seen"), 0o777); err != nil { // whatever the umask says
		t.Fatal(err)
	}
	return root
}

// openDir is a folder that every user may enter.
func openDir(t *testing.T, name string) string {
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

// runs starts every project, waits until all has been told and the ports answer, and returns what each instance sees.
func (m *manager) runs(t *testing.T, l *lab.Lab) map[string]map[string]string {
	t.Helper()
	out := make(map[string]map[string]string)
	var all sync.WaitGroup
	turns := make(chan struct{}, 8) // at once
	for _, p := range projects {
		all.Go(func() {
			turns <- struct{}{}
			defer func() { <-turns }()
			if err := m.do(t, p.dir, append([]string{"start"}, strings.Fields(p.start)...)...); err != nil && !m.fails[p.dir] {
				t.Error(err)
			}
		})
	}
	all.Wait()
	client := l.Client(true)
	over := time.Now().Add(15 * time.Second) // of all: they start beside each other
	for _, p := range projects {
		for _, who := range p.apps {
			soon(t, over, func() (err error) {
				out[p.dir+" "+who], err = m.seen(p.dir, who)
				return err
			})
		}
		for port, want := range p.ports {
			soon(t, over, func() error { return answers(client, m.host.URL(port, "/"), want) })
		}
	}
	for _, who := range runAgain {
		soon(t, over, func() error {
			if n := m.ran(who); n < 3 {
				return fmt.Errorf("%s: %s has run %d times", m.name, who, n)
			}
			return nil
		})
	}
	for of, facts := range out {
		facts["runs"] = "once"
		if m.ran(of[strings.Index(of, " ")+1:]) > 1 {
			facts["runs"] = "again and again"
		}
	}
	return out
}

// ran is how often an instance was started.
func (m *manager) ran(who string) int {
	raw, _ := os.ReadFile(filepath.Join(m.root, "seen", who+".runs")) // not yet: it never was
	return len(raw)
}

// stops stops all apps, and returns what they tell at their end, and what is in the log files that they asked for.
func (m *manager) stops(t *testing.T) map[string]map[string]string {
	t.Helper()
	if err := m.do(t, ".", "stop", "all"); err != nil {
		t.Error(err)
	}
	out := make(map[string]map[string]string)
	over := time.Now().Add(10 * time.Second)
	for _, who := range endings {
		soon(t, over, func() (err error) {
			out["ending "+who], err = m.seen("ending", who)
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

// soon polls cond until it holds, and reports what it last said if it does not until then. The others are tried all the same.
func soon(t *testing.T, until time.Time, cond func() error) {
	t.Helper()
	for err := cond(); err != nil; err = cond() {
		if time.Now().After(until) {
			t.Error(err)
			return
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func answers(c *http.Client, url, want string) error {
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

// An ecosystem file of PM2's starts under meshnode, and its programs see what they see under PM2.
func TestProgramsSeeWhatTheySeeUnderPM2(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	cli := pm2(t)
	l := lab.New(t, 2)
	home := t.TempDir()
	theirs := &manager{name: "pm2", host: l.Host(1), root: copyOfProjects(t, "pm2"), argv: []string{"node", cli},
		env: []string{"PM2_HOME=" + home, "PM2_DISABLE_VERSION_CHECK=true"}}
	defer func() { _ = theirs.do(t, ".", "kill") }()
	if err := theirs.do(t, ".", "ping"); err != nil { // several at once would each start a daemon
		t.Fatal(err)
	}
	under := theirs.runs(t, l)
	maps.Copy(under, theirs.stops(t))
	if err := theirs.do(t, ".", "kill"); err != nil {
		t.Error(err)
	}
	n := l.Host(2).Prepare()
	n.Dir = filepath.Join(openDir(t, "data"), "data") // workers of other users read the preload
	n.Restart()
	n.Voters(20*time.Second, 1, 1)
	ours := &manager{name: "meshnode", host: l.Host(2), root: copyOfProjects(t, "own"), argv: []string{lab.Binary(t)}, env: []string{"MESHNODE_DATA_DIR=" + n.Dir}, fails: map[string]bool{"codes": true}}
	here := ours.runs(t, l)
	maps.Copy(here, ours.stops(t))
	for _, who := range slices.Sorted(maps.Keys(under)) {
		if here[who] == nil {
			continue // it was told that it says nothing
		}
		for _, fact := range slices.Sorted(maps.Keys(merged(under[who], here[who]))) {
			a, b := under[who][fact], here[who][fact]
			if a != b && !named(fact, who) {
				t.Errorf("%s: %s: %s under PM2, %s here", who, fact, orNone(a), orNone(b))
			}
		}
	}
}

func merged(a, b map[string]string) map[string]string {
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

// difference is a fact in which the two may differ, because the manual says so.
type difference struct {
	fact   *regexp.Regexp // of "project instance: fact"
	manual string         // its words
}

var differences = []difference{
	{regexp.MustCompile(`: environment (\w*PM2_\w+|pm_\w+|axm_\w+|unique_id|status|username|version|vizion(_running)?|pmx|automation|km_link|windowsHide|SILENT|created_at|restart_time|unstable_restarts|` +
		`exit_code|node_version|prev_restart_delay|env|env_\w+|namespace|args|node_args|cwd|port|uid|gid|time|watch|watch_delay|ignore_watch|exec_\w+|instances|instance_var|increment_var|merge_logs|` +
		`log_date_format|source_map_support|autostart|autorestart|treekill|kill_\w+|listen_timeout|wait_ready|restart_delay|stop_exit_codes|cron_restart|max_memory_restart|shutdown_with_message|` +
		`_pm2_version)$`), "of PM2's, `name`, `pm_id` and `NODE_APP_INSTANCE`"},
	{regexp.MustCompile(`: environment (PWD|OLDPWD|_|SHLVL)$`), "of your shell do not reach the workers"},
	{regexp.MustCompile(`: environment (HOME|USER|LOGNAME)$`), "`HOME`, `USER` and `LOGNAME` belong to the `uid`"},
	{regexp.MustCompile(`: environment (MESHNODE_\w+|NOTIFY_SOCKET)$`), "meshnode sets `MESHNODE_APP`, `MESHNODE_NODE`, `MESHNODE_WORKER`, `MESHNODE_RUN` and `NOTIFY_SOCKET`"},
	{regexp.MustCompile(`: environment NODE_OPTIONS$`), "through `NODE_OPTIONS`"},
	{regexp.MustCompile(`^(cron backup|next next|program none|shell shell|python ml)-0: (speaks to its parent|environment NODE_CHANNEL_\w+)$`), "| `process.send`, the parent |"},
	{regexp.MustCompile(`^input fed-0: standard input has ended$`), "in cluster mode too, where PM2's is at its end"},
	{regexp.MustCompile(`^nest nest-0: arguments of node$`), "which `process.execArgv` shows"},
	{regexp.MustCompile(`^logs files-0: split-\d+\.log$`), "with the worker's number where several have one each, not its id"},
}

// launcher are facts of PM2's own script, which starts the program there.
var launcher = regexp.MustCompile(`^(script|main)$`)

// named reports whether a fact may differ. PM2 also sets a variable with the app's own name.
func named(fact, who string) bool {
	app := strings.TrimSuffix(who[strings.Index(who, " ")+1:strings.LastIndex(who, "-")], "-end")
	return launcher.MatchString(fact) || fact == "environment "+app || slices.ContainsFunc(differences, func(d difference) bool { return d.fact.MatchString(who + ": " + fact) })
}

// What may differ stands in the manual.
func TestManualNamesWhatDiffersFromPM2(t *testing.T) {
	manual, err := os.ReadFile("../../docs/pm2.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range differences {
		if !strings.Contains(string(manual), d.manual) {
			t.Errorf("docs/pm2.md does not say %q", d.manual)
		}
	}
}
