package cli

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"meshnode/store/spec"
)

// production returns the app file's api app as started with -env production.
func production(term *terminal) []spec.App {
	a := apiApp(term)
	a.Env, a.Process.Environment = map[string]string{"A": "2"}, "production"
	return []spec.App{a}
}

// An app keeps the environment it was started with until another is named, so omitting -env changes no variable.
func TestEnvironmentIsRemembered(t *testing.T) {
	term, f := cluster(t, production)
	const notice = "api: -env production, as before; to use only the env key: -env default\n"
	term.expect(t, "plan eco.json -only api", exitDone, "api: unchanged\n", notice)
	term.expect(t, "start eco.json -only api", exitDone, "api: unchanged; for new code: meshnode reload eco.json\n", notice)
	term.expect(t, "apply eco.json -only api", exitDone, "api: unchanged\n", notice)
	for _, verb := range []string{"reload", "restart"} {
		if term.run(t, verb+" eco.json -only api"); !strings.HasPrefix(term.errs.String(), notice) {
			t.Errorf("%s: %s", verb, term.errs)
		}
	}
	if d := cmp.Diff([]string{"reload api", "reload api stop-first"}, f.asked); d != "" {
		t.Error(d)
	}
	// A new app in the file gets the same environment as the others.
	withFile(t, term, "more.json", strings.Replace(ecosystem, "autostart: false", "env: {A: 1}, env_production: {A: 3}", 1))
	term.run(t, "apply more.json")
	if len(f.started) != 1 ||
		f.started[0].App.Name != "mailer" ||
		f.started[0].App.Env["A"] != "3" ||
		f.started[0].App.Process.Environment != "production" {
		t.Errorf("%+v", f.started)
	}
	// An explicit -env overrides the remembered environment.
	f.started = nil
	term.run(t, "reload eco.json -only api -env default")
	if len(f.started) != 1 ||
		f.started[0].App.Env["A"] != "1" ||
		f.started[0].App.Process.Environment != "" ||
		strings.Contains(term.errs.String(), "warning") {
		t.Errorf("%+v %s", f.started, term.errs)
	}
}

// A JavaScript app file that reads process.argv, as PM2 allows, sees the remembered environment there.
func TestRememberedEnvironmentOfScripts(t *testing.T) {
	term, f := cluster(t, production)
	if _, err := exec.LookPath("node"); err != nil {
		t.Skip("no node in PATH: install Node.js to run this test")
	}
	term.environ = append(os.Environ(), "MESHNODE_ADDR="+filepath.Join(term.dir, "s"))
	withFile(t, term, "eco.config.js", `const live = process.argv.includes('production');
console.error('read');
module.exports = { apps: [{ name: 'api', script: 'server.js', env: { LIVE: live } }] };`)
	term.run(t, "apply eco.config.js")
	if len(f.started) != 1 || f.started[0].App.Env["LIVE"] != "true" || strings.Count(term.errs.String(), "read\n") != 1 {
		t.Errorf("%+v %s", f.started, term.errs)
	}
}

// If one entry of an app file runs as two apps, the command asks for -env instead of picking one.
func TestAppendedEnvironments(t *testing.T) {
	twins := func(term *terminal) []spec.App {
		one, other := apiApp(term), apiApp(term)
		one.Name, one.Process.Environment = "api-production", "production"
		other.Name, other.Process.Environment = "api-staging", "staging"
		return []spec.App{one, other}
	}
	term, f := cluster(t, twins)
	withFile(t, term, "eco.json", `{ name: "api", script: "server.js", append_env_to_name: true, env_production: {A: 1}, env_staging: {A: 2} }`)
	term.expect(t, "reload eco.json", exitFailed, "", "meshnode: "+filepath.Join(term.dir, "eco.json")+
		":1: app api: runs as api-production and as api-staging; choose one with -env\n")
	f.status.Apps = f.status.Apps[:1]
	term.run(t, "reload eco.json")
	if len(f.started) != 1 || f.started[0].App.Name != "api-production" || f.started[0].App.Env["A"] != "1" {
		t.Errorf("%+v %s", f.started, term.errs)
	}
}

// Commands that apply an app file first print the changes, in the format of plan.
func TestChangesAreShownBefore(t *testing.T) {
	term, f := cluster(t, func(term *terminal) []spec.App { return []spec.App{apiApp(term)} })
	withFile(t, term, "eco.json", strings.Replace(ecosystem, "{A: 1}", "{A: 7}", 1))
	for _, verb := range []string{"start", "reload", "restart", "apply"} {
		term.run(t, "plan eco.json -only api")
		planned := term.out.String()
		if term.run(t, verb+" eco.json -only api"); !strings.HasPrefix(term.errs.String(), planned) || !strings.Contains(planned, "env.A") {
			t.Errorf("%s: %s, want first %s", verb, term.errs, planned)
		}
	}
	term.run(t, "reload eco.json -detach")
	if !strings.Contains(term.errs.String(), "mailer: is new\n") {
		t.Error(term.errs)
	}
	if len(f.started) != 6 {
		t.Errorf("%+v", f.started)
	}
}

// Reloading an app file replaces the workers even if no changed setting affects them, because users deploy new code this way.
func TestReloadByFileAlwaysRenews(t *testing.T) {
	scaledUp := func(term *terminal) []spec.App {
		a := apiApp(term)
		a.Workers = 3
		return []spec.App{a}
	}
	for line, want := range map[string][]string{
		"reload eco.json -only api":  {"start api", "reload api"},
		"restart eco.json -only api": {"start api", "reload api stop-first"},
		"apply eco.json -only api":   {"start api"},
	} {
		term, f := cluster(t, scaledUp)
		term.run(t, line)
		if d := cmp.Diff(want, f.asked); d != "" {
			t.Errorf("%s: %s", line, d)
		}
		if shown := strings.Contains(term.errs.String(), "workers are replaced"); shown != (len(want) == 2) {
			t.Errorf("%s: %s", line, term.errs)
		}
	}
}
