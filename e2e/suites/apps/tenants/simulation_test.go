package tenants

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"meshnode/cmd/meshnode/deploy/identity"
	"meshnode/cmd/meshnode/deploy/planning"
	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/mesh/peerport"
	"meshnode/node/cluster/deployment"
	"meshnode/node/cluster/join"
	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
	"meshnode/node/workers/reconcile"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

var sequenceCount = flag.Uint64("sequences", 1000, "how many sequences are drawn")

func TestProjectsStayApart(t *testing.T) {
	sequences, done := *sequenceCount, make(map[string]int)
	if testing.Short() {
		sequences = 100
	}
	key, err := peerport.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	for seed := range sequences {
		c := &simulation{t: t, machine: fsm.New(nil), keys: join.NewKeyring(key), servers: []string{"h1"},
			origins: make(map[string]string), uploads: make(map[string]map[string][]string)}
		if err := Run(c, seed, 12, done); err != nil {
			t.Fatal(err)
		}
	}
	t.Log(done)
	for _, name := range strings.Fields("deploy rename only stage place delete rollback change move restore server") {
		if done[name] < int(sequences)/20 {
			t.Errorf("%s has worked only %d times", name, done[name])
		}
	}
}

// simulation is a Cluster built from the real planners of the CLI and the node, and the real state machine. Its apps always start.
type simulation struct {
	t        *testing.T
	machine  *fsm.Machine
	keys     *join.Keyring
	servers  []string
	origins  map[string]string              // by bundle
	uploads  map[string]map[string][]string // by shared folder and server
	snapshot *spec.Cluster
}

func (c *simulation) state() *spec.Cluster { return c.machine.State() }
func (c *simulation) Servers() []string    { return slices.Clone(c.servers) }
func (c *simulation) AddServer()           { c.servers = append(c.servers, fmt.Sprint("h", len(c.servers)+1)) }

func (c *simulation) commit(command fsm.Command) {
	command, err := command.Prepare()
	raw, encodeErr := fsm.Encode(command)
	if err = errors.Join(err, encodeErr); err == nil {
		err = c.machine.Apply(c.state().Index+1, raw).Err
	}
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *simulation) projects() api.Projects {
	all := api.ListProjects(c.state(), func(b spec.Bundle) string { return c.origins[b.Name] })
	all.Data, all.Folders = c.state().Data, slices.Collect(maps.Keys(c.state().Data))
	all.Projects = slices.DeleteFunc(all.Projects, func(p api.Project) bool { return len(p.Apps) == 0 && all.Data[p.Name] == nil })
	return all
}

func (c *simulation) view() (v planning.Cluster) {
	v.Apps, v.Data = api.Apps{}, c.state().Data
	for name, app := range c.state().Apps.All() {
		v.Apps[name] = app.Masked()
	}
	for _, name := range c.servers {
		v.Servers = append(v.Servers, api.MemberStatus{Node: name, Status: "alive"})
	}
	return v
}

// appsOf returns the apps that a folder's app file would declare.
func appsOf(f Folder) (apps []spec.App) {
	names := []string{"migrate", f.Site, f.Worker}
	if f.WorkerFirst {
		slices.Reverse(names)
	}
	for _, name := range names {
		app := spec.App{Name: appfile.StagedName(name, f.Stage), Dir: spec.InRelease, Env: map[string]string{"OWNER": f.Owner()}}
		app.Bundle.Name = fmt.Sprintf("%064x", fmt.Sprint(f.Owner(), f.Version))
		app.Process.SecretEnv, app.Placement.Total = map[string]string{"TOKEN": cmp.Or(f.Secret, spec.Masked)}, 1
		switch name {
		case f.Site:
			app.Command, app.Web.Hosts, app.Bundle.SharedPaths = []string{"site"}, []string{f.Host()}, []string{"uploads"}
			app.Placement = spec.Placement{Total: f.Total, Pinned: f.Total == 1, Nodes: strings.Fields(f.Node)}
		case f.Worker:
			app.Command = []string{"worker"}
		default:
			app.Command, app.Restart.Off = []string{"migrate"}, true
		}
		apps = append(apps, app.WithStage(f.Stage))
	}
	return apps
}

func (c *simulation) Deploy(f Folder) (string, bool) {
	apps, folder := appsOf(f), fmt.Sprint("/ci/", f.Clone, "/work")
	claim := identity.Claim{AllNames: spec.NamesOf(apps),
		Source: spec.Source{Origins: spec.Origins{"git.test/team/" + f.Name, folder}, Stage: f.Stage}}
	if f.Name == "wiki" {
		claim.Source.Origins, claim.Source.Package = spec.Origins{folder}, f.Name
	}
	apps = slices.DeleteFunc(apps, func(app spec.App) bool { return f.Only != "" && app.Name != f.Only })
	claim.Source.MainApp, c.origins[apps[0].Bundle.Name] = project.MainApp(apps), claim.Source.Origins[0]
	for _, app := range apps {
		claim.Apps = append(claim.Apps, api.OutlineOf(app))
	}
	id, err := identity.Identify(claim, c.projects())
	if err != nil {
		return err.Error(), false
	}
	current := c.view()
	for i, app := range apps {
		app.Name = id.NameOf(app.Name)
		old := current.Apps[cmp.Or(id.Renamed[app.Name], app.Name)]
		app.Bundle.Project = cmp.Or(old.Bundle.Project, id.Project)
		resolved, err := appfile.Resolve(old, appfile.Given{File: &app})
		if err != nil {
			return err.Error(), false
		}
		apps[i] = resolved.App
	}
	return c.apply(planning.NewPlan(current, apps, planning.Options{Start: true, Project: id.Project, Source: &id.Source,
		Renamed: id.Renamed, LeaveFiles: f.MayLeaveFiles}))
}

// apply executes a plan as the CLI and the node would.
func (c *simulation) apply(plan planning.Plan) (string, bool) {
	notes, refusal := plan.CheckFiles()
	in := plan.Request()
	owner := deployment.Owner{Project: in.Project}
	if in.Source != nil {
		owner.Origins = in.Source.Origins
	}
	apps, err := deployment.Adopt(in, owner, c.state(), c.keys)
	err = cmp.Or(refusal, err, owner.Check(apps, c.state(), c.projects()))
	r := deployment.Request{RunsSteps: !in.SkipSteps, Deployment: spec.Deployment{Project: in.Project}}
	for _, app := range apps {
		sealed, sealErr := c.keys.SealSecrets(app, c.state().Apps.Get(app.Name))
		err, r.Apps = cmp.Or(err, sealErr), append(r.Apps, deployment.DesiredApp{App: sealed, Switches: app.Stopped && len(in.Renamed) > 0})
	}
	if err != nil {
		return err.Error(), false
	}
	if c.runDeployment(r); in.Source != nil {
		c.commit(fsm.Command{Identify: &fsm.SetSource{Project: in.Project, Source: *in.Source}})
	}
	return strings.Join(notes, "\n"), true
}

func (c *simulation) runDeployment(r deployment.Request) {
	r.Deployment.Time, r.Deployment.Parallel = 1, 1
	d, err := deployment.Compose(r, c.state(), nil)
	if err != nil || len(d.Items) == 0 {
		return
	}
	c.commit(fsm.Command{Deploy: &fsm.Deploy{Deployment: d}})
	id := c.state().Index
	for _, item := range d.Items {
		c.commit(fsm.Command{Proceed: &fsm.Proceed{Deployment: id, Action: fsm.Begin, App: item.App}})
		if app := c.state().Apps.Get(item.App); app.Rollout.Open() {
			c.commit(fsm.Command{Advance: &fsm.Advance{App: app.Name, Release: app.Release, Done: true}})
		}
		c.place(item.App)
		c.commit(fsm.Command{Proceed: &fsm.Proceed{Deployment: id, Action: fsm.Finish, App: item.App}})
	}
}

func (c *simulation) place(name string) {
	app := c.state().Apps.Get(name)
	isBarred := func(node string) bool { return !app.Placement.Allows(node, "", nil) }
	var hosts []reconcile.Host
	for _, node := range slices.Backward(slices.DeleteFunc(c.Servers(), isBarred)) {
		hosts = append(hosts, reconcile.Host{Name: node, OtherWorkers: len(hosts)}) // the newest server is the least busy
	}
	hosts = reconcile.ApplyFileAffinity(hosts, app, slices.DeleteFunc(c.state().Data.ServersOf(app.Bundle), isBarred), c.state().Apps.All())
	if placed := reconcile.Spread(app.Placement.Total, app.Placed, hosts); !app.Stopped && !maps.Equal(placed, app.Placed) {
		c.commit(fsm.Command{Place: &fsm.Place{App: name, PrevModified: app.Modified, Placed: placed}})
	}
}

func (c *simulation) find(word string) (app spec.App) {
	for _, app = range c.state().Apps.All() {
		if spec.MatchesName(app.ProjectName(), app.Name, word) {
			return app
		}
	}
	c.t.Fatalf("there is no app %s", word)
	return app
}

func (c *simulation) Run(words ...string) (string, bool) {
	switch words[0] {
	case "delete":
		for _, word := range words[1:] {
			c.commit(fsm.Command{Delete: &fsm.Delete{Name: c.find(word).Name}})
		}
	case "rollback":
		wanted, err := deployment.PlanRollback(words[1], c.state(), false)
		if err != nil {
			return err.Error(), false
		}
		notes := deployment.WarnOfStrandedFiles(wanted, c.state(), c.state().Data)
		c.runDeployment(deployment.Request{Apps: wanted, Deployment: spec.Deployment{Project: words[1], Rollback: true}})
		return strings.Join(notes, "\n"), true
	case "change":
		return c.change(words[1], words[2:])
	case "snapshot":
		if words[1] == "restore" {
			return c.restore(), true
		}
		c.snapshot = c.state()
	}
	return "", true
}

func (c *simulation) change(name string, flags []string) (string, bool) {
	apps := c.state().AppsOf(name)
	if flags[0] == "-only" {
		app := c.find(flags[1]).Masked().WithOverride(spec.ServersOverride, true)
		app.Placement.Nodes = flags[3:]
		apps = []spec.App{app}
	}
	for i := range apps {
		if value, isSecret := strings.CutPrefix(flags[1], "TOKEN="); isSecret {
			apps[i].Process.SecretEnv = map[string]string{"TOKEN": value}
		}
	}
	return c.apply(planning.NewPlan(c.view(), apps, planning.Options{Project: name, SkipSteps: true, LeaveFiles: true}))
}

func (c *simulation) restore() string {
	saved := c.snapshot.Settled()
	notes := planning.RestoreWarnings(c.view(), slices.Collect(maps.Values(maps.Collect(saved.Apps.All()))))
	for name, app := range c.state().Apps.All() {
		if saved.Apps.Get(name).Bundle.Project != app.Bundle.Project {
			c.commit(fsm.Command{Delete: &fsm.Delete{Name: name}})
		}
	}
	for name, app := range saved.Apps.All() {
		restored := &spec.Restored{Project: app.Project, Step: app.Step.State}
		if app.Placement.Pinned {
			restored.Placed = app.Placed
		}
		c.commit(fsm.Command{Put: &fsm.Put{App: app, PrevModified: fsm.Any, Time: 1, Restored: restored}})
		c.commit(fsm.Command{Identify: &fsm.SetSource{Project: app.Project, Source: c.snapshot.Sources[app.Project]}})
		c.place(name)
	}
	return strings.Join(notes, "\n")
}

func (c *simulation) serversOf(app spec.App) []string {
	return slices.DeleteFunc(c.Servers(), func(node string) bool {
		return (app.Placement.Total > 0 && app.Placed[node] == 0) || !app.Placement.Allows(node, "", nil)
	})
}

func (c *simulation) Upload(site App, name string) {
	app := c.state().Apps.Get(site.Name)
	servers, folder := c.serversOf(app), app.Bundle.Project
	node := servers[int(name[len(name)-1])%len(servers)]
	if c.uploads[folder] == nil {
		c.uploads[folder] = make(map[string][]string)
	}
	if c.uploads[folder][node] = append(c.uploads[folder][node], name); c.state().Data[folder][node] == nil {
		c.commit(fsm.Command{Hold: &fsm.SetDataPaths{Project: folder, Node: node, Paths: app.Bundle.SharedPaths}})
	}
}

func (c *simulation) Apps() (apps []App) {
	for name, app := range c.state().Apps.All() {
		secrets, err := c.keys.Secrets(app)
		if err != nil {
			c.t.Fatal(err)
		}
		one := App{Name: name, Project: app.ProjectName(), Owner: app.Env["OWNER"], Secret: strings.TrimPrefix(secrets[0], "TOKEN="),
			IsSite: len(app.Web.Hosts) > 0}
		for _, node := range c.serversOf(app) {
			one.Files = append(one.Files, c.uploads[app.Bundle.Project][node]...)
		}
		if !app.Stopped {
			apps = append(apps, one)
		}
	}
	return apps
}
