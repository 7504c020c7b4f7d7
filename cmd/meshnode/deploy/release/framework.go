package release

import (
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
			if isOurs || !app.HasVariable(name) {
				app = app.WithVariable(name, value, false)
			}
		}
		d.folder.Apps[i] = app
	}
}
