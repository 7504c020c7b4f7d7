package join

import (
	"slices"

	"meshnode/mesh/peerport"
	"meshnode/node/portable/api"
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

// Reseal re-encrypts a snapshot's secrets with the current key. A secret that no key can decrypt is returned empty.
func (k *Keyring) Reseal(r api.ResealRequest) ([]api.SealedText, error) {
	var oldKey peerport.Key
	if r.FormerKey != "" {
		var err error
		if oldKey, err = peerport.ParseKey(r.FormerKey); err != nil {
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
