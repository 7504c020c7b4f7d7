package logs

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Every app name maps to its own safely named folder, which is found again after a restart.
func TestFoldersOfNames(t *testing.T) {
	b, dir := openBook(t)
	apps := []string{"web", "API Server", "API-Server", "API:Server", "@acme/mail", "../../x", "магазин", "店舗", "店铺", "~", "a~b", strings.Repeat("ж", 100), ".hidden"}
	for _, app := range apps {
		printed(t, b, app, Policy{}, "from "+app+"\n")
	}
	folders := names(dir)
	if len(folders) != len(apps) || !slices.Contains(folders, "web") || !slices.Contains(folders, "API-Server") {
		t.Fatalf("%d folders of %d apps: %q", len(folders), len(apps), folders)
	}
	safeName := regexp.MustCompile(`^[A-Za-z0-9~][A-Za-z0-9._~-]{0,70}$`)
	for _, f := range folders {
		if !safeName.MatchString(f) {
			t.Errorf("folder %q", f)
		}
	}
	if err := os.MkdirAll(filepath.Join(dir, "not-ours~1234"), 0o755); err != nil {
		t.Fatal(err)
	}
	reopened := Open(b.o)
	defer reopened.Close()
	if got := stored(t, reopened, Query{Lines: 100}); len(got) != len(apps) {
		t.Errorf("read back: %q", got)
	}
	for _, app := range apps {
		if got := stored(t, reopened, Query{Apps: []string{app}, Lines: 100}); !slices.Equal(got, []string{"0 out from " + app}) {
			t.Errorf("%s: %q", app, got)
		}
	}
}

// Custom log files behave as under PM2: they are at the given path and world-readable, and /dev/null discards the output.
func TestFilesAsPM2NamesThem(t *testing.T) {
	b, dir := openBook(t)
	logs := filepath.Join(t.TempDir(), "new", "logs")
	for _, c := range []struct {
		policy Policy
		files  []string
	}{
		{Policy{Custom: Custom{Out: logs + "/out.log", Exact: true}}, []string{"out.log"}},
		{Policy{Custom: Custom{Out: logs + "/b.log"}}, []string{"b-0.log", "out.log"}},
	} {
		printed(t, b, "app", c.policy, "line\n")
		if got := names(logs); !slices.Equal(got, c.files) {
			t.Errorf("%+v: %q, want %q", c.policy, got, c.files)
		}
	}
	for path, want := range map[string]os.FileMode{logs: 0o755, logs + "/out.log": 0o644} {
		if fi, err := os.Stat(path); err != nil || fi.Mode().Perm() != want {
			t.Errorf("%s: %v %v, want %v", path, fi, err, want)
		}
	}
	for _, nullPath := range []string{"/dev/null", "NULL"} {
		s := b.Slot("quiet", 0, Policy{Custom: Custom{Out: nullPath}})
		w := attach(t, s)
		w.print("for nobody\n")
		if _, err := w.err.WriteString("an error\n"); err != nil {
			t.Fatal(err)
		}
		w.end()
		s.Close()
	}
	if got := stored(t, b, Query{Apps: []string{"quiet"}, Lines: 10}); !slices.Equal(got, []string{"0 err an error", "0 err an error"}) {
		t.Errorf("%q", got)
	}
	if got := names(filepath.Join(dir, "quiet")); !slices.Equal(got, []string{"0-err.log"}) {
		t.Errorf("%q", got)
	}
}
