package fsm

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"strings"

	"meshnode/store/spec"
)

// ChangeHosts is the command that adds hosts to the site of an app, or removes them. It changes all of them or none. Adding a host that the
// site has only renews its time, and removing one that it lacks changes nothing.
type ChangeHosts struct {
	App    string   `json:"app"`
	Hosts  []string `json:"hosts"`
	Remove bool     `json:"remove,omitempty"`
	// Project, if set, is the project that the app must belong to.
	Project string `json:"project,omitempty"`
	// Time is when it was proposed, in seconds of Unix time by the proposer's clock.
	Time int64 `json:"time"`
}

func (c *ChangeHosts) validate() error {
	if len(c.Hosts) == 0 || len(c.Hosts) > spec.MaxHostsPerChange {
		return fmt.Errorf("hosts: %d names, want 1 to %d", len(c.Hosts), spec.MaxHostsPerChange)
	}
	if c.Time <= 0 {
		return errors.New("time: missing")
	}
	for _, host := range c.Hosts {
		err := spec.ValidateAddedHost(host)
		if err != nil {
			return err
		}
	}
	return spec.ValidateName(c.App)
}

func applyChangeHosts(next *spec.Cluster, c *ChangeHosts) error {
	app, exists := next.Apps.Lookup(c.App)
	if !exists || (c.Project != "" && app.ProjectName() != c.Project) {
		return fmt.Errorf("app %s: %w", c.App, ErrNotFound)
	}
	site := next.SiteOf(c.App)
	if c.Remove {
		removeHosts(next, site, c.Hosts)
		return nil
	}
	err := next.CheckHostsAreFree(site, c.Hosts)
	if err != nil {
		return err
	}
	all := make(map[string]spec.AddedHost, len(next.AddedHosts)+len(c.Hosts))
	maps.Copy(all, next.AddedHosts)
	for _, host := range c.Hosts {
		all[host] = spec.AddedHost{App: cmp.Or(all[host].App, c.App), Time: c.Time}
	}
	if len(all) > spec.MaxAddedHosts {
		return fmt.Errorf("%w added hosts: a cluster has at most %d; remove some first", ErrTooMany, spec.MaxAddedHosts)
	}
	next.AddedHosts = all
	return nil
}

func removeHosts(next *spec.Cluster, site spec.Site, hosts []string) {
	all := maps.Clone(next.AddedHosts)
	for _, host := range hosts {
		added, isAdded := all[host]
		if isAdded && next.IsOfSite(added.App, site) {
			delete(all, host)
		}
	}
	setAddedHosts(next, all)
}

// handOverHosts gives the added hosts of an app that is about to be deleted to another app of its site. They end with the last one.
func handOverHosts(next *spec.Cluster, app string) {
	hosts := next.AddedHostsByApp()[app]
	if len(hosts) == 0 {
		return
	}
	heir := next.FindHeir(app)
	all := maps.Clone(next.AddedHosts)
	for _, host := range hosts {
		if heir == "" {
			delete(all, host)
		} else {
			all[host] = spec.AddedHost{App: heir, Time: all[host].Time}
		}
	}
	setAddedHosts(next, all)
}

// setAddedHosts stores no empty map, which a decoded state would not have either.
func setAddedHosts(next *spec.Cluster, all map[string]spec.AddedHost) {
	next.AddedHosts = all
	if len(all) == 0 {
		next.AddedHosts = nil
	}
}

// checkPutHosts refuses a put that takes an added host from another project.
func checkPutHosts(next *spec.Cluster, p *Put) error {
	project := next.Apps.Get(p.App.Name).Project
	if p.Restored != nil {
		project = cmp.Or(project, p.Restored.Project)
	}
	return next.CheckTakesNoAddedHost(p.App, cmp.Or(project, p.App.Bundle.Project))
}

// checkDeployHosts is checkPutHosts for a deployment. Once it is open, no other site can add its hosts.
func checkDeployHosts(next *spec.Cluster, d spec.Deployment) error {
	for _, item := range d.Items {
		if item.Want == nil {
			continue
		}
		project := cmp.Or(d.Project, next.Apps.Get(item.App).Project, item.Want.Bundle.Project)
		err := next.CheckTakesNoAddedHost(*item.Want, project)
		if err != nil {
			return err
		}
	}
	return nil
}

// isRoutine reports whether a command is one of the many that added hosts and their certificates bring.
func (c Command) isRoutine() bool {
	return c.Hosts != nil || (c.Secret != nil && strings.HasPrefix(c.Secret.Name, "acme/"))
}
