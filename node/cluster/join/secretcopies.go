package join

import (
	"maps"
	"slices"
	"strings"

	"meshnode/mesh/mux"
	"meshnode/node/api"
	"meshnode/store/spec"
)

// Inherit fills in the secrets that an app lists with the placeholder spec.Masked and does not have yet. Values come from predecessor (the
// app before a rename; may be zero), or else from the project's other apps if they agree.
func (k *Keyring) Inherit(app, old, predecessor spec.App, siblings []spec.App) spec.App {
	app = app.Clone()
	for name, value := range app.Process.SecretEnv {
		if _, has := old.Process.SecretEnv[name]; has || value != spec.Masked {
			continue
		}
		values := k.secretValues(name, predecessor)
		if len(values) == 0 {
			values = k.secretValues(name, siblings...)
		}
		if len(values) == 1 {
			app.Process.SecretEnv[name] = values[0]
		}
	}
	return app
}

// secretValues returns the distinct decrypted values of a secret across apps. A purpose binds a ciphertext to its app and name.
func (k *Keyring) secretValues(name string, apps ...spec.App) (values []string) {
	for _, app := range apps {
		if sealed, has := app.Process.SecretEnv[name]; has && k != nil {
			if value, err := k.open(purposeOf(app.Name, name), sealed); err == nil && !slices.Contains(values, value) {
				values = append(values, value)
			}
		}
	}
	return values
}

// minUniqueSecretLen is the minimum length at which equal values under different names count as the same secret.
const minUniqueSecretLen = 12

// CommonSecrets returns the sorted names of app's secrets whose value is also a secret of other.
func (k *Keyring) CommonSecrets(app, other spec.App) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(app.Process.SecretEnv)) {
		for _, value := range k.secretValues(name, app) {
			isCommon := func(key string) bool {
				return (key == name || len(value) >= minUniqueSecretLen) && slices.Contains(k.secretValues(key, other), value)
			}
			if value != "" && slices.ContainsFunc(slices.Collect(maps.Keys(other.Process.SecretEnv)), isCommon) {
				names = append(names, name)
			}
		}
	}
	return names
}

// Reseal re-encrypts a snapshot's secrets with the current key. A secret that no key can decrypt is returned empty.
func (k *Keyring) Reseal(r api.ResealRequest) ([]api.SealedText, error) {
	var oldKey mux.Key
	if r.FormerKey != "" {
		var err error
		if oldKey, err = mux.ParseKey(r.FormerKey); err != nil {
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
		} else if value, err := oldKey.Open(purpose, t.Text); err == nil && r.FormerKey != "" {
			out[i].Text = k.seal(purpose, value)
		}
	}
	return out, nil
}

// CheckStageSecrets rejects an app of a stage (a copy of a project) that has a secret in common with any production app.
func (k *Keyring) CheckStageSecrets(app spec.App, state *spec.Cluster) error {
	for other := range state.Apps.Pointers() {
		if other.IsStaged() {
			continue
		}
		if names := k.CommonSecrets(app, *other); len(names) > 0 {
			return api.Errorf(api.CodeConflict, "give the stage its own with -secret-env, or allow it with -same-secrets",
				"%s would run with the same %s as %s in production, so nothing was changed", app.Name, strings.Join(names, ", "),
				other.Name)
		}
	}
	return nil
}
