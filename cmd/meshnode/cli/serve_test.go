package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// The serve command turns a folder into an app, and takes the arguments of "pm2 serve".
func TestServe(t *testing.T) {
	term, f := cluster(t, none)
	if err := os.Mkdir(filepath.Join(term.dir, "dist"), 0o755); err != nil {
		t.Fatal(err)
	}
	here := "meshnode serve -here "
	for typed, want := range map[string]string{
		"serve":                             "static-page-server-8080 [:8080] " + here + term.dir + " ",
		"serve dist 3000 --spa":             "static-page-server-3000 [:3000] " + here + "-spa " + term.dir + "/dist ",
		"serve 3000":                        "static-page-server-3000 [:3000] " + here + term.dir + " ",
		"serve dist -n web -host shop.test": "web [] " + here + term.dir + "/dist ",
		"expose dist -port 81 -ftp":         "static-page-server-81 [:81] " + here + term.dir + "/dist true",
		"serve dist 99999":                  "usage",
		"serve none":                        "usage",
		"serve dist 80 more":                "usage",
		"serve dist -basic-auth-username u": "usage",
		"serve dist -basic-auth-password p": "usage",
	} {
		f.started = nil
		code := term.run(t, typed)
		if want == "usage" {
			if code == exitDone || len(f.started) > 0 {
				t.Errorf("%s: exit %d, %+v", typed, code, f.started)
			}
			continue
		}
		if len(f.started) != 1 {
			t.Errorf("%s: exit %d, %s", typed, code, term.errs.String())
			continue
		}
		a := f.started[0].App
		if got := fmt.Sprint(a.Name, " ", a.Listen, " ", strings.Join(a.Command, " "), " ", a.Env["PM2_SERVE_FTP"]); got != want || a.Workers != 1 {
			t.Errorf("%s: %q with %d workers, want %q", typed, got, a.Workers, want)
		}
	}
}

// The password is a secret variable where the cluster can keep one, and a plain one elsewhere.
func TestServeWithPassword(t *testing.T) {
	for _, trusted := range []*api.Trusted{nil, {}} {
		term, f := cluster(t, none)
		f.status.Members = []api.MemberStatus{{Node: "a", Standing: api.Standing{Trusted: trusted}}}
		if code := term.run(t, "serve -basic-auth-username u -basic-auth-password p"); code != exitDone || len(f.started) != 1 {
			t.Fatalf("exit %d, %s", code, term.errs.String())
		}
		a := f.started[0].App
		if _, secret := a.Process.SecretEnv[spec.BasicAuthPassword]; secret != (trusted != nil) ||
			a.Variable(spec.BasicAuthPassword) != "p" || !a.NeedsPassword() {
			t.Errorf("%v, %v", a.Env, a.Process.SecretEnv)
		}
	}
}

// Unset shell variables give both flags an empty value.
func TestServeRefusesEmptyCredentials(t *testing.T) {
	term, f := cluster(t, none)
	code := term.execute(t.Context(), []string{"serve", "-basic-auth-username", "", "-basic-auth-password", ""})
	if code == exitDone || len(f.started) > 0 || !strings.Contains(term.errs.String(), "it is empty") {
		t.Errorf("exit %d, %d apps started: %s", code, len(f.started), term.errs)
	}
}
