package control

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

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
	_, isKept := state.Secrets[spec.DeletedPrefix+r.App]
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
	return changed, c.storeDeleted(ctx, r.App, "")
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
		return nil, c.storeDeleted(ctx, app.Name, "")
	}
	kept := deletedApp{Project: app.ProjectName(), Folder: cmp.Or(app.Bundle.Project, app.Dir), Secrets: secrets.ParseEnviron(opened),
		Origins: c.cluster.State().Sources[app.ProjectName()].Origins.With(c.findOrigin(ctx, app)), Overrides: app.Overrides()}
	text, err := json.Marshal(kept)
	if err != nil {
		return nil, err
	}
	sealed := c.keys.SealShared(spec.DeletedPrefix+app.Name, string(text))
	if len(sealed) > spec.MaxSecretBytes {
		return nil, api.Errorf(api.CodeConflict, "stop it instead, or add -secrets",
			"nothing was changed: the secrets of %s are too large to be kept without it", app.Name)
	}
	c.dropOldestDeleted(ctx)
	return slices.Sorted(maps.Keys(kept.Secrets)), c.storeDeleted(ctx, app.Name, sealed)
}

// storeDeleted replaces the record of a deleted app. An empty text removes it.
func (c *appController) storeDeleted(ctx context.Context, app, sealed string) error {
	secret := fsm.Secret{Name: spec.DeletedPrefix + app, Text: sealed, PrevModified: fsm.Any, Time: time.Now().Unix()}
	if c.cluster.State().Secrets[secret.Name].Text == sealed {
		return nil
	}
	_, err := c.cluster.Propose(ctx, fsm.Command{Secret: &secret})
	return err
}

func (c *appController) loadDeleted(app string) (kept deletedApp, isKept bool) {
	name := spec.DeletedPrefix + app
	secret, isKept := c.cluster.State().Secrets[name]
	if !isKept || c.keys == nil {
		return kept, false
	}
	text, err := c.keys.OpenShared(name, secret.Text)
	return kept, err == nil && json.Unmarshal([]byte(text), &kept) == nil
}

// dropOldestDeleted makes room for another record. Those of projects with data or a database stay.
func (c *appController) dropOldestDeleted(ctx context.Context) {
	state := c.cluster.State()
	var apps []string
	for name := range state.Secrets {
		app, isDeleted := strings.CutPrefix(name, spec.DeletedPrefix)
		if !isDeleted {
			continue
		}
		kept, _ := c.loadDeleted(app)
		if len(state.Data[kept.Folder])+len(state.ListEngines(kept.Project)) == 0 {
			apps = append(apps, app)
		}
	}
	if len(apps) < maxDeletedApps {
		return
	}
	oldest := slices.MinFunc(apps, func(a, b string) int {
		return cmp.Compare(state.Secrets[spec.DeletedPrefix+a].Modified, state.Secrets[spec.DeletedPrefix+b].Modified)
	})
	api.Note(ctx, "dropped_secrets", oldest)
	err := c.storeDeleted(ctx, oldest, "")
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
	kept, isKept := c.loadDeleted(app.Name)
	if !isKept ||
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
