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
	"meshnode/e2e/traffic"
	"meshnode/node/appfile"
)

// appUser is the user of the apps in these tests. No such user need exist.
const appUser = 40001

// trap is what an app's user may put where an option of the app leads. own is a folder that is closed to all but root.
type trap struct {
	name string
	set  func(at, own string) error
}

var traps = []trap{
	{"file", func(at, own string) error { return theirs(os.Symlink(filepath.Join(own, "key"), at), at) }},
	{"folder", func(at, own string) error { return theirs(os.Symlink(own, at), at) }},
	{"nothing", func(at, own string) error { return theirs(os.Symlink(filepath.Join(own, "new"), at), at) }},
	{"pipe", func(at, _ string) error { return theirs(unix.Mkfifo(at, 0o666), at) }},
	{"socket", func(at, _ string) error {
		l, err := net.ListenUnix("unix", &net.UnixAddr{Name: at, Net: "unix"})
		if err == nil {
			l.SetUnlinkOnClose(false)
			err = l.Close()
		}
		return theirs(err, at)
	}},
	{"roots", func(at, own string) error { // a folder of root's, in that of the app
		return errors.Join(os.Mkdir(at, 0o700), os.Link(filepath.Join(own, "key"), filepath.Join(at, "key")))
	}},
	{"swapped", func(at, own string) error {
		return errors.Join(theirs(os.WriteFile(at, []byte("app"), 0o644), at), theirs(os.Symlink(filepath.Join(own, "key"), at+".other"), at+".other"))
	}},
}

// theirs gives a file that was made to the app's user.
func theirs(err error, path string) error {
	return errors.Join(err, os.Lchown(path, appUser, appUser))
}

// closed makes a folder of root's, and returns what is in it as text.
func closed(t *testing.T, dir string) (own string, look func() string) {
	t.Helper()
	own = filepath.Join(dir, "own")
	if err := errors.Join(os.Mkdir(own, 0o700), os.WriteFile(filepath.Join(own, "key"), []byte("root's secret"), 0o600), os.WriteFile(filepath.Join(own, "index.html"), []byte("root's secret"), 0o644)); err != nil {
		t.Fatal(err)
	}
	return own, func() string {
		var out strings.Builder
		err := filepath.WalkDir(own, func(path string, d fs.DirEntry, err error) error {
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

// steadyClient asks a site of another app all the time, and notes where it had to wait.
func steadyClient(t *testing.T, l *lab.Lab, url string) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var work sync.WaitGroup
	work.Go(func() {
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
		work.Wait()
	}
}

// TestAppsKeepToTheirOwnFiles takes every option that holds a path, and has the user of the app put there what may lead the node, which is root, elsewhere. Nothing of
// root's is read, written, made or moved, and no client of another app waits.
func TestAppsKeepToTheirOwnFiles(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	if os.Geteuid() != 0 {
		t.Skip("only root can run apps as another user")
	}
	l := lab.New(t, 1)
	n := l.Cluster()[0]
	dir, err := os.MkdirTemp("", "ground-") // that of the test is closed to other users
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	own, look := closed(t, dir)
	script := filepath.Join(dir, "app.js")
	program := `setInterval(() => { console.log('line'); console.error('line') }, 20); require('http').createServer((q, s) => s.end(process.env.SAYS || 'app')).listen(+process.env.P)`
	if err := errors.Join(os.Chmod(dir, 0o755), os.WriteFile(script, []byte(program), 0o644)); err != nil {
		t.Fatal(err)
	}
	live, failing := pathOptions(t)
	var good, bad []string
	var refused []string // by the command line, which reads that file
	for i, trap := range traps {
		home := filepath.Join(dir, trap.name)
		if err := theirs(os.Mkdir(home, 0o755), home); err != nil {
			t.Fatal(err)
		}
		keys := ""
		for _, key := range slices.Concat(live, failing) {
			at := filepath.Join(home, key)
			if err := trap.set(at, own); err != nil {
				t.Fatal(err)
			}
			if slices.Contains(live, key) {
				keys += fmt.Sprintf(", %q: %q", key, at)
				continue
			}
			said := map[string]string{"script": script, key: at}
			app := fmt.Sprintf(`{"name": "%s-%s", "script": %q, "cwd": %q, %q: %q, "uid": "%d", "hosts": ["%s-%s.test"], "tls": "off", "max_restarts": 1, "listen_timeout": 1000}`,
				key, trap.name, said["script"], home, key, at, appUser, strings.ReplaceAll(key, "_", "-"), trap.name)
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
	before := look()
	stopSwapping := swap(t, dir, slices.DeleteFunc(slices.Concat(live, failing), func(key string) bool { return key == "watch" })) // which would replace the workers each time
	defer stopSwapping()
	write(good...)
	n.Must("start", file)
	stop := steadyClient(t, l, n.URL(80, "/"))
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
	n.Run("reloadLogs") // it says which files cannot be opened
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
	if after := look(); after != before {
		t.Errorf("what belongs to root has changed:\n%s\nbefore:\n%s", after, before)
	}
}

// pathOptions are the keys of the options that hold a path: first the paths that may be missing, then the paths that an app needs.
func pathOptions(t *testing.T) (live, failing []string) {
	t.Helper()
	for _, o := range appfile.Options() {
		key, _, _ := strings.Cut(o.Keys, " ")
		switch {
		case !o.Path || key == "shared_paths": // of what is deployed: see TestSharedPathsBehindLinks in node/workers/delivery
		case slices.Contains([]string{"script", "cwd", "exec_interpreter", "client_ca"}, key):
			failing = append(failing, key)
		default:
			live = append(live, key)
		}
	}
	if len(live) < 6 || len(failing) < 4 {
		t.Fatalf("%v, %v: options are missing", live, failing)
	}
	return live, failing
}

// swap has files and links change places until it is stopped.
func swap(t *testing.T, dir string, keys []string) (stop func()) {
	end := make(chan struct{})
	var work sync.WaitGroup
	work.Go(func() {
		tick := time.NewTicker(time.Millisecond)
		defer tick.Stop()
		for {
			for _, key := range keys {
				at := filepath.Join(dir, "swapped", key)
				_ = unix.Renameat2(unix.AT_FDCWD, at, unix.AT_FDCWD, at+".other", unix.RENAME_EXCHANGE) // one may have turned over
			}
			select {
			case <-tick.C:
			case <-end:
				return
			}
		}
	})
	return sync.OnceFunc(func() {
		close(end)
		work.Wait()
	})
}
