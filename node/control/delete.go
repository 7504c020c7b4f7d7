package control

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"meshnode/node/cluster/sealed"
	"meshnode/node/portable/api"
	"meshnode/node/portable/secrets"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// maxDeletedApps limits the deleted apps whose secrets are kept although their project has no data.
const maxDeletedApps = 256

// deletedApp is what the cluster keeps of a deleted app. Its data stays on the servers, and may be useless without its keys.
type deletedApp struct {
	Project   string            `json:"project"`
	Folder    string            `json:"folder"` // of its data; of its program if it ran in place
	Origins   spec.Origins      `json:"origins"`
	Secrets   map[string]string `json:"secrets"`
	Overrides []string          `json:"overrides"`
}

func (c *appController) handleDelete(ctx context.Context, r api.Request, _ api.None) (api.Change, error) {
	app, err := c.findDeletable(r.App)
	if err != nil {
		return api.Change{}, err
	}
	names, err := c.keepSecrets(ctx, app)
	if err != nil {
		return api.Change{}, err
	}
	changed, err := c.deleteApp(ctx, app)
	if len(names) > 0 {
		changed.Notes = append(changed.Notes,
			fmt.Sprintf("%s gets its secrets back if it returns (%s); to delete them: meshnode delete -secrets %s",
				app.Name, strings.Join(names, ", "), api.ShellQuote(app.Name)))
	}
	return changed, err
}

func (c *appController) handlePurge(ctx context.Context, r api.Request, _ api.None) (api.Change, error) {
	state := c.cluster.State()
	changed := api.Change{App: r.App, Index: state.Index, Goal: api.GoalDeleted}
	isKept := c.deletedRecord(r.App).Version(state) != 0
	if state.Apps.Has(r.App) || !isKept {
		app, err := c.findDeletable(r.App)
		if err != nil {
			return api.Change{}, err
		}
		changed, err = c.deleteApp(ctx, app)
		if err != nil {
			return api.Change{}, err
		}
	}
	return changed, c.deletedRecord(r.App).Put(ctx, deletedApp{})
}

func (c *appController) findDeletable(name string) (spec.App, error) {
	app, exists := c.cluster.State().Apps.Lookup(name)
	if !exists {
		return app, appNotFoundError(c.cluster.State(), name)
	}
	if app.IsDatabase() {
		return app, managedDatabaseError(name)
	}
	return app, nil
}

func (c *appController) deleteApp(ctx context.Context, app spec.App) (api.Change, error) {
	c.preserveSource(ctx, app)
	notes := describeLostHosts(c.cluster.State(), app.Name)
	index, err := c.cluster.Propose(ctx, fsm.Command{Delete: &fsm.Delete{Name: app.Name, PrevModified: fsm.Any}})
	if err != nil {
		return api.Change{}, err
	}
	return api.Change{App: app.Name, Index: index, Goal: api.GoalDeleted, Notes: notes}, nil
}

// keepSecrets stores an app's secret variables apart from the app, and returns their names.
func (c *appController) keepSecrets(ctx context.Context, app spec.App) ([]string, error) {
	opened, _ := c.keys.Secrets(app) // what does not open is lost already
	if len(opened) == 0 || app.IsPreview() {
		return nil, c.deletedRecord(app.Name).Put(ctx, deletedApp{})
	}
	kept := deletedApp{Project: app.ProjectName(), Folder: cmp.Or(app.Bundle.Project, app.Dir), Secrets: secrets.ParseEnviron(opened),
		Origins: c.cluster.State().Sources[app.ProjectName()].Origins.With(c.findOrigin(ctx, app)), Overrides: app.Overrides}

	err := c.deletedRecord(app.Name).Put(ctx, kept)
	if errors.Is(err, sealed.ErrTooLarge) {
		return nil, api.Errorf(api.CodeConflict, "stop it instead, or add -secrets",
			"nothing was changed: the secrets of %s are too large to be kept without it", app.Name)
	}
	if err != nil {
		return nil, err
	}

	c.dropOldestDeleted(ctx)
	return slices.Sorted(maps.Keys(kept.Secrets)), nil
}

func (c *appController) deletedRecord(app string) sealed.Record[deletedApp] {
	return sealed.New[deletedApp](sealed.Store{Config: c.cluster, Keys: c.keys}, spec.DeletedPrefix+app)
}

// dropOldestDeleted keeps the records within their limit. Those of projects with data or a database stay.
func (c *appController) dropOldestDeleted(ctx context.Context) {
	state := c.cluster.State()
	var apps []string
	for _, app := range sealed.List(state, spec.DeletedPrefix) {
		kept, _ := c.deletedRecord(app).Load(state) // one that does not open protects nothing
		if len(state.Data[kept.Folder])+len(state.ListEngines(kept.Project)) == 0 {
			apps = append(apps, app)
		}
	}
	if len(apps) <= maxDeletedApps {
		return
	}
	oldest := slices.MinFunc(apps, func(a, b string) int {
		return cmp.Compare(c.deletedRecord(a).Version(state), c.deletedRecord(b).Version(state))
	})
	api.Note(ctx, "dropped_secrets", oldest)
	err := c.deletedRecord(oldest).Delete(ctx, state)
	c.log.Warn("the secrets of the oldest deleted app make room", "app", oldest, "err", err)
}

func (c *appController) findOrigin(ctx context.Context, app spec.App) string {
	if app.Bundle.IsZero() {
		return ""
	}
	return c.workers.Files.FetchRoot(ctx, app.Bundle).From
}

// isSuccessor reports whether a new app is the deleted one again, and not another project's app of the same name.
func (c *appController) isSuccessor(ctx context.Context, app spec.App, project string, kept deletedApp) bool {
	if app.Bundle.IsZero() {
		return kept.Project == "" && kept.Folder == app.Dir
	}
	origins := spec.Origins{}.With(c.findOrigin(ctx, app))
	return kept.Project == project &&
		(kept.Origins.Overlaps(origins) || (kept.Origins.SharesName(origins) && !kept.Origins.IsOtherRepository(origins)))
}

// restoreSecrets gives a new app the secrets that it had when it was deleted, unless it sets them itself. The notes say so.
func (c *appController) restoreSecrets(ctx context.Context, app spec.App, project string) (_ spec.App, notes []string) {
	kept, _ := c.deletedRecord(app.Name).Load(c.cluster.State()) // what does not open is lost already
	if len(kept.Secrets) == 0 ||
		app.IsPreview() ||
		c.cluster.State().Apps.Has(app.Name) ||
		!c.isSuccessor(ctx, app, project, kept) {
		return app, nil
	}
	app = app.Clone()
	if project != "" { // its other apps may have newer values
		app = c.keys.Inherit(app, spec.App{}, spec.App{}, c.cluster.State().AppsOf(project))
	}
	var names []string
	for _, name := range slices.Sorted(maps.Keys(kept.Secrets)) {
		_, isPlain := app.Env[name]
		value, isListed := app.Process.SecretEnv[name]
		if isPlain || (value != "" && value != spec.Masked) {
			continue
		}
		app = app.WithSetting(spec.VariableOverride+name, spec.App{Process: spec.Process{SecretEnv: kept.Secrets}})
		if !isListed && slices.Contains(kept.Overrides, spec.VariableOverride+name) { // or the next deploy of its app file would drop it
			app = app.WithOverride(spec.VariableOverride+name, true)
		}
		names = append(names, name)
	}
	if len(names) == 0 {
		return app, nil
	}
	return app, []string{fmt.Sprintf("%s has the secrets again that it had when it was deleted: %s", app.Name, strings.Join(names, ", "))}
}
