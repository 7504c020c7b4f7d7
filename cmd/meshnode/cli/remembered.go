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

// rememberOwn is remember with the flags that only deploy has: without them data would be out of sight, or an old build be deployed.
func (f *deployFlags) rememberOwn(ctx context.Context, c *console, client *api.Client, p *project.Project) (err error) {
	for _, app := range p.Apps {
		old := p.Have[app.Name]
		// The first release that could deploy noted neither its flags nor the project's origin.
		if typed := appfile.UnrecordedFlags(old, app, p.Within); len(typed) > 0 {
			if d, err := api.Ask(ctx, client, api.OpDescribe, api.None{}, old.Name); err != nil || d.From == "" {
				c.say("%s keeps -%s, which the file does not say; an empty value resets a flag", app.Name, strings.Join(typed, " -"))
				old.Process.Typed = typed
				p.Have[app.Name] = old
			}
		}
	}
	if err := remember(c, p.Apps, p.Have, f.app); err != nil {
		return err
	}
	if !f.app.ChooseSite(p.Apps, len(f.file.header.Names)) && f.app.Says("host") {
		c.say("warning: -host is not used, as it is not clear which app is the site; give that app hosts in %s", p.File)
	}
	for i := range p.Apps {
		app := &p.Apps[i]
		if *app, err = f.app.Override(*app, c.environ, true); err != nil {
			return &usageError{err: err}
		}
		var typed []string
		for _, word := range app.Process.Typed {
			name, value, _ := strings.Cut(word, "=")
			switch {
			case name == "shared" && (f.unshared || slices.Contains(f.shared, value)), name == "build" && f.build != nil:
				continue
			case name == "shared" && !slices.Contains(app.Bundle.SharedPaths, value):
				app.Bundle.SharedPaths = append(app.Bundle.SharedPaths, value)
			case name == "build":
				app.Bundle.Build = cmp.Or(app.Bundle.Build, value)
			}
			typed = append(typed, word)
		}
		for _, path := range f.shared {
			typed = append(typed, "shared="+path)
		}
		if build := f.buildOr(""); build != "" {
			typed = append(typed, "build="+build)
		}
		app.Process.Typed = typed
	}
	warnOfMissingVariables(c, p.Apps, p.Have)
	return nil
}

// remember has the apps of a file go on with the flags that stood beside it before, where it and the flags of now say nothing of them.
func remember(c *console, apps []spec.App, have map[string]spec.App, now *appfile.Flags) error {
	for i := range apps {
		typed := now.Typed(have[apps[i].Name].Process.Typed)
		if err := appfile.LayTyped(&apps[i], typed); err != nil {
			return err
		}
		apps[i].Process.Typed = typed
		var hidden []string
		if apps[i], hidden = appfile.KeepOverrides(apps[i], have[apps[i].Name]); len(hidden) > 0 {
			c.say("%s keeps what flags have set for %s, and not what the file says; see: meshnode help change", apps[i].Name,
				strings.Join(hidden, ", "))
		}
	}
	return nil
}

// warnOfMissingVariables names what flags have set for all deployed apps of a file, and a new app lacks. It does not inherit that, because
// a secret is sealed for one app.
func warnOfMissingVariables(c *console, apps []spec.App, have map[string]spec.App) {
	counts, deployed := make(map[string]int), 0
	for _, app := range apps {
		if _, known := have[app.Name]; !known {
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
			c.say("warning: %s is new, and lacks %s, which flags have set for the other apps; give -env or -secret-env again", app.Name,
				strings.Join(missing, ", "))
		}
	}
}
