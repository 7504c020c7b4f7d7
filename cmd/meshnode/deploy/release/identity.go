package release

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/identity"
	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
	"meshnode/store/spec"
)

// folderProject records which project in the cluster a local folder belongs to.
type folderProject struct {
	identity.Decision
	original    identity.Decision // for a stage (a copy of a project): the project it copies
	originalErr error             // why original is unknown
	cluster     api.Projects      // all projects in the cluster
}

// folderApps holds a folder's apps under their local names, which may differ from their names in the cluster.
type folderApps struct {
	source    spec.Source
	apps      []spec.App
	allNames  []string        // including apps that -only excludes
	name      string          // project name; empty if not specified
	guessed   map[string]bool // apps that the operator has not named
	byFlag    bool            // name comes from -project
	isPreview bool
}

func identifyProject(ctx context.Context, client *api.Client, f folderApps) (id folderProject, err error) {
	plain, staged := f.newClaim(""), f.newClaim(f.source.Stage)
	if id.cluster, err = identity.FetchProjects(ctx, client); err != nil {
		return id, err
	}
	if f.source.Stage != "" {
		if f.source.File == spec.NoFile {
			plain.Apps[0].Sites = nil // -host is the stage's
		}
		plain.IsOriginal = true
		id.original, id.originalErr = identity.Identify(plain, id.cluster)
		if id.originalErr == nil && !id.original.IsNew {
			staged.Original = id.original.Project
		}
	}
	id.Decision, err = identity.Identify(staged, id.cluster)
	return id, err
}

// newClaim describes the folder, as deployed to stage ("" for none), for matching against the cluster's projects.
func (f folderApps) newClaim(stage string) identity.Claim {
	c := identity.Claim{ByFlag: f.byFlag, Source: f.source, IsPreview: f.isPreview && stage != ""}
	if f.name != "" {
		c.Name = appfile.StagedName(f.name, stage)
	}
	c.Source.Stage, c.Source.MainApp = stage, appfile.StagedName(project.MainApp(f.apps), stage)
	for _, app := range f.apps {
		if stage != "" && !slices.Contains(app.Overrides, spec.HostsOverride) {
			app, _ = appfile.CopyForStage(app, spec.App{}, stage) // the deploy reports this error later
		}
		if f.guessed[app.Name] {
			c.Guessed = append(c.Guessed, appfile.StagedName(app.Name, stage))
		}
		app.Name = appfile.StagedName(app.Name, stage)
		c.Apps = append(c.Apps, api.OutlineOf(app))
	}
	for _, name := range f.allNames {
		c.AllNames = append(c.AllNames, appfile.StagedName(name, stage))
	}
	return c
}

// describeFile describes the app file that f loaded last, from folder dir. A default file name, or "-" for stdin, is recorded as "".
func (f *AppFile) describeFile(dir, file string, apps []spec.App) folderApps {
	name := filepath.Base(file)
	if slices.Contains(appfile.Names(), strings.ToLower(name)) || file == "-" {
		name = ""
	}
	return folderApps{source: identity.ReadSource(dir, name, f.cluster.Stage), apps: apps, allNames: f.header.Names, name: f.header.Project}
}

// identifyScript identifies the project of a folder without an app file.
func (d *draft) identifyScript(ctx context.Context, name string) (err error) {
	app := spec.App{Name: name}.WithOverride(spec.HostsOverride, d.flags.IsSet("host"))
	app.Web.Hosts, app.Web.Paths = d.flags.Site()
	folder := folderApps{source: identity.ReadSource(d.Dir, spec.NoFile, d.Stage), apps: []spec.App{app}, allNames: []string{name},
		guessed: map[string]bool{name: d.flags.Name() == ""}}
	for _, suffix := range listProcessSuffixes(d.Dir) { // a failed first deploy may have created only a Procfile's other apps
		folder.allNames = append(folder.allNames, name+suffix)
	}
	d.id, err = identifyProject(ctx, d.Client, d.withProjectFlag(folder))
	return err
}

func (d *draft) withProjectFlag(folder folderApps) folderApps {
	folder.isPreview = d.preview != nil
	if d.Project != "" {
		folder.name, folder.byFlag = d.Project, true
	}
	return folder
}

func (d *draft) useClusterNames(apps []spec.App) {
	keys := make(map[string][]string)
	for i, app := range apps {
		apps[i].Name = d.id.NameOf(app.Name)
		keys[apps[i].Name] = d.file.keys[app.Name]
	}
	d.file.keys = keys
}

func (id folderProject) reportNames(c Caller, apps []spec.App, deployed api.Apps) {
	if slices.ContainsFunc(apps, spec.App.IsPreview) { // its names follow a rule
		return
	}
	for _, note := range id.Notes {
		c.Logf("%s", note)
	}
	for _, app := range apps {
		if previous := id.Renamed[app.Name]; previous != "" {
			c.Logf("%s replaces %s, and gets its secrets and shared paths", app.Name, previous)
		} else if short := spec.ShortName(id.Project, app.Name); short != app.Name && deployed[app.Name].Name == "" {
			c.Logf("%s of the project %s is called %s, because there is another %[1]s", short, id.Project, app.Name)
		}
	}
	if isNamed := slices.Contains(spec.NamesOf(apps), id.Project); id.IsNew && !isNamed {
		c.Logf("%s is a new project", id.Project)
	} else if !isNamed {
		c.Logf("this is the project %s", id.Project)
	}
}

// warnOfSharedHosts warns if another project serves a deployed host. That is allowed, so that one copy of an app can replace another.
func (id folderProject) warnOfSharedHosts(c Caller, apps []spec.App) {
	for _, app := range apps {
		own := api.OutlineOf(app)
		for _, p := range id.cluster.Projects {
			for _, other := range p.Apps {
				if p.Name != id.Project &&
					other.Name != app.Name &&
					!other.Stopped &&
					len(own.Sites) > 0 &&
					own.SharesAddress(other) {
					c.Logf("warning: %s has the same host and may keep its requests; to hand them to %s: meshnode stop %s",
						other.Name, app.Name,
						QuoteFullName(p.Name, other.Name))
				}
			}
		}
	}
}

// QuoteFullName returns "project/app" for use in a suggested command, since another project may have an app of the same name.
func QuoteFullName(project, app string) string {
	return api.ShellQuote(spec.QualifiedName(project, spec.ShortName(project, app)))
}
