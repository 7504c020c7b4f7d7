package tenants

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// Folder is a user's working copy of a project. It has a deploy step called migrate, a site with uploads, and a worker. All have the secret
// TOKEN.
type Folder struct {
	Name          string // shop, blog or wiki; the wiki has a package.json and no repository
	Clone         int    // each clone has another path
	Site, Worker  string // the names of these apps
	WorkerFirst   bool
	Total         int    // of the site
	Node          string // server that the site must run on; may be empty
	Version       int
	Stage, Only   string // flags of one deploy
	Secret        string // TOKEN in the deploying shell; may be empty
	MayLeaveFiles bool
}

// Owner names the project or its stage. It is the prefix of all their secrets and uploads.
func (f Folder) Owner() string { return strings.TrimSuffix(f.Name+"-"+f.Stage, "-") + "." }

// Host returns the host name of the project's site.
func (f Folder) Host() string { return strings.TrimPrefix(f.Stage+"."+f.Name+".test", ".") }

// App is an app that is not stopped.
type App struct {
	Name, Project string
	Owner         string // Folder.Owner of the code that it runs
	Secret        string
	IsSite        bool
	Files         []string // the uploads that its workers see
}

// Cluster executes operations. Deploy and Run return the command's output and whether it succeeded.
type Cluster interface {
	Deploy(f Folder) (output string, ok bool)
	// Run runs a delete, rollback, change or snapshot command.
	Run(args ...string) (output string, ok bool)
	AddServer()
	Servers() []string
	// Upload has one worker of a site write a file.
	Upload(site App, name string)
	Apps() []App
}

type run struct {
	cluster Cluster
	rand    *rand.Rand
	folders []Folder
	seen    map[string][]string // by owner: the uploads that its site saw last
	saved   bool
	log     []string
	done    map[string]int
}

// Run executes the sequence for a seed, and counts the successful operations by name in done.
func Run(c Cluster, seed uint64, steps int, done map[string]int) error {
	r := run{cluster: c, rand: rand.New(rand.NewPCG(seed, 85)), seen: make(map[string][]string), done: done}
	for _, name := range []string{"shop", "blog", "wiki"} {
		r.folders = append(r.folders, Folder{Name: name, Site: "web", Worker: "worker", Total: r.rand.IntN(2)})
	}
	var apps []App
	for i := range steps {
		name, output, err := r.step(i, apps)
		r.log = append(r.log, name+": "+output)
		if apps = c.Apps(); err == nil {
			err = r.check(apps, output)
		}
		if err != nil {
			return fmt.Errorf("seed %d: %w, after:\n%s", seed, err, strings.Join(r.log, "\n"))
		}
	}
	return nil
}

func pick[T any](r *run, choices ...T) T { return choices[r.rand.IntN(len(choices))] }

func (r *run) step(i int, apps []App) (name, output string, err error) {
	name = pick(r, "deploy", "deploy", "rename", "rename", "only", "stage", "place", "delete", "rollback", "rollback", "change", "move",
		"restore", "server")
	ok := true
	if len(apps) == 0 || i < 2 {
		name = "deploy"
	}
	for _, app := range apps {
		if app.IsSite && r.rand.IntN(2) == 0 {
			file := fmt.Sprint(app.Owner, i)
			r.cluster.Upload(app, file)
			r.seen[app.Owner] = append(r.seen[app.Owner], file)
		}
	}
	switch name {
	case "server":
		r.cluster.AddServer()
	case "restore":
		if r.saved {
			output, ok = r.cluster.Run("snapshot", "restore")
		} else {
			output, r.saved = r.cluster.Run("snapshot", "save")
			name = "save"
		}
	case "delete", "rollback", "change", "move":
		args := r.commandArgs(name, pick(r, apps...), apps, i)
		output, ok = r.cluster.Run(args...)
		output = strings.Join(args, " ") + "\n" + output
	default:
		output, ok, err = r.deploy(name, i, apps)
	}
	if ok {
		r.done[name]++
	}
	return name, output, err
}

func (r *run) commandArgs(name string, app App, apps []App, i int) []string {
	qualified := func(a App) string { return a.Project + "/" + strings.TrimPrefix(a.Name, a.Project+"/") }
	switch name {
	case "rollback":
		return []string{name, app.Project}
	case "change":
		return []string{name, app.Project, "-secret-env", fmt.Sprint("TOKEN=", app.Owner, i)}
	case "move":
		return []string{"change", app.Project, "-only", qualified(app), "-on-node", pick(r, r.cluster.Servers()...)}
	}
	args := []string{"delete"}
	for _, other := range apps {
		if other.Name == app.Name || (other.Project == app.Project && i%2 == 0) {
			args = append(args, qualified(other))
		}
	}
	return args
}

func (r *run) deploy(name string, i int, apps []App) (output string, ok bool, err error) {
	f := &r.folders[r.rand.IntN(len(r.folders))]
	f.Version, f.Clone = i, f.Clone+r.rand.IntN(2)
	switch name {
	case "rename":
		f.Site, f.Worker, f.WorkerFirst = pick(r, "web", "site", "front"), pick(r, "worker", "jobs"), r.rand.IntN(2) == 0
	case "place":
		f.Total, f.Node = r.rand.IntN(2), pick(r, append(r.cluster.Servers(), "")...)
	}
	now := *f
	now.MayLeaveFiles = name == "place" && r.rand.IntN(2) == 0
	switch name {
	case "only":
		now.Only = pick(r, f.Site, f.Worker, "migrate")
	case "stage":
		now.Stage = "qa"
	}
	hasSecret := slices.ContainsFunc(apps, func(a App) bool { return a.Owner == now.Owner() })
	if !hasSecret || r.rand.IntN(3) == 0 {
		now.Secret = fmt.Sprint(now.Owner(), i)
	}
	output, ok = r.cluster.Deploy(now)
	// A refusal must name the flag that resolves it, or ask for a secret on which the project's apps differ.
	isNamed := func(remedy string) bool { return strings.Contains(output, remedy) }
	if !ok && !slices.ContainsFunc([]string{"-leave-files", "-split-data", "-project", "TOKEN"}, isNamed) {
		err = fmt.Errorf("the deploy of %s has failed", now.Owner())
	}
	return fmt.Sprintf("%+v\n%s", now, output), ok, err
}

func (r *run) check(apps []App, output string) error {
	visible, projects := make(map[string][]string), make(map[string]string)
	for _, app := range apps {
		for _, name := range append([]string{app.Secret}, app.Files...) {
			if !strings.HasPrefix(name, app.Owner) {
				return fmt.Errorf("%s of %s has got %q", app.Name, app.Owner, name)
			}
		}
		if owner := projects[app.Project]; owner != "" && owner != app.Owner {
			return fmt.Errorf("%s and %s are both in the project %s", owner, app.Owner, app.Project)
		}
		if projects[app.Project] = app.Owner; app.IsSite {
			visible[app.Owner] = append(visible[app.Owner], app.Files...)
		}
	}
	for owner, files := range visible {
		lost := slices.DeleteFunc(slices.Clone(r.seen[owner]), func(name string) bool { return slices.Contains(files, name) })
		if len(lost) > 0 && !strings.Contains(output, "do not move with it") {
			return fmt.Errorf("the site of %s has lost %v unannounced", owner, lost)
		}
		r.seen[owner] = files
	}
	return nil
}
