package project

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"meshnode/node/portable/appfile"
	"meshnode/node/portable/secrets"
	"meshnode/store/spec"
)

// Defaults for NODE_ENV and PORT.
const (
	defaultNodeEnv = "production"
	DefaultPort    = "3000"
)

// AddDefaultVariables sets NODE_ENV, and PORT where it may be needed. Each deploy rebuilds the apps from the app file, which lacks these
// defaults, so they are added again.
func (p *Project) AddDefaultVariables() {
	for i, app := range p.Apps {
		old, known := p.Current[app.Name]
		if !UsesFiles(app) ||
			!UsesPackages(app) ||
			(known && p.File == "") ||
			(!appfile.StartsNode(app.Command) && ReadText(app.Dir, "package.json") == "") {
			continue
		}
		app = withNodeEnv(app, old)
		if (HasDefaultPort(old) || old.Env["PORT"] == DefaultPort ||
			!known || len(old.Listen) > 0) &&
			needsPort(app) {
			app = withDefaultVariable(app, "PORT", findDefaultPort(old))
		}
		p.Apps[i] = app
	}
}

// WithStartDefaults returns an app that runs in place with the NODE_ENV that a deploy would give it. old is zero for a new app.
func WithStartDefaults(app, old spec.App) spec.App {
	if !appfile.StartsNode(app.Command) {
		return app
	}
	return withNodeEnv(app, old)
}

// withNodeEnv leaves an app alone that runs without NODE_ENV, because the value may choose its database or its secure cookies.
func withNodeEnv(app, old spec.App) spec.App {
	if old.Name != "" && LacksNodeEnv(old) {
		return app
	}
	return withDefaultVariable(app, "NODE_ENV", defaultNodeEnv)
}

// LacksNodeEnv reports whether an app runs without NODE_ENV.
func LacksNodeEnv(app spec.App) bool {
	return app.Env["NODE_ENV"]+app.Process.SecretEnv["NODE_ENV"] == ""
}

func withDefaultVariable(app spec.App, name, value string) spec.App {
	if app.HasVariable(name) {
		return app
	}
	return app.WithVariable(name, value, false)
}

var (
	plainBuildRE = regexp.MustCompile(`^ *(?:(?:npm|pnpm|yarn|bun)(?: ci| i| install)?(?: -\S+)*|` +
		`(?:npm|pnpm|yarn|bun)(?: run)? (build[\w:-]*)) *$`)
	usesDatabaseRE = regexp.MustCompile(`(?i)test|mocha|jest|check\b|\bci\b|migrat|seed|\bdb\b`)
)

// IsPublic reports whether bundlers inline a NAME=value variable into client-side code.
func IsPublic(entry string) bool {
	name, _, _ := strings.Cut(entry, "=")
	return secrets.IsPublic(name)
}

// IsBuildOnly reports whether command only installs and builds. Others may run tests, which must not reach the production database.
func IsBuildOnly(dir, command string) bool {
	return !slices.ContainsFunc(strings.Split(command, "&&"), func(part string) bool {
		found := plainBuildRE.FindStringSubmatch(part)
		return found == nil || (found[1] != "" && scriptMayUseDatabase(dir, found[1]))
	})
}

// FindBuildOwner returns the app that names the build command, or else the main app. A step does not count: a build must not get the
// rights of a migration.
func FindBuildOwner(apps []spec.App) string {
	owners := slices.DeleteFunc(slices.Clone(apps), func(app spec.App) bool { return app.Bundle.Build == "" || app.LooksLikeStep() })
	if len(owners) == 0 {
		return MainApp(apps)
	}
	return MainApp(owners)
}

// MergeBuildEnv returns the variables of the project's one build: the front-end variables of all apps, overridden by the main app's
// variables, and those by the owner's.
func MergeBuildEnv(apps []spec.App, owner string) map[string]string {
	env := make(map[string]string)
	for _, app := range slices.Backward(apps) {
		maps.Copy(env, app.Env)
	}
	maps.DeleteFunc(env, func(name, _ string) bool { return !IsPublic(name) })
	for _, name := range []string{MainApp(apps), owner} {
		for _, app := range apps {
			if app.Name == name {
				maps.Copy(env, app.Env)
			}
		}
	}
	return env
}

// BuildVariables returns the variables for a build on this machine, which gets no secrets.
func BuildVariables(apps []spec.App) (env []string) {
	if len(apps) == 0 {
		return nil
	}
	values := MergeBuildEnv(apps, FindBuildOwner(apps))
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if name != "PORT" || (values[name] != DefaultPort && !slices.ContainsFunc(apps, HasDefaultPort)) {
			env = append(env, name+"="+values[name])
		}
	}
	return env
}
