package cli

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
)

// fakeTools returns a folder of shell scripts for use as PATH. A name with an empty script links to the real program.
func fakeTools(t *testing.T, scripts map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, script := range scripts {
		path := filepath.Join(dir, name)
		var err error
		if script == "" {
			var real string
			if real, err = exec.LookPath(name); err == nil {
				err = os.Symlink(real, path)
			}
		} else {
			fixture.WriteExecutable(t, path, []byte("#!/bin/sh\n"+script+"\n"), 0o755)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// make -n prints the commands without running any.
func TestMakeShowsAndDoesNothing(t *testing.T) {
	lab.Beside(t)
	mark := filepath.Join(t.TempDir(), "ran")
	dir := fakeTools(t, map[string]string{"go": "echo go >>" + mark, "npm": "echo npm >>" + mark, "apt-get": "echo apt-get >>" + mark})
	for _, target := range []string{"test", "check", "build", "fuzz-short"} {
		c := exec.Command("make", "-n", "-C", "../../../..", target, "GO="+filepath.Join(dir, "go"))
		c.Env = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"))
		out, err := c.CombinedOutput()
		if err != nil || !strings.Contains(string(out), "go") {
			t.Errorf("make -n %s: %v\n%s", target, err, out)
		}
		if ran, err := os.ReadFile(mark); err == nil {
			t.Errorf("make -n %s ran %s", target, ran)
			os.Remove(mark)
		}
	}
}

// .ci/setup installs missing packages only as root, and reports what is still missing.
func TestSetupOfTests(t *testing.T) {
	lab.Beside(t)
	aptLog := filepath.Join(t.TempDir(), "asked")
	for _, c := range []struct {
		user, calls string
	}{{"0", "update -q\ninstall -q -y --no-install-recommends "}, {"1000", ""}} {
		os.Remove(aptLog)
		dir := fakeTools(t, map[string]string{"id": "echo " + c.user, "apt-get": `echo "$@" >>` + aptLog, "dirname": "", "env": "",
			"true": "", "make": ""})
		setup := exec.Command("/bin/sh", linkSetupIntoEmptyClone(t))
		setup.Env = []string{"PATH=" + dir}
		out, err := setup.Output()
		if setup.ProcessState.ExitCode() != 1 {
			t.Errorf("as user %s: %v", c.user, err)
		}
		calls, _ := os.ReadFile(aptLog) // absent if apt-get was not called
		if !strings.HasPrefix(string(calls), c.calls) ||
			(c.calls == "" && len(calls) > 0) ||
			(c.calls != "" && !strings.Contains(string(calls), " gcc")) {
			t.Errorf("as user %s: apt-get was asked for %q", c.user, calls)
		}
		for _, want := range []string{"the race detector", "Node.js"} {
			if !strings.Contains(string(out), want) {
				t.Errorf("as user %s: %q is not said to be left out:\n%s", c.user, want, out)
			}
		}
		if reported := strings.Contains(string(out), "network namespaces"); reported != (c.user != "0") {
			t.Errorf("as user %s:\n%s", c.user, out)
		}
	}
}
