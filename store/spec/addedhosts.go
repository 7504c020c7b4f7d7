package spec

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
)

const (
	// MaxAddedHosts is the largest number of added hosts in a cluster.
	MaxAddedHosts = 20_000
	// MaxHostsPerChange is how many hosts one command adds or removes.
	MaxHostsPerChange = 1000
)

// HostSecretPrefix begins the names of the secrets of added hosts. They have their own limits, so they cannot crowd out other secrets.
const HostSecretPrefix = "acme/hosts/"

const (
	// MaxHostSecrets allows each added host a certificate, one from a former CA and a record of failures, with room for removed hosts.
	MaxHostSecrets = 4 * MaxAddedHosts
	// MaxHostSecretsBytes is the largest size of them all, sealed.
	MaxHostSecretsBytes = 128 << 20
)

// AddedHost is a domain that a site has beside the hosts that its apps list. It is no part of an app, and so of no release.
type AddedHost struct {
	// App is the app to which it was added.
	App string `json:"app"`
	// Time is when it was last added, in seconds of Unix time by the proposer's clock.
	Time int64 `json:"time"`
}

// ValidateAddedHost checks a name that is in lower-case ASCII already.
func ValidateAddedHost(host string) error {
	_, err := netip.ParseAddr(host)
	switch {
	case strings.HasPrefix(host, "*"):
		return fmt.Errorf("%q is a wildcard; list it under hosts in the app file", clip(host))
	case err == nil:
		return fmt.Errorf("%s is an address; list it under hosts in the app file", host)
	case len(host) > maxHost || !dnsLabels.MatchString(host):
		return fmt.Errorf("%q is not a domain like shop.example.com", clip(host))
	}
	return nil
}

// Site is the apps that serve an added host: those of one project that have one host in common.
type Site struct {
	// App is the app to which the host was added, or the app that has replaced it.
	App App
	// Host is the first host of App; empty if it has none. Added hosts are served like it.
	Host string
	// Apps are the names of the project's apps that list Host.
	Apps []string
}

// SiteOf returns the site that serves the hosts which were added to an app.
func (c *Cluster) SiteOf(name string) Site {
	site := Site{App: c.findCurrentApp(name)}
	if len(site.App.Web.Hosts) == 0 {
		return site
	}
	site.Host = site.App.Web.Hosts[0]
	project := site.App.ProjectName()
	for app := range c.Apps.Pointers() {
		if app.ProjectName() == project && slices.Contains(app.Web.Hosts, site.Host) {
			site.Apps = append(site.Apps, app.Name)
		}
	}
	return site
}

// findCurrentApp follows the renames of an app.
func (c *Cluster) findCurrentApp(name string) App {
	app := c.Apps.Get(name)
	for range c.Apps.Len() { // stopped apps could name each other
		next, exists := c.Apps.Lookup(app.ReplacedBy)
		if !app.Stopped || !exists || next.ProjectName() != app.ProjectName() {
			break
		}
		app = next
	}
	return app
}

// IsOfSite reports whether an app, or the app that has replaced it, belongs to the site.
func (c *Cluster) IsOfSite(app string, site Site) bool {
	if app == site.App.Name || slices.Contains(site.Apps, app) {
		return true
	}
	current := c.findCurrentApp(app).Name
	return current == site.App.Name || slices.Contains(site.Apps, current)
}

// AddedHostsByApp returns the added hosts, in no order, by the app to which they were added.
func (c *Cluster) AddedHostsByApp() map[string][]string {
	byApp := make(map[string][]string)
	for host, added := range c.AddedHosts {
		byApp[added.App] = append(byApp[added.App], host)
	}
	return byApp
}

// ListAddedHosts returns the sorted added hosts of a site.
func (c *Cluster) ListAddedHosts(site Site) (hosts []string) {
	for app, added := range c.AddedHostsByApp() {
		if c.IsOfSite(app, site) {
			hosts = append(hosts, added...)
		}
	}
	slices.Sort(hosts)
	return hosts
}

// HasSameAddedHosts reports whether both configurations give the same hosts to the same apps.
func (c *Cluster) HasSameAddedHosts(other *Cluster) bool {
	return maps.EqualFunc(c.AddedHosts, other.AddedHosts, func(a, b AddedHost) bool { return a.App == b.App })
}

// FindHeir returns the app that keeps the added hosts of an app which is deleted, or "" if the site ends with it.
func (c *Cluster) FindHeir(name string) string {
	site := c.SiteOf(name)
	if site.App.Name != name {
		return site.App.Name
	}
	// The heir's first host decides which apps serve the added hosts, so another first host would give them to another site.
	for _, other := range site.Apps {
		if other != name && c.Apps.Get(other).Web.Hosts[0] == site.Host {
			return other
		}
	}
	return ""
}
