package identity

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/project"
	"meshnode/node/api"
	"meshnode/node/appfile"
	"meshnode/node/text/foldername"
	"meshnode/store/spec"
)

// Claim is what a folder says of itself. In a stage, all names are those of the copy.
type Claim struct {
	Name     string // of the key project, or of -project; may be empty
	ByFlag   bool   // the flag decides, whatever else speaks against it
	Source   spec.Source
	Apps     []api.Outline // that are deployed
	AllNames []string      // also of the apps that -only leaves out
	Original string        // for a stage: the project of which it is the copy, if that exists
}

// Decision is the project of a folder, and what its apps are called in the cluster.
type Decision struct {
	Project string
	IsNew   bool
	Source  spec.Source       // to be recorded
	Names   map[string]string // by the name in the folder
	Renamed map[string]string // the former name of each app that replaces one, by its name in the cluster
	Notes   []string
}

// NameOf returns what an app of the folder is called in the cluster.
func (id Decision) NameOf(app string) string { return cmp.Or(id.Names[app], app) }

// Identify decides which project a folder is. It is pure. It refuses where that is in doubt.
func Identify(c Claim, all api.Projects) (Decision, error) {
	same, doubtful := c.sortProjects(all)
	named, exists := all.Find(c.Name)
	for _, p := range same {
		if err := c.refuseMerged(p); err != nil && !(c.ByFlag && c.Name == p.Name) {
			return Decision{}, err
		}
	}
	switch {
	case exists && !c.ByFlag && c.Source.Origins.IsOtherRepository(named.Source.Origins) && c.weigh(named).otherAddresses:
		return Decision{}, c.doubt(named, "has that name, but comes from another repository and has other addresses")
	case exists:
		return c.join([]api.Project{named}, all), nil
	case c.Name != "" && !c.ByFlag && len(same) > 0 && len(same[0].Apps) > 0 && !c.weigh(same[0]).otherAddresses:
		return Decision{}, api.Errorf(api.CodeConflict, fmt.Sprintf("to keep it, write project: %s; for a second one beside it: "+
			"-project %s",
			c.unstaged(same[0].Name), api.Word(c.unstaged(c.Name))), "this folder is deployed as the project %s, and its app file says %s",
			same[0].Name, c.Name)
	case c.Name != "":
		return c.found(c.Name, all), nil
	case c.haveCommonApp(same):
		return Decision{}, c.doubt(same[0], "and the project "+same[1].Name+" both come from here")
	case len(same) > 0:
		return c.join(same, all), nil
	case len(doubtful) > 0:
		return Decision{}, c.doubt(doubtful[0], "may be this one, or another that is like it")
	}
	name, err := c.chooseName(all)
	return c.found(name, all), err
}

// sortProjects returns the projects that the folder is, the best first, and those that it may be.
func (c Claim) sortProjects(all api.Projects) (same, doubtful []api.Project) {
	for _, p := range all.Projects {
		switch c.judge(p) {
		case isSame:
			same = append(same, p)
		case inDoubt:
			doubtful = append(doubtful, p)
		case isOther:
		}
	}
	narrow := func(keep func(api.Project) bool) {
		if some := slices.DeleteFunc(slices.Clone(same), func(p api.Project) bool { return !keep(p) }); len(some) > 0 {
			same = some
		}
	}
	narrow(func(p api.Project) bool { return len(p.Apps) > 0 })
	narrow(func(p api.Project) bool { return c.weigh(p).sharesApp })
	for _, decides := range []func(evidence) bool{
		func(e evidence) bool { return e.sameAddress }, func(e evidence) bool { return e.sameRepository || e.sameFolder },
	} {
		if c.haveCommonApp(same) {
			narrow(func(p api.Project) bool { return decides(c.weigh(p)) })
		}
	}
	firstApp := func(p api.Project) int {
		return slices.IndexFunc(c.order(), func(name string) bool { return findApp(p, name) != "" })
	}
	slices.SortStableFunc(same, func(a, b api.Project) int { return firstApp(a) - firstApp(b) })
	return same, doubtful
}

// order lists the apps that are deployed, and then the others.
func (c Claim) order() (names []string) {
	for _, app := range c.Apps {
		names = append(names, app.Name)
	}
	return append(names, c.AllNames...)
}

// haveCommonApp reports whether several projects compete for the folder. Others have different apps of it, which were first deployed apart.
func (c Claim) haveCommonApp(projects []api.Project) bool {
	seen := make(map[string]bool)
	for _, p := range projects {
		if len(projects) > 1 && !c.weigh(p).sharesApp {
			return true
		}
		for _, a := range p.Apps {
			if short := spec.ShortName(p.Name, a.Name); len(projects) > 1 && c.lists(p, a) && (seen[short] || short != a.Name) {
				return true
			}
			seen[a.Name] = true
		}
	}
	return false
}

// findApp returns the cluster's name of a project's app; empty if it has none.
func findApp(p api.Project, name string) string {
	for _, want := range []string{spec.QualifiedName(p.Name, name), name} {
		if slices.ContainsFunc(p.Apps, func(a api.Outline) bool { return a.Name == want }) {
			return want
		}
	}
	return ""
}

// join deploys into the first of some projects, which takes over the others' apps.
func (c Claim) join(projects []api.Project, all api.Projects) Decision {
	p := projects[0]
	id := Decision{Project: p.Name, Source: c.Source, Renamed: make(map[string]string)}
	id.Source.Origins, id.Source.Stage, id.Source.Package = nil, p.Source.Stage, cmp.Or(c.Source.Package, p.Source.Package)
	for _, one := range projects {
		id.Source.Origins = id.Source.Origins.With(one.Source.Origins...)
	}
	id.Source.Origins, id.Source.MainApp = id.Source.Origins.With(c.Source.Origins...), p.Source.MainApp
	if len(p.Apps) == 0 {
		id.Notes = append(id.Notes, fmt.Sprintf("the project %s was deleted, and gets its shared files back", p.Name))
	}
	c.nameApps(&id, projects, all)
	for name, former := range c.findRenamed(p) {
		if id.Renamed[id.Names[name]] = former.Name; id.Source.MainApp == former.Name {
			id.Source.MainApp = id.Names[name]
		}
	}
	return id
}

// found begins a project.
func (c Claim) found(name string, all api.Projects) Decision {
	id := Decision{Project: name, IsNew: true, Source: c.Source}
	c.nameApps(&id, nil, all)
	id.Source.MainApp = id.NameOf(c.Source.MainApp)
	return id
}

// nameApps gives each app its plain name, unless that belongs to another project.
func (c Claim) nameApps(id *Decision, own []api.Project, all api.Projects) {
	taken := make(map[string]bool)
	for _, p := range append(c.findForeignInPlace(all), all.Projects...) {
		for _, a := range p.Apps {
			taken[a.Name] = true
			taken[p.Name] = taken[p.Name] || p.Name != id.Project // commands take the names of projects too
		}
	}
	id.Names = make(map[string]string)
	for _, name := range c.order() {
		found := ""
		for _, p := range own {
			found = cmp.Or(found, findApp(p, name))
		}
		if id.Names[name] = cmp.Or(found, name); found == "" && taken[name] {
			id.Names[name] = spec.QualifiedName(id.Project, name)
		}
	}
}

// findForeignInPlace returns the apps that run in place and are not this folder's. A deploy takes over those that are.
func (c Claim) findForeignInPlace(all api.Projects) (foreign []api.Project) {
	var groups []api.Project
	for _, a := range all.InPlace {
		i := slices.IndexFunc(groups, func(g api.Project) bool { return a.From != "/" && project.Related(g.Source.Origins[0], a.From) })
		if i < 0 {
			i, groups = len(groups), append(groups, api.Project{Source: spec.Source{Origins: spec.Origins{a.From}, Stage: c.Source.Stage}})
		}
		groups[i].Apps = append(groups[i].Apps, a)
	}
	return slices.DeleteFunc(groups, func(g api.Project) bool {
		e := c.weigh(g)
		return e.sameFolder || e.sameName || e.sharesApp && !e.otherAddresses
	})
}

// chooseName returns the name of a new project: the first free one of those that a fresh clone would have too.
func (c Claim) chooseName(all api.Projects) (string, error) {
	own := []string{c.Original, c.Source.Package, c.Source.Origins.Repositories().Latest(), c.Source.Origins.Folders().Latest()}
	for i, name := range own {
		if name != "" {
			own[i] = appfile.StagedName(path.Base(name), c.Source.Stage)
		}
	}
	for _, name := range c.order() { // a project that an older version has deleted left no record
		switch {
		case !c.isFree(name, all) || !slices.Contains(all.Folders, foldername.Of(name)):
		case slices.Contains(own, name) || own[1]+own[2] == "" || c.Source.File == spec.NoFile || !all.Recording:
			return name, nil
		default:
			return "", api.Errorf(api.CodeConflict, fmt.Sprintf("if they are this project's: -project %s; if not: -project %s",
				api.Word(c.unstaged(name)), api.Word(c.unstaged(cmp.Or(own[1], own[2])))),
				"a deleted project has left files in shared/%s", name)
		}
	}
	names := slices.Insert(slices.Clone(own), 3, c.Source.MainApp)
	if c.Source.File == spec.NoFile {
		names = slices.Insert(own, 0, c.Source.MainApp)
	}
	isUnused := func(name string) bool {
		return c.isFree(name, all) && !(all.Recording && slices.Contains(all.Folders, foldername.Of(name)))
	}
	for n := 2; ; n++ {
		if i := slices.IndexFunc(names, isUnused); i >= 0 {
			return names[i], nil
		}
		names = []string{fmt.Sprintf("%.90s-%d", c.Source.MainApp, n)}
	}
}

// isFree reports whether a new project may have a name. It must not look like another project's app either, because commands take both.
func (c Claim) isFree(name string, all api.Projects) bool {
	for _, p := range append(slices.Clone(all.Projects), api.Project{Apps: all.InPlace}) {
		if p.Name == name || slices.ContainsFunc(p.Apps, func(a api.Outline) bool {
			return a.Folder == name || a.Name == name && (p.Name != "" || !slices.Contains(c.AllNames, name))
		}) {
			return false
		}
	}
	return spec.ValidateName(name) == nil
}

func (c Claim) unstaged(name string) string {
	if c.Source.Stage == "" {
		return name
	}
	return strings.TrimSuffix(name, "-"+c.Source.Stage)
}

func (c Claim) doubt(p api.Project, why string) error {
	return api.Errorf(api.CodeConflict, fmt.Sprintf("to deploy as that project: -project %s; for a new one: -project with another name",
		api.Word(c.unstaged(p.Name))), "nothing was changed: the project %s, from %s, %s", p.Name,
		cmp.Or(p.Source.Origins.Latest(), "an unknown folder"), why)
}

// refuseMerged refuses a project into which an older version has deployed two folders. Its steps may have the other one's secrets.
func (c Claim) refuseMerged(p api.Project) error {
	var mine, foreign *api.Outline
	for i, a := range p.Apps {
		from := spec.Origins{a.From}
		isMine := c.Source.Origins.SharesName(from) && !c.Source.Origins.IsOtherRepository(from)
		switch {
		case p.Recorded || a.Kind != "" || a.Stopped || a.From == "":
		case isMine && c.lists(p, a):
			mine = &p.Apps[i]
		case !isMine && !c.lists(p, a) && !slices.ContainsFunc(p.Apps, func(own api.Outline) bool {
			return own.Kind == "" && c.lists(p, own) && own.Earlier.Shares(from)
		}):
			foreign = &p.Apps[i]
		}
	}
	if mine == nil || foreign == nil {
		return nil
	}
	return api.Errorf(api.CodeConflict, fmt.Sprintf("separate them: meshnode split %s; if they are one project: -project %s",
		api.Word(p.Name), api.Word(c.unstaged(p.Name))), "nothing was changed: the project %s has %s from %s, and %s from %s", p.Name,
		mine.Name, mine.From, foreign.Name, foreign.From)
}

// ListLeftApps names the running apps of a project that its file does not have any more.
func ListLeftApps(id Decision, all api.Projects) (names []string) {
	p, _ := all.Find(id.Project)
	kept := slices.Concat(slices.Collect(maps.Values(id.Names)), slices.Collect(maps.Values(id.Renamed)))
	for _, a := range p.Apps {
		if !a.Stopped && !slices.Contains(kept, a.Name) {
			names = append(names, a.Name)
		}
	}
	return names
}
