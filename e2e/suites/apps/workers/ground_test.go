package workers

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/traffic"
	"meshnode/node/portable/appfile"
)

// appUser is the user of the apps in these tests. No such user need exist.
const appUser = 40001

// trap is a file that the app's user could plant at a path named by an app option. private is a folder that only root can access.
type trap struct {
	name  string
	plant func(at, private string) error
}

var traps = []trap{
	{"file", func(at, private string) error { return chownToApp(os.Symlink(filepath.Join(private, "key"), at), at) }},
	{"folder", func(at, private string) error { return chownToApp(os.Symlink(private, at), at) }},
	{"nothing", func(at, private string) error { return chownToApp(os.Symlink(filepath.Join(private, "new"), at), at) }},
	{"pipe", func(at, _ string) error { return chownToApp(unix.Mkfifo(at, 0o666), at) }},
	{"socket", func(at, _ string) error {
		l, err := net.ListenUnix("unix", &net.UnixAddr{Name: at, Net: "unix"})
		if err == nil {
			l.SetUnlinkOnClose(false)
			err = l.Close()
		}
		return chownToApp(err, at)
	}},
	{"roots", func(at, private string) error { // a root-owned folder inside the app's folder
		return errors.Join(os.Mkdir(at, 0o700), os.Link(filepath.Join(private, "key"), filepath.Join(at, "key")))
	}},
	{"swapped", func(at, private string) error {
		return errors.Join(chownToApp(os.WriteFile(at, []byte("app"), 0o644), at),
			chownToApp(os.Symlink(filepath.Join(private, "key"), at+".other"), at+".other"))
	}},
}

// chownToApp makes appUser the owner of path. err is the result of creating path, and is joined into the result.
func chownToApp(err error, path string) error {
	return errors.Join(err, os.Lchown(path, appUser, appUser))
}

// makePrivateDir creates a folder that only root can access. snapshot returns its contents and metadata as text.
func makePrivateDir(t *testing.T, dir string) (private string, snapshot func() string) {
	t.Helper()
	private = filepath.Join(dir, "own")
	if err := errors.Join(os.Mkdir(private, 0o700), os.WriteFile(filepath.Join(private, "key"), []byte("root's secret"), 0o600),
		os.WriteFile(filepath.Join(private, "index.html"), []byte("root's secret"), 0o644)); err != nil {
		t.Fatal(err)
	}
	return private, func() string {
		var out strings.Builder
		err := filepath.WalkDir(private, func(path string, d fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			info, err := d.Info()
			if err != nil {
				return err
			}
			var s unix.Stat_t
			text := []byte(nil)
			if info.Mode().IsRegular() {
				text, err = os.ReadFile(path)
			}
			fmt.Fprintln(&out, path, info.Mode(), info.ModTime(), string(text), errors.Join(err, unix.Lstat(path, &s)), s.Uid, s.Gid)
			return nil
		})
		return fmt.Sprint(out.String(), err)
	}
}

// startSteadyClient keeps requesting another app's site, and fails the test if a request fails or stalls.
func startSteadyClient(t *testing.T, l *lab.Lab, url string) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		for n := 0; ctx.Err() == nil; n++ {
			begun := time.Now()
			if got, err := traffic.AskSite(ctx, l, url, "other.test"); ctx.Err() == nil &&
				(err != nil || got != "other" || time.Since(begun) > 5*time.Second) {
				t.Errorf("another site, request %d: %q after %s, %v", n, got, time.Since(begun), err)
				return
			}
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

// The app's user plants links and special files at every path option, to mislead the node, which runs as root. No file of root may be read,
// written, created or moved, and no client of another app may stall.
func TestAppsKeepToTheirOwnFiles(t *testing.T) {
	lab.Alone(t)
	lab.NeedNode(t)
	if os.Geteuid() != 0 {
		t.Skip("only root can run apps as another user")
	}
	l := lab.New(t, 1)
	n := l.Cluster()[0]
	dir, err := os.MkdirTemp("", "ground-") // other users cannot enter t.TempDir
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	private, snapshot := makePrivateDir(t, dir)
	script := filepath.Join(dir, "app.js")
	program := `setInterval(() => { console.log('line'); console.error('line') }, 20); require('http').createServer((q, s) => s.end(process.env.SAYS || 'app')).listen(+process.env.P)`
	if err := errors.Join(os.Chmod(dir, 0o755), os.WriteFile(script, []byte(program), 0o644)); err != nil {
		t.Fatal(err)
	}
	optional, required := pathOptions(t)
	var good, bad []string
	var refused []string // rejected by the CLI, which reads the client_ca file
	for i, trap := range traps {
		home := filepath.Join(dir, trap.name)
		if err := chownToApp(os.Mkdir(home, 0o755), home); err != nil {
			t.Fatal(err)
		}
		keys := ""
		for _, key := range slices.Concat(optional, required) {
			at := filepath.Join(home, key)
			if err := trap.plant(at, private); err != nil {
				t.Fatal(err)
			}
			if slices.Contains(optional, key) {
				keys += fmt.Sprintf(", %q: %q", key, at)
				continue
			}
			paths := map[string]string{"script": script, key: at}
			app := fmt.Sprintf(`{"name": "%s-%s", "script": %q, "cwd": %q, %q: %q, "uid": "%d", "hosts": ["%s-%s.test"], "tls": "off", "max_restarts": 1, "listen_timeout": 1000}`,
				key, trap.name, paths["script"], home, key, at, appUser, strings.ReplaceAll(key, "_", "-"), trap.name)
			if key == "client_ca" {
				refused = append(refused, app)
			} else {
				bad = append(bad, app)
			}
		}
		good = append(good, fmt.Sprintf(`{"name": %q, "script": %q, "cwd": %q, "uid": "%d", "instances": 1, "hosts": ["%s.test"], "tls": "off", "merge_logs": true, "env": {"P": "%d"}%s}`,
			trap.name, script, home, appUser, trap.name, 4000+i, keys))
	}
	good = append(good, fmt.Sprintf(`{"name": "other", "script": %q, "cwd": %q, "instances": 1, "hosts": ["other.test"], "tls": "off", "env": {"P": "5000", "SAYS": "other"}}`, script, dir))
	file := filepath.Join(dir, "apps.json")
	write := func(apps ...string) {
		t.Helper()
		if err := os.WriteFile(file, []byte(`{"apps": [`+strings.Join(apps, ",\n")+`]}`), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	before := snapshot()
	// swapping a watched path would restart the workers
	stopSwapping := startSwapping(t, dir,
		slices.DeleteFunc(slices.Concat(optional, required), func(key string) bool { return key == "watch" }))
	defer stopSwapping()
	write(good...)
	n.Must("start", file)
	stop := startSteadyClient(t, l, n.URL(80, "/"))
	visit := func(when string) {
		t.Helper()
		for _, trap := range traps {
			for _, path := range []string{"/", "/key", "/index.html"} {
				if got, err := traffic.AskSite(t.Context(), l, n.URL(80, path), trap.name+".test"); err != nil ||
					strings.Contains(got, "secret") {
					t.Errorf("%s, %s, %s: %q, %v", when, trap.name, path, got, err)
				}
			}
		}
	}
	visit("running")
	n.Run("reloadLogs") // may report files that cannot be opened
	n.Run("flush")
	for _, trap := range traps {
		n.Must("stop", trap.name)
	}
	visit("stopped")
	for _, app := range append(refused, strings.Join(bad, ",\n")) {
		write(app)
		if r := n.Run("start", "-wait", "10s", file); r.Code == 0 || strings.Contains(r.Out+r.Err, "secret") {
			t.Errorf("%s\nexit %d\n%s%s", app, r.Code, r.Out, r.Err)
		}
	}
	stop()
	n.Must("delete", "all")
	if after := snapshot(); after != before {
		t.Errorf("what belongs to root has changed:\n%s\nbefore:\n%s", after, before)
	}
}

// pathOptions returns the keys of all options that hold a path, split by whether an app can start without that path.
func pathOptions(t *testing.T) (optional, required []string) {
	t.Helper()
	for _, o := range appfile.Options() {
		key, _, _ := strings.Cut(o.Keys, " ")
		switch {
		case !o.Path || key == "shared_paths": // see TestSharedPathsBehindLinks in node/workers/delivery
		case slices.Contains([]string{"script", "cwd", "exec_interpreter", "client_ca"}, key):
			required = append(required, key)
		default:
			optional = append(optional, key)
		}
	}
	if len(optional) < 6 || len(required) < 4 {
		t.Fatalf("%v, %v: options are missing", optional, required)
	}
	return optional, required
}

// startSwapping keeps exchanging each file of the "swapped" trap with its symlink, until stop is called.
func startSwapping(t *testing.T, dir string, keys []string) (stop func()) {
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		tick := time.NewTicker(time.Millisecond)
		defer tick.Stop()
		for {
			for _, key := range keys {
				at := filepath.Join(dir, "swapped", key)
				_ = unix.Renameat2(unix.AT_FDCWD, at, unix.AT_FDCWD, at+".other", unix.RENAME_EXCHANGE) // a log may have been rotated
			}
			select {
			case <-tick.C:
			case <-done:
				return
			}
		}
	})
	return sync.OnceFunc(func() {
		close(done)
		wg.Wait()
	})
}
