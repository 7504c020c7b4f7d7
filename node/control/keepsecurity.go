package control

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"

	"meshnode/node/cluster/deployment"
	"meshnode/node/portable/api"
	"meshnode/node/portable/secrets"
	"meshnode/node/traffic/dataplane/rules"
	"meshnode/node/workers/assets"
	"meshnode/store/spec"
)

// A rollback takes back code, not security: the older values may have been replaced because they had leaked.

// keepSecurity returns the app of a rollback with the credentials and guards of current, and notes on what it has kept.
// The undoing of a change of settings restores them, except for a secret that the change has removed.
func (c *appController) keepSecurity(ctx context.Context, restored, current spec.App, withOldSecrets bool) (spec.App, []string, error) {
	if withOldSecrets {
		app, err := c.adoptBundledFiles(ctx, restored, current)
		return app, nil, err
	}

	restored, notes := dropRemovedSecrets(restored, current)
	if restored.Bundle.Name == current.Bundle.Name && !current.Marks.IsDeploy {
		return restored, notes, nil
	}

	app, kept, err := c.keepCredentials(restored.Clone(), current)
	if err != nil {
		return restored, nil, err
	}
	if current.Web.IsHTTP() && app.Web.IsHTTP() {
		app.Web = rules.KeepGuards(app.Web, current.Clone().Web)
		app = app.WithSettingOf(spec.CallersOverride, current)
	}

	before, after := guardFingerprints(restored), guardFingerprints(app)
	for _, name := range slices.Sorted(maps.Keys(after)) {
		if before[name] != after[name] {
			kept = append(kept, name)
		}
	}
	if len(kept) > 0 {
		notes = append(notes, app.Name+" keeps its current "+strings.Join(kept, ", ")+oldSecretsRemedy)
	}
	return app, notes, nil
}

const oldSecretsRemedy = "; a rollback with -old-secrets restores the former values"

// dropRemovedSecrets spares the password of a file server, which is a guard.
func dropRemovedSecrets(app, current spec.App) (_ spec.App, notes []string) {
	var dropped []string
	for _, name := range slices.Sorted(maps.Keys(app.Process.SecretEnv)) {
		if !current.HasVariable(name) && name != spec.BasicAuthPassword {
			app = app.WithSettingOf(spec.VariableOverride+name, current)
			dropped = append(dropped, name)
		}
	}
	if len(dropped) == 0 {
		return app, nil
	}
	return app, []string{app.Name + " stays without its removed " + strings.Join(dropped, ", ") + oldSecretsRemedy}
}

// adoptBundledFiles makes secrets of the files that an older release has among its files, if they are secrets now.
func (c *appController) adoptBundledFiles(ctx context.Context, restored, current spec.App) (spec.App, error) {
	isWanted := func(name string) bool {
		key := spec.SecretFilePrefix + name
		return current.Process.SecretEnv[key] != "" && restored.Process.SecretEnv[key] == ""
	}
	if len(current.SecretVariables()) == len(current.Process.SecretEnv) || restored.Bundle.IsZero() {
		return restored, nil
	}
	files, err := assets.ReadFiles(ctx, c.workers.Files.NewChunkReader(), restored.Bundle.Name, secrets.MaxEnvFileBytes, isWanted)
	if err != nil || len(files) == 0 {
		return restored, err
	}
	restored = restored.Clone()
	if restored.Process.SecretEnv == nil {
		restored.Process.SecretEnv = make(map[string]string)
	}
	for name, content := range files {
		restored.Process.SecretEnv[spec.SecretFilePrefix+name] = secrets.EncodeFile(content)
	}
	return c.keys.SealSecrets(restored, spec.App{})
}

// loginPartRE matches the rest of a login whose password or host is a credential. Its group is what their names have in common.
var loginPartRE = regexp.MustCompile(`^(PG|[A-Z0-9]+_).*(USER(NAME)?|LOGIN|NAME|DATABASE|DB|HOST|PORT|S?ID)$`)

// keepLogins completes the kept credentials with their users and ports, because halves of two logins open nothing.
func keepLogins(app, current spec.App, kept []string) (spec.App, []string) {
	for _, name := range slices.Sorted(maps.Keys(current.Env)) {
		match := loginPartRE.FindStringSubmatch(name)
		old, hadIt := app.Env[name]
		if match == nil || !hadIt || old == current.Env[name] {
			continue
		}
		if slices.ContainsFunc(kept, func(credential string) bool { return strings.HasPrefix(credential, match[1]) }) {
			app = app.WithSettingOf(spec.VariableOverride+name, current)
			kept = append(kept, name)
		}
	}
	return app, kept
}

// keepCredentials gives app the secrets of current, and its plain variables that are credentials.
func (c *appController) keepCredentials(app, current spec.App) (_ spec.App, kept []string, err error) {
	opened, err := c.keys.Secrets(current)
	if err != nil {
		return app, nil, api.Errorf(api.CodeConflict, "to go back to the former secrets too, add -old-secrets",
			"nothing was changed: in %s, %v", current.Name, err)
	}
	source := current
	source.Process.SecretEnv = secrets.ParseEnviron(opened)
	former, _ := c.keys.Secrets(app) // one that does not open is replaced
	values := secrets.ParseEnviron(former)
	maps.Copy(values, app.Env)
	names := slices.Concat(slices.Collect(maps.Keys(source.Process.SecretEnv)), app.SecretVariables())
	for _, credential := range secrets.ListCredentials(current.Env, nil) {
		names = append(names, credential.Name)
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		old, hadIt := values[name]
		value, isSecret := source.Process.SecretEnv[name]
		if !isSecret {
			value = source.Env[name]
		}
		isSame := hadIt && old == value
		isFormerGuard := name == spec.BasicAuthPassword && (!app.IsFileServer() || !current.HasVariable(name))
		if isSame ||
			isFormerGuard ||
			(!hadIt && !isSecret) {
			continue
		}
		app = app.WithSettingOf(spec.VariableOverride+name, source)
		kept = append(kept, name)
	}
	app, kept = keepLogins(app, current, kept)
	if current.NeedsPassword() && app.IsFileServer() {
		app = app.WithSetting(spec.VariableOverride+spec.BasicAuthUser, source).WithSetting(spec.VariableOverride+spec.BasicAuth, source)
	}
	app, err = c.keys.SealSecrets(app, spec.App{})
	return app, kept, err
}

// keepProjectSecurity applies keepSecurity to each app of a project's rollback. An app that returns after a rename takes its successor's.
func (c *appController) keepProjectSecurity(ctx context.Context, wanted []deployment.DesiredApp, state *spec.Cluster, withOldSecrets bool) (
	notes []string, err error,
) {
	for i, w := range wanted {
		current := state.Apps.Get(w.App.Name)
		if successor, exists := state.Apps.Lookup(current.ReplacedBy); exists && !w.App.Stopped {
			current = successor
		}
		var more []string
		wanted[i].App, more, err = c.keepSecurity(ctx, w.App, current, withOldSecrets)
		if err != nil {
			return nil, err
		}
		notes = append(notes, more...)
	}
	return notes, nil
}
