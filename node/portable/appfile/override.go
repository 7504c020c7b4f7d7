package appfile

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"

	"meshnode/store/spec"
)

// overrideKeys maps flag names to override keys. An override is a setting from the command line that takes precedence over the app file on
// later deploys. For variables the key is a prefix, followed by the variable's name.
func overrideKeys() map[string]string {
	return map[string]string{
		"env": spec.VariableOverride, "secret-env": spec.VariableOverride, "host": spec.HostsOverride, "i": spec.WorkersOverride,
		"total": spec.TotalOverride, "pinned": spec.PinnedOverride, "sticky": spec.StickyOverride, "caller": spec.CallersOverride,
		"on-node": spec.ServersOverride, "on-zone": spec.ServersOverride, "on-tag": spec.ServersOverride,
	}
}

// NewOverrideFlags adds to set only the flags that can override a setting of an app without redeploying its files.
func NewOverrideFlags(set *flag.FlagSet) *Flags {
	f := NewFlags(flag.NewFlagSet("", flag.ContinueOnError))
	f.set.VisitAll(func(fl *flag.Flag) {
		if overrideKeys()[flagAliases(fl.Name)[0]] != "" {
			set.Var(fl.Value, fl.Name, fl.Usage)
		}
	})
	f.AllowOverrides()
	return f
}

// AllowOverrides permits -env NAME=value, -secret-env and -host together with an app file.
func (f *Flags) AllowOverrides() { f.record.canOverride = true }

// IsOverride reports whether the named flag is -secret-env or -host and AllowOverrides was called.
func (f *Flags) IsOverride(name string) bool {
	return f.record.canOverride && slices.Contains([]string{"secret-env", "host"}, flagAliases(name)[0])
}

// isVariable reports whether an argument of -env sets or removes a variable, rather than selecting an env_X profile.
func isVariable(arg string) bool { return strings.Contains(arg, "=") || strings.HasSuffix(arg, "-") }

// IsEmpty reports whether no flag was given.
func (f *Flags) IsEmpty() bool { return len(f.record.flags) == 0 }

// applyOverrides applies the flags to app and marks each changed setting as an override. An empty value, or removing a variable, ends the
// override. If withFile is set, only variables and hosts apply, and hosts only if the app has some or was picked by ChooseSite.
func (f *Flags) applyOverrides(app spec.App, environ []string, withFile bool) (spec.App, error) {
	out := NewFlags(flag.NewFlagSet("", flag.ContinueOnError))
	out.app, out.instances, out.environ = app.Clone(), "", environ
	marks := make(map[string]bool)
	for _, t := range f.record.flags {
		name := flagAliases(t.name)[0]
		key := overrideKeys()[name]
		switch {
		case key == "", withFile &&
			!f.IsOverride(name) &&
			(name != "env" || !isVariable(t.arg)):
			continue
		case key == spec.VariableOverride && t.arg == "":
			return app, fmt.Errorf("-%s: it is empty; give NAME=value, or NAME- to remove a variable", name)
		case key == spec.VariableOverride:
			variable, _, hasValue := strings.Cut(t.arg, "=")
			removed := !hasValue && strings.HasSuffix(variable, "-")
			if removed { // whether it is secret or not
				variable = strings.TrimSuffix(variable, "-")
				out.app = out.app.WithSetting(key+variable, spec.App{})
			}
			marks[key+variable] = !removed
		case key == spec.HostsOverride &&
			withFile &&
			len(app.Web.Hosts) == 0 &&
			app.Name != f.site:
			continue
		default:
			marks[key] = marks[key] || t.arg != ""
		}
		if err := out.set.Set(t.name, t.arg); err != nil {
			return app, fmt.Errorf("-%s: %w", t.name, err)
		}
	}
	return out.finishOverrides(marks)
}

// ChooseSite picks the app that -host applies to if no app in the file has hosts: the only long-running one, as opposed to deploy steps and
// scheduled jobs. It reports whether any app accepts the flag. total is the number of apps in the file.
func (f *Flags) ChooseSite(apps []spec.App, total int) bool {
	if f.site = ""; slices.ContainsFunc(apps, func(app spec.App) bool { return len(app.Web.Hosts) > 0 }) {
		return true
	}
	longRunning := slices.DeleteFunc(slices.Clone(apps), func(app spec.App) bool { return app.LooksLikeStep() || app.Job() })
	if len(longRunning) == 1 && len(apps) >= total {
		f.site = longRunning[0].Name
	}
	return f.site != ""
}

// ApplyEnv returns a copy of app with the variables of -env set or removed.
func (f *Flags) ApplyEnv(app spec.App, environ []string) (spec.App, error) {
	c := appConfig{app: app.Clone(), environ: environ}
	err := c.applyEnvFlags(slices.DeleteFunc(slices.Clone(f.env), isProfile), nil)
	return c.app, err
}

// finishOverrides completes and validates f.app. marks holds true for each override key to set, and false for each to clear.
func (f *Flags) finishOverrides(marks map[string]bool) (_ spec.App, err error) {
	if err := f.applyEnvFlags(f.env, f.secretEnv); err != nil {
		return f.app, err
	}
	if f.instances != "" {
		if f.app.Workers, err = parseWorkers(f.instances, 1); err != nil || strings.HasPrefix(f.instances, "-") {
			return f.app, fmt.Errorf("-i: %q is not a valid number of workers; use 1 to %d, or max", clip(f.instances), spec.MaxWorkers)
		}
	}
	app := f.app
	if app.Placement.Total == 0 && !f.IsSet("pinned") {
		app.Placement.Pinned = false
	}
	for _, key := range slices.Sorted(maps.Keys(marks)) {
		app = app.WithOverride(key, marks[key])
	}
	return app, app.WithDefaults().Validate()
}
