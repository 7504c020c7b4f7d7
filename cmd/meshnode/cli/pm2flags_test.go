package cli

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"meshnode/store/spec"
)

// All flags of "pm2 start" in PM2 7.0.4.
const (
	pm2Switches = `s silent m mini-list time disable-logs a update-env f force shutdown-with-message x execute-command wait-ip w write
		no-daemon source-map-support disable-source-map-support wait-ready merge-logs watch no-color no-vizion no-autostart
		no-autorestart no-treekill no-pmx no-automation trace disable-trace attach v8 event-loop-inspector deep-monitoring
		fresh daemon container dist dockerdaemon`
	pm2Options = `ext=js n=a name=a interpreter=none interpreter-args=--x node-args=--x o=o.log output=o.log e=e.log error=e.log
		l=l.log log=l.log filter-env=A log-type=json log-date-format=HH env=production i=2 instances=2 parallel=2 p=a.pid
		pid=a.pid k=3000 kill-timeout=3000 listen-timeout=3000 max-memory-restart=300M restart-delay=100
		exp-backoff-restart-delay=100 max-restarts=3 u=www uid=www gid=www namespace=x cwd=sub hp=/x service-name=x
		c=@daily cron=@daily cron-restart=@daily ignore-watch=a watch-delay=4 stop-exit-codes=0 sort=name image-name=x
		node-version=20`
)

func TestFlagsOfPM2(t *testing.T) {
	for flag := range strings.FieldsSeq(pm2Switches + " " + pm2Options) {
		f := &fakeNode{}
		term := online(t, f)
		files(t, term)
		name, value, _ := strings.Cut(flag, "=")
		line := strings.TrimSpace("start binary --" + name + " " + value)
		if len(name) == 1 {
			line = strings.TrimSpace("start binary -" + name + " " + value)
		}
		if code := term.run(t, line); code != exitDone || len(f.started) != 1 {
			t.Errorf("%s: exit code %d, %s", line, code, term.errs)
		}
		if warnings := strings.Count(term.errs.String(), "warning: "); warnings > 1 {
			t.Errorf("%s: %s", line, term.errs)
		}
	}
	term := online(t, &fakeNode{})
	files(t, term)
	term.run(t, "start server.js --update-env -f --no-vizion")
	for _, want := range []string{"-update-env has no meaning here; workers get", "-f has no meaning here; for more workers: -i", "-no-vizion has no meaning here\n"} {
		if !strings.Contains(term.errs.String(), want) {
			t.Errorf("no %q in %s", want, term.errs)
		}
	}
}

// Flags given with an app file have the same effect as in PM2.
func TestFlagsOfPM2BesideAFile(t *testing.T) {
	term, f := cluster(t, none)
	if code := term.run(t, "start eco.json -only api --watch --namespace shop --ignore-watch tmp -i 4 --update-env"); code != exitDone {
		t.Fatalf("%d %s", code, term.errs)
	}
	a := f.started[0].App
	if a.Namespace != "shop" ||
		!slices.Equal(a.Restart.Watch, []string{term.dir}) ||
		!slices.Equal(a.Restart.IgnoreWatch, []string{"tmp"}) ||
		a.Workers != 2 {
		t.Errorf("%+v", a)
	}
	if !strings.Contains(term.errs.String(), "warning: -i is ignored, as in PM2; set it in eco.json\n") {
		t.Error(term.errs)
	}
	if code := term.run(t, "reload eco.json -only api --update-env --parallel 2 -f"); code != exitDone {
		t.Errorf("%d %s", code, term.errs)
	}
}

func TestSeveralScriptsAndForkMode(t *testing.T) {
	f := &fakeNode{}
	term := online(t, f)
	files(t, term)
	if err := os.MkdirAll(filepath.Join(term.dir, "src"), 0o755); err != nil {
		t.Fatal(err)
	}
	term.run(t, "start server.js app.cjs -x -i 1")
	if len(f.started) != 2 ||
		f.started[1].App.Name != "app" ||
		!f.started[0].App.Process.Fork ||
		f.started[0].App.Order != spec.OrderStopFirst {
		t.Errorf("%+v %s", f.started, term.errs)
	}
	f.started = nil
	term.run(t, "start server.js --watch src")
	if len(f.started) != 1 || !slices.Equal(f.started[0].App.Restart.Watch, []string{filepath.Join(term.dir, "src")}) || f.started[0].App.Process.Fork {
		t.Errorf("%+v %s", f.started, term.errs)
	}
	term.expect(t, "start app.cjs app.mjs", exitFailed, "", "meshnode: two of them would be called app; start them one by one, each with a -name\nsee: meshnode help start\n")
}

// PM2 accepts its quiet flags before or after any command. Deploy scripts run "pm2 delete -s api || true", where a rejected flag would
// silently leave the app running.
func TestFlagsForLessOutput(t *testing.T) {
	for _, line := range []string{"delete -s api", "delete api --silent", "-s delete api", "--no-color -m delete api"} {
		term, f := cluster(t, func(*terminal) []spec.App { return []spec.App{{Name: "api"}} })
		if code := term.run(t, line); code != exitDone || !slices.Equal(f.asked, []string{"delete api"}) || strings.Contains(term.errs.String(), "warning") {
			t.Errorf("%s: exit code %d, %v, %s", line, code, f.asked, term.errs)
		}
	}
	for line, want := range map[string]string{"ls -m": "no apps yet", "list --mini-list --silent": "no apps yet", "save -s": "everything is saved"} {
		term, _ := cluster(t, none)
		if code := term.run(t, line); code != exitDone || !strings.Contains(term.out.String(), want) {
			t.Errorf("%s: exit code %d, %s%s", line, code, term.out, term.errs)
		}
	}
	offline(t).expect(t, "-s", exitFailed, "", "meshnode: there is no flag -s\nsee: meshnode help\n")
}

func TestFlagsOfPM2WithoutTheirValue(t *testing.T) {
	for _, line := range []string{"--log --time", "--time -l", "--filter-env --time", "--time --log -- x"} {
		f := &fakeNode{}
		term := online(t, f)
		files(t, term)
		if code := term.run(t, "start server.js "+line); code != exitDone {
			t.Fatalf("%s: exit code %d, %s", line, code, term.errs)
		}
		if a := f.started[0].App; a.Logs.DateFormat == "" || a.Logs.Both != "" || len(a.Process.FilterEnv) > 0 {
			t.Errorf("%s: %+v", line, a)
		}
	}
}
