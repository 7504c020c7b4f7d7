package deployment

import (
	"fmt"
	"slices"

	"meshnode/node/api"
	"meshnode/store/spec"
)

// Owner is the project for which a request asks.
type Owner struct {
	Project string
	Origins spec.Origins // of the request; a command that has decided to take a project over includes that project's
	Splits  bool         // the apps leave their project on purpose
}

// folderOf returns the name of the folder for an app's shared files. It never changes while the app stays in its project, because files
// cannot move on all servers at once.
func (o Owner) folderOf(old spec.App) string {
	if o.Splits || old.Bundle.Project == "" {
		return o.Project
	}
	return old.Bundle.Project
}

// SecretStore is what Adopt needs of the cluster key.
type SecretStore interface {
	// Inherit fills in the secrets that an app lists without a value and does not have yet.
	Inherit(app, old, predecessor spec.App, siblings []spec.App) spec.App
}

// Adopt returns the apps of a request with their project's shared folder and secrets.
func Adopt(in api.DeployRequest, o Owner, c *spec.Cluster, secrets SecretStore) (apps []spec.App, err error) {
	siblings := slices.DeleteFunc(c.AppsOf(o.Project), func(app spec.App) bool { return app.Stopped }) // theirs may be outdated
	for _, app := range in.Apps {
		old, predecessor := c.Apps.Named(app.Name), c.Apps.Named(in.Renamed[app.Name])
		if former, renamed := in.Renamed[app.Name]; renamed && (predecessor.ProjectName() != o.Project || o.Project == "") {
			return nil, api.Errorf(api.CodeConflict, "deploy again", "%s is no app of the project %s any more", former, o.Project)
		}
		if !app.Bundle.IsZero() {
			if app.Bundle.Project = o.folderOf(old); old.Name == "" {
				app.Bundle.Project = o.folderOf(predecessor)
			}
		}
		if in.Source != nil { // an older command has not made sure that this is the app's project
			app = secrets.Inherit(app, old, predecessor, siblings)
		}
		apps = append(apps, app)
	}
	return apps, nil
}

// Check refuses apps that would take an app, a host or a folder from another project. The command decides which project it deploys; this
// is for commands that are older, or were overtaken.
func (o Owner) Check(apps []spec.App, c *spec.Cluster, all api.Projects) error {
	names := spec.NamesOf(apps)
	for _, p := range all.Projects {
		for _, app := range apps {
			old := c.Apps.Named(app.Name)
			takes := old.ProjectName() == p.Name && old.Bundle.Name != app.Bundle.Name || old.Name == "" && p.Name == o.Project
			if takes && !o.Splits && o.isForeignTo(p, apps) {
				return api.Errorf(api.CodeConflict, "deploy again with the current version of meshnode, which keeps projects apart",
					"%s would become part of the project %s, which comes from %s", app.Name, p.Name, p.Source.Origins.Latest())
			}
			if p.Name == o.Project || p.Name == old.ProjectName() {
				continue
			}
			for _, other := range p.Apps {
				if err := o.checkNeighbour(app, old, p, other); err != nil && !slices.Contains(names, other.Name) {
					return err
				}
			}
		}
	}
	return nil
}

// isForeignTo reports whether the request clearly has other code than a project.
func (o Owner) isForeignTo(p api.Project, apps []spec.App) bool {
	if len(o.Origins) == 0 || len(p.Source.Origins) == 0 {
		return false
	}
	isMain := func(a api.Outline) bool { return a.Kind == "" }
	bringsMain, sharesMain := false, false
	for _, app := range apps {
		if isMain(api.OutlineOf(app)) {
			bringsMain = true
			sharesMain = sharesMain || slices.ContainsFunc(p.Apps, func(a api.Outline) bool { return a.Name == app.Name })
		}
	}
	return o.Origins.IsOtherRepository(p.Source.Origins) ||
		bringsMain && !sharesMain && slices.ContainsFunc(p.Apps, isMain) && !o.Origins.SharesName(p.Source.Origins)
}

// checkNeighbour compares an app with one of another project.
func (o Owner) checkNeighbour(app, old spec.App, p api.Project, other api.Outline) error {
	if !app.Bundle.IsZero() && app.Bundle.Project != old.Bundle.Project && app.Bundle.Project == other.Folder {
		return api.Errorf(api.CodeConflict, "give the project another name with -project",
			"%s would get the shared folder of %s, which belongs to the project %s", app.Name, other.Name, p.Name)
	}
	// Two copies of the same code may hand a host over, as blue and green do.
	if len(o.Origins) == 0 || o.Origins.SharesName(p.Source.Origins) && !o.Origins.IsOtherRepository(p.Source.Origins) {
		return nil
	}
	had := api.OutlineOf(old).Sites
	for i, site := range api.OutlineOf(app).Sites {
		if slices.Contains(other.Sites, site) && !slices.Contains(had, site) {
			remedy := fmt.Sprintf("give %s another host, or take this one away first: meshnode change %s -only %s -host NAME", app.Name,
				api.Word(p.Name), api.Word(other.Name))
			return api.Errorf(api.CodeConflict, remedy, "the host %s belongs to %s of the project %s", app.Web.Hosts[i], other.Name, p.Name)
		}
	}
	return nil
}
