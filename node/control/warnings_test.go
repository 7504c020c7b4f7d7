package control

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/node/portable/api"
	"meshnode/node/traffic/dataplane"
	"meshnode/node/workers"
	"meshnode/node/workers/supervisor"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// withLocal gives the fixture's server a supervisor without workers.
func withLocal(t *testing.T, test func(*testing.T, fixture, *localController)) {
	t.Helper()
	withServer(t, func(t *testing.T, f fixture) {
		f.sup = &supervisor.Supervisor{}
		f.workers = workers.New(workers.Options{Cluster: f.cluster, Cores: 2, Plane: &dataplane.Plane{Supervisor: f.sup}})
		local := f.newLocal()
		local.dataDir = t.TempDir()
		test(t, f, local)
	})
}

// refuse rolls a release out and takes it back.
func (f fixture) refuse(app spec.App) {
	f.t.Helper()
	f.commit(fsm.Command{Put: &fsm.Put{App: app, PrevModified: fsm.Any, Serves: true, NewRelease: true, Time: time.Now().Unix()}})
	f.commit(fsm.Command{Refuse: &fsm.Refuse{App: app.Name, Release: f.app(app.Name).Release, Why: "it crashes"}})
}

func TestLeaseWarning(t *testing.T) {
	withLocal(t, func(t *testing.T, f fixture, l *localController) {
		app := newApp("cron", "x")
		app.Placement.Total = 1
		f.place(app, map[string]int{"h2": 1})
		f.put(newApp("web", "x"), false)
		equal(t, "as the only voter", summaries(l.leaseWarnings(api.Scope{})), nil)
		equal(t, "of a sound configuration", summaries(l.storeWarnings()), nil)
		f.cluster.ID = "h2-3" // without a vote it needs a lease
		equal(t, "without a lease", summaries(l.leaseWarnings(api.Scope{})),
			[]string{"no_lease: cron does not run on h2: no majority of the servers confirms that it runs nowhere else"})
		equal(t, "of another app", summaries(l.leaseWarnings(api.Only("web"))), nil)
		f.cluster.ID = "h2-2"
		must(t, errorOf(f.handleStop(t.Context(), api.Request{App: "cron"}, api.None{})))
		f.cluster.ID = "h2-3"
		equal(t, "when stopped", summaries(l.leaseWarnings(api.Scope{})), nil)
	})
}

func TestRefusedReleaseThatStillServes(t *testing.T) {
	withLocal(t, func(t *testing.T, f fixture, l *localController) {
		f.put(newApp("web", "good"), false)
		f.refuse(newApp("web", "bad"))
		warnings := func(p api.NodeProgress) []string {
			return summaries(l.refusedWarnings(api.LocalStatus{Progress: map[string]api.NodeProgress{"web": p}}, api.Scope{}))
		}
		stuck := api.NodeProgress{Release: 2, Error: "exit 1"}
		equal(t, "stuck", warnings(stuck), []string{"refused_release_serves: web on h2: release 2, which was refused, " +
			"still serves there, because release 1 does not start again: exit 1"})
		equal(t, "on the way back", warnings(api.NodeProgress{Release: 2}), nil)
		equal(t, "back and failing", warnings(api.NodeProgress{Release: 1, Error: "exit 1"}), nil)
		must(t, errorOf(f.handleStop(t.Context(), api.Request{App: "web"}, api.None{})))
		equal(t, "stopped", warnings(stuck), nil)
	})
}

func TestFilesOfARefusedReload(t *testing.T) {
	withLocal(t, func(t *testing.T, f fixture, l *localController) {
		f.put(newApp("web", "x"), false)
		f.refuse(newApp("web", "x"))
		advanceClock(time.Minute)
		for uptime, want := range map[float64]string{90: "restarts will run them", 30: "release 1 have restarted with them"} {
			status := api.LocalStatus{Workers: []api.WorkerStatus{{App: "web", Release: 1, PID: 7, Uptime: uptime}}}
			got := l.refusedWarnings(status, api.Scope{})
			if len(got) != 1 ||
				got[0].Code != "refused_files" ||
				got[0].App != "web" ||
				!strings.Contains(got[0].What, want) {
				t.Errorf("up for %v s: got %+v, want %q", uptime, got, want)
			}
		}
		f.commit(fsm.Command{Set: &fsm.Set{Values: map[string]string{spec.DrainPrefix + "h2": spec.Drained}}})
		equal(t, "without workers", summaries(l.refusedWarnings(api.LocalStatus{}, api.Scope{})), nil)
	})
}

func TestOnlyARewrittenFileOfTheCommandCounts(t *testing.T) {
	dir := t.TempDir()
	script := filepath.Join(dir, "app.js")
	must(t, os.WriteFile(script, nil, 0o600))
	for word, want := range map[string]bool{"app.js": true, script: true, dir: false, "other.js": false} {
		app := spec.App{Dir: dir, Command: []string{"node", word}}
		equal(t, word+" after the release", hasCommandFileChanged(app), want)
		app.Since = time.Now().Unix() + 1
		equal(t, word+" before the release", hasCommandFileChanged(app), false)
	}
}

func TestProgressOfThisServer(t *testing.T) {
	withLocal(t, func(t *testing.T, f fixture, l *localController) {
		f.put(newApp("web", "x"), false)
		app := f.app("web")
		slots := []supervisor.Status{{App: "web", Release: 1, State: supervisor.StateReady}}
		slots[0].Busy.Standby, slots[0].Busy.Ill = "it follows", "it is ill"
		want := api.NodeProgress{Node: "h2", Release: 1, State: api.StateWorking, Want: 2, Ready: 1, Standby: "it follows"}
		equal(t, "one of two", l.releaseProgress(app, slots), want)

		canary := app
		canary.Rollout.Hold = 1
		want.State, want.Error = api.StateFailed, "it is ill"
		equal(t, "a canary", l.releaseProgress(canary, slots), want)

		step := app
		step.Step.State, step.Step.Why, want.Error = spec.Failed, "exit 3", "exit 3"
		equal(t, "a failed step", l.releaseProgress(step, slots), want)

		step.Stopped = true
		if got := l.releaseProgress(step, slots); got.Want != 0 || got.State != api.StateWorking || got.Error != "" {
			t.Errorf("stopped, with a worker left: got %+v", got)
		}
	})
}

func TestOpenPortOfADatabaseIsExposed(t *testing.T) {
	withLocal(t, func(t *testing.T, f fixture, l *localController) {
		app := newApp("db", "x")
		app.Listen = []string{":5432"}
		f.put(app, false)
		if got := l.exposureWarnings(api.Scope{}); len(got) != 1 ||
			got[0].Code != "exposed" ||
			got[0].App != "db" ||
			got[0].Remedy == "" {
			t.Errorf("got %+v, want one warning about db, with a remedy", got)
		}
		equal(t, "of another app", summaries(l.exposureWarnings(api.Only("web"))), nil)
		l.appBind = "127.0.0.1"
		equal(t, "bound to loopback", summaries(l.exposureWarnings(api.Scope{})), nil)
	})
}
