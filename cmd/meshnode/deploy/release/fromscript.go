package release

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/identity"
	"meshnode/cmd/meshnode/deploy/kinds"
	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
	"meshnode/node/portable/evidence"
	"meshnode/store/spec"
)

// loadFromScript is for a folder without an app file. An existing app keeps every setting that no flag changes.
func (d *draft) loadFromScript(ctx context.Context) error {
	m, err := project.ReadManifest(d.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	name, err := d.chooseName(ctx, m)
	if err == nil {
		err = d.identifyScript(ctx, name)
	}
	if err != nil {
		return err
	}
	old, desc, err := d.fetchPreviousApp(ctx, name)
	if err != nil {
		return err
	}
	d.history.inherit(old, desc)
	d.command, d.variables = d.buildCommandOr(old.Bundle.Build), d.listEarlyVariables(old)
	recipe, err := d.chooseScript(m, old, desc)
	if err != nil {
		return loadError{err}
	}
	app, err := d.resolveWithPM2(recipe.PM2, d.flags, old, func() (spec.App, error) { return d.makeApp(recipe, old) })
	if err != nil {
		return loadError{UsageError{err}}
	}
	app.Name = d.id.NameOf(appfile.StagedName(name, d.Stage))
	d.folder.Apps = []spec.App{app}
	if err := d.addProcfileApps(ctx, recipe.Others); err != nil {
		return err
	}
	for _, app := range d.folder.Apps {
		err = cmp.Or(err, MaskUnchangedSecrets(ctx, d.Client, app))
	}
	return err
}

func (d *draft) makeApp(recipe kinds.Recipe, old spec.App) (spec.App, error) {
	if old.IsFileServer() && recipe.Kind != "" && recipe.Script != "" { // a static site has become a script
		old.Mode, old.Web.Root, old.Workers = spec.ModeAuto, "", 0
		d.setBasePath(&old, "")
	}
	script := appfile.Script{Dir: d.Dir, Name: recipe.Script, Args: recipe.Args}
	resolved, err := appfile.Resolve(old, appfile.Given{Flags: d.flags, Environ: d.Environ, Script: &script})
	d.LogResolved(resolved)
	app := resolved.App
	if !old.IsStaged() { // saved flags apply only to app files, but a stage's app may be selected by -name without -stage
		app = app.WithSaved(spec.Saved{})
	}
	complete := d.recipe.AddVariables(app, old)
	d.impliedVariables = slices.DeleteFunc(slices.Collect(maps.Keys(complete.Env)), func(name string) bool {
		return complete.Env[name] == app.Env[name]
	})
	return complete, err
}

// listEarlyVariables returns the variables of a build that has to run before the app is known.
func (d *draft) listEarlyVariables(old spec.App) (variables []string) {
	app, _ := d.flags.ApplyEnv(spec.App{Env: old.Env}, d.Environ) // makeApp reports the error
	if old.Name == "" && project.ReadText(d.Dir, "package.json") != "" {
		variables = []string{"NODE_ENV=production"}
	}
	return append(variables, project.BuildVariables([]spec.App{app})...)
}

// chooseName prefers the name of the app that was deployed from this folder, with this script if one is named.
func (d *draft) chooseName(ctx context.Context, m project.Manifest) (string, error) {
	if d.flags.Name() != "" {
		return d.flags.Name(), nil
	}
	if d.preview != nil {
		all, err := identity.FetchProjects(ctx, d.Client)
		if main := findMainName(all, d.preview.Of); main != "" || err != nil {
			return main, err
		}
	}
	guess := project.ScriptName(d.name)
	if d.name == "" {
		guess = path.Base(cmp.Or(m.Name, d.Dir))
		guess = cmp.Or(findPM2Name(d.Dir), guess)
	}
	hosts, _ := d.flags.Site()
	found, err := identity.FindDeployedApps(ctx, d.Client,
		identity.Query{Dir: d.Dir, Script: d.name, Project: d.Project, Name: guess, Hosts: hosts})
	for _, suffix := range listProcessSuffixes(d.Dir) { // map Procfile processes to their main app
		for i := range found {
			main := strings.TrimSuffix(found[i], suffix)
			if suffix == "-release" || slices.Contains(found, main) { // only a failed step exists without its main app
				found[i] = main
			}
		}
	}
	found = slices.Compact(slices.Sorted(slices.Values(found)))
	switch {
	case err != nil || len(found) == 0 || slices.Contains(found, guess):
		return guess, err
	case len(found) > 1:
		return "", usagef("%s were deployed from here; choose one: -name %s", strings.Join(found, " and "), api.ShellQuote(found[0]))
	}
	d.Logf("redeploying %s, which has the same source; to add a separate app, use -name", found[0])
	return found[0], nil
}

// fetchPreviousApp returns the app whose settings this deploy inherits, with local paths. Its name is empty if there is none. The first
// deploy of a stage inherits from the original app.
func (d *draft) fetchPreviousApp(ctx context.Context, name string) (old spec.App, desc api.Description, err error) {
	staged := d.id.NameOf(appfile.StagedName(name, d.Stage))
	wanted := []spec.App{{Name: staged}}
	if d.Stage != "" {
		wanted = append(wanted, spec.App{Name: d.id.original.NameOf(name)})
	}
	d.folder.Current, err = FetchCurrent(ctx, d.Client, wanted)
	old, known := d.folder.Current[staged]
	if !known {
		old = d.folder.Current[wanted[len(wanted)-1].Name]
	}
	if d.preview != nil {
		delete(d.folder.Current, wanted[1].Name)
		old = inheritForPreview(old)
	}
	if err != nil || old.Name == "" {
		return old, desc, err
	}
	if !known && d.id.originalErr != nil {
		return old, desc, d.id.originalErr
	}
	d.inheritsNumber = old.Scaling.Chosen == "" && (known || old.Workers > 0)
	old = evidence.Withdraw(old) // chooseScaling restores the choice
	desc, err = api.Ask(ctx, d.Client, api.OpDescribe, api.None{}, old.Name)
	if err == nil && !known {
		old, err = d.newStagedCopy(old)
	}
	return d.folder.Localize(old), desc, err
}
