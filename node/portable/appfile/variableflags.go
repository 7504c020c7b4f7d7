package appfile

import (
	"maps"
	"slices"
	"strings"

	"meshnode/store/spec"
)

// ListVariables returns the variables and secret files that -env and -secret-env set or remove.
func (f *Flags) ListVariables() (names []string) {
	for _, arg := range slices.Concat(slices.DeleteFunc(slices.Clone(f.env), isProfileName), f.secretEnv) {
		name, _, hasValue := strings.Cut(arg, "=")
		if !hasValue {
			name = strings.TrimSuffix(name, "-")
		}
		names = append(names, name)
	}
	return names
}

func isProfileName(arg string) bool { return !isVariable(arg) }

// ListSecrets returns what -secret-env sets, by name. The value of a file that is still to be read is spec.Masked.
func (f *Flags) ListSecrets(environ []string) map[string]string {
	values, _ := updateVariables(nil, f.secretEnv, append([]string{}, environ...)) // Resolve reports the error
	return values
}

// LimitRotation takes a secret of the flags away from the apps that lacked it before, if another app had it. It returns, by name, the
// apps that these secrets reach.
func (f *Flags) LimitRotation(apps, before []spec.App, environ []string) map[string][]string {
	limited := make(map[string][]string)
	for name := range maps.Keys(f.ListSecrets(environ)) {
		holders := slices.DeleteFunc(slices.Clone(before), func(app spec.App) bool { return !app.HasVariable(name) })
		if len(holders) == 0 || len(holders) == len(before) {
			continue
		}

		limited[name] = spec.NamesOf(holders)
		for i, old := range before {
			if !old.HasVariable(name) {
				apps[i] = apps[i].WithSettingOf(spec.VariableOverride+name, old)
			}
		}
	}
	return limited
}
