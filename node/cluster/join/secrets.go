package join

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"meshnode/mesh/peerport"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// purposeOf binds a sealed value to its place: that of another app or variable cannot be put there.
func purposeOf(app, name string) string { return "secret_env\x00" + app + "\x00" + name }

// SealSecrets returns a copy of app with its secret values sealed. One that is given as spec.Masked is the one that old has; one that is sealed already, as in a
// snapshot, stays as it is. Without a keyring there are no secrets.
func (k *Keyring) SealSecrets(app, old spec.App) (spec.App, error) {
	if len(app.Process.SecretEnv) == 0 {
		return app, nil
	}
	if k == nil {
		return app, api.Errorf(api.CodeInvalid, "put them into env, where anybody on the network can read them, or start the servers with a cluster key",
			"secret variables are sealed with the cluster key, and this node runs with -insecure")
	}
	app = app.Clone()
	for _, name := range slices.Sorted(maps.Keys(app.Process.SecretEnv)) {
		purpose, value := purposeOf(app.Name, name), app.Process.SecretEnv[name]
		switch there, ok := old.Process.SecretEnv[name]; {
		case value == spec.Masked && ok:
			app.Process.SecretEnv[name] = there
		case value == spec.Masked:
			return app, api.Errorf(api.CodeInvalid, "set its variable in your shell, or remove it from secret_env",
				"%s has no secret variable %s whose value could be kept", app.Name, name)
		case spec.IsPlaceholder(value):
			return app,
				api.Errorf(api.CodeInvalid, "give the value itself", "the secret variable %s of %s is the text %s", name, app.Name, value)
		case !strings.HasPrefix(value, spec.SealedPrefix):
			app.Process.SecretEnv[name] = k.seal(purpose, value)
		default:
			if _, err := k.open(purpose, value); err != nil {
				return app, api.Errorf(api.CodeInvalid, "give its value anew", "the secret variable %s of %s: %v", name, app.Name, err)
			}
		}
	}
	return app, nil
}

// Secrets returns an app's secret variables as they are handed to a worker, "NAME=value".
func (k *Keyring) Secrets(app spec.App) ([]string, error) {
	var out []string
	for _, name := range slices.Sorted(maps.Keys(app.Process.SecretEnv)) {
		if k == nil {
			return nil, fmt.Errorf("the secret variable %s is sealed with a cluster key, and this node runs with -insecure", name)
		}
		value, err := k.open(purposeOf(app.Name, name), app.Process.SecretEnv[name])
		if err != nil {
			return nil, fmt.Errorf("the secret variable %s cannot be opened: %w", name, err)
		}
		out = append(out, name+"="+value)
	}
	return out, nil
}

// resealed lists the sealed values of an app and of its former releases that are not sealed with the key to and can be opened with one of from, each
// with its text under the key to.
func resealed(c *spec.Cluster, app string, from []peerport.Key, to peerport.Key) map[string]string {
	apps := append(c.PendingVersions(app), c.Apps.Get(app))
	for _, past := range c.History[app] {
		apps = append(apps, past.App)
	}
	out := make(map[string]string)
	for _, a := range apps {
		for name, sealed := range a.Process.SecretEnv {
			for _, k := range from {
				if value, err := k.Open(purposeOf(app, name), sealed); err == nil && k != to {
					out[sealed] = to.Seal(purposeOf(app, name), value)
				}
			}
		}
	}
	return out
}

// purposeOfShared binds a sealed text that the servers share to its name.
func purposeOfShared(name string) string { return "secret\x00" + name }

// SealShared seals a text that the servers share under a name.
func (k *Keyring) SealShared(name, text string) string { return k.seal(purposeOfShared(name), text) }

// OpenShared opens what SealShared has sealed under the same name. No error repeats the text.
func (k *Keyring) OpenShared(name, sealed string) (string, error) {
	return k.open(purposeOfShared(name), sealed)
}

// resealedShared is what resealed is for the secrets of the cluster.
func resealedShared(c *spec.Cluster, from []peerport.Key, to peerport.Key) map[string]string {
	out := make(map[string]string)
	for name, s := range c.Secrets {
		for _, k := range from {
			if text, err := k.Open(purposeOfShared(name), s.Text); err == nil && k != to {
				out[s.Text] = to.Seal(purposeOfShared(name), text)
			}
		}
	}
	return out
}

// Kept names the variables whose value is that of a sealed one already, sorted.
func (k *Keyring) Kept(app spec.App, values map[string]string) []string {
	var out []string
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if sealed, ok := app.Process.SecretEnv[name]; ok && k != nil && k.holds(purposeOf(app.Name, name), values[name], sealed) {
			out = append(out, name)
		}
	}
	return out
}
