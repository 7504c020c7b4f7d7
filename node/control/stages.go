package control

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"meshnode/node/cluster/deployment"
	"meshnode/node/databases"
	"meshnode/node/portable/api"
	"meshnode/node/portable/secrets"
	"meshnode/store/spec"
)

// isCopyOf reports whether an app belongs to a stage of a project.
func isCopyOf(app spec.App, project string) bool {
	return app.IsStaged() && findOriginal(app) == project
}

func findOriginal(staged spec.App) string {
	return cmp.Or(staged.Original, strings.TrimSuffix(staged.ProjectName(), "-"+staged.Stage))
}

// listProductionCredentials returns those of all apps and databases outside stages. It reads only the original project's files, or
// those of all projects if the original is unknown.
func (c *credentialChecker) listProductionCredentials(ctx context.Context, original string) ([]api.Credential, error) {
	found := c.listOwnCredentials(spec.App{Standing: spec.Standing{Project: original}}) // its databases may have no app yet
	isKnown := len(c.cluster.State().AppsOf(original)) > 0
	for _, app := range c.cluster.State().Apps.All() {
		switch {
		case app.IsStaged(), app.IsDatabase():
		case !isKnown:
			more, _ := c.listCredentials(ctx, app) // the lost files of some project must not block this one
			found = slices.Concat(found, more, c.listOwnCredentials(app))
		case app.ProjectName() != original:
			found = append(found, c.listOwnCredentials(app)...)
		default:
			more, err := c.listCredentials(ctx, app)
			if err != nil {
				return nil, err
			}
			found = append(found, more...)
		}
	}
	return found, nil
}

func (c *appController) handleMatchProduction(ctx context.Context, _ api.Request, in api.ProductionQuery) (api.KeptAnswer, error) {
	if len(in.Credentials) == 0 {
		return api.KeptAnswer{}, nil
	}
	production, err := c.credentials.listProductionCredentials(ctx, in.Original)
	return api.KeptAnswer{Names: secrets.FindCommon(in.Credentials, production)}, err
}

// matchProduction returns the names of those secret variables whose values production has.
func (c *credentialChecker) matchProduction(ctx context.Context, original string, variables map[string]string) ([]string, error) {
	production, err := c.listProductionCredentials(ctx, original)
	own := secrets.ListCredentials(variables, slices.Collect(maps.Keys(variables)))
	return secrets.FindCommon(own, production), err
}

// findUnshared returns the names under which a stage's app gets some of the credentials, unless the operator has shared them.
func (c *credentialChecker) findUnshared(ctx context.Context, staged spec.App, production []api.Credential) ([]string, error) {
	own, err := c.listCredentials(ctx, staged)
	names := secrets.FindCommon(own, production)
	return slices.DeleteFunc(names, func(name string) bool { return slices.Contains(staged.SharedEnv, name) }), err
}

// checkStage refuses an app of a stage that would get a credential of production. The credentials that tolerated has already pass, so
// that an operator can replace them one by one.
func (c *credentialChecker) checkStage(ctx context.Context, app, tolerated spec.App) error {
	production, err := c.listProductionCredentials(ctx, findOriginal(app))
	if err != nil {
		return err
	}
	names, err := c.findUnshared(ctx, app, production)
	if err != nil || len(names) == 0 {
		return err
	}
	known, err := c.findUnshared(ctx, tolerated, production)
	names = slices.DeleteFunc(names, func(name string) bool { return slices.Contains(known, name) })
	if err != nil || len(names) == 0 {
		return err
	}
	remedy := "give the stage its own, with another password too: -secret-env "
	if app.IsPreview() {
		remedy = "give all previews their own: meshnode preview set -project " + api.ShellQuote(findOriginal(app)) + " -secret-env "
	}
	return api.Errorf(api.CodeConflict, remedy+api.ShellQuote(names[0])+
		", or share it with -shared-env "+api.ShellQuote(strings.Join(names, ",")),
		"nothing was changed: %s would get production's %s", app.Name, strings.Join(names, ", "))
}

// checkProduction refuses to give production a credential that one of its stages has, as when the stage was deployed first.
func (c *credentialChecker) checkProduction(ctx context.Context, app spec.App) error {
	var stages []spec.App
	for _, other := range c.cluster.State().Apps.All() {
		if isCopyOf(other, app.ProjectName()) && !other.Stopped {
			stages = append(stages, other)
		}
	}
	if len(stages) == 0 {
		return nil
	}
	present, err := c.listProductionCredentials(ctx, app.ProjectName())
	if err != nil {
		return nil //nolint:nilerr // the lost files of one release must not block the next
	}
	added, err := c.listCredentials(ctx, app)
	if err != nil {
		return err
	}
	added = slices.DeleteFunc(added, func(one api.Credential) bool { // a guess never blocks production, only the stage's next deploy
		return one.IsGuess || len(secrets.FindCommon([]api.Credential{one}, present)) > 0
	})
	if len(added) == 0 {
		return nil
	}
	for _, staged := range stages {
		names, _ := c.findUnshared(ctx, staged, added) // nor must the lost files of a stage
		if len(names) > 0 {
			change := "meshnode change " + api.ShellQuote(staged.ProjectName())
			return api.Errorf(api.CodeConflict, "first give the stage its own: "+change+" -secret-env "+api.ShellQuote(names[0]+"=VALUE")+
				"; or share it: "+change+" -shared-env "+api.ShellQuote(strings.Join(names, ",")),
				"nothing was changed: %s would get the %s of the stage's %s", app.Name, strings.Join(names, ", "), staged.Name)
		}
	}
	return nil
}

// checkCredentials keeps stages and production apart when an app changes. runs is true if the change runs the app as a step.
func (c *credentialChecker) checkCredentials(ctx context.Context, app spec.App, runs, isRollback bool) error {
	old := c.cluster.State().Apps.Get(app.Name)
	switch {
	case app.Stopped, app.IsFileServer(), isRollback && !app.IsStaged():
		return nil
	case !app.IsStaged():
		return c.checkProduction(ctx, app)
	case runs, old.Stopped, old.Bundle.Name != app.Bundle.Name && !isRollback:
		return c.checkStage(ctx, app, spec.App{})
	}
	return c.checkStage(ctx, app, old)
}

// checkDeploymentCredentials applies checkCredentials to each app that a deployment changes.
func (c *credentialChecker) checkDeploymentCredentials(ctx context.Context, d spec.Deployment) error {
	for _, item := range d.Items {
		if item.Want == nil {
			continue
		}
		app := *item.Want
		app.Project = cmp.Or(d.Project, c.cluster.State().Apps.Get(app.Name).Project)
		if err := c.checkCredentials(ctx, app, item.Role.RunsStep(), d.Rollback); err != nil {
			return err
		}
	}
	return nil
}

// OpenBuildSecrets returns the secret variables for the build of an app, as NAME=value.
func (c *Control) OpenBuildSecrets(ctx context.Context, app spec.App, checksStage bool) ([]string, error) {
	app, _ = c.apps.restoreSecrets(ctx, app, app.ProjectName())
	old := c.cluster.State().Apps.Get(app.Name)
	app = c.keys.Inherit(app, old, spec.App{}, deployment.ListSiblings(c.cluster.State(), app.ProjectName()))
	app, err := c.keys.SealSecrets(app, old) // that fills in the stored ones
	if err != nil {
		return nil, err
	}
	if checksStage {
		if err := c.apps.credentials.checkStage(ctx, app, spec.App{}); err != nil {
			return nil, err
		}
	}
	return databases.ListSecrets(c.cluster.State(), c.keys, app)
}
