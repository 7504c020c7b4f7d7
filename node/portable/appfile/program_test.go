package appfile

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// Absolute paths are accepted unchecked when the command runs on another machine, but must exist when it runs on a server.
func TestFilesOfServersElsewhere(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "here.js"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ keys, wantRemote, wantOnServer string }{
		{`cwd: "/no/shop", script: "server.js"`, "node /no/shop/server.js", "there is no folder /no/shop"},
		{`script: "/no/shop/server.py", interpreter: "python3.99"`, "python3.99 /no/shop/server.py", "there is no folder /no/shop"},
		{`cwd: "/no/shop", script: "./server"`, "/no/shop/server", "there is no folder /no/shop"},
		{`cwd: "/no/shop", script: "gunicorn"`, "gunicorn", "there is no folder /no/shop"},
		{`script: "here.js"`, "node " + dir + "/here.js", "node is not installed here (it is not in PATH); install it, or name another with interpreter"},
		{`script: "her.js"`, "did you mean here.js?", "did you mean here.js?"},
	} {
		for _, elsewhere := range []bool{true, false} {
			want := c.wantRemote
			if !elsewhere && c.wantOnServer != "" {
				want = c.wantOnServer
			}
			apps, _, err := load(t, dir, "ecosystem.json", `{ apps: [{ name: "x", `+c.keys+` }] }`, func(o *Source) { o.Cluster.Elsewhere = elsewhere })
			var got string
			if err != nil {
				got = err.Error()
			} else {
				got = strings.Join(apps[0].Command, " ")
			}
			if !strings.HasSuffix(got, want) {
				t.Errorf("%s, elsewhere %t: got %q, want %q", c.keys, elsewhere, got, want)
			}
		}
	}
	set := flag.NewFlagSet("", flag.ContinueOnError)
	f := NewFlags(set)
	if err := set.Parse([]string{"-cwd", "/no/shop"}); err != nil {
		t.Fatal(err)
	}
	if _, _, err := f.App(dir, nil, "/no/shop/server.js", nil); err == nil || err.Error() != "-cwd: there is no folder /no/shop" {
		t.Error(err)
	}
	f.SetRemote(true)
	app, _, err := f.App(dir, nil, "/no/shop/server.js", nil)
	if d := cmp.Diff([]string{"node", "/no/shop/server.js"}, app.Command); d != "" || err != nil || app.Dir != "/no/shop" {
		t.Errorf("%v in %s, %s", err, app.Dir, d)
	}
}
