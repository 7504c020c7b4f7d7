package appfile

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"

	"meshnode/store/spec"
)

// overrideKeys are the flags that override an app file, each with its key. Those of variables have one key for each name.
func overrideKeys() map[string]string {
	return map[string]string{
		"env": spec.VariableOverride, "secret-env": spec.VariableOverride, "host": spec.HostsOverride, "i": spec.WorkersOverride,
		"total": spec.TotalOverride, "pinned": spec.PinnedOverride,
		"on-node": spec.ServersOverride, "on-zone": spec.ServersOverride, "on-tag": spec.ServersOverride,
	}
}

// NewOverrideFlags adds to set the flags that change an app without its files.
func NewOverrideFlags(set *flag.FlagSet) *Flags {
	f := NewFlags(flag.NewFlagSet("", flag.ContinueOnError))
	f.set.VisitAll(func(g *flag.Flag) {
		if overrideKeys()[namesOf(g.Name)[0]] != "" {
			set.Var(g.Value, g.Name, g.Usage)
		}
	})
	f.AllowOverrides()
	return f
}

// AllowOverrides lets variables, secrets and hosts stand beside an app file.
func (f *Flags) AllowOverrides() { f.said.overrides = true }

// Overrides reports whether a flag is an override beside an app file.
func (f *Flags) Overrides(name string) bool {
	return f.said.overrides && slices.Contains([]string{"secret-env", "host"}, namesOf(name)[0])
}

// isVariable tells a variable of -env from the name of an environment.
func isVariable(word string) bool { return strings.Contains(word, "=") || strings.HasSuffix(word, "-") }

// Empty reports whether no flag was typed.
func (f *Flags) Empty() bool { return len(f.said.typed) == 0 }

// Override returns the app as the flags change it, with each changed setting marked as an override. An empty value, or a variable that is
// removed, ends the override. Beside a file only variables and hosts count, and hosts only for apps that have some, or the one
// of ChooseSite.
func (f *Flags) Override(app spec.App, environ []string, besideFile bool) (spec.App, error) {
	out := NewFlags(flag.NewFlagSet("", flag.ContinueOnError))
	out.app, out.instances, out.environ = app.Clone(), "", environ
	marks := make(map[string]bool)
	for _, t := range f.said.typed {
		name := namesOf(t.name)[0]
		key := overrideKeys()[name]
		switch {
		case key == "", besideFile && !f.Overrides(name) && (name != "env" || !isVariable(t.word)):
			continue
		case key == spec.VariableOverride && t.word == "":
			return app, fmt.Errorf("-%s: it is empty; give NAME=value, or NAME- to remove a variable", name)
		case key == spec.VariableOverride:
			variable, _, hasValue := strings.Cut(t.word, "=")
			removed := !hasValue && strings.HasSuffix(variable, "-")
			if removed { // whether it is secret or not
				variable = strings.TrimSuffix(variable, "-")
				out.app = out.app.WithSetting(key+variable, spec.App{})
			}
			marks[key+variable] = !removed
		case key == spec.HostsOverride && besideFile && len(app.Web.Hosts) == 0 && app.Name != f.site:
			continue
		default:
			marks[key] = marks[key] || t.word != ""
		}
		if err := out.set.Set(t.name, t.word); err != nil {
			return app, fmt.Errorf("-%s: %w", t.name, err)
		}
	}
	return out.overridden(marks)
}

// ChooseSite finds the app that -host means in a file without hosts: the only one that keeps running. It reports whether any app takes
// the flag. all is the number of apps in the file.
func (f *Flags) ChooseSite(apps []spec.App, all int) bool {
	if f.site = ""; slices.ContainsFunc(apps, func(app spec.App) bool { return len(app.Web.Hosts) > 0 }) {
		return true
	}
	lasting := slices.DeleteFunc(slices.Clone(apps), func(app spec.App) bool { return app.LooksLikeStep() || app.Job() })
	if len(lasting) == 1 && len(apps) >= all {
		f.site = lasting[0].Name
	}
	return f.site != ""
}

// Variables returns an app with the plain variables that the flags set or remove.
func (f *Flags) Variables(app spec.App, environ []string) (spec.App, error) {
	c := choices{app: app.Clone(), environ: environ}
	err := c.variables(slices.DeleteFunc(slices.Clone(f.env), isProfile), nil)
	return c.app, err
}

// overridden is the app of flags that were laid over one.
func (f *Flags) overridden(marks map[string]bool) (_ spec.App, err error) {
	if err := f.variables(f.env, f.secretEnv); err != nil {
		return f.app, err
	}
	if f.instances != "" {
		if f.app.Workers, err = workers(f.instances, 1); err != nil || strings.HasPrefix(f.instances, "-") {
			return f.app, fmt.Errorf("-i: %q is no number of workers; give 1 to %d, or max", clip(f.instances), spec.MaxWorkers)
		}
	}
	app := f.app
	if app.Placement.Total == 0 && !f.Says("pinned") {
		app.Placement.Pinned = false
	}
	for _, key := range slices.Sorted(maps.Keys(marks)) {
		app = app.WithOverride(key, marks[key])
	}
	return app, app.WithDefaults().Validate()
}

// KeepOverrides returns an app of a file with the overrides of the version that runs. hidden are the keys whose value in the file is not
// used. Secrets must have been compared already, so that an equal one is masked.
func KeepOverrides(app, old spec.App) (_ spec.App, hidden []string) {
	for _, key := range old.Overrides() {
		kept := app.WithSetting(key, old)
		// For workers, the zero value is something that a file says: max.
		inFile := key == spec.WorkersOverride || len(spec.Diff(app, app.WithSetting(key, spec.App{}))) > 0
		if inFile && len(spec.Diff(app, kept)) > 0 {
			hidden = append(hidden, key)
		}
		app = kept.WithOverride(key, true)
	}
	if app.Placement.Total == 0 {
		app.Placement.Pinned = false
	}
	return app, hidden
}

// UnrecordedFlags returns the flags that may have stood beside an app's file when no flags were remembered: the options that the deployed
// version has, and the file does not. within is the app's folder in its workspace.
func UnrecordedFlags(old, app spec.App, within string) (typed []string) {
	if old.Bundle.IsZero() || len(old.Process.Typed) > 0 {
		return nil
	}
	for _, o := range [][3]string{{"user", old.Process.User, app.Process.User}, {"group", old.Process.Group, app.Process.Group},
		{"namespace", old.Namespace, app.Namespace}, {"build", old.Bundle.Build, app.Bundle.Build}} {
		if o[1] != "" && o[2] == "" {
			typed = append(typed, o[0]+"="+o[1])
		}
	}
	for _, path := range old.Bundle.SharedPaths {
		if path = strings.TrimPrefix(path, within+"/"); !slices.Contains(app.Bundle.SharedPaths, path) {
			typed = append(typed, "shared="+path)
		}
	}
	return typed
}
