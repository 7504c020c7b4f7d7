package previews

import (
	"context"
	"maps"
	"slices"
	"strings"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// maxApps is for all previews together, and leaves the other projects most of spec.MaxApps. It includes the services of databases.
const maxApps = 300

// maxAppsPerPreview keeps open deployments, whose apps do not exist yet, from passing maxApps by far.
const maxAppsPerPreview = 12

// confinement holds all that decides what the apps of one request may be.
type confinement struct {
	spec.Preview
	settings
	state  *spec.Cluster
	caller api.Caller
}

// findConfinement returns nil for a project that is no preview. It decides from one reading of the record, so a preview that ends
// meanwhile never turns a limited caller's request into an ordinary deploy.
func (m *Manager) findConfinement(ctx context.Context, project string) (*confinement, error) {
	caller := api.CallerOf(ctx)
	if caller.Project != "" {
		_ = m.config.CatchUp(ctx) // the preview may have been opened through another server; without a majority, the deploy fails
	}
	state := m.config.State()
	r, err := m.find(state, project)
	if err != nil {
		return nil, err
	}
	if caller.Project != "" && caller.Project != r.Of {
		return nil, caller.Refuse("deploy without -preview")
	}
	if r.ID == "" {
		return nil, nil //nolint:nilnil // most projects are no previews
	}
	given, err := m.findSettings(state, r.Of)
	return &confinement{Preview: r.Preview, settings: given, state: state, caller: caller}, err
}

// ConfineDeploy turns the request of a deploy into what its preview may run, and returns the preview's ID. For another project it
// changes nothing, and returns "".
func (m *Manager) ConfineDeploy(ctx context.Context, project string, in *api.DeployRequest) (string, error) {
	c, err := m.findConfinement(ctx, project)
	if err != nil {
		return "", err
	}
	if c == nil {
		return "", checkOutside(m.config.State(), in.Apps)
	}
	if in.Canary+in.Share != 0 {
		return "", api.Errorf(api.CodeInvalid, "", "a preview has no canary")
	}
	if in.AllowProductionSecrets && c.caller.Project != "" {
		return "", c.caller.Refuse("use -same-secrets")
	}
	err = c.checkRoom(in.Apps)
	if err != nil {
		m.opts.Metrics.IncrCounter(metricRefused, 1)
		return "", err
	}
	for i, app := range in.Apps {
		in.Apps[i], err = c.confine(app)
		if err != nil {
			return "", err
		}
	}
	return c.ID, nil
}

// checkOutside keeps an ordinary project from taking an app that would end with a preview.
func checkOutside(state *spec.Cluster, apps []spec.App) error {
	for _, app := range apps {
		if app.IsPreview() || state.Apps.Get(app.Name).IsPreview() {
			return api.Errorf(api.CodeConflict, "deploy it with -preview", "%s belongs to a preview, which may have ended", app.Name)
		}
	}
	return nil
}

// ConfineBuild is ConfineDeploy for a build, which gets its app's user and secrets.
func (m *Manager) ConfineBuild(ctx context.Context, in *api.BuildRequest) error {
	c, err := m.findConfinement(ctx, in.App.ProjectName())
	if err != nil {
		return err
	}
	if c == nil {
		return checkOutside(m.config.State(), []spec.App{in.App})
	}
	if c.caller.Project != "" {
		in.Memory = 0
		in.CheckStage = true
	}
	in.App, err = c.confine(in.App)
	if err != nil || in.Owner == nil {
		return err
	}
	*in.Owner, err = c.confine(*in.Owner)
	return err
}

func (c *confinement) checkRoom(apps []spec.App) error {
	own := spec.NamesOf(slices.Concat(apps, c.state.AppsOf(c.Project)))
	slices.Sort(own)
	own = slices.Compact(own)
	others := 0
	for app := range c.state.Apps.Pointers() {
		if app.IsPreview() && app.ProjectName() != c.Project {
			others++
		}
	}
	if len(own) > maxAppsPerPreview {
		return api.Errorf(api.CodeInvalid, "choose some with -only", "a preview has at most %d apps", maxAppsPerPreview)
	}
	if len(own)+others > maxApps {
		return api.Errorf(api.CodeConflict, "delete one; see: meshnode preview list", "all previews together have at most %d apps", maxApps)
	}
	return nil
}

// confine shapes an app whatever the client has done, and refuses what cannot be shaped.
func (c *confinement) confine(app spec.App) (spec.App, error) {
	old, exists := c.state.Apps.Lookup(app.Name)
	isForeign := exists && (old.PreviewID != c.ID || old.IsDatabase())
	if isForeign || !c.OwnsName(app.Name) {
		return app, api.Errorf(api.CodeConflict, "deploy with -preview "+c.Name,
			"%.100q cannot be an app of the preview %s", app.Name, c.Name)
	}
	app = c.addSecrets(c.Shape(app))
	if app.Bundle.IsZero() { // the node would look for the app's data in its folder
		app.Dir = "/"
	}
	app.Clients.ProxyProtocol, app.Clients.TrustedProxies = c.findProxies(app)
	for _, check := range []func(spec.App) error{checkReach, c.checkHosts, c.checkSecrets} {
		err := check(app)
		if err != nil {
			return app, err
		}
	}
	return app, nil
}

// addSecrets overrides the app's own values, because the shell of a CI job may hold those of production.
func (c *confinement) addSecrets(app spec.App) spec.App {
	for name := range c.Secrets {
		app = app.WithSetting(spec.VariableOverride+name, spec.App{Process: spec.Process{SecretEnv: c.Secrets}})
	}
	if c.caller.Project != "" {
		app.SharedEnv = nil
	}
	app.SharedEnv = slices.Compact(slices.Sorted(slices.Values(slices.Concat(app.SharedEnv, c.Shared))))
	return app
}

// findProxies returns the settings of production, because they also apply to the ports that all sites share.
func (c *confinement) findProxies(app spec.App) (proxyProtocol, trusted []string) {
	for _, site := range c.state.AppsOf(c.Of) {
		if !site.Web.IsSite() || !app.Web.IsSite() || site.Stopped {
			continue
		}
		if slices.Contains(site.Clients.ProxyProtocol, spec.AllAddresses) {
			proxyProtocol = []string{spec.AllAddresses}
		}
		return proxyProtocol, slices.Clone(site.Clients.TrustedProxies)
	}
	return nil, nil
}

// checkReach refuses what would let the node, or a port of the cluster, work for the app.
func checkReach(app spec.App) error {
	if len(app.Listen) > 0 || !app.Service.IsZero() {
		return api.Errorf(api.CodeInvalid, "give it hosts, or leave it out with -only", "%s needs a port, which no preview gets", app.Name)
	}
	if len(app.Web.Paths) > 0 && len(app.Web.Hosts) == 0 {
		return api.Errorf(api.CodeInvalid, "give it hosts", "%s has paths and no hosts, so it would take production's requests", app.Name)
	}
	if !app.Bundle.IsZero() && !isInside(app.Dir, spec.InRelease) {
		return api.Errorf(api.CodeInvalid, "set cwd to a folder of the project", "%s would run outside the preview's files", app.Name)
	}
	var outside string
	app.Web.MapPaths(func(name string) string {
		if name != "" && !isInside(name, spec.InRelease) && !isInside(name, spec.InShared) {
			outside = name
		}
		return name
	})
	if outside != "" {
		return api.Errorf(api.CodeInvalid, "move it into the project",
			"%s would serve %.200q, which is not a file of the preview", app.Name, outside)
	}
	return nil
}

// isInside allows no "..", because the folder is only a placeholder for a deeper one.
func isInside(name, folder string) bool {
	return spec.Within(name, folder) && !slices.Contains(strings.Split(name, "/"), "..")
}

func (c *confinement) checkSecrets(app spec.App) error {
	old := c.state.Apps.Get(app.Name)
	for _, name := range slices.Sorted(maps.Keys(app.Process.SecretEnv)) {
		if app.Process.SecretEnv[name] == spec.Masked && !c.isStored(old, name) {
			return api.Errorf(api.CodeInvalid, "an admin stores it once for all previews: meshnode preview set -project "+
				api.ShellQuote(c.Of)+" -secret-env "+api.ShellQuote(name), "%s lacks the secret %s", app.Name, name)
		}
	}
	return nil
}

// isStored also looks at the other apps, from which a new or renamed one inherits.
func (c *confinement) isStored(old spec.App, name string) bool {
	return slices.ContainsFunc(append(c.state.AppsOf(c.Project), old), func(app spec.App) bool {
		_, has := app.Process.SecretEnv[name]
		return has
	})
}

// checkHosts keeps a preview from taking requests that are meant for another site.
func (c *confinement) checkHosts(app spec.App) error {
	if len(app.Web.Hosts) > 0 && !app.Web.IsHTTP() && c.Password != "" {
		return api.Errorf(api.CodeInvalid, "leave it out with -only, or run: meshnode preview set -public",
			"%s is not served by HTTP, so no password can protect it", app.Name)
	}
	for _, host := range app.Web.Hosts {
		if c.caller.Project != "" && !c.isBelowProduction(host) {
			return c.caller.Refuse("use the host " + host + ", which is not " + c.Name + " before a host of production")
		}
		for other := range c.state.Apps.Pointers() {
			if other.ProjectName() != c.Project && c.takesFrom(other, host) {
				return api.Errorf(api.CodeConflict, "give the preview another name, like pr-12", "another site has the host %s", host)
			}
		}
	}
	return nil
}

func (c *confinement) isBelowProduction(host string) bool {
	for _, site := range c.state.AppsOf(c.Of) {
		if slices.ContainsFunc(site.Web.Hosts, func(own string) bool { return spec.StagedHost(own, c.Name) == host }) {
			return true
		}
	}
	return false
}

// takesFrom also counts a wildcard, and a site for any host, since the host may be that of a customer or an API.
func (c *confinement) takesFrom(other *spec.App, host string) bool {
	if slices.Contains(other.Web.Hosts, host) {
		return true
	}
	if c.caller.Project == "" || strings.HasPrefix(c.Name, spec.PullRequestPrefix) {
		return false
	}
	if other.Web.IsSite() && len(other.Web.Hosts) == 0 {
		return true
	}
	return slices.ContainsFunc(other.Web.Hosts, func(pattern string) bool { return spec.HostCovers(pattern, host) })
}
