package release

import (
	"context"
	"maps"
	"slices"
	"strings"

	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
	"meshnode/store/spec"
)

func (d *draft) resolveSettings(ctx context.Context) error {
	p := &d.folder
	given := appfile.Given{Flags: d.flags, Environ: d.Environ, Shared: d.Shared, ResetShared: d.ResetShared, Build: d.Build,
		Subdir: p.Subdir, KeepsInferred: func(old spec.App) bool { return d.keepInferredFlags(ctx, old) }}
	withHosts := slices.Clone(p.Apps)
	for i, app := range p.Apps {
		resolved, _ := appfile.Resolve(p.Current[app.Name], appfile.Given{File: &app}) // ResolveSettings reports the error
		withHosts[i] = resolved.App
	}
	if !d.flags.ChooseSite(withHosts, len(d.file.header.Names)) && d.flags.IsSet("host") {
		d.Logf("warning: -host is not used, as it is not clear which app is the site; give that app hosts in %s", p.File)
	}
	if err := d.ResolveSettings(p.Apps, p.Current, given); err != nil {
		return UsageError{err}
	}
	warnOfMissingVariables(d.Caller, p.Apps, p.Current)
	return nil
}

// keepInferredFlags is for apps of early versions of meshnode, which stored neither the flags nor the origin of a deploy.
func (d *draft) keepInferredFlags(ctx context.Context, old spec.App) bool {
	desc, _ := api.Ask(ctx, d.Client, api.OpDescribe, api.None{}, old.Name) // in doubt, the flags are kept
	if desc.From != "" {
		return false
	}
	flags := strings.Join(appfile.FormatSavedFlags(old.Saved), " -")
	d.Logf("%s keeps -%s from an earlier deploy; an empty value resets a flag", old.Name, flags)
	d.folder.Current[old.Name] = old
	return true
}

// ResolveSettings gives the apps of a file what the flags of this and earlier commands have set.
func (c Caller) ResolveSettings(apps []spec.App, current map[string]spec.App, given appfile.Given) error {
	for i, app := range apps {
		given.File = &app
		resolved, err := appfile.Resolve(current[app.Name], given)
		if err != nil {
			return err
		}
		if len(resolved.Overridden) > 0 {
			c.Logf("%s: the app file's %s is overridden by an earlier flag; to use the file's value, see: meshnode help change",
				app.Name, strings.Join(resolved.Overridden, ", "))
		}
		c.LogResolved(resolved)
		apps[i] = resolved.App
	}
	return nil
}

// warnOfMissingVariables warns if a new app lacks variables that flags gave all others. It inherits none: secrets are encrypted per app.
func warnOfMissingVariables(c Caller, apps []spec.App, current map[string]spec.App) {
	counts, deployed := make(map[string]int), 0
	for _, app := range apps {
		if _, known := current[app.Name]; !known {
			continue
		}
		deployed++
		for _, key := range app.Overrides {
			if name, isVariable := strings.CutPrefix(key, spec.VariableOverride); isVariable {
				counts[name]++
			}
		}
	}
	for _, app := range apps {
		missing := slices.DeleteFunc(slices.Sorted(maps.Keys(counts)), func(name string) bool {
			_, plain := app.Env[name]
			_, secret := app.Process.SecretEnv[name]
			return plain || secret || counts[name] < deployed
		})
		if len(missing) > 0 {
			c.Logf("warning: the new app %s lacks %s, which the other apps got from flags; give -env or -secret-env again", app.Name,
				strings.Join(missing, ", "))
		}
	}
}

// FetchCurrent returns those of the apps that the cluster has, by name, as it has them.
func FetchCurrent(ctx context.Context, client *api.Client, apps []spec.App) (map[string]spec.App, error) {
	have, err := client.Apps(ctx, spec.NamesOf(apps))
	if err != nil {
		return nil, err
	}
	for i, app := range apps {
		old, known := have[app.Name]
		if !known {
			continue
		}
		if _, sealed := old.Process.SecretEnv[spec.BasicAuthPassword]; sealed { // the node has moved it, which is no change
			app = app.MovePasswordToSecrets()
			apps[i] = app
		}
		for _, value := range old.Env {
			if value == spec.Unseen {
				return nil, api.Errorf(api.CodeForbidden, "ask an admin", "a viewer cannot preview changes: values of variables are hidden")
			}
		}
		if err := MaskUnchangedSecrets(ctx, client, app); err != nil {
			return nil, err
		}
	}
	return have, nil
}

// MaskUnchangedSecrets masks the secrets that the cluster has already, as the node does, so that the two versions can be compared.
func MaskUnchangedSecrets(ctx context.Context, client *api.Client, app spec.App) error {
	all := app.Secrets()
	if len(all) == 0 {
		return nil
	}
	kept, err := api.Ask(ctx, client, api.OpMatchSecrets, api.KeptRequest{Values: all}, app.Name)
	if err == nil {
		app.Keep(kept.Names)
	}
	return err
}

// PreserveSecrets replaces an empty secret, as CI passes undefined ones, with spec.Masked ("keep the stored value"). It warns of lost ones.
func (c Caller) PreserveSecrets(old, app spec.App) {
	for _, name := range old.SecretVariables() {
		_, plain := app.Env[name]
		switch value, listed := app.Process.SecretEnv[name]; {
		case listed && value == "":
			app.Process.SecretEnv[name] = spec.Masked
			c.Logf("warning: the secret %s is empty here, so %s keeps its stored value; to empty it: "+
				"meshnode change %[2]s -secret-env %[1]s=",
				name, app.Name)
		case !listed && !plain:
			c.Logf("warning: %s loses the secret %s, which is not listed any more", app.Name, name)
		}
	}
}
