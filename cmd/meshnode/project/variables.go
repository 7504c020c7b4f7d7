package project

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"meshnode/node/appfile"
	"meshnode/store/spec"
)

// The variables that the apps of a new project get.
const (
	defaultNodeEnv = "production"
	DefaultPort    = "3000"
)

var (
	readsPort  = regexp.MustCompile(`env(\.|\[['"])PORT\b|\$\{?PORT\b`)
	hasOwnPort = regexp.MustCompile(`\bPORT\b[^\n;]{0,12}(\|\||\?|:-)|\bPORT\s*=\s*\d`)
)

// AddDefaultVariables gives the apps of a new project NODE_ENV, and PORT where they may need it. An app file is read anew with each
// deploy, so its apps get them again for as long as they have them.
func (p *Project) AddDefaultVariables(isNew bool) {
	isProduction := func(app spec.App) bool { return app.Env["NODE_ENV"] == defaultNodeEnv }
	for i, app := range p.Apps {
		old, known := p.Have[app.Name]
		if !UsesFiles(app) || !UsesPackages(app) || known && p.File == "" ||
			!appfile.StartsNode(app.Command) && ReadText(app.Dir, "package.json") == "" {
			continue
		}
		app.Env = maps.Clone(app.Env)
		set := func(name, value string) {
			_, plain := app.Env[name]
			if _, secret := app.Process.SecretEnv[name]; !plain && !secret {
				if app.Env == nil {
					app.Env = make(map[string]string)
				}
				app.Env[name] = value
			}
		}
		if isProduction(old) || !known && (isNew || slices.ContainsFunc(slices.Collect(maps.Values(p.Have)), isProduction)) {
			set("NODE_ENV", defaultNodeEnv)
		}
		if (old.Env["PORT"] == DefaultPort || !known) && needsPort(app) {
			set("PORT", DefaultPort)
		}
		p.Apps[i] = app
	}
}

// needsPort reports whether an app may listen on nothing without PORT. One that names a port of its own keeps that.
func needsPort(app spec.App) bool {
	if !appfile.StartsNode(app.Command) || len(app.Listen) > 0 || app.LooksLikeStep() || app.Mode != "" && app.Mode != spec.ModeAuto {
		return false
	}
	m, _ := ReadManifest(app.Dir)
	text := strings.Join(app.Command, " ") + "\n" + ReadText("/", scriptOf(app.Command))
	if slices.Contains(app.Command, "start") {
		text += m.Scripts["start"] + "\n" + ReadText(app.Dir, strings.Fields(m.Scripts["start"])...)
	}
	return !hasOwnPort.MatchString(text) && (app.Web.IsSite() || readsPort.MatchString(text))
}

var (
	publicVariable = regexp.MustCompile(`^(VITE|REACT_APP|VUE_APP|GATSBY)_|(^|_)PUBLIC_`)
	plainBuild     = regexp.MustCompile(`^ *(?:(?:npm|pnpm|yarn|bun)(?: ci| i| install)?(?: -\S+)*|` +
		`(?:npm|pnpm|yarn|bun)(?: run)? (build[\w:-]*)) *$`)
	usesDatabase = regexp.MustCompile(`(?i)test|mocha|jest|check\b|\bci\b|migrat|seed|\bdb\b`)
)

// IsPublic reports whether bundlers write a variable into the pages.
func IsPublic(entry string) bool {
	name, _, _ := strings.Cut(entry, "=")
	return publicVariable.MatchString(name)
}

// OnlyBuilds reports whether a command does nothing but install and build. Any other may run tests, which must not reach the production
// database.
func OnlyBuilds(dir, command string) bool {
	m, _ := ReadManifest(dir)
	return !slices.ContainsFunc(strings.Split(command, "&&"), func(part string) bool {
		found := plainBuild.FindStringSubmatch(part)
		return found == nil || found[1] != "" &&
			usesDatabase.MatchString(m.Scripts["pre"+found[1]]+" "+m.Scripts[found[1]]+" "+m.Scripts["post"+found[1]])
	})
}

// BuildVariables returns the main app's variables for a build on this machine, without its secrets.
func BuildVariables(apps []spec.App) (env []string) {
	if len(apps) == 0 {
		return nil
	}
	main := apps[slices.Index(spec.NamesOf(apps), MainApp(apps))]
	for _, name := range slices.Sorted(maps.Keys(main.Env)) {
		if name != "PORT" || main.Env[name] != DefaultPort {
			env = append(env, name+"="+main.Env[name])
		}
	}
	return env
}
