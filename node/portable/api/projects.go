package api

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"meshnode/node/portable/api/feature"
	"meshnode/store/spec"
)

// Projects is the information that a command needs to identify a project, and to keep apps on the servers that hold their files.
type Projects struct {
	// Projects are sorted by name. A deleted project is included as long as a server has its shared folder.
	Projects []Project `json:"projects"`
	// InPlace are the apps that were not deployed, but run from files already on the servers.
	InPlace []Outline `json:"in_place,omitempty"`
	// Folders are the names of the shared folders on any server. Each holds a project's files that persist across releases.
	Folders []string `json:"folders,omitempty"`
	// Data lists the shared paths that hold files: as each server reports them, or as last recorded if it does not respond.
	Data spec.DataMap `json:"data,omitempty"`
	// Missing lists the paths that a removed or emptied server held.
	Missing []spec.MissingData `json:"missing,omitempty"`
	// Level is what all servers, up or down, are known to have.
	Level feature.Level `json:"level,omitempty"`
}

// Project is a group of apps deployed from one folder.
type Project struct {
	Name string `json:"name"`
	// Source is the stored record if Recorded is set. Otherwise it is derived from the apps' releases.
	Source   spec.Source `json:"source"`
	Recorded bool        `json:"recorded,omitempty"`
	Apps     []Outline   `json:"apps,omitempty"`
	// Databases keep the project listed while it has no apps.
	Databases []spec.Engine `json:"databases,omitempty"`
	// UnusedDatabases are those that its apps do not get yet; see Database.OwnURLFile.
	UnusedDatabases []spec.Engine `json:"unused_databases,omitempty"`
}

// Outline is a summary that identifies an app even after a rename.
type Outline struct {
	Name    string `json:"name"`
	From    string `json:"from,omitempty"`   // the repository or folder that its files came from
	Folder  string `json:"folder,omitempty"` // the name of its shared folder
	Kind    string `json:"kind,omitempty"`   // KindStep, KindJob, or empty
	Stopped bool   `json:"stopped,omitempty"`
	// Earlier are the origins of its past releases, if its project has no record.
	Earlier spec.Origins `json:"earlier,omitempty"`
	// Sites are its hosts, each with its paths. Ports are its listen addresses, if it has no hosts.
	Sites []string `json:"sites,omitempty"`
	Ports []string `json:"ports,omitempty"`
	// HostsByFlag is true if a flag set the hosts, so they may differ from the app file.
	HostsByFlag bool `json:"hosts_by_flag,omitempty"`
	// Program is a checksum of its command, with paths relative to its folder.
	Program string `json:"program,omitempty"`
	// HasState is true if it has shared paths, data or secrets.
	HasState bool `json:"has_state,omitempty"`
}

// Values of Outline.Kind. A step runs once during a deploy, like a migration; a job runs on a schedule.
const (
	KindStep = "step"
	KindJob  = "job"
)

// OutlineOf summarizes an app, leaving From empty. Kind ignores Stopped; an app that opened ports itself (Learned) is never a step.
func OutlineOf(app spec.App) Outline {
	o := Outline{Name: app.Name, Folder: app.Bundle.Project, Stopped: app.Stopped,
		HostsByFlag: slices.Contains(app.Overrides, spec.HostsOverride), HasState: len(app.Bundle.SharedPaths)+len(app.Secrets()) > 0}
	if app.Stopped = false; app.Job() {
		o.Kind = KindJob
	} else if app.LooksLikeStep() && len(app.Learned) == 0 {
		o.Kind = KindStep
	}
	for _, host := range app.Web.Hosts {
		o.Sites = append(o.Sites, strings.ToLower(host)+strings.Join(app.Web.Paths, ","))
	}
	if port := app.Env["PORT"]; len(o.Sites) == 0 &&
		len(app.Listen) == 0 &&
		port != "" &&
		strings.Trim(port, "0123456789") == "" {
		o.Ports = []string{":" + port}
	} else if len(o.Sites) == 0 {
		o.Ports = app.Listen
	}
	sum := sha256.New()
	for _, arg := range app.Command {
		if inside, found := strings.CutPrefix(arg, app.Dir+"/"); found && app.Dir != "" {
			arg = inside
		} else if path.IsAbs(arg) {
			arg = path.Base(arg)
		}
		fmt.Fprintln(sum, path.Clean(arg))
	}
	o.Program = fmt.Sprintf("%x", sum.Sum(nil)[:8])
	return o
}

// SharesAddress reports whether two apps have a site in common, or else a port.
func (o Outline) SharesAddress(other Outline) bool {
	own, others := o.Ports, other.Ports
	if len(o.Sites) > 0 && len(other.Sites) > 0 {
		own, others = o.Sites, other.Sites
	}
	return slices.ContainsFunc(own, func(address string) bool { return slices.Contains(others, address) })
}

// Find returns a project by its name.
func (p Projects) Find(name string) (Project, bool) {
	if i := slices.IndexFunc(p.Projects, func(project Project) bool { return project.Name == name }); i >= 0 {
		return p.Projects[i], true
	}
	return Project{}, false
}

// ListProjects returns all projects of c, including deleted ones and apps still waiting to be deployed. originOf returns the repository or
// folder of a release's files, or "". A project without a stored record gets its origins from the releases that did not fail.
func ListProjects(c *spec.Cluster, originOf func(spec.Bundle) string) (out Projects) {
	apps, all := maps.Collect(c.Apps.All()), make(map[string]*Project)
	for _, d := range c.Deployments {
		for _, item := range d.Items {
			if _, exists := apps[item.App]; !exists && item.Want != nil && item.State == spec.Waiting {
				pending := *item.Want
				pending.Project = d.Project
				apps[item.App] = pending
			}
		}
	}
	for name, source := range c.Sources {
		all[name] = &Project{Name: name, Source: source, Recorded: true}
	}
	for _, name := range slices.Sorted(maps.Keys(apps)) {
		app, o := apps[name], OutlineOf(apps[name].WithFoundData(c.Data))
		if app.ProjectName() == "" {
			o.From = app.Dir
			out.InPlace = append(out.InPlace, o)
			continue
		}
		p := cmp.Or(all[app.ProjectName()], &Project{Name: app.ProjectName()})
		o.From = originOf(app.Bundle)
		if all[p.Name], p.Apps = p, append(p.Apps, o); p.Recorded {
			continue
		}
		for _, past := range c.History[name] {
			if past.Refused == "" {
				o.Earlier = o.Earlier.With(originOf(past.App.Bundle))
			}
		}
		p.Apps[len(p.Apps)-1] = o
		p.Source.Origins, p.Source.Stage = p.Source.Origins.With(o.Earlier...).With(o.From), cmp.Or(p.Source.Stage, app.Stage)
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		out.Projects = append(out.Projects, *all[name])
	}
	return out
}

// CurrentData returns the recorded locations of shared files, updated with the servers' own reports. Non-members are omitted.
func CurrentData(recorded spec.DataMap, statuses map[string]LocalStatus, members []string) spec.DataMap {
	out := spec.DataMap{}
	add := func(project, node string, paths []string) {
		if out[project] == nil {
			out[project] = make(map[string][]string)
		}
		out[project][node] = paths
	}
	for project, servers := range recorded {
		for node, paths := range servers {
			if slices.Contains(members, node) && statuses[node].Data == nil {
				add(project, node, paths)
			}
		}
	}
	for node, status := range statuses {
		for project, paths := range status.Data {
			if slices.Contains(members, node) {
				add(project, node, paths)
			}
		}
	}
	return out
}
