package control

import (
	"testing"

	"meshnode/node/portable/api/findings"

	"meshnode/mesh"
	"meshnode/node/portable/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

func reportOf(node, state string, index uint64) api.LocalStatus {
	l := api.LocalStatus{Member: api.MemberStatus{AppliedIndex: index}}
	if state != "" {
		l.Progress = map[string]api.NodeProgress{"web": {Node: node, State: state}}
	}
	return l
}

func TestProgressWaitsForEveryServer(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		f.setOthers(member("a", mesh.Alive), member("down", mesh.Failed))
		f.put(newApp("web", "one"), false)
		index := f.cluster.State().Index
		progress := func(a api.LocalStatus, release uint64) api.Progress {
			all := map[string]api.LocalStatus{"a": a, "h2": reportOf("h2", api.StateDone, f.cluster.State().Index)}
			return f.view.progressIn(f.cluster.State(), all, "web", release)
		}
		done := reportOf("a", api.StateDone, index)
		done.Deliveries = map[string]api.Delivery{"web": {Ready: true}}
		equal(t, "progress", progress(done, 1), api.Progress{App: "web", Release: 1, Done: true, Goal: api.GoalStarted, Since: index,
			Nodes: []api.NodeProgress{{Node: "a", State: api.StateDone, Files: &api.Delivery{Ready: true}},
				{Node: "h2", State: api.StateDone}}})
		equal(t, "done with a server behind", progress(reportOf("a", api.StateDone, index-1), 1).Done, false)
		equal(t, "done with a server that lacks the app", progress(reportOf("a", "", index), 1).Done, false)
		partial := map[string]api.LocalStatus{"a": done}
		equal(t, "done with a silent server", f.view.progressIn(f.cluster.State(), partial, "web", 1).Done, false)
		working := reportOf("a", api.StateWorking, index)
		equal(t, "done while scaling", progress(working, 0).Done, false)
		working.Progress["web"] = api.NodeProgress{State: api.StateWorking, Scaled: true}
		equal(t, "scale is done", progress(working, 0).Done, true)
		equal(t, "release is done", progress(working, 1).Done, false)

		f.commit(fsm.Command{Put: &fsm.Put{App: newApp("web", "two"), PrevModified: fsm.Any, Serves: true, Hold: 1, Time: 1}})
		f.commit(fsm.Command{Advance: &fsm.Advance{App: "web", Release: 2, Nodes: []string{"a"}}})
		index = f.cluster.State().Index
		if got := progress(reportOf("a", api.StateDone, index), 2); !got.Held || got.Done || got.Nodes[1].State != api.StateWaiting {
			t.Errorf("got %+v, want a held rollout in which h2 waits", got)
		}
		equal(t, "held before the canary is ready", progress(reportOf("a", api.StateWorking, index), 2).Held, false)
		f.commit(fsm.Command{Refuse: &fsm.Refuse{App: "web", Release: 2, Why: "bad"}})
		got := progress(reportOf("a", api.StateDone, f.cluster.State().Index), 2)
		if !got.Done || got.Refused == nil || got.Refused.Kept != 1 {
			t.Errorf("got %+v, want a refusal that keeps release 1", got)
		}

		f.commit(fsm.Command{Delete: &fsm.Delete{Name: "web", PrevModified: fsm.Any}})
		index = f.cluster.State().Index
		equal(t, "deleted", progress(reportOf("a", "", index), 0).Done, true)
		equal(t, "deleted with a server behind", progress(reportOf("a", "", index-1), 0).Done, false)
	})
}

func TestAppStatusAddsUpServers(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		app := newApp("web", "one")
		app.Namespace, app.Stopped, app.Process.Environment = "shop", true, "staging"
		f.put(app, false)
		worker := func(app, status string) api.WorkerStatus {
			return api.WorkerStatus{App: app, Status: status, Restarts: 2, Connections: 10, Memory: 100}
		}
		progress := map[string]api.NodeProgress{"web": {Want: 4, Ended: 5}}
		all := map[string]api.LocalStatus{
			"a": {Progress: progress, Workers: []api.WorkerStatus{worker("web", "ready"), worker("other", "ready")}},
			"b": {Progress: progress, Workers: []api.WorkerStatus{worker("web", api.WorkerStandby), worker("web", "starting")}},
		}
		got := f.view.appStatus("web", f.view.gatherFacts(all), workersByApp(all)["web"])
		got.Listen, got.Membership = nil, api.Membership{}
		equal(t, "status", got, api.AppStatus{App: "web", ID: f.app("web").Created, Namespace: "shop", Release: 1, Stopped: true,
			Environment: "staging", Workers: 8, Ended: 10, Ready: 2, Restarts: 6, Connections: 30, Usage: api.Usage{Memory: 300}})
	})
}

func TestClusterWarnings(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		status := api.Status{Cluster: "c", Members: []api.MemberStatus{{Node: "a", Status: "alive"}, {Node: "h2", Status: "alive"}}}
		codes := func() (out []string) {
			for _, w := range judgeServers(f.view.collectFacts(status, map[string]api.LocalStatus{"h2": {}})) {
				out = append(out, w.Code+"/"+w.Subject)
			}
			return out
		}
		equal(t, "without a quorum", codes(), []string{"no_majority/", "server_silent/a"})
		status.Quorum = true
		equal(t, "with a quorum", codes(), []string{"server_silent/a"})
		status.Cluster = ""
		equal(t, "before joining", codes(), []string{"no_cluster/"})
	})
}

func TestPlacementNeedsAFittingServer(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		app := newApp("web", "one")
		app.Placement = spec.Placement{Nodes: []string{"a", "b"}, Zone: "eu", Tags: map[string]string{"disk": "ssd"}}
		fitting := func(m mesh.Member) {
			m.Zone, m.Tags = "eu", app.Placement.Tags
			f.setOthers(m)
		}
		fitting(member("a", mesh.Failed))
		wantError(t, f.checkPlacementWith(app, nil), api.CodeInvalid, "none fits the name a or b, the zone eu, the tag disk=ssd")
		fitting(member("a", mesh.Alive))
		must(t, f.checkPlacementWith(app, nil))
		all := map[string]api.LocalStatus{"a": {Member: api.MemberStatus{Standing: api.Standing{NoWorkers: true}}}}
		wantError(t, f.checkPlacementWith(app, all), api.CodeInvalid, "none fits")
		all["a"] = api.LocalStatus{Member: api.MemberStatus{Standing: api.Standing{NoWorkers: true, Drained: true}}}
		must(t, f.checkPlacementWith(app, all))

		fitting(temporaryMember("a", mesh.Alive))
		app.Placement.Total = 2
		wantError(t, f.checkPlacementWith(app, nil), api.CodeInvalid, "a is temporary")
		app.Placed = map[string]int{"a": 2}
		equal(t, "settled", f.view.isPlacementSettled(app), true)
		for _, placed := range []map[string]int{{"a": 1}, {"a": 3}, {"a": 1, "h2": 1}} {
			if app.Placed = placed; f.view.isPlacementSettled(app) {
				t.Errorf("%v counts as settled", placed)
			}
		}
	})
}

func TestPlaceWarnings(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		assess := func() []api.Warning {
			return judgeApps(f.view.collectFacts(api.Status{Apps: []api.AppStatus{{App: "db"}, {App: "edge"}}}, nil))
		}
		app := newApp("db", "one")
		app.Placement = spec.Placement{Total: 3, Pinned: true}
		app.Workers = 0
		f.place(app, map[string]int{"a": 1, "h2": 1})
		edge := newApp("edge", "one")
		edge.Placement.Zone = "eu"
		f.put(edge, false)
		a := member("a", mesh.Failed)
		a.Zone = "eu"
		f.setOthers(a)
		equal(t, "warnings", summaries(findings.Merge(assess())), []string{
			"pinned_away: db does not run on a, which is away, and is pinned there",
			"unplaced: db: 2 of 3 workers have a server; none that is up and free to take the rest fits (all are started with -no-workers)",
			"unplaced: edge runs nowhere: no server that is up fits the zone eu"})
		app.Stopped, edge.Stopped = true, true
		f.put(app, false)
		f.put(edge, false)
		equal(t, "warnings about stopped apps", assess(), nil)

		app.Stopped, edge.Stopped, a.Status = false, false, mesh.Alive
		f.place(app, map[string]int{"a": 2, "h2": 1})
		f.put(edge, false)
		f.setOthers(a)
		equal(t, "warnings when all is well", assess(), nil)
	})
}

func TestStatusListsSilentServersFromGossip(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		f.openGossip("h2-2")
		silent := temporaryMember("a", mesh.Suspect)
		silent.Addr, silent.Cores, silent.Zone, silent.Version, silent.Tags = "10.0.0.2:7946", 8, "eu", "v1", map[string]string{"k": "v"}
		f.setOthers(silent)
		f.put(newApp("web", "one"), false)

		got := f.view.seen(map[string]api.LocalStatus{"h2": {Member: api.MemberStatus{Cores: 4}}})
		state := f.cluster.State()
		if got.Cluster != state.ID ||
			got.Index != state.Index ||
			!got.Quorum ||
			got.Leader != "h2" ||
			got.Node != "h2" ||
			len(got.Apps) != 1 ||
			len(got.Settings) == 0 {
			t.Errorf("got %+v, want a cluster with one app, led by h2", got)
		}
		equal(t, "members", got.Members, []api.MemberStatus{
			{Node: "a", Addr: silent.Addr, Status: "suspect", Zone: "eu", Tags: silent.Tags, Cores: 8, Version: "v1",
				Standing: api.Standing{Temporary: true}},
			{Node: "h2", Status: "alive", Role: "leader", Cores: 4, Tags: map[string]string{}}})
		equal(t, "warnings", summaries(got.Warnings),
			[]string{"server_silent: a does not answer: its workers and warnings are missing here"})
	})
}
