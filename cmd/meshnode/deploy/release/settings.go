package release

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
	"meshnode/node/portable/evidence"
	"meshnode/store/spec"
)

func (d *draft) resolveSettings(ctx context.Context) error {
	p := &d.folder
	given := appfile.Given{Flags: d.flags, Environ: d.Environ, Shared: d.Shared, ResetShared: d.ResetShared, Build: d.Build,
		Subdir: p.Subdir, KeepsInferred: func(old spec.App) bool { return d.keepInferredFlags(ctx, old) }}
	current := d.inheritProjectSettings()
	withoutFlags := slices.Clone(p.Apps)
	for i, app := range p.Apps {
		if old := current[app.Name]; evidence.ExplainHold(old) != "" && slices.Contains(d.file.keys[app.Name], spec.ServersOverride) {
			current[app.Name] = old.WithOverride(spec.ServersOverride, false) // no flag has set it, so the file decides
		}

		resolved, _ := appfile.Resolve(current[app.Name], appfile.Given{File: &app}) // ResolveSettings reports the error
		withoutFlags[i] = resolved.App
	}
	if !d.flags.ChooseSite(withoutFlags, len(d.file.header.Names)) && d.flags.IsSet("host") {
		d.Logf("warning: -host is not used, as it is not clear which app is the site; give that app hosts in %s", p.File)
	}

	if err := d.resolveApps(p.Apps, current, given, d.offers); err != nil {
		return UsageError{err}
	}
	d.file.limitPM2Runs(d.Caller, p.Apps, p.Current)
	if d.Only == "" {
		d.LimitRotation(d.flags, p.Apps, withoutFlags)
	}
	return nil
}

// LimitRotation keeps a secret that flags replace from reaching the apps that have not had it.
func (c Caller) LimitRotation(flags *appfile.Flags, apps, before []spec.App) {
	limited := flags.LimitRotation(apps, before, c.Environ)
	for _, name := range slices.Sorted(maps.Keys(limited)) {
		c.Logf("%s goes only to the apps that have it (%s); to give it to another, use -only", name, strings.Join(limited[name], ", "))
	}
}

// fetchSiblings fetches the apps of the project that this deploy does not name.
func (d *draft) fetchSiblings(ctx context.Context) error {
	record, _ := d.id.cluster.Find(d.id.Project)
	if d.siblings != nil || len(record.Apps) == 0 {
		return nil
	}

	var names []string
	for _, app := range record.Apps {
		if old, isKnown := d.folder.Current[app.Name]; isKnown && old.Name == app.Name {
			d.siblings = append(d.siblings, old)
		} else {
			names = append(names, app.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}

	others, err := d.Client.Apps(ctx, names)
	for _, name := range slices.Sorted(maps.Keys(others)) {
		if !others[name].IsDatabase() {
			d.siblings = append(d.siblings, others[name])
		}
	}
	return err
}

// inheritProjectSettings returns the running apps, and for each new one the variables that flags have set for the whole project.
func (d *draft) inheritProjectSettings() map[string]spec.App {
	current := maps.Collect(maps.All(d.folder.Current))
	names := d.listProjectVariables()
	for _, app := range d.folder.Apps {
		if _, isKnown := current[app.Name]; isKnown {
			continue
		}

		var inherited spec.App
		for _, name := range names {
			if !app.HasVariable(name) {
				inherited = inherited.WithSettingOf(spec.VariableOverride+name, d.siblings[0])
			}
		}
		current[app.Name] = inherited
	}
	return current
}

// listProjectVariables leaves out a secret that the app file gives to single apps, because a flag has only rotated that.
func (d *draft) listProjectVariables() (names []string) {
	if len(d.siblings) == 0 {
		return nil
	}

	first := d.siblings[0]
	for _, key := range first.Overrides {
		name, isVariable := strings.CutPrefix(key, spec.VariableOverride)
		lacks := func(app spec.App) bool {
			return !slices.Contains(app.Overrides, key) || app.Variable(name) != first.Variable(name)
		}
		lists := func(app spec.App) bool { _, isListed := app.Process.SecretEnv[name]; return isListed }
		if isVariable && !slices.ContainsFunc(d.siblings, lacks) && !slices.ContainsFunc(d.folder.Apps, lists) {
			names = append(names, name)
		}
	}
	return names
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

// resolveApps gives the apps of a file what the flags of this and earlier commands have set.
func (c Caller) resolveApps(apps []spec.App, current map[string]spec.App, given appfile.Given, offers []offer) error {
	for i, app := range apps {
		given.File = &app
		resolved, err := appfile.Resolve(current[app.Name], given)
		if err != nil {
			return err
		}

		overridden := slices.DeleteFunc(resolved.Overridden, func(key string) bool { // the settler decides about an offer
			return slices.ContainsFunc(offers, func(o offer) bool { return o.app == app.Name && spec.VariableOverride+o.name == key })
		})
		if len(overridden) > 0 {
			c.Logf("%s: the app file's %s is overridden by an earlier flag; to use the file's value, see: meshnode help change",
				app.Name, strings.Join(overridden, ", "))
		}
		c.LogResolved(resolved)
		apps[i] = resolved.App
	}
	return nil
}

// ResolveInPlace completes the apps of a file that run without a deploy, and returns them as they run. check may refuse them first.
func (f *AppFile) ResolveInPlace(ctx context.Context, c Caller, apps []spec.App, flags *appfile.Flags, check func(api.Apps) error) (
	api.Apps, error,
) {
	offers := origins{fromShell: f.header.FromShell, isSelfContained: true}.listOffers(apps)
	current, err := FetchCurrent(ctx, c.Client, apps)
	if err != nil {
		return nil, err
	}

	err = errors.Join(check(current), f.CheckProfile(apps, current), c.resolveApps(apps, current, appfile.Given{Flags: flags}, offers))
	if err != nil {
		return nil, err
	}

	f.limitPM2Runs(c, apps, current)

	s := settler{Caller: c, current: current, replacesAll: f.SwitchEnv || f.UpdateEnv, keepsAll: f.KeepEnv, answers: make(map[string]bool)}
	return current, s.settle(ctx, apps, offers)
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
