package doctor

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"meshnode/node/host/processes/cgroup"
	"meshnode/node/portable/api"
	"meshnode/node/workers/supervisor"
)

func TestNeeds(t *testing.T) {
	dir := t.TempDir()
	script := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte("#!/bin/sh\n"+text+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
		return path
	}
	missing := func(folder string, command ...string) api.Check {
		_, err := supervisor.FindProgram(folder, command)
		if err == nil {
			t.Fatalf("%v is found in %s", command, folder)
		}
		return cannotStartFinding("web", "n", err)
	}
	for name, c := range map[string]struct {
		got                 api.Check
		state, what, remedy string
	}{
		"folder": {missing("/nowhere", "node", "/a.js"), api.CheckFinding,
			"web cannot be started on n: the app's folder /nowhere is not on this server", "copy the app here"},
		"script":  {missing(dir, "node", dir+"/a.js"), api.CheckFinding, dir + "/a.js is not on this server", "copy the app here"},
		"binary":  {missing(dir, "bin/server"), api.CheckFinding, dir + "/bin/server is not on this server", "copy it here"},
		"program": {missing(dir, "no-such-program"), api.CheckFinding, "it is not in PATH", "install it there"},
		"new":     {checkNodeJS(t.Context(), "n", script("new", "echo v22.1.0"), "web", false), api.CheckWell, "v22.1.0", ""},
		"old": {checkNodeJS(t.Context(), "n", script("old", "echo v16.20.2"), "web", false), api.CheckFinding,
			"web runs with Node.js v16.20.2 on n", "install a newer one there, then: meshnode reload web"},
		"silent": {checkNodeJS(t.Context(), "n", script("silent", "exit 1"), "web", false), api.CheckFinding, "does not say its version",
			"silent --version"},
		"no limits": {appRequirements{}.checkCgroups("n", cgroup.Missing()), api.CheckWell, "no control groups on n", ""},
		"limits":    {appRequirements{limitedApp: "web"}.checkCgroups("n", nil), api.CheckWell, "control groups of their own", ""},
		"not to keep": {appRequirements{limitedApp: "web"}.checkCgroups("n", cgroup.Missing()), api.CheckFinding,
			"the limits of web cannot be enforced on n", "take the limits out"},
	} {
		if c.got.State != c.state || !strings.Contains(c.got.What, c.what) || !strings.Contains(c.got.Remedy, c.remedy) {
			t.Errorf("%s: %+v", name, c.got)
		}
	}
}
