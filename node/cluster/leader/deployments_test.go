package leader

import (
	"testing"
	"time"

	"meshnode/mesh"
	"meshnode/node/api"
	"meshnode/node/cluster/deployment"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// deployWeb opens a deployment of a new app.
func (f *fixture) deployWeb() deployer {
	f.t.Helper()
	app := spec.App{Name: "web", Command: []string{"x"}, Dir: "/"}.WithDefaults()
	record, err := deployment.Compose(deployment.Request{Deployment: spec.Deployment{Parallel: 1, Time: 1},
		Apps: []deployment.Wanted{{App: app}}}, f.st.State(), nil)
	if err != nil {
		f.t.Fatal(err)
	}
	f.apply(fsm.Command{Deploy: &fsm.Deploy{Deployment: record}})
	return deployer{l: f.Leader, store: f.st, memory: map[uint64]*deployment.Memory{}, begun: time.Now()}
}

func TestDeploymentRounds(t *testing.T) {
	for state, want := range map[string]spec.Outcome{api.StateDone: spec.Done, api.StateFailed: spec.Failed, "silent": spec.Failed} {
		withLeader(t, func(f *fixture) {
			d, ctx := f.deployWeb(), f.t.Context()
			item := func() spec.Item { return f.st.State().Deployments[0].Items[0] }
			if state != "silent" {
				d.round(ctx)
				for _, node := range []string{"h1", "h2"} {
					f.report(node, func(l *api.LocalStatus) {
						l.Progress = map[string]api.NodeProgress{"web": {Release: 1, State: state, Want: 1, Ready: 1, Scaled: true}}
					})
				}
			}
			for round := 0; d.round(ctx) && round < 100; round++ {
				d.begun = d.begun.Add(-time.Minute)
			}
			if item().State != want || len(d.memory) != 0 {
				f.t.Errorf("servers are %s: got %+v with %d memories, want %s with none", state, item(), len(d.memory), want)
			}
		})
	}
}

func TestDeploymentWaitsForALeaderThatCanAsk(t *testing.T) {
	withLeader(t, func(f *fixture) {
		d := f.deployWeb()
		expect := func(when string, begun bool) {
			f.t.Helper()
			if open := d.round(f.t.Context()); !open || f.st.State().Apps.Has("web") != begun {
				f.t.Errorf("%s: open %v, begun %v; want true, %v", when, open, !begun, begun)
			}
		}
		f.cluster.SetMembers(nil)
		expect("without members", false)
		f.gossip(mesh.Alive)
		f.cluster.Draining.Store(true)
		expect("while it stops", false)
		f.cluster.Draining.Store(false)
		expect("otherwise", true)
	})
}
