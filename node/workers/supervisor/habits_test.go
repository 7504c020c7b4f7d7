package supervisor

import (
	"slices"
	"strings"
	"testing"
)

// Workers get the environment variables that programs expect from PM2 and elsewhere, unless the app sets them itself.
func TestVariablesThatProgramsKnow(t *testing.T) {
	o := Options{Node: "n1", Preload: "/p.cjs"}
	env := func(s Spec, slot int, nodeEnv ...string) []string {
		s.App = "API Server"
		return o.environ(nodeEnv, &workerProcess{spec: s, Worker: Worker{Slot: slot}, marker: "r"})
	}
	pm2 := Account{PM2: true}
	for name, c := range map[string]struct {
		got  []string
		want string
	}{
		"number":                {env(Spec{}, 2), "pm_id=2"},
		"name":                  {env(Spec{Account: pm2}, 0), "name=API Server"},
		"no instance":           {env(Spec{Env: []string{"NODE_APP_INSTANCE="}}, 1, "NODE_APP_INSTANCE=9"), "NODE_APP_INSTANCE="},
		"instance":              {env(Spec{}, 1, "NODE_APP_INSTANCE=9"), "NODE_APP_INSTANCE=1"},
		"own name":              {env(Spec{Account: pm2, Env: []string{"name=mine"}}, 0), "name=mine"},
		"python":                {env(Spec{Command: []string{"/venv/bin/python3.11", "a.py"}}, 0), "PYTHONUNBUFFERED=1"},
		"python, told not to":   {env(Spec{Command: []string{"python3"}, Env: []string{"PYTHONUNBUFFERED="}}, 0), "PYTHONUNBUFFERED="},
		"folder":                {env(Spec{Dir: "/srv/app/current"}, 0, "PWD=/root"), "PWD=/srv/app/current"},
		"folder of its own":     {env(Spec{Dir: "/srv", Env: []string{"PWD=/x"}}, 0, "PWD=/root"), "PWD=/x"},
		"counted from nothing":  {env(Spec{Account: Account{IncrementVar: "N"}}, 2), "N=2"},
		"counted from a number": {env(Spec{Account: Account{IncrementVar: "N"}, Env: []string{"N=3000"}}, 2), "N=3002"},
		"sources":               {env(Spec{Account: pm2, Mode: ModeCluster}, 0, "NODE_OPTIONS=--x"), `NODE_OPTIONS=--x --enable-source-maps --require "/p.cjs"`},
		"no sources":            {env(Spec{Account: pm2, Mode: ModeCluster, Env: []string{"disable_source_map_support=true"}}, 0), `NODE_OPTIONS=--require "/p.cjs"`},
	} {
		if !slices.Contains(c.got, c.want) {
			t.Errorf("%s: no %s in %q", name, c.want, c.got)
		}
	}
	for _, e := range env(Spec{Command: []string{"/bin/server"}}, 0) {
		if strings.HasPrefix(e, "name=") || strings.HasPrefix(e, "PYTHON") {
			t.Errorf("%s in the environment of any program", e)
		}
	}
	got := env(Spec{Account: Account{FilterEnv: []string{"*SECRET*", "AWS*", "ONE"}}}, 0, "MY_SECRET_KEY=1", "SECRET=1", "AWS_KEY=1", "X_AWS=1", "ONE=1", "ONES=1")
	if all := strings.Join(got, " "); strings.Contains(all, "SECRET") ||
		strings.Contains(all, "AWS_KEY") ||
		strings.Contains(all, "ONE=") ||
		!strings.Contains(all, "X_AWS=1") ||
		!strings.Contains(all, "ONES=1") {
		t.Errorf("filtered: %s", all)
	}
}
