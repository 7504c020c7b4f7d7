package identity

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
	"meshnode/node/portable/text/foldername"
	"meshnode/store/spec"
)

// Claim describes the local folder that is being deployed. For a stage (a copy of a project), all names are the copy's names.
type Claim struct {
	Name     string // from the app file's "project" key or -project; may be empty
	ByFlag   bool   // Name comes from -project, which overrides all other evidence
	Source   spec.Source
	Apps     []api.Outline // apps being deployed
	AllNames []string      // all app names, including apps excluded by -only
	Guessed  []string      // apps whose names the operator has not chosen
	// IsOriginal marks the search for the project that a stage copies, which takes nothing from it.
	IsOriginal bool
	Original   string // for a stage, the project it copies, if that exists
	IsPreview  bool   // its apps have qualified names, so that they take none from another project
}

// Decision names the project that a folder belongs to, and its apps in the cluster.
type Decision struct {
	Project string
	IsNew   bool
	Reason  string
	Source  spec.Source       // the folder's origins (repositories and paths), to be stored in the project's record
	Names   map[string]string // local app name -> name in the cluster
	Renamed map[string]string // new name in the cluster -> previous name
	Notes   []string
}

// NameOf returns the cluster's name for a local app.
func (id Decision) NameOf(app string) string { return cmp.Or(id.Names[app], app) }

// Identify matches a folder to an existing or new project, and fails if the match is ambiguous. It has no side effects.
func Identify(c Claim, all api.Projects) (Decision, error) {
	id, err := c.chooseProject(all)
	if err != nil {
		return Decision{}, err
	}
	p, _ := all.Find(id.Project)
	id.Reason = c.explainChoice(id, p)
	if c.ByFlag {
		return id, nil
	}
	if err := cmp.Or(c.checkTakeover(p), c.checkNames(id, all)); err != nil {
		return Decision{}, err
	}
	return id, nil
}

func (c Claim) explainChoice(id Decision, p api.Project) string {
	e := c.gatherEvidence(p)
	switch {
	case c.ByFlag:
		return "-project names it"
	case c.Name != "":
		return "the app file names it"
	case id.IsNew:
		return "new: no project of the cluster matches this folder"
	case e.sameFolder:
		return "it was deployed from this folder"
	case e.sameRepository:
		return "it was deployed from this repository"
	}
	return "it has the same apps"
}

func (c Claim) chooseProject(all api.Projects) (Decision, error) {
	same, possible := c.findMatches(all)
	named, exists := all.Find(c.Name)
	for _, p := range same {
		if err := c.checkNotMerged(p); err != nil && !(c.ByFlag && c.Name == p.Name) {
			return Decision{}, err
		}
	}
	isNamedByFile := c.Name != "" && !c.ByFlag
	isForeign := exists && !c.ByFlag && c.Source.Origins.IsOtherRepository(named.Source.Origins)
	isDeployed := len(same) > 0 && len(same[0].Apps) > 0
	switch {
	case isForeign && c.gatherEvidence(named).otherAddresses:
		return Decision{}, c.ambiguityError(named, "has that name, but comes from another repository and has other addresses")
	case exists:
		return c.joinProjects([]api.Project{named}, all), nil
	case isNamedByFile && isDeployed && !c.gatherEvidence(same[0]).otherAddresses:
		return Decision{}, api.Errorf(api.CodeConflict, fmt.Sprintf("to keep it, write project: %s; for a second one beside it: "+
			"-project %s",
			c.trimStage(same[0].Name), api.ShellQuote(c.trimStage(c.Name))),
			"this folder is deployed as the project %s, and its app file says %s",
			same[0].Name, c.Name)
	case c.Name != "":
		return c.newProject(c.Name, all), nil
	case c.hasConflict(same):
		return Decision{}, c.ambiguityError(same[0], "and the project "+same[1].Name+" both match this folder")
	case len(same) > 0:
		return c.joinProjects(same, all), nil
	case len(possible) > 0:
		return Decision{}, c.ambiguityError(possible[0], "resembles this folder, but may be a different project")
	}
	name, err := c.chooseName(all)
	return c.newProject(name, all), err
}

// findMatches returns the projects that match the folder, best first, and the projects that may match.
func (c Claim) findMatches(all api.Projects) (same, possible []api.Project) {
	for _, p := range all.Projects {
		switch c.matchProject(p) {
		case sameProject:
			same = append(same, p)
		case ambiguous:
			possible = append(possible, p)
		case otherProject:
		}
	}
	narrow := func(keep func(api.Project) bool) {
		if kept := slices.DeleteFunc(slices.Clone(same), func(p api.Project) bool { return !keep(p) }); len(kept) > 0 {
			same = kept
		}
	}
	narrow(func(p api.Project) bool { return len(p.Apps) > 0 })
	narrow(func(p api.Project) bool { return c.gatherEvidence(p).sharesApp })
	for _, tiebreak := range []func(evidence) bool{
		func(e evidence) bool { return e.sameAddress }, func(e evidence) bool { return e.sameRepository || e.sameFolder },
		func(e evidence) bool { return e.sameFolder }, // clones of one starter
	} {
		if c.hasConflict(same) {
			narrow(func(p api.Project) bool { return tiebreak(c.gatherEvidence(p)) })
		}
	}
	firstApp := func(p api.Project) int {
		return slices.IndexFunc(c.orderedNames(), func(name string) bool { return findAppName(p, name) != "" })
	}
	slices.SortStableFunc(same, func(a, b api.Project) int { return firstApp(a) - firstApp(b) })
	return same, possible
}

func (c Claim) orderedNames() (names []string) {
	for _, app := range c.Apps {
		names = append(names, app.Name)
	}
	return append(names, c.AllNames...)
}

// hasConflict reports whether several projects compete for the folder, rather than each holding different, separately deployed apps.
func (c Claim) hasConflict(projects []api.Project) bool {
	if len(projects) < 2 {
		return false
	}
	seen := make(map[string]bool)
	for _, p := range projects {
		if !c.gatherEvidence(p).sharesApp {
			return true
		}
		for _, a := range p.Apps {
			short := spec.ShortName(p.Name, a.Name)
			if c.hasApp(p, a) && (seen[short] || short != a.Name) {
				return true
			}
			seen[a.Name] = true
		}
	}
	return false
}

func findAppName(p api.Project, name string) string {
	for _, want := range []string{spec.QualifiedName(p.Name, name), name} {
		if slices.ContainsFunc(p.Apps, func(a api.Outline) bool { return a.Name == want }) {
			return want
		}
	}
	return ""
}

// joinProjects assigns the folder to projects[0], which takes over the apps of the other projects.
func (c Claim) joinProjects(projects []api.Project, all api.Projects) Decision {
	p := projects[0]
	id := Decision{Project: p.Name, Source: c.Source, Renamed: make(map[string]string)}
	id.Source.Origins, id.Source.Stage, id.Source.Package = nil, p.Source.Stage, cmp.Or(c.Source.Package, p.Source.Package)
	for _, proj := range projects {
		id.Source.Origins = id.Source.Origins.With(proj.Source.Origins...)
	}
	id.Source.Origins, id.Source.MainApp = id.Source.Origins.With(c.Source.Origins...), p.Source.MainApp
	if len(p.Apps) == 0 && !awaitsFirstDeploy(p) {
		id.Notes = append(id.Notes, fmt.Sprintf("the project %s was deleted, and gets its shared files back", p.Name))
	}
	c.assignAppNames(&id, projects, all)
	if awaitsFirstDeploy(p) {
		id.Source.MainApp = id.NameOf(c.Source.MainApp)
	}
	for name, previous := range c.findRenamed(p) {
		if id.Renamed[id.Names[name]] = previous.Name; id.Source.MainApp == previous.Name {
			id.Source.MainApp = id.Names[name]
		}
	}
	return id
}

func (c Claim) newProject(name string, all api.Projects) Decision {
	id := Decision{Project: name, IsNew: true, Source: c.Source}
	c.assignAppNames(&id, nil, all)
	id.Source.MainApp = id.NameOf(c.Source.MainApp)
	return id
}

// assignAppNames fills in id.Names. An app keeps its plain name unless another project uses it; then it becomes "project/app".
func (c Claim) assignAppNames(id *Decision, own []api.Project, all api.Projects) {
	taken := make(map[string]bool)
	for _, p := range append(c.findForeignInPlace(all), all.Projects...) {
		for _, a := range p.Apps {
			taken[a.Name] = true
			taken[p.Name] = taken[p.Name] || p.Name != id.Project // commands also accept project names
		}
	}
	id.Names = make(map[string]string)
	for _, name := range c.orderedNames() {
		found := ""
		for _, p := range own {
			found = cmp.Or(found, findAppName(p, name))
		}
		isTaken := taken[name] || (c.IsPreview && name != id.Project)
		if id.Names[name] = cmp.Or(found, name); found == "" && isTaken {
			id.Names[name] = spec.QualifiedName(id.Project, name)
		}
	}
}

// findForeignInPlace groups the in-place (started, not deployed) apps by folder, omitting this folder's, which a deploy takes over.
func (c Claim) findForeignInPlace(all api.Projects) (foreign []api.Project) {
	var groups []api.Project
	for _, a := range all.InPlace {
		i := slices.IndexFunc(groups, func(g api.Project) bool { return a.From != "/" && project.AreNested(g.Source.Origins[0], a.From) })
		if i < 0 {
			i = len(groups)
			groups = append(groups, api.Project{Source: spec.Source{Origins: spec.Origins{a.From}, Stage: c.Source.Stage}})
		}
		groups[i].Apps = append(groups[i].Apps, a)
	}
	return slices.DeleteFunc(groups, func(g api.Project) bool {
		e := c.gatherEvidence(g)
		sameApp := e.sharesApp && !e.otherAddresses
		return e.sameFolder || e.sameName || sameApp
	})
}

// chooseName names a new project. It takes the first free candidate, preferring names that a fresh clone would also yield.
func (c Claim) chooseName(all api.Projects) (string, error) {
	bases := []string{c.Original, c.Source.Package, c.Source.Origins.Repositories().Latest(), c.Source.Origins.Folders().Latest()}
	for i, name := range bases {
		if name != "" {
			bases[i] = appfile.StagedName(path.Base(name), c.Source.Stage)
		}
	}
	for _, name := range c.orderedNames() { // older versions kept no record of a deleted project, only its data folder
		switch {
		case !c.isNameFree(name, all) || !slices.Contains(all.Folders, foldername.Of(name)):
		// Adopt the folder if the name fits, or if there is no package or repository name.
		case slices.Contains(bases, name) || bases[1]+bases[2] == "" || c.Source.File == spec.NoFile:
			return name, nil
		default:
			return "", api.Errorf(api.CodeConflict, fmt.Sprintf("if they are this project's: -project %s; if not: -project %s",
				api.ShellQuote(c.trimStage(name)), api.ShellQuote(c.trimStage(cmp.Or(bases[1], bases[2])))),
				"a deleted project has left files in shared/%s", name)
		}
	}
	names := slices.Insert(slices.Clone(bases), 3, c.Source.MainApp)
	if c.Source.File == spec.NoFile {
		names = slices.Insert(bases, 0, c.Source.MainApp)
	}
	isUnused := func(name string) bool {
		return c.isNameFree(name, all) && !slices.Contains(all.Folders, foldername.Of(name))
	}
	for n := 2; ; n++ {
		if i := slices.IndexFunc(names, isUnused); i >= 0 {
			return names[i], nil
		}
		// Append a number, truncating the name to keep it within the length limit.
		names = []string{fmt.Sprintf("%.90s-%d", c.Source.MainApp, n)}
	}
}

// isNameFree reports whether a new project may use name. Other projects' app names are taken too, because commands accept both.
func (c Claim) isNameFree(name string, all api.Projects) bool {
	for _, p := range append(slices.Clone(all.Projects), api.Project{Apps: all.InPlace}) {
		isOwnInPlace := p.Name == "" && slices.Contains(c.AllNames, name)
		usesName := func(a api.Outline) bool { return a.Folder == name || (a.Name == name && !isOwnInPlace) }
		if p.Name == name || slices.ContainsFunc(p.Apps, usesName) {
			return false
		}
	}
	return spec.ValidateName(name) == nil
}

func (c Claim) trimStage(name string) string {
	if c.Source.Stage == "" {
		return name
	}
	return strings.TrimSuffix(name, "-"+c.Source.Stage)
}

func (c Claim) ambiguityError(p api.Project, reason string) error {
	return api.Errorf(api.CodeConflict, fmt.Sprintf("to deploy as that project: -project %s; for a new one: -project with another name",
		api.ShellQuote(c.trimStage(p.Name))), "nothing was changed: the project %s, from %s, %s", p.Name,
		cmp.Or(p.Source.Origins.Latest(), "an unknown folder"), reason)
}

// checkNotMerged fails if an older meshnode deployed two folders into p, whose migrations may then hold the other folder's secrets. It
// compares the current (From) and past (Earlier) origins of the long-running apps (empty Kind).
func (c Claim) checkNotMerged(p api.Project) error {
	if p.Recorded {
		return nil
	}
	var local, foreign *api.Outline
	for i, a := range p.Apps {
		from := spec.Origins{a.From}
		isLocal := c.Source.Origins.SharesName(from) && !c.Source.Origins.IsOtherRepository(from)
		switch {
		case a.Kind != "" || a.Stopped || a.From == "":
		case isLocal && c.hasApp(p, a):
			local = &p.Apps[i]
		case !isLocal && !c.hasApp(p, a) && !slices.ContainsFunc(p.Apps, func(own api.Outline) bool {
			return own.Kind == "" && c.hasApp(p, own) && own.Earlier.Overlaps(from)
		}):
			foreign = &p.Apps[i]
		}
	}
	if local == nil || foreign == nil {
		return nil
	}

	leaving := []string{api.ShellQuote(foreign.Name)}
	for _, a := range p.Apps {
		if a.Kind == api.KindStep { // it may have either side's secrets, and each deploy brings its own
			leaving = append(leaving, api.ShellQuote(a.Name))
		}
	}

	remedy := fmt.Sprintf("if they are one project: -project %s; otherwise keep their files and secrets with meshnode snapshot save, "+
		"run meshnode delete -secrets %s, and deploy each folder with its own -project",
		api.ShellQuote(c.trimStage(p.Name)), strings.Join(leaving, " "))
	return api.Errorf(api.CodeConflict, remedy, "nothing was changed: the project %s has %s from %s, and %s from %s",
		p.Name, local.Name, local.From, foreign.Name, foreign.From)
}

// ListOrphanedApps returns the project's running apps that are no longer in its app file.
func ListOrphanedApps(id Decision, all api.Projects) (names []string) {
	p, _ := all.Find(id.Project)
	kept := slices.Concat(slices.Collect(maps.Values(id.Names)), slices.Collect(maps.Values(id.Renamed)))
	for _, a := range p.Apps {
		if !a.Stopped && !slices.Contains(kept, a.Name) {
			names = append(names, a.Name)
		}
	}
	return names
}
