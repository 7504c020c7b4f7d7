package control

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"meshnode/node/cluster"
	"meshnode/node/portable/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// hostController adds domains to sites, removes and lists them. A caller that is limited to a project learns nothing of other projects.
type hostController struct {
	cluster       *cluster.View
	describeHosts func(c *spec.Cluster, site spec.Site, hosts []string) []api.Host
}

func (c hostController) routes() []api.Route {
	return []api.Route{api.OpHosts.Handle(c.handleList), api.OpAddHosts.Handle(c.handleAdd), api.OpRemoveHosts.Handle(c.handleRemove)}
}

func (c hostController) handleAdd(ctx context.Context, r api.Request, in api.HostsRequest) ([]api.Host, error) {
	site, err := c.findSite(ctx, r.App)
	if err != nil {
		return nil, err
	}
	if site.Host == "" {
		name := api.ShellQuote(site.App.Name)
		return nil, api.Errorf(api.CodeInvalid, "give it a host of its own first: meshnode change "+name+" -host NAME",
			"%s has no hosts", site.App.Name)
	}
	caller := api.CallerOf(ctx)
	for _, host := range in.Hosts {
		if caller.Project != "" && isForPullRequests(c.cluster.State(), host) {
			return nil, caller.Refuse("add " + host + ", which is kept for a preview")
		}
	}
	err = c.propose(ctx, fsm.ChangeHosts{App: site.App.Name, Hosts: in.Hosts})
	if err != nil {
		return nil, err
	}
	return c.describeHosts(c.cluster.State(), site, in.Hosts), nil
}

// isForPullRequests reports whether the host is like pr-12.shop.example.com. A customer who signs up with it would block that preview.
func isForPullRequests(state *spec.Cluster, host string) bool {
	label, parent, _ := strings.Cut(host, ".")
	number, hasPrefix := strings.CutPrefix(label, spec.PullRequestPrefix)
	if !hasPrefix || strings.Trim(number, "0123456789") != "" {
		return false
	}
	for app := range state.Apps.Pointers() {
		if slices.Contains(app.Web.Hosts, parent) {
			return true
		}
	}
	return false
}

func (c hostController) handleRemove(ctx context.Context, r api.Request, in api.HostsRequest) (api.RemovedHosts, error) {
	site, err := c.findSite(ctx, r.App)
	if err != nil {
		return api.RemovedHosts{}, err
	}
	added := filterAdded(c.cluster.State(), site, in.Hosts)
	if len(added) < len(in.Hosts) { // another server may have added them a moment ago
		err = c.cluster.CatchUp(ctx)
		if err != nil {
			return api.RemovedHosts{}, err
		}
		added = filterAdded(c.cluster.State(), site, in.Hosts)
	}
	for _, host := range in.Hosts {
		if slices.Contains(site.App.Web.Hosts, host) && !slices.Contains(added, host) {
			remedy := fmt.Sprintf("take it out of the app file, or run: meshnode change %s -host %s-", api.ShellQuote(site.App.Name), host)
			return api.RemovedHosts{}, api.Errorf(api.CodeConflict, remedy, "%s was not added: %s lists it", host, site.App.Name)
		}
	}
	if len(added) > 0 {
		err = c.propose(ctx, fsm.ChangeHosts{App: site.App.Name, Hosts: added, Remove: true})
	}
	return api.RemovedHosts{App: site.App.Name, Removed: added}, err
}

// filterAdded returns those of hosts that were added to a site.
func filterAdded(state *spec.Cluster, site spec.Site, hosts []string) []string {
	found := []string{}
	for _, host := range hosts {
		added, isAdded := state.AddedHosts[host]
		if isAdded && state.IsOfSite(added.App, site) {
			found = append(found, host)
		}
	}
	return found
}

func (c hostController) propose(ctx context.Context, change fsm.ChangeHosts) error {
	if len(change.Hosts) == 0 || len(change.Hosts) > spec.MaxHostsPerChange {
		return api.Errorf(api.CodeInvalid, "", "one command takes 1 to %d domains, and not %d", spec.MaxHostsPerChange, len(change.Hosts))
	}
	for _, host := range change.Hosts {
		err := spec.ValidateAddedHost(host)
		if err != nil {
			return api.Errorf(api.CodeInvalid, "", "%s", err)
		}
	}
	change.Project, change.Time = api.CallerOf(ctx).Project, time.Now().Unix()
	_, err := c.cluster.Propose(ctx, fsm.Command{Hosts: &change})
	refusal, isRefusal := errors.AsType[*api.Error](err)
	if isRefusal && refusal.Reason == api.ReasonHostTaken && change.Project != "" {
		return hideOwner(c.cluster.State(), change)
	}
	return err
}

// hideOwner says which host is taken, but not by which site.
func hideOwner(state *spec.Cluster, change fsm.ChangeHosts) error {
	subject := "one of the hosts"
	taken, isKnown := errors.AsType[*spec.HostTakenError](state.CheckHostsAreFree(state.SiteOf(change.App), change.Hosts))
	if isKnown { // a follower may not know yet
		subject = "the host " + taken.Host
	}
	return api.Errorf(api.CodeConflict, "ask an admin", "%s belongs to another site", subject).WithReason(api.ReasonHostTaken)
}

func (c hostController) handleList(ctx context.Context, _ api.Request, q api.HostsQuery) ([]api.Host, error) {
	state := c.cluster.State()
	sites := listSites(state, api.CallerOf(ctx).Project)
	if q.App != "" {
		site, err := c.findSite(ctx, q.App)
		if err != nil {
			return nil, err
		}
		sites = []spec.Site{site}
	}
	added := make(map[string][]string) // by the first host of their site, or its app if it has none
	for app, hosts := range state.AddedHostsByApp() {
		key := keyOfSite(state.SiteOf(app))
		added[key] = append(added[key], hosts...)
	}
	var all []api.Host
	for _, site := range sites {
		hosts := slices.Concat(site.App.Web.Hosts, added[keyOfSite(site)])
		hosts = slices.DeleteFunc(hosts, func(host string) bool { return q.Host != "" && host != q.Host })
		all = append(all, c.describeHosts(state, site, hosts)...)
	}
	slices.SortStableFunc(all, func(a, b api.Host) int { return cmp.Compare(a.Name, b.Name) })
	return slices.CompactFunc(all, func(a, b api.Host) bool { return a.Name == b.Name }), nil
}

// keyOfSite is equal for the apps of one site.
func keyOfSite(site spec.Site) string {
	if site.Host == "" {
		return "app " + site.App.Name
	}
	return "host " + site.Host + " " + site.App.ProjectName()
}

// listSites returns the site of each app of a project, or of all apps. Apps that serve all paths come first.
func listSites(state *spec.Cluster, project string) (sites []spec.Site) {
	for app := range state.Apps.Pointers() {
		if project == "" || app.ProjectName() == project {
			sites = append(sites, state.SiteOf(app.Name))
		}
	}
	slices.SortStableFunc(sites, func(a, b spec.Site) int { return len(a.App.Web.Paths) - len(b.App.Web.Paths) })
	return sites
}

// findSite returns the site of an app, or of the project of that name.
func (c hostController) findSite(ctx context.Context, name string) (spec.Site, error) {
	state, caller := c.cluster.State(), api.CallerOf(ctx)
	app, exists := state.Apps.Lookup(name)
	if !exists {
		app, exists = state.Apps.Lookup(state.Sources[name].MainApp)
		exists = exists && app.ProjectName() == name
	}
	if caller.Project != "" && (!exists || app.ProjectName() != caller.Project) {
		return spec.Site{}, caller.Refuse(fmt.Sprintf("use %q, which is no app of that project", spec.Clip(name, spec.MaxNameLength)))
	}
	if !exists {
		return spec.Site{}, appNotFoundError(c.cluster.State(), name)
	}
	return state.SiteOf(app.Name), nil
}

// describeLostHosts returns a note if added hosts end with an app that is about to be deleted.
func describeLostHosts(state *spec.Cluster, app string) []string {
	count := len(state.AddedHostsByApp()[app])
	if count == 0 || state.FindHeir(app) != "" {
		return nil
	}
	return []string{fmt.Sprintf("the added hosts of %s (%d) are removed with it; snapshot restore brings them back", app, count)}
}
