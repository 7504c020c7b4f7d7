package dataplane

import (
	"cmp"
	"os"
	"os/user"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"meshnode/balancer/tcp/sockdiag"
	"meshnode/node/host/isolation"
	"meshnode/node/host/processes/procfs"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
	"meshnode/node/portable/text/foldername"
	"meshnode/store/spec"
)

// refusalMemory is for how long a refused caller is a finding.
const refusalMemory = time.Hour

// closedPort is a site's closed port under one configuration.
type closedPort struct {
	config *spec.Cluster
	site   *spec.App
	users  sync.Map // verdict by user ID
}

// verdict is what a caller's user says about it.
type verdict struct {
	isAdmitted bool
	isShared   bool   // apps and other programs may run as this user, so the process decides
	caller     string // the refused project or app, if it is known
}

// findClosedPorts returns the sites among the owners of a port that have to check their callers.
func findClosedPorts(c *spec.Cluster, owners []listener) map[string]*closedPort {
	closed := make(map[string]*closedPort)
	for _, l := range owners {
		site := c.ApplyOwnPorts(c.Apps.Get(l.app))
		if !site.Web.OwnPortClosed || closed[l.app] != nil {
			continue
		}
		for app := range c.Apps.Pointers() {
			if !site.Admits(app) && !app.IsDatabase() {
				closed[l.app] = &closedPort{config: c, site: &site}
				break
			}
		}
	}
	return closed
}

// admits reports whether a connection from this server may reach a closed port.
func (c *callerRouter) admits(port *closedPort, socket sockdiag.Owner, path sockdiag.Path) bool {
	if socket.Inode == 0 { // the caller has gone, and may have left a request
		return false
	}
	known, isKnown := port.users.Load(socket.UID)
	if !isKnown {
		known = c.judgeUser(port, socket.UID)
		port.users.Store(socket.UID, known)
	}
	v, _ := known.(verdict)
	if v.isShared {
		v = c.judgeProcess(port, socket, path)
	}
	if !v.isAdmitted && v.caller != "" {
		c.refusals.record(port.site.Name, v.caller, time.Now())
	}
	return v.isAdmitted
}

func (c *callerRouter) judgeUser(port *closedPort, uid int) verdict {
	account, err := user.LookupId(strconv.Itoa(uid))
	if err == nil && isolation.IsManaged(account.Username) {
		return judgeProjectUser(port, account.Username)
	}
	for app := range port.config.Apps.Pointers() {
		mayBeUser := uid == os.Getuid() || app.Process.User != ""
		if mayBeUser &&
			!port.site.Admits(app) &&
			!app.IsDatabase() &&
			c.runsAs(app.Name, uid) {
			return verdict{isShared: true}
		}
	}
	return verdict{isAdmitted: true}
}

// judgeProjectUser refuses a user without apps too, such as that of a new project's first build.
func judgeProjectUser(port *closedPort, name string) (v verdict) {
	for app := range port.config.Apps.Pointers() {
		own := isolation.AppUser(app.Name)
		if !app.Bundle.IsZero() {
			own = isolation.ProjectUser(foldername.Of(app.Bundle.Project))
		}
		if own != name && app.Process.User != name {
			continue
		}
		if port.site.Admits(app) {
			return verdict{isAdmitted: true}
		}
		v.caller = cmp.Or(app.ProjectName(), app.Name)
	}
	return v
}

func (c *callerRouter) judgeProcess(port *closedPort, socket sockdiag.Owner, path sockdiag.Path) verdict {
	name := procfs.FindInheritedVariable(c.holders.Find(socket.UID, socket.Inode), "MESHNODE_APP")
	if name == "" { // a program outside meshnode, unless it has gone during the search
		socket, _ = sockdiag.FindOwner(path)
		return verdict{isAdmitted: socket.Inode != 0}
	}
	app, exists := port.config.Apps.Lookup(name)
	if !exists {
		return verdict{}
	}
	return verdict{isAdmitted: port.site.Admits(&app), caller: cmp.Or(app.ProjectName(), app.Name)}
}

// refusedCallers remembers the last refused caller of each site, which sees only a reset connection.
type refusedCallers struct {
	mu     sync.Mutex // guards bySite
	bySite map[string]refusedCaller
}

type refusedCaller struct {
	name string
	time time.Time
}

func (r *refusedCallers) record(site, caller string, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.bySite == nil {
		r.bySite = make(map[string]refusedCaller)
	}
	r.bySite[site] = refusedCaller{name: caller, time: now}
}

// listWarnings leaves out a caller that the site has admitted since.
func (r *refusedCallers) listWarnings(c *spec.Cluster, node string, now time.Time) (out []api.Warning) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, caller := range r.bySite {
		site := c.ApplyOwnPorts(c.Apps.Get(name))
		isNamed := slices.Contains(site.Web.Callers, caller.name) || slices.Contains(site.Web.Callers, spec.AllCallers)
		if isNamed || !site.Web.OwnPortClosed || now.Sub(caller.time) > refusalMemory {
			delete(r.bySite, name)
			continue
		}
		var flags []string
		for _, project := range append(listCallers(c, site), caller.name) {
			flags = append(flags, "-caller "+api.ShellQuote(project))
		}
		about := findings.About{App: name, Subject: caller.name, Nodes: []string{node}}
		out = append(out, findings.CallerRefused.New(about, strings.Join(flags, " ")))
	}
	return out
}

// listCallers returns the list that admits the same projects as the site does now.
func listCallers(c *spec.Cluster, site spec.App) []string {
	names := slices.Clone(site.Web.Callers)
	for app := range c.Apps.Pointers() {
		if len(site.Web.Callers) == 0 &&
			app.ProjectName() != site.ProjectName() &&
			!app.IsDatabase() &&
			site.Admits(app) {
			names = append(names, cmp.Or(app.ProjectName(), app.Name))
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}
