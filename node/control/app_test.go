package control

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"meshnode/node/portable/api"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

func TestScaled(t *testing.T) {
	for _, c := range []struct {
		now  int
		to   string
		want int
		code string
	}{
		{2, "4", 4, ""}, {2, "+1", 3, ""}, {2, "-1", 1, ""}, {2, "max", 0, ""},
		{1, "-1", 0, api.CodeInvalid}, {2, "0", 0, api.CodeInvalid}, {2, "many", 0, api.CodeInvalid}, {2, "2000", 0, api.CodeInvalid},
	} {
		got, err := parseWorkerCount(c.now, c.to)
		if api.CodeOf(err) != c.code || err == nil && got != c.want {
			t.Errorf("scale from %d to %q: %d, %v; want %d, %q", c.now, c.to, got, err, c.want, c.code)
		}
	}
}

func TestProgress(t *testing.T) {
	app := spec.App{Name: "web", Standing: spec.Standing{Release: 2}, Workers: 2}
	slot := func(i int, state supervisor.State, release uint64) supervisor.Status {
		return supervisor.Status{App: "web", Slot: i, State: state, Release: release, PID: 1}
	}
	refused := slot(0, supervisor.StateReady, 1)
	refused.Refused, refused.Error = 2, "exited with code 1"
	ended := func(i int, s supervisor.Status) supervisor.Status {
		s.App, s.Slot, s.Release = "web", i, 2
		return s
	}
	ran := supervisor.Status{State: supervisor.StateBackoff, Trouble: supervisor.Trouble{Ran: true, LastExit: "exited with code 0", Again: "after 1s"}}
	again := supervisor.Status{State: supervisor.StateStarting, PID: 1, Trouble: supervisor.Trouble{Ran: true}}
	over := supervisor.Status{State: supervisor.StateStopped, Trouble: supervisor.Trouble{Done: true, Ran: true}}
	broken := supervisor.Status{State: supervisor.StateStopped, Trouble: supervisor.Trouble{Done: true, Error: "exited with code 3"}}
	old := ended(1, over)
	old.Release = 1
	for _, c := range []struct {
		name  string
		app   spec.App
		slots []supervisor.Status
		state string
		ready int
	}{
		{"nothing yet", app, nil, api.StateWorking, 0},
		{"one of two", app, []supervisor.Status{slot(0, supervisor.StateReady, 2), slot(1, supervisor.StateStarting, 2)}, api.StateWorking, 1},
		{"both", app, []supervisor.Status{slot(0, supervisor.StateReady, 2), slot(1, supervisor.StateReady, 2)}, api.StateDone, 2},
		{"one too many is still ending", app, []supervisor.Status{slot(0, supervisor.StateReady, 2), slot(1, supervisor.StateReady, 2), slot(2, supervisor.StateDraining, 2)}, api.StateWorking, 2},
		{"the old release still serves", app, []supervisor.Status{slot(0, supervisor.StateReady, 2), slot(1, supervisor.StateReady, 1)}, api.StateWorking, 1},
		{"the release was refused", app, []supervisor.Status{refused, slot(1, supervisor.StateReady, 1)}, api.StateFailed, 0},
		{"it crashes", app, []supervisor.Status{slot(0, supervisor.StateBackoff, 2), slot(1, supervisor.StateBackoff, 2)}, api.StateFailed, 0},
		{"stopped", spec.App{Name: "web", Standing: spec.Standing{Release: 2}, Stopped: true}, nil, api.StateDone, 0},
		{"stopped, and one that was given up is still there", spec.App{Name: "web", Standing: spec.Standing{Release: 2}, Stopped: true},
			[]supervisor.Status{slot(0, supervisor.StateFailed, 2)}, api.StateWorking, 0},
		{"jobs that have run", app, []supervisor.Status{ended(0, ran), ended(1, over)}, api.StateDone, 0},
		{"a job that has run runs again", app, []supervisor.Status{ended(0, again), ended(1, ran)}, api.StateDone, 0},
		{"a job that has run, of the old release", app, []supervisor.Status{ended(0, ran), old}, api.StateWorking, 0},
		{"a job that failed", app, []supervisor.Status{ended(0, ran), ended(1, broken)}, api.StateFailed, 0},
		{"one worker per core", spec.App{Name: "web", Standing: spec.Standing{Release: 2}}, []supervisor.Status{slot(0, supervisor.StateReady, 2), slot(1, supervisor.StateReady, 2)}, api.StateDone, 2},
	} {
		want := 2
		if c.app.Stopped {
			want = 0
		}
		p := slotProgress(c.app, c.slots, want)
		if p.State != c.state || p.Ready != c.ready {
			t.Errorf("%s: %+v, want %s with %d ready", c.name, p, c.state, c.ready)
		}
		if p.State == api.StateFailed && c.name == "the release was refused" && p.Release != 1 {
			t.Errorf("%s: serves release %d, want 1", c.name, p.Release)
		}
	}
}

func TestRestartDoesNotChangeTheAppsOrder(t *testing.T) {
	for _, c := range []struct{ own, asked, want spec.Order }{
		{spec.OrderStartFirst, "", spec.OrderStartFirst},
		{spec.OrderStartFirst, spec.OrderStopFirst, spec.OrderRestart},
		{spec.OrderRestart, "", spec.OrderStartFirst},
		{spec.OrderRestart, spec.OrderStopFirst, spec.OrderRestart},
		{spec.OrderStopFirst, "", spec.OrderStopFirst},
		{spec.OrderStopFirst, spec.OrderStopFirst, spec.OrderStopFirst},
	} {
		if got := releaseOrder(c.own, c.asked); got != c.want {
			t.Errorf("own %s, asked %q: %s, want %s", c.own, c.asked, got, c.want)
		}
	}
}

func TestTheSameFailureIsSaidOnce(t *testing.T) {
	fails := func(why string) api.LocalStatus {
		return api.LocalStatus{Progress: map[string]api.NodeProgress{"web": {State: api.StateFailed, Error: why}, "fine": {State: api.StateDone}}}
	}
	got := failedApps(map[string]api.LocalStatus{"b": fails("no database"), "a": fails("no database"), "c": fails("no file")}, &spec.Cluster{})
	var what []string
	for _, w := range got {
		what = append(what, w.What)
		if w.App != "web" {
			t.Errorf("the warning %q names the app %q", w.What, w.App)
		}
	}
	if d := cmp.Diff([]string{"web on a, b: no database", "web on c: no file"}, what); d != "" {
		t.Errorf("warnings (-want +got):\n%s", d)
	}
}
