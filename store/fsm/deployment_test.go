package fsm

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"meshnode/store/spec"
)

func equal[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %+v, want %+v", what, got, want)
	}
}

// deployer drives deployments of one project on a state machine that starts with the apps a, b and c.
type deployer struct {
	t  *testing.T
	m  *Machine
	id uint64
}

func newDeployer(t *testing.T) *deployer {
	d := &deployer{t: t, m: New(nil)}
	for _, name := range []string{"a", "b", "c"} {
		d.do(putOf(name, 0), nil)
	}
	return d
}

func (d *deployer) do(c Command, want error) {
	d.t.Helper()
	before := d.m.State()
	hash := before.Hash()
	b, err := Encode(c)
	if err != nil {
		d.t.Fatal(err)
	}
	if err := d.m.Apply(before.Index+1, b).Err; !errors.Is(err, want) {
		d.t.Fatalf("got %v, want %v", err, want)
	}
	equal(d.t, "the published state", before.Hash(), hash)
}

func (d *deployer) app(name string) spec.App { return d.m.State().Apps.Get(name) }

func (d *deployer) item(name string, role spec.Role, condition spec.Condition) spec.Item {
	want := app(name)
	want.Dir, want.Modified = fmt.Sprint("/v", d.m.State().Index), d.app(name).Modified
	return spec.Item{App: name, Role: role, Condition: condition, State: spec.Waiting, Want: &want}
}

func (d *deployer) serving(name string) spec.Item { return d.item(name, "", spec.Serving) }

func (d *deployer) open(x spec.Deployment, items ...spec.Item) {
	d.t.Helper()
	x.Items, x.Time, x.Parallel = items, 77, 1
	d.do(Command{Deploy: &Deploy{x}}, nil)
	d.id = d.m.State().Index
}

// run takes actions like "begin:a". One that ends with "!" must be refused.
func (d *deployer) run(actions string) {
	d.t.Helper()
	for word := range strings.FieldsSeq(actions) {
		word, refused := strings.CutSuffix(word, "!")
		action, name, _ := strings.Cut(word, ":")
		c := Command{Proceed: &Proceed{d.id, Action(action), name, []string{"h1"}, spec.Failure{Why: "why"}}}
		if node, ok := strings.CutPrefix(action, "claim-"); ok {
			c = Command{Claim: &Claim{name, d.app(name).Created, d.app(name).Release, node, "token"}}
		}
		d.do(c, map[bool]error{true: ErrConflict}[refused])
	}
}

// expect checks the state of the deployment, and the state and the present release of each app.
func (d *deployer) expect(want string) {
	d.t.Helper()
	x, _ := d.m.State().Deployment(d.id)
	got := string(x.State)
	for _, i := range x.Items {
		got += fmt.Sprintf(" %s:%s:%d", i.App, i.State, d.app(i.App).Release)
		equal(d.t, i.App+" has versions", i.Want != nil || i.Before != nil, x.IsOpen())
	}
	equal(d.t, "outcome", got, want)
}

func (d *deployer) change(name string, edit func(*Put), want error) {
	d.t.Helper()
	p := &Put{App: d.app(name), PrevModified: Any}
	edit(p)
	d.do(Command{Put: p}, want)
}

func TestDeploymentOutcomes(t *testing.T) {
	const all = "begin:a finish:a begin:new finish:new begin:b "
	for _, tt := range []struct {
		project       string
		b             spec.Condition
		actions, want string
	}{
		{"p", spec.Serving, "finish:a! begin:x! promote! " + all + "begin:b! fail:a! finish:b cancel!",
			"done a:done:2 new:done:1 b:done:2"},
		{"p", spec.Serving, all + "fail:b", "rolled-back a:rolled-back:1 new:rolled-back:0 b:rolled-back:1"},
		{"p", "", all + "fail:b", "rolled-back a:rolled-back:1 new:rolled-back:0 b:rolled-back:1"},
		{"p", spec.Broken, all + "fail:b", "failed a:done:2 new:done:1 b:failed:2"},
		{"p", spec.Serving, "begin:a finish:a cancel", "rolled-back a:rolled-back:1 new:skipped:0 b:skipped:1"},
		{"", spec.Serving, all + "fail:b", "failed a:done:2 new:done:1 b:rolled-back:1"},
		{"", spec.Serving, "fail:a begin:new fail:new", "running a:skipped:1 new:failed:1 b:waiting:1"},
		{"", spec.Serving, "begin:a finish:a begin:b cancel", "failed a:done:2 new:skipped:0 b:rolled-back:1"},
	} {
		t.Run(tt.actions, func(t *testing.T) {
			d := newDeployer(t)
			d.open(spec.Deployment{Project: tt.project}, d.serving("a"), d.item("new", "", ""), d.item("b", "", tt.b))
			d.run(tt.actions)
			d.expect(tt.want)
		})
	}
}

func TestProjectRemembersItsLastDeployment(t *testing.T) {
	d := newDeployer(t)
	same, renewed := d.serving("b"), d.serving("c")
	same.Want.Dir, renewed.Want.Dir, renewed.Renew = "/srv", "/srv", true
	d.open(spec.Deployment{Project: "p"}, d.serving("a"), same, renewed, d.item("new", "", ""))
	d.run("begin:a finish:a begin:b finish:b begin:c finish:c begin:new finish:new")
	d.expect("done a:done:2 b:done:1 c:done:2 new:done:1")
	want := spec.Project{Created: d.id, Undo: []spec.Undo{{App: "a", Release: 1}, {App: "c", Release: 1}, {App: "new"}}}
	equal(t, "done", d.m.State().Projects["p"], want)
	equal(t, "since", d.app("a").Since, 77)
	d.do(Command{Advance: &Advance{App: "a", Release: 2, Done: true}}, nil)

	d.open(spec.Deployment{Project: "p"}, d.serving("a"))
	d.run("begin:a")
	d.change("a", func(p *Put) { p.App.Workers = 5 }, nil)
	d.do(Command{Learn: &Learn{App: "a", Listen: []string{":1"}}}, nil)
	d.do(Command{Refuse: &Refuse{App: "a", Release: 3, Why: "why", Node: "h", Tail: []string{"x"}}}, nil)
	d.expect("rolled-back a:rolled-back:2")
	want.RolledBack = true
	equal(t, "rolled back", d.m.State().Projects["p"], want)
	a, history := d.app("a"), d.m.State().History["a"]
	equal(t, "kept", fmt.Sprint(a.Workers, a.Learned, a.Newest, a.Rollout.Open(), len(history)), "5 [:1] 3 false 2")
	p := history[len(history)-1]
	equal(t, "refused", []any{p.App.Release, p.App.Rollout.Open(), p.Refused, p.Node, p.Tail},
		[]any{uint64(3), false, "why", "h", []string{"x"}})

	d.open(spec.Deployment{Project: "p", Rollback: true}, d.serving("a"))
	x, _ := d.m.State().Deployment(d.id)
	equal(t, "planned release", x.Items[0].Release, 4)
	equal(t, "rolled back while open", d.m.State().Projects["p"].RolledBack, false)
	d.run("begin:a finish:a")
	equal(t, "restored", d.m.State().Projects["p"],
		spec.Project{Created: want.Created, Undo: []spec.Undo{{App: "a", Release: 2}}, Restored: true})
	for _, name := range []string{"a", "b", "c", "new"} {
		equal(t, "projects", len(d.m.State().Projects), 1)
		d.do(Command{Delete: &Delete{Name: name}}, nil)
	}
	equal(t, "projects without apps", d.m.State().Projects, nil)
}

func TestDeploymentLocksItsApps(t *testing.T) {
	d := newDeployer(t)
	stale, canary := d.serving("c"), d.serving("a")
	canary.Canary = true
	d.change("c", func(p *Put) { p.App.Workers = 2 }, nil)
	d.open(spec.Deployment{Project: "p", Hold: 2, Share: 10}, canary, d.serving("b"), d.item("new", "", ""))
	d.do(Command{Deploy: &Deploy{spec.Deployment{Project: "p", Items: []spec.Item{d.serving("c")}}}}, ErrRollout)
	d.do(Command{Deploy: &Deploy{spec.Deployment{Items: []spec.Item{d.serving("b")}}}}, ErrRollout)
	d.do(Command{Deploy: &Deploy{spec.Deployment{Items: []spec.Item{stale}}}}, ErrConflict)
	d.do(putOf("new", 0), ErrRollout)
	d.change("b", func(p *Put) { p.NewRelease = true }, ErrRollout)
	d.change("b", func(p *Put) { p.App.Namespace = "x" }, ErrRollout)
	d.change("b", func(p *Put) { p.App.Workers, p.App.Stopped, p.App.Placement.Total = 3, true, 4 }, nil)
	d.run("begin:a begin:b")
	b := d.app("b")
	equal(t, "the operator's changes", fmt.Sprint(b.Workers, b.Stopped, b.Placement.Total, b.Release), "3 true 0 2")
	equal(t, "held", d.app("a").Rollout, spec.Rollout{Stable: 1, Nodes: []string{"h1"}, Hold: 2, Share: 10})
	d.run("promote promote!")
	equal(t, "promoted", d.app("a").Rollout, spec.Rollout{Stable: 1, Nodes: []string{"h1"}})
	equal(t, "project is promoted", d.m.State().Projects["p"].Promoted, true)
	before := d.m.State()
	d.do(Command{Delete: &Delete{Name: "b"}}, nil)
	d.expect("rolled-back a:rolled-back:1 b:rolled-back:0 new:skipped:0")
	equal(t, "changed", d.m.State().ChangedApps(before), []string{"a", "b"})
}

func TestStepsOfADeployment(t *testing.T) {
	ended, open := spec.StepRun{Node: "h1", Token: "token", Ended: true}, spec.StepRun{Node: "h1", Token: "token"}
	for _, tt := range []struct {
		project       string
		role          spec.Role
		actions, want string
		step          spec.Step
	}{
		{"p", spec.RoleStep, "claim-h1:s claim-h2:s! end-run:s claim-h1:s! finish:s begin:a fail:a", "rolled-back s:done:1 a:rolled-back:1",
			spec.Step{State: spec.Done, Runs: []spec.StepRun{ended}}},
		{"p", spec.RoleStep, "claim-h1:s cancel", "rolled-back s:failed:1 a:skipped:1",
			spec.Step{State: spec.Failed, Why: "why", Runs: []spec.StepRun{open}}},
		{"p", spec.RoleStep, "claim-h2:s end-run:s claim-h3:s! fail:s", "rolled-back s:rolled-back:0 a:skipped:1", spec.Step{}},
		{"", spec.RoleStep, "fail:s", "failed s:failed:1 a:skipped:1", spec.Step{State: spec.Failed, Why: "why"}},
		{"p", spec.RoleUntriedStep, "claim-h1:s demote:s", "running s:done:1 a:waiting:1", spec.Step{}},
		{"p", spec.RoleIdleStep, "claim-h1:s! finish:s", "running s:done:1 a:waiting:1", spec.Step{State: spec.Skipped}},
	} {
		t.Run(tt.actions, func(t *testing.T) {
			d := newDeployer(t)
			d.open(spec.Deployment{Project: tt.project}, d.item("s", tt.role, ""), d.serving("a"))
			d.run("begin:s")
			d.do(Command{Claim: &Claim{"s", d.app("s").Created, 2, "h1", "token"}}, ErrConflict)
			d.do(Command{Claim: &Claim{"s", 1, 1, "h1", "token"}}, ErrConflict)
			d.run(tt.actions)
			d.expect(tt.want)
			equal(t, "step", d.app("s").Step, tt.step)
		})
	}
}

func TestReplicasGoBackOneByOne(t *testing.T) {
	for serves, stable := range map[string]uint64{"": 0, "check": 2} {
		d := newDeployer(t)
		a := d.serving("a")
		a.Want.Service.Serves = serves
		d.open(spec.Deployment{Project: "p"}, a, d.serving("b"))
		d.run("begin:a")
		d.do(Command{Advance: &Advance{App: "a", Release: 2, Done: true}}, nil)
		d.run("finish:a fail:b")
		equal(t, "rollout", d.app("a").Rollout, spec.Rollout{Stable: stable})
	}
}

func TestDeploymentsAreBounded(t *testing.T) {
	c := &spec.Cluster{}
	for i := range spec.MaxOpenDeployments + 1 {
		c.Index++
		items := []spec.Item{{App: fmt.Sprint(i), State: spec.Waiting, Want: &spec.App{}}}
		equal(t, "refused", errors.Is(applyDeploy(c, &Deploy{spec.Deployment{Items: items}}), ErrTooMany), i == spec.MaxOpenDeployments)
	}
	for id := uint64(40); id >= 40-spec.MaxEndedDeployments; id-- {
		equal(t, "cancel", applyProceed(c, &Proceed{Deployment: id, Action: Cancel}), nil)
	}
	_, kept := c.Deployment(40)
	equal(t, "the one that ended first is kept", kept, false)
	equal(t, "deployments", len(c.Deployments), spec.MaxOpenDeployments-1)
}

func TestPutFromASnapshot(t *testing.T) {
	d := newDeployer(t)
	job, placed := app("job"), map[string]int{"h": 1}
	job.Restart.Cron, job.Restart.Off = "@daily", true
	from := &spec.Restored{Project: "p", Step: spec.Done, Since: 5, Placed: placed}
	d.do(Command{Put: &Put{App: job, Time: 9, Restored: from}}, nil)
	equal(t, "new app", d.app("job").Standing, spec.Standing{Release: 1, Newest: 1, Created: 4, Modified: 4, Since: 5, Placed: placed,
		Project: "p", Step: spec.Step{State: spec.Done}, Ran: spec.Ran{Release: 1, Time: 9}})
	d.change("a", func(p *Put) { p.Restored = from }, nil)
	equal(t, "unchanged app", d.app("a").Project, "")
	d.change("a", func(p *Put) { p.Restored, p.NewRelease, p.Serves, p.Time = from, true, true, 9 }, nil)
	equal(t, "changed app", d.app("a").Standing, spec.Standing{Release: 2, Newest: 2, Created: 1, Modified: 6, Since: 9, Project: "p",
		Step: spec.Step{State: spec.Done}})
}
