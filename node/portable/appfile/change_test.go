package appfile

import (
	"flag"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"meshnode/store/spec"
)

func parsedFlags(t *testing.T, declare func(*flag.FlagSet) *Flags, line string) *Flags {
	t.Helper()
	set := flag.NewFlagSet("", flag.ContinueOnError)
	f := declare(set)
	if err := set.Parse(strings.Fields(line)); err != nil {
		t.Fatal(err)
	}
	return f
}

func runningApp() spec.App {
	a := spec.App{Name: "a", Command: []string{"node"}, Dir: "/srv", Workers: 2, Env: map[string]string{"A": "1"}}
	a.Process.SecretEnv, a.Overrides = map[string]string{"S": "x"}, []string{"env.A"}
	a.Placement = spec.Placement{Total: 2, Pinned: true}
	return a
}

func changedKeys(from, to spec.App) (keys []string) {
	to.Saved = from.Saved
	for _, d := range spec.Diff(from, to) {
		keys = append(keys, d.Key)
	}
	return keys
}

func TestOverrideChangesAndMarks(t *testing.T) {
	for _, tt := range []struct {
		line       string
		besideFile bool
		want       string // the changed keys, and the overrides
	}{
		{"-i 3", false, "[workers] [env.A instances]"},
		{"-env B=2", true, "[env.B] [env.A env.B]"},
		{"-env A-", true, "[env.A] []"},
		{"-env S-", false, "[process.secret_env.S] [env.A]"},
		{"-secret-env T=1", true, "[process.secret_env.T] [env.A env.T]"},
		{"-host a.test", false, "[web.hosts] [env.A hosts]"},
		{"-host a.test -i 3 -env production", true, "[] [env.A]"},
		{"-on-node h -on-zone=", false, "[placement.nodes] [env.A on]"},
		{"-total 3", false, "[placement.total] [env.A total]"},
		{"-total=", false, "[placement.pinned placement.total] [env.A]"},
		{"-i -1", false, "refused"},
		{"-env=", false, "refused"},
	} {
		app, err := parsedFlags(t, NewOverrideFlags, tt.line).applyOverrides(runningApp(), nil, tt.besideFile)
		got := fmt.Sprint(changedKeys(runningApp(), app), app.Overrides)
		if err != nil {
			got = "refused"
		}
		if got != tt.want {
			t.Errorf("%s: got %s (%v), want %s", tt.line, got, err, tt.want)
		}
	}
}

func TestOverridesOutlastTheFile(t *testing.T) {
	old := spec.App{Workers: 2, Env: map[string]string{"A": "1", "B": "1", "C": "1"}}
	for _, key := range []string{"env.A", "env.B", "env.C", spec.WorkersOverride, spec.TotalOverride} {
		old = old.WithOverride(key, true)
	}
	file := spec.App{Env: map[string]string{"A": "2", "B": "1"}}
	file.Placement = spec.Placement{Total: 1, Pinned: true}
	got, hidden := keepOverrides(file, old)
	if d := spec.Diff(old, got); d != nil || fmt.Sprint(hidden) != "[env.A instances total]" {
		t.Errorf("got differences %v and hidden keys %v", d, hidden)
	}
}

func TestFlagsThatAreRemembered(t *testing.T) {
	for line, want := range map[string]string{
		"-i 2": "[user=u watch=true]", "-user a -user b": "[user=b watch=true]", "-user= -watch=false": "[]",
		"-group g -namespace n": "[namespace=n user=u group=g watch=true]",
	} {
		merged := parsedFlags(t, NewFlags, line).mergeRemembered(map[string]string{"user": "u", "watch": "true"})
		if got := FormatSavedFlags(spec.Saved{Flags: merged}); fmt.Sprint(got) != want {
			t.Errorf("%s: got %v, want %s", line, got, want)
		}
	}
	var old, app spec.App
	old.Namespace, old.Process.User, old.Process.Group, app.Process.Group = "n", "u", "g", "h"
	old.Bundle, app.Bundle.SharedPaths = spec.Bundle{Name: "x", Build: "b", SharedPaths: []string{"web/up", "web/db"}}, []string{"db"}
	if got, want := fmt.Sprint(FormatSavedFlags(inferFlags(old, app, "web"))), "[namespace=n user=u build=b shared=up]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if got := inferFlags(old.WithStage("qa"), app, "web"); !got.IsEmpty() {
		t.Errorf("got %v for an app that remembers its flags", got)
	}
}

func TestChangeForgetsOnlyWhatWasTyped(t *testing.T) {
	app := runningApp()
	app.Restart.Watch, app.Clients.ProxyProtocol, app.Logs.DateFormat = []string{"/w"}, []string{"*"}, "YYYY"
	app.Web.Root, app.Web.ClientCA, app.Web.Assets.Folders = "/r", "ca", map[string]string{"/a": "/d"}
	for line, want := range map[string]string{
		"": "[]", "-time": "[]", "-watch=false": "[restart.watch]", "-proxy-protocol=false": "[clients.proxy_protocol]",
		"-root=": "[web.root]", "-client-ca=": "[web.client_ca]", "-assets /b=c": "[web.assets.folders./a]",
		"-time=false": "[logs.date_format]", "-total=": "[placement.pinned placement.total]",
	} {
		f, err := parsedFlags(t, NewFlags, line).replayOn(app)
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(changedKeys(app, f.app)); got != want {
			t.Errorf("%s: got %s, want %s", line, got, want)
		}
	}
}

func TestCommandIsSplitAtItsScript(t *testing.T) {
	for command, want := range map[string]string{
		"node /a.js /b": "{node [] /a.js [/b]} true", "node -r /r.js --x /a.js b": "{node [-r /r.js --x] /a.js [b]} true",
		"/bin/node --import /i.js /a.js": "{/bin/node [--import /i.js] /a.js []} true", "node -r /r.js a.js": "{ []  []} false",
		"python /a.py": "{ []  []} false",
	} {
		if p, ok := splitCommand(strings.Fields(command), ""); fmt.Sprint(p, ok) != want {
			t.Errorf("%s: got %v %v, want %s", command, p, ok, want)
		}
	}
}

func TestRedirectsAsLines(t *testing.T) {
	const lines = "# note\n/a/../b/ /ü 302 # note\n\n/c=/d?e=f\nhttp://A.test https://b.test/\nc.test /x"
	got, err := readRedirects(value{kind: text, word: lines})
	want := []spec.Redirect{{From: "/b/", To: "/%C3%BC", Code: 302}, {From: "/c", To: "/d?e=f", Code: 301},
		{From: "a.test/*", To: "https://b.test/*", Code: 301}, {From: "c.test/*", To: "/x", Code: 301}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
	for _, line := range []string{"/a", "/a /b c", "/a /b 301 x", "/a /$1", "/:id /b", "/a="} {
		if got, err := parseRedirect(line); err == nil {
			t.Errorf("%s: got %v, want an error", line, got)
		}
	}
}

func TestWithinComparesWholeNames(t *testing.T) {
	for path, want := range map[string]bool{"/s/a": true, "/s/a/b": true, "/s/a/..b": true, "/s/ab": false, "/s": false, "b": false} {
		if got := IsWithin("/s/a", path); got != want {
			t.Errorf("%s: got %v, want %v", path, got, want)
		}
	}
}

func TestChangeWorksOutDerivedOptionsAnew(t *testing.T) {
	for _, tt := range []struct {
		total, workers int
		fork           bool
		drain          float64
		want           string
	}{
		{1, 2, false, 5, `"" 5`}, {0, 1, true, 5, `"" 0`}, {0, 1, true, 7, `"" 7`}, {0, 1, false, 5, `"stop-first" 5`},
		{2, 2, true, 7, `"stop-first" 7`},
	} {
		app := runningApp()
		app.Order, app.Stopped, app.Release, app.Timeouts.Drain = spec.OrderStopFirst, true, 3, tt.drain
		app.Placement.Total, app.Workers, app.Process.Fork = tt.total, tt.workers, tt.fork
		app = withoutDerived(app)
		if got := fmt.Sprintf("%q %v", app.Order, app.Timeouts.Drain); got != tt.want || app.Stopped || app.Release != 0 {
			t.Errorf("%+v: got %s, stopped %v, release %d", tt, got, app.Stopped, app.Release)
		}
	}
}
