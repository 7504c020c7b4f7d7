package release

import (
	"maps"
	"slices"

	"meshnode/cmd/meshnode/deploy/kinds"
	"meshnode/store/spec"
)

// addFrameworkVariables gives each app what its framework needs, unless the operator has set that variable.
func (d *draft) addFrameworkVariables() {
	for i, app := range d.folder.Apps {
		old := d.folder.Current[app.Name]
		for name, value := range kinds.ListNeededVariables(app) {
			isOurs := !d.isFile && app.Env[name] == old.Env[name] && slices.Contains(old.Defaults, spec.VariableOverride+name)
			if isOurs || !hasVariable(app, name) {
				app = withVariable(app, name, value)
			}
		}
		d.folder.Apps[i] = app
	}
}

func withVariable(app spec.App, name, value string) spec.App {
	app.Env = maps.Collect(maps.All(app.Env))
	app.Env[name] = value
	return app
}

// hasVariable is true for an empty value too, by which the operator switches a variable off.
func hasVariable(app spec.App, name string) bool {
	_, isPlain := app.Env[name]
	_, isSecret := app.Process.SecretEnv[name]
	return isPlain || isSecret
}
