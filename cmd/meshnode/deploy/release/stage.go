package release

import (
	"cmp"
	"context"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
	"meshnode/node/portable/secrets"
	"meshnode/store/spec"
)

// stageApps replaces the apps of an app file with their copies for -stage. A stage is a separate copy of a project, such as staging.
func (d *draft) stageApps(ctx context.Context, apps []spec.App) error {
	stage := d.Stage
	if stage == "" {
		return nil
	}
	var names []string
	for _, app := range apps {
		names = append(names, d.id.original.NameOf(app.Name))
	}
	for _, app := range apps {
		names = append(names, appfile.StagedName(app.Name, stage))
	}
	originals, err := d.Client.Apps(ctx, names)
	if err != nil {
		return err
	}
	keys := make(map[string][]string)
	for i, app := range apps {
		original := originals[names[i]]
		if original.IsStaged() { // the app file already put the stage in the name
			original = spec.App{}
		}
		staged, exists := originals[appfile.StagedName(app.Name, stage)]
		hasOwnWay := d.flags.IsSet("host") || (exists && len(staged.Web.Hosts) == 0)
		if len(app.Web.Hosts) == 0 && !hasOwnWay { // production has got its hosts by a flag
			app.Web.Hosts = original.Web.Hosts
		}
		if d.IsPreview {
			app = appfile.WithSharedPort(app)
		}
		if apps[i], err = appfile.CopyForStage(app, original, stage); err != nil {
			return UsageError{err}
		}
		keys[apps[i].Name] = d.file.keys[app.Name]
	}
	d.file.keys = keys
	return nil
}

// newStagedCopy returns the app for a stage's first deploy without an app file. It runs as the original does, and has none of its settings
// but the shared variables.
func (d *draft) newStagedCopy(original spec.App) (spec.App, error) {
	app, err := appfile.CopyForStage(original, original, d.Stage)
	if len(original.Secrets()) > len(original.Process.SecretEnv) {
		return app, usagef("the passwords of %s cannot be copied; describe it in an app file: meshnode init -yaml", original.Name)
	}

	withheld := app.SecretVariables()
	for _, name := range slices.Sorted(maps.Keys(original.Env)) {
		if !slices.Contains(original.Defaults, spec.VariableOverride+name) && !slices.Contains(d.listSharedEnv(), name) {
			delete(app.Env, name)
			withheld = append(withheld, name)
		}
	}
	if len(withheld) > 0 {
		d.Logf("%s does not get the variables of %s (%s); give it its own with -env and -secret-env", app.Name, original.Name,
			strings.Join(withheld, ", "))
	}

	app.Web.Rules.RequestHeaders = nil // they often carry a token
	app.Process.SecretEnv, app.Standing = nil, spec.Standing{}
	return app, err
}

// listSharedEnv returns the variables that the stage may have in common with production: those of earlier commands, changed by -shared-env.
func (d *draft) listSharedEnv() []string {
	var names []string
	if d.preview != nil {
		names = slices.Clone(d.preview.Shared)
	}
	for _, old := range d.folder.Current {
		names = append(names, old.SharedEnv...)
	}
	return spec.UpdateSharedEnv(names, d.SharedEnv)
}

func (d *draft) isEnvFile(name string) bool {
	return slices.ContainsFunc(d.folder.Apps, func(app spec.App) bool { return secrets.IsEnvFile(name, app.Command) })
}

// editEnvFile keeps a file's credentials out of a stage that has its own: as a variable, from a database, or in .env.STAGE beside it.
func (d *draft) editEnvFile(name string, content []byte) []byte {
	stageFile := project.ReadText(filepath.Join(d.folder.Root, path.Dir(name)), ".env."+d.Stage)
	lines := secrets.FindEnvLines([]byte(stageFile))
	for _, c := range secrets.ListCredentials(secrets.ParseEnvFile(content), nil) {
		hasOwn := func(app spec.App) bool {
			return cmp.Or(d.withDatabases(app).Env[c.Name], app.Process.SecretEnv[c.Name]) != ""
		}
		if slices.ContainsFunc(d.folder.Apps, hasOwn) {
			lines[c.Name] = ""
		}
	}
	return secrets.ReplaceEnvLines(content, lines)
}

// hideProduction empties production's credentials for a stage's build on this machine. An empty variable also hides the one in a file.
func (d *draft) hideProduction(ctx context.Context, dir string, environ []string) ([]string, error) {
	if d.Stage == "" || d.AllowProductionSecrets {
		return environ, nil
	}
	dirs := append([]string{dir}, d.folder.ListSettingsFolders()...)
	for _, folder := range dirs {
		own := project.ReadEnvFile(folder, ".env."+d.Stage)
		for _, name := range slices.Sorted(maps.Keys(own)) {
			environ = slices.Insert(environ, 0, name+"="+own[name])
		}
	}
	query := api.ProductionQuery{Original: d.id.original.Project}
	for _, folder := range dirs {
		variables := make(map[string]string)
		for _, name := range slices.Backward(project.ListDotenvFiles()) {
			maps.Copy(variables, project.ReadEnvFile(folder, name))
		}
		maps.Copy(variables, secrets.ParseEnviron(environ))
		query.Credentials = append(query.Credentials, secrets.ListCredentials(variables, nil)...)
	}
	common, err := api.Ask(ctx, d.Client, api.OpMatchProduction, query)
	if err != nil {
		return nil, err
	}
	names := slices.DeleteFunc(common.Names, func(name string) bool { return slices.Contains(d.listSharedEnv(), name) })
	for _, name := range names {
		environ = append(environ, name+"=")
	}
	if len(names) > 0 {
		d.Logf("the stage's build does not get production's %s; to share that: -shared-env %s", strings.Join(names, ", "),
			strings.Join(names, ","))
	}
	return environ, nil
}
