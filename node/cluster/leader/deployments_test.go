package leader

import (
	"testing"
	"time"

	"meshnode/mesh"
	"meshnode/node/cluster/deployment"
	"meshnode/node/portable/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// deployWeb opens a deployment of a new app.
func (f *fixture) deployWeb() deployer {
	f.t.Helper()
	app := spec.App{Name: "web", Command: []string{"x"}, Dir: "/"}.WithDefaults()
	record, err := deployment.Compose(deployment.Request{Deployment: spec.Deployment{Parallel: 1, Time: 1},
		Apps: []deployment.DesiredApp{{App: app}}}, f.st.State(), nil)
	if err != nil {
		f.t.Fatal(err)
	}
	f.apply(fsm.Command{Deploy: &fsm.Deploy{Deployment: record}})
	return deployer{leader: f.Leader, store: f.st, trackers: map[uint64]*deployment.Tracker{}, startedAt: time.Now()}
}

func TestDeploymentRounds(t *testing.T) {
	for state, want := range map[string]spec.Outcome{api.StateDone: spec.Done, api.StateFailed: spec.Failed, "silent": spec.Failed} {
		withLeader(t, func(f *fixture) {
			d, ctx := f.deployWeb(), f.t.Context()
			item := func() spec.Item { return f.st.State().Deployments[0].Items[0] }
			if state != "silent" {
				d.advanceAll(ctx)
				for _, node := range []string{"h1", "h2"} {
					f.report(node, func(l *api.LocalStatus) {
						l.Progress = map[string]api.NodeProgress{"web": {Release: 1, State: state, Want: 1, Ready: 1, Scaled: true}}
					})
				}
			}
			for round := 0; d.advanceAll(ctx) && round < 100; round++ {
				d.startedAt = d.startedAt.Add(-time.Minute)
			}
			if item().State != want || len(d.trackers) != 0 {
				f.t.Errorf("servers are %s: got %+v with %d memories, want %s with none", state, item(), len(d.trackers), want)
			}
		})
	}
}

func TestDeploymentWaitsForALeaderThatCanAsk(t *testing.T) {
	withLeader(t, func(f *fixture) {
		d := f.deployWeb()
		expect := func(when string, begun bool) {
			f.t.Helper()
			if open := d.advanceAll(f.t.Context()); !open || f.st.State().Apps.Has("web") != begun {
				f.t.Errorf("%s: open %v, begun %v; want true, %v", when, open, !begun, begun)
			}
		}
		f.cluster.SetMembers(nil)
		expect("without members", false)
		f.setMembers(mesh.Alive)
		f.cluster.Draining.Store(true)
		expect("while it stops", false)
		f.cluster.Draining.Store(false)
		expect("otherwise", true)
	})
}
