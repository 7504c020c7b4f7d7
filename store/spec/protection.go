package spec

import (
	"slices"
)

// AllCallers in Web.Callers admits every project.
const AllCallers = "all"

// Protection records which safe defaults an app has got. The servers set it, and no command or rollback takes it away.
type Protection struct {
	IsNew      bool     // the app is younger than these defaults, so nothing can rely on the former ones
	HasOwnUser bool     // a node that is root runs it as its project's user, also without the setting isolation
	IsClosed   bool     // its own port is closed, also without the setting own_ports
	NewHosts   []string // of an app that is not new: the hosts that it has got since
}

// RunsAsNode reports whether isolation decides on the app's user.
func (a App) RunsAsNode() bool {
	return !a.Stopped &&
		a.Process.User == "" &&
		!a.Process.ManagesCluster &&
		a.Service.Connect == ""
}

// InheritProtection returns the app with the record of old, its stored version. If there is none, the app is like those of its project.
func (c *Cluster) InheritProtection(app, old App) App {
	p := old.Protection
	if old.Name == "" {
		p = Protection{IsNew: true, IsClosed: c.Settings[SettingOwnPorts] == ""}
		for _, sibling := range c.listSiblings(app) {
			p.IsNew = p.IsNew && sibling.Protection.IsNew
			p.HasOwnUser = p.HasOwnUser || sibling.Protection.HasOwnUser
		}
	}
	known := p.NewHosts
	p.NewHosts = slices.DeleteFunc(slices.Clone(app.Web.Hosts), func(host string) bool {
		return p.IsNew || (slices.Contains(old.Web.Hosts, host) && !slices.Contains(known, host))
	})
	app.Protection = p
	return app
}

func (c *Cluster) listSiblings(app App) []App {
	if app.Bundle.IsZero() {
		return nil
	}
	return slices.DeleteFunc(c.AppsOf(app.ProjectName()), func(other App) bool { return other.Bundle.IsZero() })
}

// ListSecureHosts returns the hosts that are not served by plain HTTP while they lack a certificate.
func (a App) ListSecureHosts() []string {
	if a.Protection.IsNew {
		return a.Web.Hosts
	}
	return a.Protection.NewHosts
}

// Admits reports whether another app may connect to the site's closed port. Apps that run in place count as one project.
func (a *App) Admits(caller *App) bool {
	project := caller.ProjectName()
	if project == a.ProjectName() {
		return true
	}
	if len(a.Web.Callers) == 0 {
		return !a.Protection.IsNew && !caller.Protection.IsNew
	}
	return slices.ContainsFunc(a.Web.Callers, func(name string) bool {
		return name == project || name == caller.Name ||
			name == AllCallers
	})
}
