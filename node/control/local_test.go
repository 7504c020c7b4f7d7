package control

import (
	"fmt"
	"strings"
	"testing"

	"meshnode/node/portable/api"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

func TestWayBackOutlastsFirstFailures(t *testing.T) {
	for _, c := range []struct {
		back       bool
		slot       supervisor.Status
		from, want string
	}{
		{true, supervisor.Status{Failures: maxRollbackFailures - 1}, api.StateFailed, api.StateWorking},
		{true, supervisor.Status{Failures: maxRollbackFailures}, api.StateFailed, api.StateFailed},
		{true, supervisor.Status{State: supervisor.StateFailed}, api.StateFailed, api.StateFailed},
		{false, supervisor.Status{}, api.StateFailed, api.StateFailed},
		{true, supervisor.Status{}, api.StateDone, api.StateDone},
	} {
		equal(t, fmt.Sprint(c), tolerateRollbackFailures(c.back, api.NodeProgress{State: c.from}, []supervisor.Status{c.slot}).State,
			c.want)
	}
}

func TestProgressOfSleepingSpareAndLateSlots(t *testing.T) {
	app := spec.App{Standing: spec.Standing{Release: 2}}
	app.Restart.Cron = "@daily"
	ready := supervisor.Status{State: supervisor.StateReady, Release: 2}
	asleep := supervisor.Status{Slot: 1, Release: 1, Replacing: 2, PID: 1, Trouble: supervisor.Trouble{Asleep: true}}
	equal(t, "asleep", slotProgress(app, []supervisor.Status{ready, asleep}, 2), api.NodeProgress{Release: 2, State: api.StateDone, Want: 2,
		Ready: 1, Ended: 1, Waits: 1, Scaled: true, Note: "on schedule (@daily); the run of release 1 continues until it ends"})
	spare := supervisor.Status{Slot: 1, Release: 2, State: supervisor.StateStopped,
		Trouble: supervisor.Trouble{Spare: true, Done: true, Error: "port taken"}}
	equal(t, "spare", slotProgress(app, []supervisor.Status{ready, spare}, 2),
		api.NodeProgress{Release: 2, State: api.StateDone, Want: 1, Ready: 1, Scaled: true})
	late := supervisor.Status{Slot: 1, Release: 2, State: supervisor.StateStarting, Trouble: supervisor.Trouble{Late: true}}
	if got := slotProgress(app, []supervisor.Status{ready, late}, 2); got.State != api.StateFailed || got.Scaled {
		t.Errorf("got %+v, want failed and not scaled", got)
	}
}

func TestCheckWarning(t *testing.T) {
	for busy, want := range map[supervisor.Busy]string{
		{}:                          "",
		{Ill: "500", AllFail: true}: "web: no worker is healthy, so all keep serving: 500",
		{Ill: "500"}:                "web/3 on a gets no connections: 500",
		{Doubt: "no", Cause: spec.StandbyNoLogin}: "web on a will get no connections after its next restart",
		{Doubt: "slow"}: "web on a keeps its connections",
	} {
		got, failing := workerCheckWarning(supervisor.Status{App: "web", Slot: 3, Busy: busy}, "a")
		if failing != (want != "") ||
			!strings.HasPrefix(got.What, want) ||
			(failing && got.App != "web") {
			t.Errorf("%+v: got %+v, %v; want %q", busy, got, failing, want)
		}
	}
}

func TestUncaughtWarning(t *testing.T) {
	addrs := []string{"[::]:3000"}
	for want, u := range map[string]supervisor.Uncaught{"only one worker": {Addrs: addrs, Alone: true, Seen: true},
		"not balanced": {Addrs: addrs, Seen: true}, "sees clients as": {Addrs: addrs}} {
		got := portBypassWarning("web", "a", u)
		if !strings.Contains(got.What, want) || !strings.Contains(got.Remedy, "port: 3000") || got.App != "web" {
			t.Errorf("got %+v, want %q and port 3000", got, want)
		}
	}
}

func TestCanaryFailsOnOneBadWorker(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		self, app := f.newLocal(), spec.App{Name: "web", Standing: spec.Standing{Release: 2}}
		slots := []supervisor.Status{{Release: 1, Busy: supervisor.Busy{Ill: "old"}}, {Release: 2, Busy: supervisor.Busy{Ill: "new"}}}
		equal(t, "ordinary release", self.canaryFailure(app, slots), "")
		app.Rollout.Hold = 1
		equal(t, "canary", self.canaryFailure(app, slots), "new")
		equal(t, "healthy canary", self.canaryFailure(app, slots[:1]), "")
	})
}

func TestLocalWorker(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		app := newApp("web", "one")
		app.Process.Fork = true
		f.put(app, false)
		got := f.newLocal().workerStatus(supervisor.Status{App: "web", Slot: 3, State: supervisor.StateStopped,
			Mode: supervisor.ModeCluster, Release: 2, Restarts: 5, Busy: supervisor.Busy{Standby: "replica"}})
		equal(t, "worker", got,
			api.WorkerStatus{App: "web", Worker: "3", Node: "h2", Status: "stopped", Mode: "fork", Release: 2, Restarts: 5})
	})
}
