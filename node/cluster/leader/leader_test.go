package leader

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/mesh"
	"meshnode/node/cluster"
	"meshnode/node/cluster/clustertest"
	"meshnode/node/portable/api"
	"meshnode/store"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// serverID is the only server of the test's store. Members that are to count as servers share it.
const serverID = "h1-1"

// fixture is a leader with a real store. The test supplies the gossip members and the servers' reports.
type fixture struct {
	*Leader
	t       *testing.T
	st      *store.Store
	reports map[string]api.LocalStatus
}

func withLeader(t *testing.T, test func(*fixture)) {
	synctest.Test(t, func(t *testing.T) {
		st, err := clustertest.Open(t.Context(), t.TempDir(), serverID)
		if err != nil {
			t.Fatal(err)
		}
		defer st.Close()
		f := &fixture{t: t, st: st, reports: map[string]api.LocalStatus{}}
		f.Leader = New(Options{Cluster: &cluster.View{Node: "h1", ID: serverID, Store: st}, Logger: hclog.NewNullLogger(),
			GatherStatus: func(context.Context, api.Scope) map[string]api.LocalStatus { return f.reports }})
		f.setMembers(mesh.Alive)
		test(f)
	})
}

// setMembers makes h1 and h2 members, with h2 just entering the given status.
func (f *fixture) setMembers(h2 mesh.Status) {
	f.cluster.SetMembers(map[string]mesh.Member{"h1": {Name: "h1", ID: serverID, Status: mesh.Alive},
		"h2": {Name: "h2", ID: serverID, Status: h2, Since: time.Now(), Zone: "b"}})
}

func (f *fixture) apply(c fsm.Command) {
	f.t.Helper()
	if _, err := f.st.Apply(f.t.Context(), c); err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) put(command string, p spec.Placement, serves bool) {
	app := spec.App{Name: "web", Command: []string{command}, Dir: "/"}
	app.Placement = p
	f.apply(fsm.Command{Put: &fsm.Put{App: app.WithDefaults(), PrevModified: fsm.Any, Serves: serves, Time: 1}})
}

func (f *fixture) app() spec.App { return f.st.State().Apps.Get("web") }

// report records that a server has applied the current configuration. If not nil, change edits the report.
func (f *fixture) report(node string, change func(*api.LocalStatus)) {
	var l api.LocalStatus
	l.Member.AppliedIndex = f.app().Modified
	if change != nil {
		change(&l)
	}
	f.reports[node] = l
}

func (f *fixture) placeOnH2(p spec.Placement) {
	f.leases.setLeader(true)
	f.put("x", p, false)
	f.apply(fsm.Command{Place: &fsm.Place{App: "web", PrevModified: f.app().Modified, Placed: map[string]int{"h2": p.Total}}})
}

func (f *fixture) expectPlaces(when string, wait time.Duration, want string) {
	f.t.Helper()
	time.Sleep(wait)
	if open := (&placer{leader: f.Leader, store: f.st}).placeApps(f.t.Context()); !open || formatPlacement(f.app().Placed) != want {
		f.t.Errorf("%s: placed %v, looks again %v; want %s, true", when, f.app().Placed, open, want)
	}
}

func TestWorkersOfAnAbsentServer(t *testing.T) {
	for _, tt := range []struct {
		name   string
		rule   spec.Placement
		status mesh.Status
		stays  time.Duration
		want   string
	}{
		{"several", spec.Placement{Total: 2}, mesh.Failed, cluster.StallTimeout, "h1: 2"},
		{"one", spec.Placement{Total: 1}, mesh.Failed, failoverDelay, "h1: 1"},
		{"pinned", spec.Placement{Total: 1, Pinned: true}, mesh.Left, time.Minute, "h2: 1"},
		{"bound to a zone", spec.Placement{Total: 2, Zone: "b"}, mesh.Failed, cluster.StallTimeout, "on no server"},
		{"after a goodbye", spec.Placement{Total: 1}, mesh.Left, 0, "h1: 1"},
	} {
		withLeader(t, func(f *fixture) {
			f.placeOnH2(tt.rule)
			f.report("h1", nil)
			f.setMembers(tt.status)
			if tt.stays > 0 {
				f.expectPlaces(tt.name+", early", tt.stays-time.Second/2, formatPlacement(f.app().Placed))
			}
			f.expectPlaces(tt.name, time.Second, tt.want)
		})
	}
}

func TestRenewedLeaseKeepsTheWorkerInPlace(t *testing.T) {
	withLeader(t, func(f *fixture) {
		if _, err := f.handleRenewLease(t.Context(), api.Request{}, api.LeaseRequest{Node: "h2"}); api.CodeOf(err) != api.CodeNotLeader {
			t.Errorf("before it leads: got %v, want a refusal", err)
		}
		f.placeOnH2(spec.Placement{Total: 1})
		f.report("h1", nil)
		f.setMembers(mesh.Failed)
		time.Sleep(failoverDelay)
		if got, err := f.handleRenewLease(t.Context(), api.Request{}, api.LeaseRequest{Node: "h2"}); err != nil ||
			got.Index < f.app().Modified {
			t.Errorf("got %v, %v; want index %d", got, err, f.app().Modified)
		}
		f.expectPlaces("with a lease", failoverDelay-time.Second, "h2: 1")
		f.expectPlaces("after its end", 2*time.Second, "h1: 1")
		if _, err := f.RenewLease("h2"); err != nil {
			t.Errorf("no lease after the move: %v", err)
		}
	})
}

func TestSingleWorkerEndsBeforeItMoves(t *testing.T) {
	withLeader(t, func(f *fixture) {
		f.placeOnH2(spec.Placement{Total: 1})
		f.apply(fsm.Command{Set: &fsm.Set{Values: map[string]string{spec.DrainPrefix + "h2": "1"}}})
		f.cluster.Draining.Store(true)
		f.expectPlaces("the leader stops", 0, "h2: 1")
		f.cluster.Draining.Store(false)
		f.report("h2", nil)
		f.expectPlaces("drained", 0, "on no server")
		f.report("h1", nil)
		f.expectPlaces("h2 is behind", 0, "on no server")
		f.report("h2", func(l *api.LocalStatus) { l.Workers = []api.WorkerStatus{{App: "web", PID: 7}} })
		f.expectPlaces("it still runs", 0, "on no server")
		delete(f.reports, "h2")
		f.expectPlaces("h2 is silent", 0, "on no server")
		f.report("h2", func(l *api.LocalStatus) { l.Workers = []api.WorkerStatus{{App: "web"}, {App: "other", PID: 7}} })
		f.expectPlaces("it has ended", 0, "h1: 1")
	})
}

func TestOnlyPermanentServersWithWorkersAreGivenAny(t *testing.T) {
	withLeader(t, func(f *fixture) {
		f.cluster.Members()["a"] = mesh.Member{Name: "a", ID: "a-tmp12345678", Status: mesh.Alive}
		f.cluster.Members()["b"] = mesh.Member{Name: "b", ID: "b-1", Status: mesh.Alive}
		f.leases.setLeader(true)
		f.put("x", spec.Placement{Total: 3}, false)
		f.report("h1", func(l *api.LocalStatus) { l.Member.NoWorkers = true })
		f.expectPlaces("new", 0, "h2: 3")
	})
}

func TestRolloutRounds(t *testing.T) {
	type report = api.LocalStatus
	state := func(p api.NodeProgress, now, before api.Answers) func(*report) {
		return func(l *report) {
			l.Progress = map[string]api.NodeProgress{"web": p}
			l.Answers = map[string]map[uint64]api.Answers{"web": {1: before, 2: now}}
		}
	}
	done, none, good := api.NodeProgress{State: api.StateDone, Want: 1, Ready: 1}, api.Answers{}, api.Answers{Requests: 50}
	for _, tt := range []struct {
		name    string
		h2      func(*report)
		slow    bool
		refused string
	}{
		{"it runs", state(done, good, good), false, ""},
		{"it fails", state(api.NodeProgress{State: api.StateFailed, Want: 1, Error: "exit 1"}, none, none), false, "exit 1"},
		{"it answers badly", state(done, api.Answers{Requests: 20, Failed: 15}, good), false,
			"15 of 20 requests failed, and 0 of 50 of release 1"},
		{"it hangs", state(api.NodeProgress{Want: 2, Ready: 1}, none, none), true, "(1 of 2 workers ready)"},
	} {
		withLeader(t, func(f *fixture) {
			f.put("v1", spec.Placement{}, false)
			f.put("v2", spec.Placement{}, true)
			r := roller{l: f.Leader, store: f.st, since: map[string]time.Time{}, open: new(spec.Selection)}
			round := func(wantTurns string) {
				t.Helper()
				f.report("h1", state(done, none, none))
				f.report("h2", tt.h2)
				r.round(f.t.Context())
				if got := strings.Join(f.app().Rollout.Nodes, " "); got != wantTurns {
					t.Errorf("%s: got turns %q, want %q", tt.name, got, wantTurns)
				}
			}
			r.round(f.t.Context())
			if tt.slow {
				round("h2")
				time.Sleep(turnLimit(f.app().Timeouts, 2) - time.Second)
				round("h2")
				time.Sleep(2 * time.Second)
			}
			wantRelease := uint64(1)
			if tt.refused == "" {
				round("h2 h1")
				round("h2 h1") // the leader waits briefly for more responses
				time.Sleep(3 * time.Second)
				wantRelease = 2
			}
			round("")
			history := f.st.State().History["web"]
			if why := history[len(history)-1].Refused; f.app().Release != wantRelease || !strings.Contains(why, tt.refused) {
				t.Errorf("%s: got release %d, %q; want %d, %q", tt.name, f.app().Release, why, wantRelease, tt.refused)
			}
			if r.round(f.t.Context()) || len(r.since) > 0 {
				t.Errorf("%s: the rollout is still followed", tt.name)
			}
		})
	}
}

func TestRolloutAndDeploymentSeeTheServers(t *testing.T) {
	withLeader(t, func(f *fixture) {
		f.put("x", spec.Placement{}, false)
		f.setMembers(mesh.Failed)
		f.cluster.Members()["new"] = mesh.Member{Name: "new", ID: "new-1", Status: mesh.Alive}
		time.Sleep(time.Second)
		f.report("h1", func(l *api.LocalStatus) { l.Deliveries = map[string]api.Delivery{"web": {Bundle: "b", Error: "full"}} })
		f.report("h2", func(l *api.LocalStatus) {
			l.Member.AppliedIndex--
			l.Progress = map[string]api.NodeProgress{"web": {State: api.StateDone, Ready: 1}}
		})
		app := f.app()
		app.Bundle.Name = "b"
		peers := roller{l: f.Leader, store: f.st}.peers(app, f.reports)
		for _, p := range peers {
			h1 := p.Name == "h1"
			if p.Done ||
				p.Proven ||
				p.Fetching != h1 ||
				(p.Unfit == "full") != h1 ||
				(p.Down == time.Second) == h1 ||
				(p.Wave > 0) != h1 {
				t.Errorf("got %+v", p)
			}
		}
		servers := deployer{leader: f.Leader, store: f.st}.queryServers(t.Context(), f.st.State(), spec.Deployment{})
		for _, s := range servers {
			if h2 := s.Name == "h2"; (s.Down == time.Second) != h2 || (s.Zone == "b") != h2 {
				t.Errorf("got %+v", s)
			}
		}
		if len(peers) != 2 || len(servers) != 2 {
			t.Errorf("got %d peers and %d servers, want 2 of each", len(peers), len(servers))
		}
	})
}

func TestDrainEndsWithItsTemporaryServer(t *testing.T) {
	withLeader(t, func(f *fixture) {
		f.cluster.Members()["here"] = mesh.Member{ID: "here-tmp00000001"}
		f.cluster.Members()["reused"] = mesh.Member{ID: "reused-tmp00000002"}
		for name, id := range map[string]string{"here": "here-tmp00000001", "reused": "reused-tmp00000001", "gone": "gone-tmp00000001",
			"permanent": "1"} {
			f.apply(fsm.Command{Set: &fsm.Set{Values: map[string]string{spec.DrainPrefix + name: id}}})
		}
		ctx, cancel := context.WithTimeout(f.t.Context(), time.Second)
		defer cancel()
		f.clearStaleDrains(ctx, f.st)
		for name, want := range map[string]bool{"here": true, "permanent": true, "reused": false, "gone": false} {
			if got := f.st.State().IsDrained(name); got != want {
				t.Errorf("%s: drained %v, want %v", name, got, want)
			}
		}
	})
}
