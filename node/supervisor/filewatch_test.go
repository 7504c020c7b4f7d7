package supervisor

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/fsnotify/fsnotify"
)

// watchedApp returns a watch whose goroutine has ended, so that the test can feed it.
func watchedApp(s *stillLife, dir string, paths ...string) *appWatch {
	s.t.Helper()
	a, err := s.watch(&Spec{App: "a", Dir: dir, Restart: Restart{Watch: paths, IgnoreWatch: []string{"logs"}, WatchDelay: time.Hour}})
	if err != nil {
		s.t.Skipf("files cannot be watched here: %v", err)
	}
	a.close()
	return a
}

func TestWhichChangesOfFilesCount(t *testing.T) {
	s, dir := newStillLife(t), t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	for _, name := range []string{"src/deep/a.js", "src/logs/a.log", "conf/app.json"} {
		put(t, in(name))
	}
	a := watchedApp(s, dir, in("src"), in("conf/app.json"), in("later"))
	s.want("folders", a.folders, map[string]bool{in("src"): true, in("src/deep"): true, in("conf"): true})
	for _, c := range []struct {
		name string
		op   fsnotify.Op
		want bool
	}{
		{"src/deep/a.js", fsnotify.Write, true}, {"src/deep/a.js", fsnotify.Chmod, false}, {"src/logs/a.log", fsnotify.Write, false},
		{"conf/app.json", fsnotify.Write, true}, {"conf/other.json", fsnotify.Write, false}, {"src/deep", fsnotify.Rename, true},
	} {
		s.want(c.op.String()+" of "+c.name, a.take(fsnotify.Event{Name: in(c.name), Op: c.op}), c.want)
	}
	s.want("renamed folder is watched", a.folders[in("src/deep")], false)
	s.want("path that came back", a.comeBack(), "")
	put(t, in("later/a.js"))
	s.want("path that came back", a.comeBack(), in("later"))
	if err := os.RemoveAll(in("src")); err != nil {
		t.Fatal(err)
	}
	a.take(fsnotify.Event{Name: in("src"), Op: fsnotify.Remove})
	s.want("missing", a.missing, []string{in("src")})
}

func TestChangeDuringAnUpgradeIsNotMissed(t *testing.T) {
	s, dir, start := newStillLife(t), t.TempDir(), time.Unix(1e9, 0)
	for name, after := range map[string]int64{"a.js": 20, "b.js": 10, "logs/c": 30, "future.js": 5e9} {
		path := filepath.Join(dir, name)
		put(t, path)
		if err := os.Chtimes(path, start, start.Add(time.Duration(after)*time.Second)); err != nil {
			t.Fatal(err)
		}
	}
	a := watchedApp(s, dir, dir)
	all := []*process{s.add("a"), s.add("a"), s.add("b")}
	all[0].Adopted, all[0].started = true, start.Add(20*time.Second)
	all[1].started = start
	all[2].Adopted, all[2].started = true, start
	a.missed(all)
	s.want("rounds without an older adopted worker", s.rounds, "map[]")
	all[1].Adopted = true
	a.missed(all)
	s.want("round", s.rounds["a"], round{Since: start.Add(20 * time.Second), Reason: "a file changed: " + filepath.Join(dir, "a.js")})
}

func TestWatchFollowsTheSpec(t *testing.T) {
	s, dir := newStillLife(t), t.TempDir()
	f, spec := newFileWatch(s.minder), Spec{App: "a", Dir: dir, Restart: Restart{Watch: []string{dir}}}
	defer f.close()
	follow := func(spec Spec) *appWatch {
		f.follow(map[string]*Spec{"a": &spec, "b": {App: "b"}})
		if f.failed["a"] != nil {
			t.Skip("files cannot be watched here")
		}
		return f.apps["a"]
	}
	for i, change := range []func(){
		func() { spec.Release++ },
		func() { spec.Restart.WatchDelay++ },
		func() { spec.Restart.IgnoreWatch = []string{"logs"} },
		func() { spec.Dir = t.TempDir() },
		func() { spec.Restart.Watch = []string{spec.Dir} },
	} {
		before := follow(spec)
		change()
		s.want("watch is new", follow(spec) != before, i > 0)
	}
	s.want("watched apps", len(f.apps), 1)
	f.follow(nil)
	s.want("watched apps", len(f.apps), 0)
}
