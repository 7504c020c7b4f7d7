package cli

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"meshnode/cmd/meshnode/deploy/planning"
	"meshnode/cmd/meshnode/deploy/rollout"
	"meshnode/cmd/meshnode/local"
	"meshnode/node/portable/api"
	"meshnode/node/portable/config"
	"meshnode/store/spec"
)

// ecosystem is a file with two apps; the tests' terminal has what they are made of.
const ecosystem = `{ apps: [
  { name: "api", script: "server.js", instances: 2, env: {A: 1}, env_production: {A: 2}, kill_timeout: "5s" },
  { name: "mailer", script: "mail.py", autostart: false },
] }`

// withFile writes an app file into the terminal's folder.
func withFile(t *testing.T, term *terminal, name, text string) {
	t.Helper()
	term.touch(t, "server.js", "mail.py", "bin/node*", "bin/python3*")
	if err := os.WriteFile(filepath.Join(term.dir, name), []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// apiApp is the app api of the file, as the cluster has it.
func apiApp(term *terminal) spec.App {
	return spec.App{
		Name: "api", Command: []string{"node", filepath.Join(term.dir, "server.js")}, Dir: term.dir, Workers: 2, Env: map[string]string{"A": "1"},
		Timeouts: spec.Timeouts{Kill: 5}, Process: spec.Process{StopSignal: "SIGINT", PM2: true}, Standing: spec.Standing{Release: 4, Modified: 9, Learned: []string{":3000"}},
	}.WithDefaults()
}

// cluster is a node that has the given apps.
func cluster(t *testing.T, apps func(term *terminal) []spec.App) (*terminal, *fakeNode) {
	t.Helper()
	f := &fakeNode{apps: map[string]api.Description{}, progress: []api.Progress{{Done: true, Nodes: []api.NodeProgress{done("a", 2)}}}}
	term := online(t, f)
	withFile(t, term, "eco.json", ecosystem)
	for _, a := range apps(term) {
		f.status.Apps = append(f.status.Apps, api.AppStatus{App: a.Name, Namespace: a.Namespace, Stopped: a.Stopped, Environment: a.Process.Environment})
		f.apps[a.Name] = api.Description{App: a}
	}
	return term, f
}

func none(*terminal) []spec.App { return nil }

func TestStartFile(t *testing.T) {
	term, f := cluster(t, none)
	term.expect(t, "start eco.json -env production", exitDone, "api: release 3 runs, 2 of 2 workers ready on 1 node\n"+
		"mailer: is saved and stopped; start it with: meshnode start mailer\n",
		"api: is new\nmailer: is new\n")
	want := apiApp(term)
	want.Env["A"], want.Process.Environment, want.Standing = "2", "production", spec.Standing{}
	want.Env["NODE_ENV"] = "production"
	if d := cmp.Diff(api.StartRequest{App: want}, f.started[0]); d != "" {
		t.Error(d)
	}
	if !f.started[1].App.Stopped || f.started[1].App.Workers != 1 || f.started[1].App.Order != spec.OrderStopFirst {
		t.Errorf("%+v", f.started[1])
	}
	f.started = nil
	term.expect(t, "start eco.json -only api -detach", exitDone, "api: the change is on its way; look with: meshnode describe api\n", "api: is new\n")
	if len(f.started) != 1 {
		t.Errorf("%+v", f.started)
	}
	for name, text := range map[string]string{"meshnode.yaml": "apps: [{name: y, script: server.js}]", "ecosystem.json": "{script: 'server.js', name: 'z'}"} {
		withFile(t, term, name, text)
	}
	if code := term.run(t, "start -detach"); code != exitDone || !strings.HasPrefix(term.out.String(), "z: ") {
		t.Errorf("%d %s%s", code, term.out, term.errs)
	}
	term.in = strings.NewReader("- {name: piped, script: server.js, pmx: false}")
	term.expect(t, "start - -detach", exitDone, "piped: the change is on its way; look with: meshnode describe piped\n",
		"warning: standard input: ignored keys: pmx\npiped: is new\n")
}

func TestStartFileAgain(t *testing.T) {
	term, f := cluster(t, func(term *terminal) []spec.App { return []spec.App{apiApp(term)} })
	term.expect(t, "start eco.json -only api", exitDone, "api: unchanged; for new code: meshnode reload eco.json\n", "")
	term.expect(t, "apply eco.json -only api", exitDone, "api: unchanged\n", "")
	term.run(t, "apply eco.json -only api -json")
	var got []rollout.Outcome
	if err := json.Unmarshal(term.out.Bytes(), &got); err != nil || len(got) != 1 || got[0].Outcome != rollout.Unchanged ||
		got[0].Release != 4 {
		t.Errorf("%v %+v", err, got)
	}
	if len(f.asked) > 0 {
		t.Errorf("asked %q", f.asked)
	}
	// A key that is gone from the file is gone from the app, and the change is based on what was seen.
	withFile(t, term, "eco.json", strings.Replace(ecosystem, `, kill_timeout: "5s"`, "", 1))
	term.run(t, "apply eco.json -only api")
	want := apiApp(term)
	want.Timeouts.Kill = 10
	if d := cmp.Diff([]api.StartRequest{{App: want, Replace: true}}, f.started); d != "" {
		t.Error(d)
	}
}

// Servers change what they keep of an app at any time, such as where its workers listen. What a file says is carried out on top of that, and not on top of what
// another operator has changed.
func TestFileMeetsAnotherChange(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*spec.App)
		sent   int
		code   int
	}{
		"the servers'":       {func(a *spec.App) { a.Learned = []string{":3001"} }, 2, exitDone},
		"another operator's": {func(a *spec.App) { a.Workers = 7 }, 1, exitRefused},
		"another release":    {func(a *spec.App) { a.Release++ }, 1, exitRefused},
		"stopped":            {func(a *spec.App) { a.Stopped = true }, 1, exitRefused},
	} {
		t.Run(name, func(t *testing.T) {
			term, f := cluster(t, func(term *terminal) []spec.App { return []spec.App{apiApp(term)} })
			f.described = func() {
				d := f.apps["api"]
				d.App.Modified++
				c.change(&d.App)
				f.apps["api"] = d
				f.described = nil
			}
			if code := term.run(t, "apply eco.json -only api -env production"); code != c.code || len(f.started) != c.sent {
				t.Errorf("exit code %d, sent %d times, want %d and %d\n%s", code, len(f.started), c.code, c.sent, term.errs)
			}
			if last := f.started[len(f.started)-1].App; last.Env["A"] != "2" || last.Workers != 2 {
				t.Errorf("%+v", last)
			}
		})
	}
}

func TestStoppedAppsAndFiles(t *testing.T) {
	stopped := func(term *terminal) []spec.App {
		a := apiApp(term)
		a.Stopped = true
		return []spec.App{a}
	}
	term, f := cluster(t, stopped)
	term.expect(t, "apply eco.json -only api", exitDone, "api: unchanged\n", "")
	term.run(t, "apply eco.json -only api -env production")
	term.run(t, "start eco.json -only api")
	if len(f.started) != 2 || !f.started[0].App.Stopped || f.started[1].App.Stopped {
		t.Errorf("%+v", f.started)
	}
}

func TestRenewByFile(t *testing.T) {
	term, f := cluster(t, func(term *terminal) []spec.App { return []spec.App{apiApp(term)} })
	for _, line := range []string{"reload eco.json -only api", "startOrReload eco.json -only api", "restart eco.json -only api", "stop eco.json -only api", "delete eco.json -only api"} {
		if code := term.run(t, line); code != exitDone {
			t.Errorf("%s: %d %s", line, code, term.errs)
		}
	}
	if d := cmp.Diff([]string{"reload api", "reload api", "reload api stop-first", "stop api", "delete api"}, f.asked); d != "" {
		t.Error(d)
	}
	term.run(t, "restart eco.json -env production")
	if len(f.started) != 2 || f.started[0].App.Order != spec.OrderRestart || f.started[0].App.Env["A"] != "2" || f.started[1].App.Name != "mailer" {
		t.Errorf("%+v", f.started)
	}
}

// Whoever stops or deletes the apps of a file may have removed what they consisted of.
func TestStopByFileWithoutScripts(t *testing.T) {
	term, f := cluster(t, func(term *terminal) []spec.App { return []spec.App{apiApp(term)} })
	withFile(t, term, "gone.json", `{ apps: [{ name: "api", script: "nowhere.js", instnces: 2 }, { name: "other", script: "x" }] }`)
	for _, line := range []string{"stop gone.json -only api", "delete gone.json -only api"} {
		if code := term.run(t, line); code != exitDone {
			t.Errorf("%s: %d %s", line, code, term.errs)
		}
	}
	if d := cmp.Diff([]string{"stop api", "delete api"}, f.asked); d != "" {
		t.Error(d)
	}
}

func TestPlan(t *testing.T) {
	term, f := cluster(t, func(term *terminal) []spec.App {
		a := apiApp(term)
		a.Workers, a.Env, a.WaitReady, a.Order = 4, map[string]string{"A": "old", "GONE": "x"}, true, spec.OrderRestart
		return []spec.App{a}
	})
	code := term.run(t, "plan eco.json")
	golden(t, "plan", strings.ReplaceAll(term.out.String(), term.dir, "/srv"))
	if code != exitRefused || term.errs.Len() > 0 {
		t.Errorf("%d %s", code, term.errs)
	}
	term.run(t, "plan eco.json -json -only api")
	var got []planning.Change
	if err := json.Unmarshal(term.out.Bytes(), &got); err != nil || len(got) != 1 || got[0].Action != planning.ActionChange ||
		!got[0].Renewed {
		t.Errorf("%v %+v", err, got)
	}
	a := apiApp(term)
	a.Workers = 3
	f.apps["api"] = api.Description{App: a}
	term.expect(t, "plan eco.json -only api", exitRefused, "api: changes, and its workers stay\n  workers  3 -> 2\n", "")
	f.apps["api"] = api.Description{App: apiApp(term)}
	term.expect(t, "plan eco.json -only api", exitDone, "api: unchanged\n", "")
	withFile(t, term, "eco.json", strings.Replace(ecosystem, "env: {A: 1}", `env: {A: 1, EMPTY: ""}`, 1))
	term.expect(t, "plan eco.json -only api", exitRefused, "api: changes, and its workers are replaced\n  env.EMPTY  changes\n", "")
	if len(f.asked) > 0 {
		t.Errorf("asked %q", f.asked)
	}
}

func TestValidateAndInit(t *testing.T) {
	term := offline(t)
	withFile(t, term, "eco.json", ecosystem)
	term.expect(t, "validate eco.json", exitDone, "eco.json is valid: 2 apps: api, mailer\n", "")
	term.run(t, "validate eco.json -only api -json")
	var got []spec.App
	if err := json.Unmarshal(term.out.Bytes(), &got); err != nil || len(got) != 1 || got[0].Timeouts.Drain != 30 {
		t.Errorf("%v %+v", err, got)
	}
	withFile(t, term, "secret.json", `{"script": "server.js", "secret_env": {"TOKEN": "hunter2"}}`)
	if term.run(t, "validate secret.json -json"); strings.Contains(term.out.String(), "hunter2") || !strings.Contains(term.out.String(), spec.Masked) {
		t.Errorf("%s", term.out)
	}
	withFile(t, term, "bad.json", "{\n script: 'server.js',\n wach: true,\n autorestart: 3\n}")
	path := filepath.Join(term.dir, "bad.json")
	term.expect(t, "validate bad.json", exitFailed, "", "meshnode: there are 2 problems:\n  "+path+":3: app number 1: wach: there is no such key; did you mean watch?\n  "+
		path+":4: app number 1: autorestart: must be true or false, not \"3\"\n")
	for line, want := range map[string]string{
		"validate":               "which file? there is no ecosystem.config.js here; to make one: meshnode init -yaml",
		"validate a.json b.json": "\"b.json\" is one argument too many; give one file",
		"validate server.js": "server.js is not an app file; the name must end in .config.js, .config.cjs, .config.mjs, .json, " +
			".yaml or .yml",
	} {
		term.expect(t, line, exitFailed, "", "meshnode: "+want+"\nsee: meshnode help validate\n")
	}
	for _, c := range []struct{ line, file, next, warning string }{
		{"init", "ecosystem.config.js", "meshnode deploy", ""},
		{"init -yaml", "meshnode.yaml", "meshnode deploy meshnode.yaml",
			"warning: using ecosystem.config.js and ignoring meshnode.yaml; to use another file, name it\n"},
	} {
		path := filepath.Join(term.dir, c.file)
		term.expect(t, c.line, exitDone, "created "+path+"; check it, then run: "+c.next+"\n", "")
		term.expect(t, c.line, exitFailed, "", c.warning+"meshnode: "+path+" already exists, and was not changed\n")
	}
	term.expect(t, "validate meshnode.yaml", exitDone, "meshnode.yaml is valid: 1 app: "+filepath.Base(term.dir)+"\n", "")
}

// Every key that the comments of init's files offer is one.
func TestInitOffersValidKeys(t *testing.T) {
	if _, err := exec.LookPath("node"); err != nil {
		t.Skip("needs Node.js")
	}
	term := offline(t)
	term.environ = append(os.Environ(), "DATABASE_URL=postgres://db")
	withFile(t, term, "package.json", `{"name": "@acme/shop", "type": "module", "scripts": {"start": "node main.js"}}`)
	withFile(t, term, "main.js", "")
	withFile(t, term, "migrate.js", "")
	commented := regexp.MustCompile(`(?m)^( +)(?:#|//) ([a-z_]+:|[-{])`)
	for _, asYAML := range []bool{true, false} {
		name, text, _ := makeAppFile(term.dir, asYAML)
		withFile(t, term, name, commented.ReplaceAllString(text, "$1$2"))
		term.expect(t, "validate "+name, exitDone, name+" is valid: 2 apps: migrate, shop\n", "")
	}
	_, text, _ := makeAppFile(term.dir, false)
	withFile(t, term, "ecosystem.config.js", text)
	if term.run(t, "validate ecosystem.config.js") != exitFailed || !strings.Contains(term.errs.String(), "cjs") {
		t.Errorf("module.exports in an ES module: %s", term.errs)
	}
}

// The delivered examples are good, as they stand.
func TestDeliveredExamples(t *testing.T) {
	term := offline(t)
	term.environ = os.Environ()
	for name, apps := range map[string]string{"ecosystem.config.js": "2 apps: web, nightly", "meshnode.yaml": "1 app: web"} {
		if _, err := exec.LookPath("node"); err != nil {
			t.Skip("no node in PATH: install Node.js to run this test")
		}
		path, err := filepath.Abs(filepath.Join("..", "..", "..", "deploy", "examples", name))
		if err != nil {
			t.Fatal(err)
		}
		term.expect(t, "validate "+path, exitDone, path+" is valid: "+apps+"\n", "")
	}
}

func TestFileMistakes(t *testing.T) {
	term, f := cluster(t, none)
	for line, want := range map[string]string{
		"start eco.json -mode port":       "-mode cannot be used with an app file; set it in eco.json",
		"start eco.json -env A=1":         "with an app file, -env selects one of its env_* sections; put variables in the file",
		"start eco.json -replace":         "-replace cannot be used with an app file; make the change in eco.json",
		"start eco.json x":                "too many arguments; give only one app file",
		"start eco.json -- x":             "too many arguments; give only one app file",
		"start server.js -only x":         "-only needs an app file, like ecosystem.config.js",
		"reload api -env production":      "-env needs an app file, like ecosystem.config.js",
		"stop api -only x":                "-only needs an app file, like ecosystem.config.js",
		"start server.js -cron-restart x": "-cron-restart: expected 5 to 6 fields, found 1: [x]",
		"start server.js -stop-signal KILL": "-stop-signal: \"KILL\" is not a supported signal; " +
			"use one of SIGTERM, SIGINT, SIGQUIT, SIGHUP, SIGUSR1, SIGUSR2",
		"start server.js -max-restarts -1":   "-max-restarts: \"-1\" is not a whole number of 1 or more",
		"start server.js -stop-exit-codes x": "-stop-exit-codes: \"x\" is not an exit code",
	} {
		term.expect(t, line, exitFailed, "", "meshnode: "+want+"\nsee: meshnode help "+strings.Fields(line)[0]+"\n")
	}
	term.expect(t, "start none.json", exitFailed, "", "meshnode: "+filepath.Join(term.dir, "none.json")+": there is no such file\n")
	if len(f.asked) > 0 {
		t.Errorf("asked %q", f.asked)
	}
}

func TestCareFlags(t *testing.T) {
	f := &fakeNode{}
	term := online(t, f)
	files(t, term)
	term.run(t, "start server.js -detach -namespace shop -node-args --inspect -uid app -gid www -stop-signal int -shutdown-with-message -no-treekill -instance-var SLOT "+
		"-increment-var N -filter-env AWS_* -filter-env KEY -max-memory-restart 300M -c @daily -watch -ignore-watch *.log -watch-delay 500ms -no-autorestart "+
		"-stop-exit-codes 0,42 -max-restarts 5 -min-uptime 5000 -restart-delay 2s -exp-backoff-restart-delay 100 -health /ok -merge-logs -disable-logs -o out.log -e /e.log "+
		"-l all.log -time -log-type json -k 3000 -listen-timeout 1m -instances 2 -no-autostart -source-map-support")
	in := func(name string) string { return filepath.Join(term.dir, name) }
	want := spec.App{
		Name: "server", Namespace: "shop", Command: []string{"node", "--enable-source-maps", "--inspect", in("server.js")}, Dir: term.dir, Workers: 2, Stopped: true, Mode: spec.ModeAuto, Order: spec.OrderStartFirst,
		Env:      map[string]string{"NODE_ENV": "production"},
		Timeouts: spec.Timeouts{Kill: 3, Listen: 60},
		Process: spec.Process{User: "app", Group: "www", InstanceVar: "SLOT", IncrementVar: "N", FilterEnv: []string{"AWS_*", "KEY"}, StopSignal: "SIGINT",
			StopMessage: true, LeaveTree: true, Fork: true},
		Care: spec.Care{
			Restart: spec.Restart{Off: true, StopExitCodes: []int{0, 42}, MinUptime: 5, Max: 5, Delay: 2, Backoff: 0.1, MaxMemory: 300 << 20, Cron: "@daily",
				Watch: []string{term.dir}, IgnoreWatch: []string{"*.log"}, WatchDelay: 0.5},
			Health: spec.Health{Path: "/ok"},
			Logs:   spec.Logs{Off: true, Merge: true, Out: in("out.log"), Err: "/e.log", Both: in("all.log"), DateFormat: "YYYY-MM-DDTHH:mm:ss", JSON: true},
		},
	}
	if len(f.started) != 1 {
		t.Fatalf("%s", term.errs)
	}
	if d := cmp.Diff(want, f.started[0].App); d != "" {
		t.Error(d)
	}
}

func TestNamesOfApps(t *testing.T) {
	f := example()
	f.status.Apps[0].Namespace = "shop"
	f.workers[0].Namespace, f.workers[1].Namespace = "shop", "shop"
	term := online(t, f)
	term.run(t, "stop shop -detach")
	term.run(t, "stop /^m/ api mailer -detach")
	if d := cmp.Diff([]string{"stop api", "stop mailer", "stop api"}, f.asked); d != "" {
		t.Error(d)
	}
	term.run(t, "list shop")
	golden(t, "list-namespace", term.out.String())
	f.workers = f.workers[:2]
	term.colour = true
	term.run(t, "list")
	golden(t, "list-colour", term.out.String())
	term.expect(t, "stop /zz/", exitFailed, "", "meshnode: no app matches /zz/\nsee: meshnode help stop\n")
}

func TestSmallVerbs(t *testing.T) {
	f := example()
	term := online(t, f)
	term.expect(t, "pid api", exitDone, "4711\n", "")
	term.expect(t, "pid", exitDone, "web-1 4711\nweb-2 12\n", "")
	term.expect(t, "env api", exitDone, "NODE_ENV=production\nTOKEN=s3cret\n", "")
	term.expect(t, "env", exitFailed, "", "meshnode: which app? give its name\nsee: meshnode help env\n")
	term.run(t, "jlist mailer")
	var listed []pm2Worker
	if err := json.Unmarshal(term.out.Bytes(), &listed); err != nil || len(listed) != 1 {
		t.Fatalf("%v %s", err, term.out)
	}
	if w := listed[0]; w.App != "mailer" || w.Name != "mailer" || w.PMID != 12 || w.PID != 12 || w.Monit.Memory != 1023 || w.Env.Status != "online" || w.Env.ExecMode != "fork_mode" ||
		time.Since(time.UnixMilli(w.Env.Since)) < 59*time.Second {
		t.Errorf("%+v", w)
	}
	for _, word := range []string{"save", "resurrect"} {
		if term.run(t, word); term.out.Len() == 0 || term.errs.Len() > 0 {
			t.Errorf("%s: %s%s", word, term.out, term.errs)
		}
	}
}

// The process that listens on the socket is told to end, and waited for.
func TestKill(t *testing.T) {
	term := online(t, example())
	if pid, err := (&target{}).nodePID(t.Context(), term.console); err != nil || pid != os.Getpid() {
		t.Errorf("%d, %v", pid, err)
	}
	term.boot = boot{systemd: true, systemctl: func(context.Context, ...string) error { return nil }}
	term.expect(t, "kill", exitFailed, "", "meshnode: the node is a service, and would come back; use: systemctl stop meshnode\n")
	offline(t).run(t, "kill")
}

func TestRunFile(t *testing.T) {
	term := offline(t)
	withFile(t, term, "eco.json", ecosystem)
	var ran []string
	term.runNode = func(ctx context.Context, _ config.Settings, o local.NodeOptions) error {
		app, err := o.LoadApp(ctx)
		if err == nil {
			ran = append(ran, app.Name)
		}
		return err
	}
	term.expect(t, "run eco.json -only api", exitDone, "", "")
	term.expect(t, "run eco.json", exitFailed, "", "meshnode: eco.json holds 2 apps; pick one with -only, or run the node and then: meshnode start eco.json\nsee: meshnode help run\n")
	term.expect(t, "run -", exitFailed, "",
		"meshnode: run cannot use standard input, because it rereads the app when the node restarts; name a file\nsee: meshnode help run\n")
	if d := cmp.Diff([]string{"api"}, ran); d != "" {
		t.Error(d)
	}
}

func TestInitNamesTheAppAfterItsFolder(t *testing.T) {
	for folder, want := range map[string]string{"Bob's app": "Bob-s-app", "all": "all-app", "läden": "läden", "+": "app"} {
		if _, text, _ := makeAppFile(filepath.Join(t.TempDir(), folder), true); !strings.Contains(text, "name: '"+want+"'") {
			t.Errorf("%s: want %s in:\n%s", folder, want, text)
		}
	}
}
