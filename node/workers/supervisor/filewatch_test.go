package supervisor

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"meshnode/node/workers/supervisor/policy"
)

func TestChangeDuringAnUpgradeIsNotMissed(t *testing.T) {
	s, dir, start := newIdleSupervisor(t), t.TempDir(), time.Unix(1e9, 0)
	for name, after := range map[string]int64{"a.js": 20, "b.js": 10, "logs/c": 30, "future.js": 5e9} {
		path := filepath.Join(dir, name)
		put(t, path)
		if err := os.Chtimes(path, start, start.Add(time.Duration(after)*time.Second)); err != nil {
			t.Fatal(err)
		}
	}
	watchOnce := func() {
		s.restoreRecord(nil)
		s.watchFiles(map[string]*Spec{"a": {App: "a", Dir: dir, Restart: Restart{Watch: []string{dir}, IgnoreWatch: []string{"logs"}}}})
		s.watchFiles(nil)
	}
	all := []*workerProcess{s.add("a"), s.add("a"), s.add("b")}
	all[0].Adopted, all[0].started = true, start.Add(20*time.Second)
	all[1].started = start
	all[2].Adopted, all[2].started = true, start
	watchOnce()
	s.want("rounds without an older adopted worker", s.queue.ListRounds(), "map[]")
	all[1].Adopted = true
	watchOnce()
	s.want("round", s.queue.ListRounds()["a"],
		policy.Round{Since: start.Add(20 * time.Second), Reason: "a file changed: " + filepath.Join(dir, "a.js")})
}

func TestWatchFollowsTheSpec(t *testing.T) {
	s, dir := newIdleSupervisor(t), t.TempDir()
	spec := Spec{App: "a", Dir: dir, Restart: Restart{Watch: []string{dir}}}
	defer s.watchFiles(nil)
	follow := func(spec Spec) *policy.FileWatch {
		s.watchFiles(map[string]*Spec{"a": &spec, "b": {App: "b"}})
		if s.watches["a"].files == nil {
			t.Skip("files cannot be watched here")
		}
		return s.watches["a"].files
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
	s.want("watched apps", len(s.watches), 1)
	s.watchFiles(nil)
	s.want("watched apps", len(s.watches), 0)
}

func TestWatchBeginsOnceItsUserExists(t *testing.T) {
	s, dir := newIdleSupervisor(t), t.TempDir()
	running := map[string]*Spec{"a": {App: "a", Dir: dir, Account: Account{User: "not-made-yet"}, Restart: Restart{Watch: []string{dir}}}}
	defer s.watchFiles(nil)
	s.watchFiles(running)
	s.want("watched without the user", s.watches["a"].files != nil, false)
	running["a"].Account.User = "" // the same spec, whose user can now be found
	s.watchFiles(running)
	s.want("watched", s.watches["a"].files != nil, true)
}
