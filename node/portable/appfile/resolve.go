package appfile

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"

	"meshnode/store/spec"
)

// Given is what a command says about an app. With neither File nor Script, its flags change the cluster's version.
type Given struct {
	Flags   *Flags // nil if the command has none
	Environ []string

	File   *spec.App // as the app file has it
	Script *Script

	// These accompany File:
	Shared      []string
	ResetShared bool    // Shared replaces the saved paths
	Build       *string // nil if none was given
	// KeepsInferred is asked about old with the flags that an early version may have used without saving them. It may be nil.
	KeepsInferred func(old spec.App) bool
	Subdir        string // the app's folder within its workspace
}

// Script is a program that is named in place of an app file.
type Script struct {
	Dir, Name string
	Args      []string
	// Main, for a further line of a Procfile, is the app whose variables and user it gets.
	Main *spec.App
}

// Resolved is an app with all its settings.
type Resolved struct {
	App        spec.App
	Overridden []string // keys whose value in the file has lost to an override
	Warnings   []Warning
	Notes      []string // for the operator
}

// Resolve combines what a command says with old, the cluster's version, which is zero for a new app. The first of these wins: the command's
// flags, the overrides of old, the file, and the flags saved with old. Without a file, old supplies all that no flag names.
func Resolve(old spec.App, given Given) (Resolved, error) {
	flags, notes, err := given.Flags.withHosts(old)
	if err != nil {
		return Resolved{App: old}, err
	}
	given.Flags = flags
	out, err := resolve(old, given)
	out.Notes = notes
	return out, err
}

func resolve(old spec.App, given Given) (Resolved, error) {
	switch {
	case given.File != nil:
		return resolveFile(old, given)
	case given.Script != nil:
		return resolveScript(old, given)
	}
	app, err := given.Flags.applyOverrides(old, given.Environ, false)
	return Resolved{App: app}, err
}

func resolveFile(old spec.App, given Given) (Resolved, error) {
	app := *given.File
	inferred := old.WithSaved(inferFlags(old, app, given.Subdir))
	if !inferred.Saved.IsEmpty() && given.KeepsInferred != nil && given.KeepsInferred(inferred) {
		old = inferred
	}
	saved := old.Saved.Clone()
	saved.Flags, saved.ReplacedBy = given.Flags.mergeRemembered(saved.Flags), ""
	err := applyRemembered(&app, saved.Flags)
	if err != nil {
		return Resolved{App: app}, err
	}
	saved.SharedByFlag = slices.DeleteFunc(saved.SharedByFlag,
		func(path string) bool { return given.ResetShared || slices.Contains(given.Shared, path) })
	saved.SharedByFlag = append(saved.SharedByFlag, given.Shared...)
	for _, path := range saved.SharedByFlag {
		if !slices.Contains(app.Bundle.SharedPaths, path) {
			app.Bundle.SharedPaths = append(slices.Clone(app.Bundle.SharedPaths), path)
		}
	}
	if given.Build != nil {
		saved.BuildByFlag = *given.Build
	}
	app.Bundle.Build = cmp.Or(app.Bundle.Build, saved.BuildByFlag)
	var out Resolved
	out.App, out.Overridden = keepOverrides(app.WithSaved(saved), old)
	if given.Flags != nil && given.Flags.record.canOverride {
		out.App, err = given.Flags.applyOverrides(out.App, given.Environ, true)
	}
	return out, err
}

func resolveScript(old spec.App, given Given) (out Resolved, err error) {
	flags, script := given.Flags, given.Script
	if old.Name != "" {
		flags, err = flags.replayOn(old)
	}
	if err != nil {
		return Resolved{App: old}, err
	}
	out.App, out.Warnings, err = flags.App(script.Dir, given.Environ, script.Name, script.Args)
	if err != nil || script.Main == nil {
		return out, cmp.Or(err, given.Flags.checkDropped(old, out.App))
	}
	app, main := out.App, script.Main
	app.Env, app.Process.SecretEnv = maps.Clone(main.Env), maps.Clone(main.Process.SecretEnv)
	app.Process.User, app.Process.Group = main.Process.User, main.Process.Group
	out.App, _ = keepOverrides(app, old)
	return out, nil
}

// rememberedFlags lists the flags that apply to the apps of an app file and are stored with them for later commands.
func rememberedFlags() []string {
	return []string{"namespace", "user", "group", "watch", "ignore-watch"}
}

// mergeRemembered returns the flags to store with the apps of an app file: the rememberedFlags of this command line, plus the stored flags
// that it does not override. f may be nil.
func (f *Flags) mergeRemembered(stored map[string]string) map[string]string {
	if f == nil {
		return stored
	}

	merged := maps.Collect(maps.All(stored))
	for _, t := range f.record.flags {
		name := flagAliases(t.name)[0]
		if !slices.Contains(rememberedFlags(), name) {
			continue
		}

		merged[name] = t.arg // the last one wins
		if t.arg == "" || t.arg == "false" {
			delete(merged, name)
		}
	}
	return merged
}

// applyRemembered applies flags stored by earlier commands to the options that the app's file leaves unset, and validates the app.
func applyRemembered(app *spec.App, stored map[string]string) error {
	if len(stored) == 0 { // fast path: declaring all flags for each app would dominate the plan command
		return app.WithDefaults().Validate()
	}
	f := NewFlags(flag.NewFlagSet("", flag.ContinueOnError))
	for _, name := range rememberedFlags() {
		if value, isStored := stored[name]; isStored {
			if err := f.set.Set(name, value); err != nil {
				return fmt.Errorf("-%s: %w", name, err)
			}
		}
	}
	if app.Process.User != "" {
		f.app.Process.User = ""
	}
	if app.Process.Group != "" {
		f.app.Process.Group = ""
	}
	all := []spec.App{*app}
	err := f.ApplyTo(all)
	*app = all[0]
	return err
}

// keepOverrides carries the overrides of the running version, old, over to an app read from a file. hidden lists the keys whose value in
// the file is overridden. The caller must have compared the secrets already, so that unchanged ones are masked.
func keepOverrides(app, old spec.App) (_ spec.App, hidden []string) {
	for _, key := range old.Overrides {
		kept := app.WithSetting(key, old)
		// For workers, the zero value is an explicit setting: max.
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

// inferFlags infers the flags that may have accompanied the app file if the deployed version, old, has none stored: they are the
// options that old has and the file lacks. subdir is the app's folder within its workspace.
func inferFlags(old, app spec.App, subdir string) spec.Saved {
	if old.Bundle.IsZero() || !old.Saved.IsEmpty() { // not deployed from a folder, or its flags are stored
		return spec.Saved{}
	}

	saved := spec.Saved{Flags: make(map[string]string)}
	infer := func(name, deployed, inFile string) {
		if deployed != "" && inFile == "" {
			saved.Flags[name] = deployed
		}
	}
	infer("user", old.Process.User, app.Process.User)
	infer("group", old.Process.Group, app.Process.Group)
	infer("namespace", old.Namespace, app.Namespace)

	if app.Bundle.Build == "" {
		saved.BuildByFlag = old.Bundle.Build
	}
	for _, path := range old.Bundle.SharedPaths {
		if path = strings.TrimPrefix(path, subdir+"/"); !slices.Contains(app.Bundle.SharedPaths, path) {
			saved.SharedByFlag = append(saved.SharedByFlag, path)
		}
	}
	return saved
}

// FormatSavedFlags returns the flags that were given beside an app file, like "user=www-data".
func FormatSavedFlags(saved spec.Saved) (flags []string) {
	for _, name := range rememberedFlags() {
		if value, isSaved := saved.Flags[name]; isSaved {
			flags = append(flags, name+"="+value)
		}
	}
	if saved.BuildByFlag != "" {
		flags = append(flags, "build="+saved.BuildByFlag)
	}
	for _, path := range saved.SharedByFlag {
		flags = append(flags, "shared="+path)
	}
	return flags
}
