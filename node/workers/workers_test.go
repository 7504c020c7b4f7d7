package workers

import (
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"meshnode/node/cluster"
	"meshnode/node/cluster/clustertest"
	"meshnode/node/workers/logs"
	"meshnode/node/workers/supervisor"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

func TestWhatAServerIsGiven(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st, err := clustertest.Open(t.Context(), t.TempDir(), "h1-1")
		if err != nil {
			t.Fatal(err)
		}
		defer st.Close()
		drain := fsm.Set{Values: map[string]string{spec.DrainPrefix + "drained": "1"}}
		if _, err := st.Apply(t.Context(), fsm.Command{Set: &drain}); err != nil {
			t.Fatal(err)
		}
		rules := []spec.Placement{{}, {Zone: "a"}, {Zone: "b"}, {Total: 3}, {Total: 3, Pinned: true}}
		for id, want := range map[string][]int{"h1-1": {4, 4, 0, 2, 2}, "drained-1": {0, 0, 0, 2, 0}, "t-tmp12345678": {4, 4, 0, 0, 0},
			"idle-1": {0, 0, 0, 0, 0}} {
			o := Options{Cores: 4, Cluster: &cluster.View{Node: cluster.ServerName(id), ID: id, Store: st}}
			o.Settings.Zone, o.Settings.NoWorkers = "a", id == "idle-1"
			w := New(o)
			for i, rule := range rules {
				var app spec.App
				if app.Placement = rule; rule.Total > 0 {
					app.Placed = map[string]int{o.Cluster.Node: 2, "other": 1}
				}
				if got := w.WantedCount(app); got != want[i] {
					t.Errorf("%s, %+v: got %d workers, want %d", id, rule, got, want[i])
				}
			}
			temporary := o.Cluster.IsTemporary()
			if got := w.ShouldStoreFiles(spec.App{}); got == (temporary || o.Settings.NoWorkers) || (w.steps.markerDir != "") != temporary {
				t.Errorf("%s: holds files %v, notes steps in %q", id, got, w.steps.markerDir)
			}
			if got := w.canRunSingletons(); got != (id == "h1-1") {
				t.Errorf("%s needs no lease: %v", id, got)
			}
		}
	})
}

func TestLeaseOutlivesTheProcessButNotTheBoot(t *testing.T) {
	far := sinceBoot() + time.Hour
	for kept, want := range map[savedLease]bool{{bootID(), far}: true, {"another", far}: false, {"", far}: false, {bootID(), 1}: false} {
		w, before := &Workers{opts: Options{Folder: t.TempDir()}}, sinceBoot()
		w.saveLease(kept)
		w.loadLease()
		if got := w.lease.until; got > before != want ||
			got > sinceBoot()+leaseDuration ||
			(!want && w.lease.isValid()) {
			t.Errorf("%+v: the lease lasts %v, want recalled = %v", kept, got-before, want)
		}
	}
}

func TestSettingsReachTheSupervisor(t *testing.T) {
	const s = time.Second
	list := func(word string) []string { return []string{word} }
	app := spec.App{}
	app.Web.Hosts = list("*.a.test")
	app.Health = spec.Health{Path: "/p", TCP: true, Service: "g", Interval: 1, Timeout: 2, Fall: 3, Rise: 4, Hang: 5}
	for _, pair := range [][2]any{
		{toHealth(app), supervisor.Health{Host: "www.a.test", Path: "/p", TCP: true, GRPCName: "g", Interval: s, Timeout: 2 * s, Fall: 3,
			Rise: 4, Hang: 5 * s}},
		{toRestart(spec.Restart{Off: true, StopExitCodes: []int{1}, MinUptime: 2, Max: 3, Delay: 4, Backoff: 5, MaxMemory: 6, Cron: "c",
			Watch: list("w"), IgnoreWatch: list("i"), WatchDelay: 7}),
			supervisor.Restart{Off: true, StopExitCodes: []int{1}, MinUptime: 2 * s, Max: 3, Delay: 4 * s, Backoff: 5 * s, MaxMemory: 6,
				Cron: "c", Watch: list("w"), IgnoreWatch: list("i"), WatchDelay: 7 * s}},
		{toLogPolicy(spec.Logs{Off: true, Out: "o", Err: "e", Both: "b", Exact: true, DateFormat: "d"}),
			logs.Policy{Disabled: true, Custom: logs.Custom{Out: "o", Err: "e", Combined: "b", Exact: true, Dates: "d"}}},
		{toLogPolicy(spec.Logs{Merge: true, JSON: true}), logs.Policy{Merge: true, Custom: logs.Custom{JSON: true}}},
		{toService(spec.App{Care: spec.Care{Service: spec.Service{Serves: "./check", Connect: "a:1", OnePrimary: true}}}),
			supervisor.Service{Command: "./check", Connect: "a:1", OnePrimary: true}},
		{toService(spec.App{Care: spec.Care{Service: spec.Service{Serves: "http://a.test/"}}}), supervisor.Service{URL: "http://a.test/"}},
	} {
		if d := cmp.Diff(pair[1], pair[0]); d != "" {
			t.Errorf("(-want +got):\n%s", d)
		}
	}
	for name, value := range map[string]any{"User": "u", "Group": "g", "InstanceVar": "i", "IncrementVar": "n", "FilterEnv": list("f"),
		"StopSignal": "s", "StopMessage": true, "LeaveTree": true, "Fork": true, "PM2": true} {
		var p spec.Process
		reflect.ValueOf(&p).Elem().FieldByName(name).Set(reflect.ValueOf(value))
		if got := reflect.ValueOf(toAccount(p)).FieldByName(name).Interface(); !reflect.DeepEqual(got, value) {
			t.Errorf("%s: got %v, want %v", name, got, value)
		}
	}
	app.Command, app.Created, app.WaitReady, app.Order = []string{spec.Self, "x"}, 9, true, spec.OrderStopFirst
	app.Restart.Delay = 1
	if got := toWorkerSpec(app); got.Command[0] != supervisor.Self ||
		got.Account.AppID != 9 ||
		!got.WaitReady ||
		!got.Restart.Alone ||
		!got.Restart.Settled ||
		!got.Health.Strict ||
		!got.Serves ||
		got.Undecided {
		t.Errorf("got %+v", got)
	}
}

func TestWhichStaticSitesRunInTheNode(t *testing.T) {
	for _, tt := range []struct {
		args       []string
		root       string
		single, ok bool
	}{{nil, "", false, true}, {[]string{"-spa"}, "", true, true}, {[]string{"-spa", "/a"}, "/a", true, true},
		{[]string{"a"}, "a", false, false}, {[]string{"/a", "80"}, "/a", false, false}} {
		s := supervisor.Spec{Command: append([]string{supervisor.Self, "serve", "-here"}, tt.args...), Mode: supervisor.ModePort}
		if root, single, ok := parseStaticCommand(s.Command); root != tt.root || single != tt.single ||
			(newStaticServer(s) != nil) != tt.ok {
			t.Errorf("got %q, %v, %v; want %+v", root, single, ok, tt)
		}
		if s.Restart.MaxMemory = 1; newStaticServer(s) != nil {
			t.Errorf("%v: a site with a memory limit has no process", tt.args)
		}
	}
}

func TestHasRun(t *testing.T) {
	for _, tt := range []struct {
		state            supervisor.State
		done, spare, ran bool
		err              string
		want             bool
	}{
		{supervisor.StateStopped, true, false, false, "", true}, {supervisor.StateStopped, false, false, true, "", false},
		{supervisor.StateStopped, true, true, true, "", false}, {supervisor.StateStopped, true, false, false, "exit 1", false},
		{supervisor.StateStopped, true, false, true, "exit 1", true}, {supervisor.StateBackoff, false, false, true, "", true},
		{supervisor.StateStarting, false, false, true, "", true}, {supervisor.StateStarting, true, false, false, "", false},
		{supervisor.StateReady, true, false, true, "", false},
	} {
		var s supervisor.Status
		s.State, s.Done, s.Spare, s.Ran, s.Error = tt.state, tt.done, tt.spare, tt.ran, tt.err
		if got := HasCompleted(s); got != tt.want {
			t.Errorf("%+v: got %v", tt, got)
		}
	}
}
