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

// Tests skip themselves when a download is missing, so only the exit code of the setup keeps CI from passing without them.
func TestSetupFailsWithoutItsDownloads(t *testing.T) {
	lab.Beside(t)
	for _, c := range []struct{ name, failing, absent, want string }{
		{name: "nothing is missing"},
		{name: "go fails", failing: "go", want: "go cannot fetch"},
		{name: "npm fails", failing: "npm", want: "npm cannot fetch"},
		{name: "no npm", absent: "npm", want: "there is no npm"},
		{name: "no node", absent: "node", want: "install Node.js"},
		{name: "no disk", failing: "debootstrap", want: "tests on servers with systemd"},
	} {
		t.Run(c.name, func(t *testing.T) {
			scripts := map[string]string{"id": "echo 0", "dirname": ""}
			for name := range strings.FieldsSeq("strace ip nft ps make gcc zsh fish python3 nginx go node npm touch " +
				"gunicorn uvicorn puma php debootstrap mkfs.ext4 haproxy pg_ctlcluster promtool chromium") {
				scripts[name] = "exit 0"
			}
			if c.failing != "" {
				scripts[c.failing] = "exit 1"
			}
			scripts["go"] = `[ "$1" != env ] || echo "$PWD/gopath"; ` + scripts["go"]
			delete(scripts, c.absent)
			setup := exec.CommandContext(t.Context(), "/bin/sh", linkSetupIntoEmptyClone(t))
			setup.Env = []string{"PATH=" + fakeTools(t, scripts)}
			out, err := setup.Output()
			if strings.Contains(string(out), "the package ") {
				t.Skip("needs openssh-server and libc6-dev: run .ci/setup")
			}
			if (err != nil) != (c.want != "") || !strings.Contains(string(out), c.want) {
				t.Errorf("exit code %d, output %q; want 0 only if nothing is missing, and %q", setup.ProcessState.ExitCode(), out, c.want)
			}
		})
	}
}

// linkSetupIntoEmptyClone returns the path of .ci/setup in a folder where nothing has been downloaded.
func linkSetupIntoEmptyClone(t *testing.T) string {
	t.Helper()
	clone := t.TempDir()
	for _, folder := range []string{".ci", "e2e/apps", "e2e/bench", "e2e/lab/machines", "e2e/suites/apps/nextjs/testdata/shop",
		"e2e/suites/apps/deploys/testdata/runtimes"} {
		if err := os.MkdirAll(filepath.Join(clone, folder), 0o750); err != nil {
			t.Fatal(err)
		}
	}
	fixture.WriteExecutable(t, filepath.Join(clone, "e2e/lab/machines/make-disk.sh"), []byte("#!/bin/sh\ndebootstrap --version\n"), 0o755)
	script, err := filepath.Abs("../../../../.ci/setup")
	if err != nil {
		t.Fatal(err)
	}
	link := filepath.Join(clone, ".ci", "setup")
	if err := os.Symlink(script, link); err != nil {
		t.Fatal(err)
	}
	return link
}
