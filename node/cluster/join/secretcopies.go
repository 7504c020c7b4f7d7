package join

import (
	"maps"
	"slices"

	"meshnode/mesh/mux"
	"meshnode/node/api"
	"meshnode/store/spec"
)

// Inherit fills in the secrets that an app lists without a value and does not have yet. It takes them from its predecessor, which may be
// zero, or else from the other apps of its project if they agree.
func (k *Keyring) Inherit(app, old, predecessor spec.App, siblings []spec.App) spec.App {
	app = app.Clone()
	for name, value := range app.Process.SecretEnv {
		if _, has := old.Process.SecretEnv[name]; has || value != spec.Masked {
			continue
		}
		values := k.valuesOf(name, predecessor)
		if len(values) == 0 {
			values = k.valuesOf(name, siblings...)
		}
		if len(values) == 1 {
			app.Process.SecretEnv[name] = values[0]
		}
	}
	return app
}

// valuesOf returns the different values that some apps have for a secret.
func (k *Keyring) valuesOf(name string, apps ...spec.App) (values []string) {
	for _, app := range apps {
		if sealed, has := app.Process.SecretEnv[name]; has && k != nil {
			if value, err := k.open(purposeOf(app.Name, name), sealed); err == nil && !slices.Contains(values, value) {
				values = append(values, value)
			}
		}
	}
	return values
}

// minDistinctSecret is the length from which equal values under different names are no coincidence.
const minDistinctSecret = 12

// CommonSecrets names the secrets of an app whose value another app has too, sorted.
func (k *Keyring) CommonSecrets(app, other spec.App) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(app.Process.SecretEnv)) {
		for _, value := range k.valuesOf(name, app) {
			isCommon := func(theirs string) bool {
				return (theirs == name || len(value) >= minDistinctSecret) && slices.Contains(k.valuesOf(theirs, other), value)
			}
			if value != "" && slices.ContainsFunc(slices.Collect(maps.Keys(other.Process.SecretEnv)), isCommon) {
				names = append(names, name)
			}
		}
	}
	return names
}

// Reseal returns the texts of a snapshot as the present key seals them. A text that no key opens comes back empty.
func (k *Keyring) Reseal(r api.ResealRequest) ([]api.SealedText, error) {
	var former mux.Key
	if r.FormerKey != "" {
		var err error
		if former, err = mux.ParseKey(r.FormerKey); err != nil {
			return nil, api.Errorf(api.CodeInvalid, "give the cluster.key of that time", "the former key: %v", err)
		}
	}
	out := slices.Clone(r.Texts)
	for i, t := range r.Texts {
		purpose := purposeOfShared(t.Name)
		if t.App != "" {
			purpose = purposeOf(t.App, t.Name)
		}
		if out[i].Text = ""; k == nil {
			continue
		}
		if _, err := k.open(purpose, t.Text); err == nil {
			out[i].Text = t.Text
		} else if value, err := former.Open(purpose, t.Text); err == nil && r.FormerKey != "" {
			out[i].Text = k.seal(purpose, value)
		}
	}
	return out, nil
}
