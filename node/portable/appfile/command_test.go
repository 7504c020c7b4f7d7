package appfile

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"meshnode/store/spec"
)

func TestChangeKeepsTheRestOfACommand(t *testing.T) {
	root := t.TempDir()
	for _, name := range []string{"old/a.js", "old/b.js", "new/a.js", "bin/node"} {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(root, name)), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(root, name), nil, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	old := spec.App{Name: "a", Dir: root + "/old", Command: []string{"node", "--trace-gc", root + "/old/a.js", "x"}}
	for _, tt := range []struct {
		flags, cwd, script string
		args               []string
		want               string // folder, command, number of warnings
	}{
		{"", "old", "", nil, "/old [node --trace-gc /old/a.js x] 0"},
		{"", "old", "a.js", nil, "/old [node --trace-gc /old/a.js x] 0"},
		{"", "old", "", []string{"y"}, "/old [node --trace-gc /old/a.js y] 0"},
		{"", "old", "a.js", []string{}, "/old [node --trace-gc /old/a.js] 0"},
		{"-node-args=--inspect", "old", "", nil, "/old [node --inspect /old/a.js x] 0"},
		{"-node-args=", "old", "", nil, "/old [node /old/a.js x] 0"},
		{"-interpreter " + root + "/bin/node", "old", "", nil, "/old [/bin/node --trace-gc /old/a.js x] 0"},
		{"", "old", "b.js", nil, "/old [node --trace-gc /old/b.js] 1"},
		{"", "old", "b.js", []string{"y"}, "/old [node --trace-gc /old/b.js y] 0"},
		{"", "new", "a.js", nil, "/new [node --trace-gc /new/a.js x] 0"},
		{"", "new", "../old/a.js", nil, "/old [node --trace-gc /old/a.js x] 0"},
		{"", ".", "new/a.js", nil, "/old [node --trace-gc /new/a.js] 1"},
	} {
		f, err := parsedFlags(t, NewFlags, tt.flags).replayOn(old)
		if err != nil {
			t.Fatal(err)
		}
		app, warnings, err := f.App(filepath.Join(root, tt.cwd), []string{"PATH=" + root + "/bin"}, tt.script, tt.args)
		if got := strings.ReplaceAll(fmt.Sprintf("%s %v %d", app.Dir, app.Command, len(warnings)), root, ""); got != tt.want || err != nil {
			t.Errorf("%+v: got %s, %v", tt, got, err)
		}
	}
}

func TestFileWinsOverRememberedFlags(t *testing.T) {
	typed := map[string]string{"user": "u", "group": "g", "namespace": "n", "watch": "true", "ignore-watch": "tmp", "build": "make"}
	for own, want := range map[string]string{"": "u g n [/srv] [tmp]", "own": "own own own [/own] [own]"} {
		app := runningApp()
		if own != "" {
			app.Process.User, app.Process.Group, app.Namespace = own, own, own
			app.Restart.Watch, app.Restart.IgnoreWatch = []string{"/own"}, []string{own}
		}
		err := applyRemembered(&app, typed)
		got := fmt.Sprintf("%s %s %s %v %v", app.Process.User, app.Process.Group, app.Namespace, app.Restart.Watch, app.Restart.IgnoreWatch)
		if got != want || err != nil {
			t.Errorf("got %s, %v, want %s", got, err, want)
		}
	}
	for _, typed := range []map[string]string{nil, typed} {
		if err := applyRemembered(&spec.App{}, typed); err == nil {
			t.Errorf("with %v: an app without a name is accepted", typed)
		}
	}
}
