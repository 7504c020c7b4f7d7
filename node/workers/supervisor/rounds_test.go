package supervisor

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/node/workers/supervisor/policy"
)

// countLines returns the number of lines in file, to which the test programs append when they run.
func countLines(t *testing.T, file string) int {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil && !os.IsNotExist(err) {
		t.Fatal(err)
	}
	return strings.Count(string(text), "\n")
}

// keptNames returns the names of the records that the keeper (the node's parent process) holds.
func (b *bench) keptNames() (names []string) {
	all, err := b.o.Keeper.Kept()
	if err != nil {
		b.t.Error(err)
	}
	for _, k := range all {
		closeFDs(k.FDs)
		names = append(names, k.Name)
	}
	return names
}

// An upgrade of the node does not rerun a finished program, but scheduled jobs keep running.
func TestSuccessorLeavesWhatHasRun(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	b := newBench(t)
	once, nightly := filepath.Join(b.dir, "once"), filepath.Join(b.dir, "nightly")
	migration := b.sh(1, "echo x >>"+once)
	migration.Restart.Off = true
	b.sup.Start(0, migration, StartFirst)
	job := b.sh(1, "echo x >>"+nightly)
	job.App, job.Restart.Off, job.Restart.Cron = "job", true, "* * * * * *"
	b.sup.Start(0, job, StartFirst)
	done := func() bool {
		all := b.sup.Status()
		return len(all) == 2 &&
			all[0].Done &&
			countLines(t, nightly) > 1 &&
			all[1].Restarts == 0
	}
	b.eventually("both have run", done)
	b.succeed(func() {})
	before := countLines(t, nightly)
	b.eventually("the job runs again", func() bool { return done() && countLines(t, nightly) > before+1 })
	if n := countLines(t, once); n != 1 {
		t.Errorf("the other program ran %d times", n)
	}
	for _, app := range []string{"app", "job"} {
		b.sup.Stop(app, 0)
	}
	b.stopped()
	for _, name := range b.keptNames() {
		if strings.HasPrefix(name, inactiveKeyPrefix) {
			t.Errorf("the keeper still has %s", name)
		}
	}
}

// The keeper holds a worker's record until the slot has handled the exit. Otherwise an upgrade in between would run the program again.
func TestEndIsKeptUntilItIsSettled(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	known := make(chan []string, 8)
	b.o.OnExit = func(Exit) {
		known <- b.keptNames()
	}
	b.succeed(func() {})
	file := filepath.Join(b.dir, "once")
	once := b.sh(1, "echo x >>"+file)
	once.Restart.Off = true
	b.start(once, StartFirst)
	if names := <-known; len(names) != 1 || !strings.HasPrefix(names[0], workerKeyPrefix) {
		t.Errorf("at its end the keeper knows of %q", names)
	}
	b.until("its end", func(s Status) bool { return s.Done })
	b.succeed(func() {})
	if names, n := b.keptNames(), countLines(t, file); len(names) != 1 || !strings.HasPrefix(names[0], inactiveKeyPrefix) || n != 1 {
		t.Errorf("after it the keeper knows of %q, and the program ran %d times", names, n)
	}
}

// File watching and scheduled restarts continue for adopted workers, and a change during the upgrade is not missed.
func TestSuccessorWatchesAndKnowsTheTime(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	b := newBench(t)
	file := filepath.Join(b.dir, "settings")
	change := func() {
		if err := os.WriteFile(file, []byte(time.Now().String()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	change()
	watched, scheduled := b.spec(1, "polite ready wait"), b.spec(1, "polite ready wait")
	watched.Restart.Watch = []string{file}
	scheduled.App, scheduled.Restart.Cron = "clocked", "* * * * * *"
	b.sup.Start(0, watched, StartFirst)
	b.sup.Start(0, scheduled, StartFirst)
	restarts := func() (watched, scheduled int) {
		for _, s := range b.sup.Status() {
			if s.State != StateReady {
				return -1, -1
			}
			if s.App == "app" {
				watched = s.Restarts
			} else {
				scheduled = s.Restarts
			}
		}
		return watched, scheduled
	}
	b.eventually("both are ready", func() bool { w, c := restarts(); return w == 0 && c > 0 })
	b.succeed(change)
	_, before := restarts()
	b.eventually("a change between the two counts", func() bool { w, c := restarts(); return w == 1 && c > before })
	b.succeed(func() {})
	b.eventually("it counts once", func() bool { w, c := restarts(); return w == 1 && c > before+2 })
	change()
	b.eventually("a later change counts", func() bool { w, _ := restarts(); return w == 2 })
}

// A running job finishes when a new release arrives, and the new release waits for the next scheduled time.
func TestJobRunsToItsEnd(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	file := filepath.Join(b.dir, "runs")
	job := func(release uint64) Spec {
		s := b.sh(release, "echo "+itoa(int(release))+" begins >>"+file+"; echo up; while [ ! -e go ]; do sleep 0.05; done; echo "+itoa(int(release))+" ends >>"+file)
		s.Restart.Off, s.Restart.Cron = true, "0 0 1 1 *"
		return s
	}
	f := b.follow()
	b.start(job(1), StartFirst)
	line(t, f, "up")
	next := job(2)
	next.Restart.Asleep = true
	b.start(next, StopFirst)
	b.until("the next release waits", func(s Status) bool { return s.Replacing == 2 && s.Asleep })
	if err := os.WriteFile(filepath.Join(b.dir, "go"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	b.until("the next release is there", func(s Status) bool { return s.Release == 2 && s.Done && s.Asleep })
	if text, err := os.ReadFile(file); err != nil || string(text) != "1 begins\n1 ends\n" {
		t.Errorf("%q %v", text, err)
	}
	b.sup.monitor.queue.BeginRound("app", policy.Round{Since: time.Now()})
	b.until("it runs by the clock", func(s Status) bool { return s.Release == 2 && s.Done && !s.Asleep })
	if n := countLines(t, file); n != 4 {
		t.Errorf("%d lines", n)
	}
}
