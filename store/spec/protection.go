package spec

import (
	"slices"
	"strings"
)

// AllCallers in Web.Callers admits every project.
const AllCallers = "all"

// Entries of Process.Typed. An app that the last version has stored has none, so an upgrade changes nothing for it.
const (
	protectionPrefix = "protect-"
	newEntry         = protectionPrefix + "new=true"
	ownUserEntry     = protectionPrefix + "user=true"
	closedEntry      = protectionPrefix + "port=true"
	hostsPrefix      = protectionPrefix + "hosts="
	rootReasonPrefix = protectionPrefix + "root-reason="
	clientPrefix     = protectionPrefix + "client="
)

// deployedEntry marks an app whose last change was a deploy of its folder.
const deployedEntry = "deployed=true"

// WithDeployMark records whether a change is a deploy of the app's folder, or only one of settings.
func (a App) WithDeployMark(isDeploy bool) App {
	a = a.withoutEntry(deployedEntry)
	if isDeploy {
		a.Process.Typed = append(a.Process.Typed, deployedEntry)
	}
	return a
}

// HasDeployMark reports what WithDeployMark has recorded.
func (a App) HasDeployMark() bool { return slices.Contains(a.Process.Typed, deployedEntry) }

// UnknownClient in Protection.OutsideClient stands for clients whose addresses no node has seen.
const UnknownClient = "unknown"

// Protection records which safe defaults an app has got. The servers set it, and no command or rollback takes it away.
type Protection struct {
	IsNew      bool     // the app is younger than these defaults, so nothing can rely on the former ones
	HasOwnUser bool     // a node that is root runs it as its project's user, also without the setting isolation
	IsClosed   bool     // its own port is closed, also without the setting own_ports
	NewHosts   []string // of an app that is not new: the hosts that it has got since
	// RootReason and OutsideClient say why the last deploy has left the app's user and its port as they were.
	RootReason, OutsideClient string
}

// Protection decodes the app's record.
func (a App) Protection() (p Protection) {
	for _, entry := range a.Process.Typed {
		name, value, _ := strings.Cut(entry, "=")
		switch name + "=" {
		case hostsPrefix:
			p.NewHosts = strings.Fields(value)
		case rootReasonPrefix:
			p.RootReason = value
		case clientPrefix:
			p.OutsideClient = value
		}
	}
	p.IsNew = a.isNew()
	p.HasOwnUser = a.HasOwnUser()
	p.IsClosed = slices.Contains(a.Process.Typed, closedEntry)
	return p
}

// WithProtection returns the app with p as its record.
func (a App) WithProtection(p Protection) App {
	a = a.withoutEntry(protectionPrefix)
	add := func(entry string, isSet bool) {
		if isSet {
			a.Process.Typed = append(a.Process.Typed, entry)
		}
	}
	add(newEntry, p.IsNew)
	add(ownUserEntry, p.HasOwnUser)
	add(closedEntry, p.IsClosed)
	add(hostsPrefix+strings.Join(p.NewHosts, " "), len(p.NewHosts) > 0)
	add(rootReasonPrefix+p.RootReason, p.RootReason != "")
	add(clientPrefix+p.OutsideClient, p.OutsideClient != "")
	return a
}

func (a App) isNew() bool { return slices.Contains(a.Process.Typed, newEntry) }

// HasOwnUser is Protection.HasOwnUser.
func (a App) HasOwnUser() bool { return slices.Contains(a.Process.Typed, ownUserEntry) }

// RunsAsNode reports whether isolation decides on the app's user.
func (a App) RunsAsNode() bool {
	return !a.Stopped &&
		a.Process.User == "" &&
		!a.Process.ManagesCluster &&
		a.Service.Connect == ""
}

// InheritProtection returns the app with the record of old, its stored version. If there is none, the app is like those of its project.
func (c *Cluster) InheritProtection(app, old App) App {
	p := old.Protection()
	if old.Name == "" {
		p = Protection{IsNew: true, IsClosed: c.Settings[SettingOwnPorts] == ""}
		for _, sibling := range c.listSiblings(app) {
			p.IsNew = p.IsNew && sibling.isNew()
			p.HasOwnUser = p.HasOwnUser || sibling.HasOwnUser()
		}
	}
	known := p.NewHosts
	p.NewHosts = slices.DeleteFunc(slices.Clone(app.Web.Hosts), func(host string) bool {
		return p.IsNew || (slices.Contains(old.Web.Hosts, host) && !slices.Contains(known, host))
	})
	return app.WithProtection(p)
}

func (c *Cluster) listSiblings(app App) []App {
	if app.Bundle.IsZero() {
		return nil
	}
	return slices.DeleteFunc(c.AppsOf(app.ProjectName()), func(other App) bool { return other.Bundle.IsZero() })
}

// ListSecureHosts returns the hosts that are not served by plain HTTP while they lack a certificate.
func (a App) ListSecureHosts() []string {
	if a.isNew() {
		return a.Web.Hosts
	}
	return a.Protection().NewHosts
}

// Admits reports whether another app may connect to the site's closed port. Apps that run in place count as one project.
func (a *App) Admits(caller *App) bool {
	project := caller.ProjectName()
	if project == a.ProjectName() {
		return true
	}
	if len(a.Web.Callers) == 0 {
		return !a.isNew() && !caller.isNew()
	}
	return slices.ContainsFunc(a.Web.Callers, func(name string) bool {
		return name == project || name == caller.Name ||
			name == AllCallers
	})
}
