package workers

import (
	"testing"
	"time"

	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

func nightlyJob(command string) spec.App {
	a := spec.App{Name: "job", Command: []string{command}}
	a.Restart.Off, a.Restart.Cron = true, "0 3 * * *"
	return a
}

// A job starts with its release unless it must wait for its schedule or has already run elsewhere in the cluster.
func TestWaits(t *testing.T) {
	now := time.Date(2026, 12, 21, 12, 0, 0, 0, time.Local)
	at := func(hour int) int64 { return time.Date(2026, 12, 21, hour, 0, 0, 0, time.Local).Unix() }
	job := func(change func(*spec.App)) spec.App {
		a := nightlyJob("v2")
		a.Release, a.Since = 2, now.Unix()-5
		change(&a)
		return a
	}
	ranOnce := func(release uint64, hour int) func(*spec.App) {
		return func(a *spec.App) {
			a.Placement.Total, a.Ran = 1, spec.Ran{Release: release, Time: at(hour)}
		}
	}
	before := func(command string) []spec.Past {
		return []spec.Past{{App: nightlyJob(command)}}
	}
	stopped := before("v2")
	stopped[0].App.Stopped = true
	for _, c := range []struct {
		what    string
		app     spec.App
		history []spec.Past
		want    bool
	}{
		{"started for the first time", job(func(*spec.App) {}), nil, true},
		{"started from a PM2 file", job(func(a *spec.App) { a.Process.PM2 = true }), nil, false},
		{"staged from a PM2 file", job(func(a *spec.App) { a.Process.PM2 = true; *a = a.WithStage("pr") }), nil, true},
		{"resumed", job(func(*spec.App) {}), stopped, true},
		{"reloaded while it was stopped", job(func(a *spec.App) { a.Release = 1; *a = a.WithRequestedRun(); a.Release = 2 }),
			stopped, false},
		{"back after a failed run", job(ranOnce(3, 11)), before("v2"), true},
		{"interrupted at three", job(func(a *spec.App) { ranOnce(0, 3)(a); a.Since = at(1) }), nil, true},
		{"has missed its first time", job(func(a *spec.App) { a.Placement.Total, a.Since = 1, at(1) }), nil, false},
		{"has missed a time in a stage", job(func(a *spec.App) { a.Placement.Total, a.Since = 1, at(1); *a = a.WithStage("pr") }),
			nil, true},
		{"reloaded", job(func(*spec.App) {}), before("v2"), false},
		{"deployed anew", job(func(*spec.App) {}), before("v1"), true},
		{"on a server that has just come", job(func(a *spec.App) { a.Since = at(11) }), nil, true},
		{"stored by a release that did not note the time", job(func(a *spec.App) { a.Since = 0 }), nil, true},
		{"deployed at noon, has run at three", job(ranOnce(1, 3)), before("v1"), true},
		{"deployed anew with a time that was over before", job(func(a *spec.App) { ranOnce(1, 3)(a); a.Restart.Cron = "0 10 * * *" }),
			before("v1"), true},
		{"its server was lost at its time", job(func(a *spec.App) { ranOnce(2, 2)(a); a.Since = at(1) }), nil, false},
		{"has run, and its server is lost", job(func(a *spec.App) { ranOnce(2, 4)(a); a.Since = at(1) }), nil, true},
		{"a service", job(func(a *spec.App) { a.Restart = spec.Restart{}; a.Since = 0 }), before("v1"), false},
		{"a migration that has run elsewhere", job(func(a *spec.App) { ranOnce(2, 4)(a); a.Restart.Cron = "" }), nil, true},
		{"the next migration", job(func(a *spec.App) { ranOnce(1, 4)(a); a.Restart.Cron = "" }), before("v1"), false},
	} {
		if got := shouldSkipRun(&spec.Cluster{History: map[string][]spec.Past{"job": c.history}}, c.app, now); got != c.want {
			t.Errorf("%s: waits %v", c.what, got)
		}
	}
}

// A server takes over a new migration, whose failed run overwrites the cluster's record. After the rollback, the previous migration must
// not run again.
func TestMigrationThatRanElsewhereStaysEnded(t *testing.T) {
	ended, id, app := make(completedRuns), slotID{"migrate", 0}, spec.App{Name: "migrate"}
	app.Restart.Off, app.Placement.Total = true, 1
	app.Release, app.Ran = 2, spec.Ran{Release: 1, Time: 1}
	if ended.recordSlot(id, app, nil); ended.hasCompleted(id, app) {
		t.Error("the new migration does not run")
	}
	app.Release, app.Ran = 1, spec.Ran{Release: 2, Time: 2}
	if ended.recordSlot(id, app, nil); !ended.hasCompleted(id, app) {
		t.Error("the former migration runs again")
	}
}

func TestRunIsRecordedWhenItBeginsAndEnds(t *testing.T) {
	start, app := time.Unix(1000, 0), nightlyJob("v1")
	app.Release, app.Since, app.Placement.Total = 2, 999, 1
	slot := supervisor.Status{App: "job", Release: 2, PID: 7, StartedAt: start}
	app.Ran, _ = findUnrecordedRun(app, slot)
	if !app.Ran.IsOpen() || !mayRepeatRun(&spec.Cluster{}, app, start, start) {
		t.Fatalf("another server would repeat the run %+v", app.Ran)
	}
	slot.PID, slot.Done = 0, true
	ran, isNews := findUnrecordedRun(app, slot)
	if !isNews || ran != (spec.Ran{Release: 2, Time: 1000}) {
		t.Errorf("its end is recorded as %+v, %t", ran, isNews)
	}
}

func TestStopWaitsTenMinutesForAJob(t *testing.T) {
	stops, start := make(postponedStops), time.Unix(1000, 0)
	slot := supervisor.Status{App: "job", Worker: "job/0#1", PID: 7}
	for elapsed, app := time.Duration(0), nightlyJob("v1"); elapsed <= 10*time.Minute; elapsed += resyncInterval {
		if waits := stops.shouldWait(app, slot, start.Add(elapsed)); waits != (elapsed < 10*time.Minute) {
			t.Fatalf("after %s, waits is %t", elapsed, waits)
		}
	}
}
