package cli

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/project"
	"meshnode/node/api"
	"meshnode/node/appfile"
	"meshnode/store/spec"
)

// applySavedDeployFlags extends applySavedFlags to -shared and -build. Forgetting them would hide data or deploy a stale build.
func (f *deployFlags) applySavedDeployFlags(ctx context.Context, c *console, client *api.Client, p *project.Project) (err error) {
	for _, app := range p.Apps {
		old := p.Current[app.Name]
		// Apps deployed by early meshnode versions have neither saved flags (Process.Typed) nor an origin (d.From), so infer the flags.
		if savedFlags := appfile.UnrecordedFlags(old, app, p.Subdir); len(savedFlags) > 0 {
			if d, err := api.Ask(ctx, client, api.OpDescribe, api.None{}, old.Name); err != nil || d.From == "" {
				c.say("%s keeps -%s from an earlier deploy; an empty value resets a flag", app.Name, strings.Join(savedFlags, " -"))
				old.Process.Typed = savedFlags
				p.Current[app.Name] = old
			}
		}
	}
	if err := applySavedFlags(c, p.Apps, p.Current, f.app); err != nil {
		return err
	}
	if !f.app.ChooseSite(p.Apps, len(f.file.header.Names)) && f.app.IsSet("host") {
		c.say("warning: -host is not used, as it is not clear which app is the site; give that app hosts in %s", p.File)
	}
	for i := range p.Apps {
		app := &p.Apps[i]
		if *app, err = f.app.ApplyOverrides(*app, c.environ, true); err != nil {
			return &usageError{err: err}
		}
		var savedFlags []string
		for _, entry := range app.Process.Typed {
			name, value, _ := strings.Cut(entry, "=")
			switch {
			case name == "shared" && (f.resetShared || slices.Contains(f.shared, value)), name == "build" && f.build != nil:
				continue
			case name == "shared" && !slices.Contains(app.Bundle.SharedPaths, value):
				app.Bundle.SharedPaths = append(app.Bundle.SharedPaths, value)
			case name == "build":
				app.Bundle.Build = cmp.Or(app.Bundle.Build, value)
			}
			savedFlags = append(savedFlags, entry)
		}
		for _, path := range f.shared {
			savedFlags = append(savedFlags, "shared="+path)
		}
		if build := f.buildCommandOr(""); build != "" {
			savedFlags = append(savedFlags, "build="+build)
		}
		app.Process.Typed = savedFlags
	}
	warnOfMissingVariables(c, p.Apps, p.Current)
	return nil
}

// applySavedFlags reapplies flags that were passed with the app file earlier (Process.Typed), unless the file or a new flag overrides them.
func applySavedFlags(c *console, apps []spec.App, current map[string]spec.App, flags *appfile.Flags) error {
	for i := range apps {
		savedFlags := flags.MergeRemembered(current[apps[i].Name].Process.Typed)
		if err := appfile.ApplyRemembered(&apps[i], savedFlags); err != nil {
			return err
		}
		apps[i].Process.Typed = savedFlags
		var overridden []string
		if apps[i], overridden = appfile.KeepOverrides(apps[i], current[apps[i].Name]); len(overridden) > 0 {
			c.say("%s: the app file's %s is overridden by an earlier flag; to use the file's value, see: meshnode help change",
				apps[i].Name, strings.Join(overridden, ", "))
		}
	}
	return nil
}

// warnOfMissingVariables warns if a new app lacks variables that flags gave all others. It inherits none: secrets are encrypted per app.
func warnOfMissingVariables(c *console, apps []spec.App, current map[string]spec.App) {
	counts, deployed := make(map[string]int), 0
	for _, app := range apps {
		if _, known := current[app.Name]; !known {
			continue
		}
		deployed++
		for _, key := range app.Overrides() {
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
			c.say("warning: the new app %s lacks %s, which the other apps got from flags; give -env or -secret-env again", app.Name,
				strings.Join(missing, ", "))
		}
	}
}
