package release

import (
	"cmp"
	"context"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/identity"
	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
	"meshnode/store/spec"
)

// AppFile loads an app file, and keeps what it says besides its apps.
type AppFile struct {
	Profile string // selects the variables of env_<Profile>
	Only    string // some of its apps, like api,mailer
	// SwitchEnv lets Profile replace the one that the apps run with, and this machine's values replace the stored ones.
	SwitchEnv bool
	UpdateEnv bool // only the latter, as in PM2
	KeepEnv   bool // the stored values stay

	names   bool                // only the names of the apps are wanted
	dir     string              // where relative paths start; empty = the working directory
	deploys bool                // the files travel to the servers, and what runs them need not be here
	keys    map[string][]string // the keys of each app in the file
	cluster appfile.Cluster
	header  appfile.Header
	start   appfile.StartCommand
	// aliases maps the apps' names in the cluster to those in the file; nil if they are the same.
	aliases map[string]string
}

// LoadWithFlags is Load for a command that also has an app's flags. Those count that PM2 takes beside a file.
func (f *AppFile) LoadWithFlags(ctx context.Context, c Caller, name string, flags *appfile.Flags) ([]spec.App, error) {
	profile, err := flags.Profile()
	if err != nil {
		return nil, UsageError{err}
	}
	for _, o := range flags.GivenOptions() {
		switch {
		case flags.IsOverride(o.Flags):
		case o.Policy == appfile.Refused:
			return nil, usagef("-%s cannot be used with an app file; set it in %s", o.Flags, name)
		case o.Policy == appfile.Ignored:
			c.Logf("warning: -%s is ignored, as in PM2; set it in %s", o.Flags, name)
		}
	}
	f.Profile, f.dir = profile, flags.Dir()
	apps, err := f.Load(ctx, c, name)
	if err != nil {
		return nil, err
	}
	if err := flags.ApplyTo(apps); err != nil {
		return nil, UsageError{err}
	}
	return apps, nil
}

// Load reads an app file for the cluster of a node. Apps that run there go on with the -env that they were started with, and so does the
// file: a deploy must not bring the variables of development by leaving a word out.
func (f *AppFile) Load(ctx context.Context, c Caller, word string) ([]spec.App, error) {
	if c.Client == nil {
		return f.read(ctx, c, word)
	}
	status, err := api.Ask(ctx, c.Client, api.OpStatus, api.None{})
	if err != nil {
		return nil, err
	}
	if f.aliases != nil {
		status.Apps = slices.DeleteFunc(status.Apps, func(a api.AppStatus) bool { return f.aliases[a.App] == "" })
		for i, a := range status.Apps {
			status.Apps[i].App = f.aliases[a.App]
		}
	}
	if stage := f.cluster.Stage; stage != "" { // the file's names stand for the apps of the stage
		status.Apps = slices.DeleteFunc(status.Apps, func(a api.AppStatus) bool { return !strings.HasSuffix(a.App, "-"+stage) })
		for i, a := range status.Apps {
			status.Apps[i].App = strings.TrimSuffix(a.App, "-"+stage)
		}
	}
	f.cluster.Elsewhere = f.deploys || IsRemote(ctx, c.Client)
	f.cluster.Cores = minServerCores(c.Client, status)
	f.cluster.Clients = make(map[string][]string, len(status.Apps))
	for _, a := range status.Apps {
		if a.Ready > 0 || a.Stopped { // what never came up that way does not go on so
			f.cluster.Clients[a.App] = a.Listen
		}
	}
	if f.Profile != "" {
		return f.read(ctx, c, word)
	}
	f.cluster.Running = make(map[string]string, len(status.Apps))
	for _, a := range status.Apps {
		f.cluster.Running[a.App] = a.Environment
	}
	apps, err := f.read(ctx, c, word)
	if err != nil {
		return nil, err
	}
	with := make(map[string][]string)
	for _, a := range apps {
		before, runs := f.cluster.Running[a.Name]
		if isOfCommand := a.Process.Environment == f.start.Env &&
			before != f.start.Env; !isOfCommand && (runs || f.cluster.Stage == "") {
			with[a.Process.Environment] = append(with[a.Process.Environment], appfile.StagedName(a.Name, f.cluster.Stage))
		}
	}
	delete(with, "")
	for _, env := range slices.Sorted(maps.Keys(with)) {
		c.Logf("%s: -env %s, as before; to use only the env key: -env %s", strings.Join(with[env], ", "), env, appfile.NoEnv)
	}
	return apps, nil
}

// CheckProfile refuses to give running apps the variables of another environment, which may lead to another database. Apps without an
// environment may get that of production, and NoEnv names exactly what it does.
func (f *AppFile) CheckProfile(apps []spec.App, current map[string]spec.App) error {
	if f.SwitchEnv || f.Profile == "" || f.Profile == appfile.NoEnv {
		return nil
	}
	for _, app := range apps {
		old := current[app.Name]
		from, to := old.Process.Environment, app.Process.Environment
		if old.Name == "" ||
			from == to ||
			(from == "" && to == "production") ||
			to == f.cluster.Stage {
			continue
		}
		remedy := "to switch it, add -switch-env"
		if f.deploys && f.cluster.Stage == "" && to != "production" {
			remedy = "for a copy beside it: meshnode deploy -stage " + api.ShellQuote(to) + "; " + remedy
		}
		return api.Errorf(api.CodeConflict, remedy, "nothing was changed: %s runs with -env %s, and would get the variables of -env %s",
			app.Name, cmp.Or(from, appfile.NoEnv), to)
	}
	return nil
}

// read evaluates an app file, and shows what it warns of.
func (f *AppFile) read(ctx context.Context, c Caller, word string) ([]spec.App, error) {
	o := appfile.Source{Path: word, Stdin: c.Stdin, Dir: c.absPath(f.dir), Env: f.Profile, Environ: c.Environ, Output: c.Output,
		NamesOnly: f.names, Cluster: f.cluster, Start: f.start}
	f.keys, o.Header = make(map[string][]string), &f.header
	o.Keys = func(app string, keys []string) { f.keys[app] = keys }
	if word != "-" {
		o.Path = c.absPath(word)
	}
	o.Only = strings.FieldsFunc(f.Only, func(r rune) bool { return r == ',' || r == ' ' })
	apps, warnings, err := appfile.Load(ctx, o)
	if err != nil {
		return nil, err
	}
	c.LogWarnings(warnings)
	return apps, nil
}

// GuessedNames are the apps that have no name in the file.
func (f *AppFile) GuessedNames() map[string]bool {
	out := make(map[string]bool)
	for app, keys := range f.keys {
		out[app] = !slices.Contains(keys, "name")
	}
	return out
}

// ListSelectors returns selectors for an app file's apps, as "project/app" where ambiguous. InPlace apps were started without a deploy.
func (f *AppFile) ListSelectors(ctx context.Context, c Caller, file string) ([]string, error) {
	namesOnly := *f
	namesOnly.names = true
	apps, err := namesOnly.read(ctx, c, file)
	if err != nil {
		return nil, err
	}
	folder := namesOnly.describeFile(filepath.Dir(c.absPath(file)), file, apps)
	all, err := identity.FetchProjects(ctx, c.Client)
	if err != nil {
		return nil, err
	}
	all.Folders = nil // only relevant when creating a project
	id, err := identity.Identify(folder.newClaim(""), all)
	if err != nil {
		return nil, api.Errorf(api.CodeConflict, "name the apps instead; see: meshnode status", "it is not certain which project %s is",
			file)
	}
	selectors := spec.NamesOf(apps)
	for i, name := range selectors {
		runsInPlace := id.IsNew && slices.ContainsFunc(all.InPlace, func(a api.Outline) bool { return a.Name == name })
		if !runsInPlace && slices.ContainsFunc(all.Projects, func(p api.Project) bool {
			return slices.ContainsFunc(p.Apps, func(a api.Outline) bool { return spec.MatchesName(p.Name, a.Name, name) })
		}) {
			selectors[i] = id.NameOf(name)
			if p, _ := all.Find(id.Project); selectors[i] == name ||
				slices.ContainsFunc(p.Apps, func(a api.Outline) bool { return a.Name == name }) {
				selectors[i] = spec.QualifiedName(id.Project, spec.ShortName(id.Project, name))
			}
		}
	}
	return selectors, nil
}
