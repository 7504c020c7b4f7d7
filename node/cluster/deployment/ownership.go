package deployment

import (
	"cmp"
	"fmt"
	"slices"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// Owner identifies the project that a request deploys.
type Owner struct {
	Project string
	Origins spec.Origins // source repositories or folders; a deliberate takeover also lists the existing project's
	Folder  string       // of a preview; other projects have their name
}

// sharedFolderName names the folder for data that outlasts releases. An app keeps its folder (Bundle.Project) while it stays in its
// project, because files cannot be moved on all servers at once.
func (o Owner) sharedFolderName(old spec.App) string {
	if old.Bundle.Project == "" {
		return cmp.Or(o.Folder, o.Project)
	}
	return old.Bundle.Project
}

// SecretStore is the part of the keyring that Adopt needs.
type SecretStore interface {
	// Inherit fills in the secrets that an app lists without a value and does not have yet.
	Inherit(app, old, predecessor spec.App, siblings []spec.App) spec.App
}

// Adopt returns the apps of a request with their project's shared folder and secrets.
func Adopt(in api.DeployRequest, o Owner, c *spec.Cluster, secrets SecretStore) (apps []spec.App, err error) {
	siblings := ListSiblings(c, o.Project)
	for _, app := range in.Apps {
		old, predecessor := c.Apps.Get(app.Name), c.Apps.Get(in.Renamed[app.Name])
		if oldName, renamed := in.Renamed[app.Name]; renamed && (predecessor.ProjectName() != o.Project || o.Project == "") {
			return nil, api.Errorf(api.CodeConflict, "deploy again", "%s is no longer an app of the project %s", oldName, o.Project)
		}
		if !app.Bundle.IsZero() {
			if app.Bundle.Project = o.sharedFolderName(old); old.Name == "" {
				app.Bundle.Project = o.sharedFolderName(predecessor)
			}
		}
		if in.Source != nil { // only a deploy of files has verified that this is the app's project
			app = secrets.Inherit(app, old, predecessor, siblings)
		}
		apps = append(apps, app)
	}
	return apps, nil
}

// ListSiblings returns the apps from which a new app of a project gets secrets. Stopped ones may have old values, so they come last.
func ListSiblings(c *spec.Cluster, project string) []spec.App {
	running := slices.DeleteFunc(c.AppsOf(project), func(app spec.App) bool { return app.Stopped })
	if len(running) == 0 {
		return c.AppsOf(project)
	}
	return running
}

// Check rejects taking an app, host or folder from another project. The CLI prevents this too, unless it is old or loses a race.
func (o Owner) Check(apps []spec.App, c *spec.Cluster, all api.Projects) error {
	names := spec.NamesOf(apps)
	for _, p := range all.Projects {
		for _, app := range apps {
			old := c.Apps.Get(app.Name)
			changesProject := (old.ProjectName() == p.Name && old.Bundle.Name != app.Bundle.Name) ||
				(old.Name == "" && p.Name == o.Project)
			if changesProject && o.isUnrelatedTo(p, apps) {
				return api.Errorf(api.CodeConflict, "deploy again with the current version of meshnode, which keeps projects apart",
					"%s would become part of the project %s, which comes from %s", app.Name, p.Name, p.Source.Origins.Latest())
			}
			if p.Name == o.Project || p.Name == old.ProjectName() {
				continue
			}
			for _, other := range p.Apps {
				if err := o.checkConflict(app, old, p, other); err != nil && !slices.Contains(names, other.Name) {
					return err
				}
			}
		}
	}
	return nil
}

// isUnrelatedTo reports whether the request clearly comes from a different code base than p. Main apps exclude run-once and cron apps.
func (o Owner) isUnrelatedTo(p api.Project, apps []spec.App) bool {
	if len(o.Origins) == 0 || len(p.Source.Origins) == 0 {
		return false
	}
	isMain := func(a api.Outline) bool { return a.Kind == "" }
	hasMain, sharesMain := false, false
	for _, app := range apps {
		if isMain(api.OutlineOf(app)) {
			hasMain = true
			sharesMain = sharesMain || slices.ContainsFunc(p.Apps, func(a api.Outline) bool { return a.Name == app.Name })
		}
	}
	return o.Origins.IsOtherRepository(p.Source.Origins) ||
		(hasMain &&
			!sharesMain &&
			slices.ContainsFunc(p.Apps, isMain) &&
			!o.Origins.SharesName(p.Source.Origins))
}

func (o Owner) checkConflict(app, old spec.App, p api.Project, other api.Outline) error {
	if !app.Bundle.IsZero() && app.Bundle.Project != old.Bundle.Project && app.Bundle.Project == other.Folder {
		return api.Errorf(api.CodeConflict, "give the project another name with -project",
			"%s would get the shared folder of %s, which belongs to the project %s", app.Name, other.Name, p.Name)
	}
	// Two copies of the same code may hand a host over, as in a blue-green deploy.
	if len(o.Origins) == 0 || (o.Origins.SharesName(p.Source.Origins) && !o.Origins.IsOtherRepository(p.Source.Origins)) {
		return nil
	}
	oldSites := api.OutlineOf(old).Sites
	for i, site := range api.OutlineOf(app).Sites {
		if slices.Contains(other.Sites, site) && !slices.Contains(oldSites, site) {
			remedy := fmt.Sprintf("give %s another host, or take this one away first: meshnode change %s -only %s -host NAME", app.Name,
				api.ShellQuote(p.Name), api.ShellQuote(other.Name))
			return api.Errorf(api.CodeConflict, remedy, "the host %s belongs to %s of the project %s", app.Web.Hosts[i], other.Name, p.Name)
		}
	}
	return nil
}
