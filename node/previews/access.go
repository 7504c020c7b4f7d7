package previews

import (
	"context"
	"maps"
	"slices"

	"meshnode/node/portable/api"
	"meshnode/node/portable/secrets"
	"meshnode/store/spec"
)

// Filters returns all operations that the role previews may use. They are what a deploy needs, and what shows a preview's state.
func (m *Manager) Filters() []api.Filter {
	return []api.Filter{
		api.OpPreviews.Unfiltered(),
		api.OpOpenPreview.Unfiltered(),
		api.OpDeletePreview.Unfiltered(),
		api.OpBuild.Unfiltered(), // see ConfineBuild
		api.OpDeploy.Filter(m.filterDeploy),

		// These work on files by their checksums, which the role knows only of its own.
		api.OpMissingChunks.Unfiltered(),
		api.OpUploadChunks.Filter(m.filterUpload),
		api.OpFindFiles.Unfiltered(),
		api.OpTryFiles.Unfiltered(),
		api.OpBuilder.Unfiltered(),
		api.OpChooseNode.Filter(m.filterNodeChoice),

		api.OpStatus.Filter(m.filterStatus),
		api.OpProjects.Filter(m.filterProjects),
		api.OpApps.Filter(m.filterApps),
		api.OpDescribe.Filter(m.filterDescription),
		api.OpDeployment.Filter(m.filterDeployment),
		api.OpWorkers.Filter(m.filterWorkers),
		api.OpRoutes.Filter(m.filterRoutes),
		api.OpLogs.Filter(m.filterLogs),
		api.OpMatchProduction.Filter(filterProductionQuery),
		api.OpReload.Filter(m.filterReload),

		forOwnApp(m, api.OpProgress),
		forOwnApp(m, api.OpMatchSecrets),
		forOwnApp(m, api.OpReleases),
		forOwnApp(m, api.OpAssets),
		forOwnApp(m, api.OpActionsKey),
		forOwnApp(m, api.OpTryWorker),
	}
}

// view is what one limited caller may see at one moment.
type view struct {
	caller   api.Caller
	state    *spec.Cluster
	previews []record
}

func (m *Manager) newView(ctx context.Context) view {
	v := view{caller: api.CallerOf(ctx), state: m.config.State()}
	v.previews, _ = m.listOf(v.state, v.caller.Project) // with an unreadable record, the caller sees no preview
	return v
}

// findOwner returns the caller's preview that has the app, or whose deploy may be about to create it.
func (v view) findOwner(name string) (record, bool) {
	app, exists := v.state.Apps.Lookup(name)
	for _, r := range v.previews {
		if app.PreviewID == r.ID || (!exists && r.OwnsName(name)) {
			return r, true
		}
	}
	return record{}, false
}

func (v view) owns(app string) bool {
	_, isOwn := v.findOwner(app)
	return isOwn
}

func (v view) ownsProject(project string) bool {
	return slices.ContainsFunc(v.previews, func(r record) bool { return r.Project == project })
}

func (v view) isProduction(app string) bool {
	return v.state.Apps.Get(app).ProjectName() == v.caller.Project
}

// checkOwn gives the same answer for an app of others as for a missing one.
func (v view) checkOwn(app string) error {
	if !v.owns(app) {
		return v.caller.Refuse("use the app " + api.ShellQuote(app))
	}
	return nil
}

// hideSuggestion replaces the error for a missing app, which suggests the names of other apps.
func hideSuggestion(app string, err error) error {
	if api.CodeOf(err) == api.CodeNotFound {
		return api.Errorf(api.CodeNotFound, "see: meshnode list", "there is no app %q", app)
	}
	return err
}

func forOwnApp[In, Out any](m *Manager, op api.Operation[In, Out]) api.Filter {
	return op.Filter(func(ctx context.Context, r api.Request, in In, next func(In) (Out, error)) (Out, error) {
		return askAbout(m.newView(ctx), r.App, in, next)
	})
}

func askAbout[In, Out any](v view, app string, in In, next func(In) (Out, error)) (Out, error) {
	err := v.checkOwn(app)
	if err != nil {
		var none Out
		return none, err
	}
	out, err := next(in)
	return out, hideSuggestion(app, err)
}

// filterDeploy leaves the rest to ConfineDeploy. Without a source, the node would derive the project from the apps.
func (m *Manager) filterDeploy(ctx context.Context, _ api.Request, in api.DeployRequest,
	next func(api.DeployRequest) (api.Deployment, error)) (api.Deployment, error) {
	if in.Source == nil {
		return api.Deployment{}, api.CallerOf(ctx).Refuse("change an app without its files")
	}
	return next(in)
}

func (m *Manager) filterUpload(_ context.Context, _ api.Request, in api.Blob, next func(api.Blob) (api.None, error)) (api.None, error) {
	_, isLow := m.opts.MeasureDisk()
	if isLow {
		m.opts.Metrics.IncrCounter(metricRefused, 1)
		return api.None{}, api.Errorf(api.CodeFailed, "delete a preview, or ask an admin to free space",
			"this server keeps the rest of its disk for production")
	}
	return next(in)
}

// filterNodeChoice lets a new preview have the version of production, but not the names of production's files.
func (m *Manager) filterNodeChoice(ctx context.Context, _ api.Request, in api.NodeQuery,
	next func(api.NodeQuery) (api.NodeChoice, error)) (api.NodeChoice, error) {
	v := m.newView(ctx)
	if v.owns(in.App) {
		return next(in)
	}
	if !v.isProduction(in.App) {
		in.App = ""
	}
	choice, err := next(in)
	choice.KeptIn = ""
	choice.KeptSources = ""
	return choice, err
}

func (m *Manager) filterStatus(ctx context.Context, _ api.Request, in api.None,
	next func(api.None) (api.Status, error)) (api.Status, error) {
	all, err := next(in)
	v := m.newView(ctx)
	out := api.Status{Cluster: all.Cluster, Leader: all.Leader, Quorum: all.Quorum, Index: all.Index, Node: all.Node,
		Settings: make(map[string]string)}
	for _, key := range []string{spec.SettingOwnPorts, spec.SettingDNS, spec.SettingHTTPPort, spec.SettingHTTPSPort} {
		out.Settings[key] = all.Settings[key]
	}
	out.Members = all.Members
	out.Addresses = all.Addresses
	out.Apps = slices.DeleteFunc(all.Apps, func(app api.AppStatus) bool { return !v.owns(app.App) })
	out.Warnings = slices.DeleteFunc(all.Warnings, func(w api.Warning) bool { return !v.owns(w.App) })
	out.Deployments = slices.DeleteFunc(all.Deployments, func(d api.Deployment) bool { return !v.ownsProject(d.Project) })
	return out, err
}

func (m *Manager) filterProjects(ctx context.Context, _ api.Request, in api.None,
	next func(api.None) (api.Projects, error)) (api.Projects, error) {
	all, err := next(in)
	v := m.newView(ctx)
	out := api.Projects{Level: all.Level, Data: all.Data}
	out.Projects = slices.DeleteFunc(all.Projects, func(p api.Project) bool { return p.Name != v.caller.Project && !v.ownsProject(p.Name) })
	maps.DeleteFunc(out.Data, func(folder string, _ map[string][]string) bool { return !hasID(v.previews, folder) })
	return out, err
}

// newModel also drops a command that has the URL of a database among its arguments.
func newModel(app spec.App) spec.App {
	model := app.AsPreviewModel()
	model.Process.Environment = app.Process.Environment // the client reads the app file as production does, to compare
	model.Command = slices.DeleteFunc(model.Command, func(arg string) bool { return len(secrets.ListRemoteURLs("args", arg)) > 0 })
	return model
}

func (m *Manager) filterApps(ctx context.Context, _ api.Request, in api.Scope, next func(api.Scope) (api.Apps, error)) (api.Apps, error) {
	all, err := next(in)
	v := m.newView(ctx)
	out := make(api.Apps)
	for name, app := range all {
		if hasID(v.previews, app.PreviewID) {
			out[name] = app
		} else if app.ProjectName() == v.caller.Project {
			out[name] = newModel(app)
		}
	}
	return out, err
}

func (m *Manager) filterDescription(ctx context.Context, r api.Request, in api.None,
	next func(api.None) (api.Description, error)) (api.Description, error) {
	v := m.newView(ctx)
	if v.isProduction(r.App) {
		d, err := next(in)
		return api.Description{App: newModel(d.App), Start: d.Start, Kind: d.Kind, BuildOn: d.BuildOn, HasOutput: d.HasOutput}, err
	}
	d, err := askAbout(v, r.App, in, next)
	owner, _ := v.findOwner(r.App)
	d.Exits = slices.DeleteFunc(d.Exits, func(exit api.Exit) bool { return exit.Time.Before(owner.Created) })
	return d, err
}

func (m *Manager) filterDeployment(ctx context.Context, _ api.Request, in api.None,
	next func(api.None) (api.Deployment, error)) (api.Deployment, error) {
	d, err := next(in)
	if err != nil {
		return api.Deployment{}, err
	}
	v := m.newView(ctx)
	if !slices.ContainsFunc(v.previews, func(r record) bool { return r.Project == d.Project && r.Index < d.ID }) {
		return api.Deployment{}, v.caller.Refuse("watch this deployment")
	}
	return d, nil
}

func (m *Manager) filterWorkers(ctx context.Context, _ api.Request, in api.WorkersQuery,
	next func(api.WorkersQuery) ([]api.WorkerStatus, error)) ([]api.WorkerStatus, error) {
	v := m.newView(ctx)
	if in.App != "" {
		return askAbout(v, in.App, in, next)
	}
	all, err := next(in)
	return slices.DeleteFunc(all, func(w api.WorkerStatus) bool { return !v.owns(w.App) }), err
}

func (m *Manager) filterRoutes(ctx context.Context, _ api.Request, in api.RoutesQuery,
	next func(api.RoutesQuery) ([]api.SiteRoute, error)) ([]api.SiteRoute, error) {
	return askAbout(m.newView(ctx), in.App, in, next)
}

// filterLogs begins at the preview's creation, because a deleted app of the same name may have left its logs.
func (m *Manager) filterLogs(ctx context.Context, q api.LogQuery) (api.LogQuery, error) {
	v := m.newView(ctx)
	if len(q.Apps) == 0 {
		return q, v.caller.Refuse("read the logs of all apps; name those of a preview")
	}
	for _, app := range q.Apps {
		owner, isOwn := v.findOwner(app)
		if !isOwn || !v.state.Apps.Has(app) {
			return q, v.caller.Refuse("read the logs of " + api.ShellQuote(app))
		}
		if q.Since.Before(owner.Created) {
			q.Since = owner.Created
		}
	}
	return q, nil
}

func filterProductionQuery(ctx context.Context, _ api.Request, in api.ProductionQuery,
	next func(api.ProductionQuery) (api.KeptAnswer, error)) (api.KeptAnswer, error) {
	in.Original = api.CallerOf(ctx).Project
	return next(in)
}

// filterReload lets CI run a preview's job or step.
func (m *Manager) filterReload(ctx context.Context, r api.Request, in api.ReloadRequest,
	next func(api.ReloadRequest) (api.Change, error)) (api.Change, error) {
	v := m.newView(ctx)
	if in.AllowProductionSecrets {
		return api.Change{}, v.caller.Refuse("use -same-secrets")
	}
	return askAbout(v, r.App, in, next)
}
