package cli

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/project"
	"meshnode/node/text/shellline"
	"meshnode/store/spec"
)

// checkCurrent has the project installed and built, unless its packages and its output are those of its sources.
func (f *deployFlags) checkCurrent(ctx context.Context, c *console, p *project.Project) error {
	named := slices.ContainsFunc(p.Apps, func(app spec.App) bool { return f.buildOr(app.Bundle.Build) != "" })
	if p.OnServer || p.Built || named || f.server.place == buildServer || !slices.ContainsFunc(p.Apps, project.UsesPackages) {
		return nil
	}
	why, install := f.findOutdated(ctx, c, p)
	switch {
	case why == "" && p.FindMissing() != "" && !p.IsStatic():
		return usagef("there is no file %s, and package.json has no script \"build\" that would make it", p.FindMissing())
	case why == "":
	case f.server.place == buildHere:
		c.say("%s, so this machine builds", why)
		if p.Unbuilt, f.server.here, f.server.hereDir = true, p.InstallAndBuild(install), p.Root; install {
			p.WarnOfLockFiles()
		}
	case f.server.place == "" && f.server.guarded && f.server.mayUseDatabase(p):
		return usagef("%s, and the build may run tests or migrations; use -build-on here, or -build-on server to give it the app's secrets",
			why)
	default:
		c.say("%s, so a server installs and builds", why)
		warnOfShellVariables(c, p)
		f.server.outdated = true
		f.leaveToServer(p)
	}
	return nil
}

// findOutdated says why a folder cannot be deployed as it is, and whether it needs an install before a build.
func (f *deployFlags) findOutdated(ctx context.Context, c *console, p *project.Project) (why string, install bool) {
	if m, _ := project.ReadManifest(p.Root); m.IsStandalone(p.Root) && p.HasPackagesHere() {
		return "", false
	}
	modules, absent := p.CheckModules()
	install = modules != "" || !p.HasPackagesHere()
	missing := p.FindMissing()
	if !p.HasBuild() {
		if p.IsStatic() && missing == "" {
			return "", false
		} else if install && strings.Contains(missing, "/node_modules/") {
			modules = cmp.Or(modules, "there is no node_modules here")
		}
		return modules, install
	}
	// A project that has always been sent as it is may be bundled, or have an output that is not seen.
	wasSent := f.server.place != buildAuto && slices.ContainsFunc(p.Apps, func(app spec.App) bool {
		return !p.Have[app.Name].Bundle.IsZero()
	})
	output := p.CheckOutput(ctx, c.environ, wasSent)
	stale, found := cmp.Or(output.Stale, findOtherVariables(c, p, output, wasSent)), !output.Time.IsZero()
	f.server.hasOutput = found || missing != ""
	switch {
	case missing != "":
		return cmp.Or(modules, "there is no "+strings.TrimPrefix(missing, p.Root+"/")+" here"), install
	case stale != "":
		return stale, install
	case found && absent && (p.IsStatic() || wasSent):
		return "", false
	case !found && (!wasSent || f.server.hadOutput):
		f.server.hasOutput = true
		return cmp.Or(modules, "nothing is built here"), install
	}
	return modules, install
}

// findOtherVariables says why an output may have other variables than the app. A build that deploy has not run has had the shell's.
func findOtherVariables(c *console, p *project.Project, output project.Output, wasSent bool) string {
	variables := project.BuildVariables(p.Apps)
	if why, known := project.FindBuildRecord(c.cacheFolder(), p.Root).Check(output.Time, variables); known {
		return why
	}
	for _, entry := range variables {
		name, value, _ := strings.Cut(entry, "=")
		wasSo := slices.ContainsFunc(p.Apps, func(app spec.App) bool {
			old := p.Have[app.Name]
			return wasSent && old.Env[name] == value && !slices.Contains(old.Overrides(), spec.VariableOverride+name)
		})
		if project.IsPublic(entry) && c.variable(name) != value && !wasSo {
			return "the build needs " + name
		}
	}
	return ""
}

// warnOfShellVariables names a variable for pages that a build on this machine has, and one on a server lacks.
func warnOfShellVariables(c *console, p *project.Project) {
	for _, entry := range c.environ {
		name, _, _ := strings.Cut(entry, "=")
		if project.IsPublic(entry) && !slices.ContainsFunc(p.Apps,
			func(app spec.App) bool { return app.Env[name]+app.Process.SecretEnv[name] != "" }) {
			c.say("warning: the server's build lacks %s of your shell; give it with -env, or use -build-on here", name)
		}
	}
}

var runsScript = regexp.MustCompile(`^(npm|pnpm|yarn|bun) run ([\w:-]+)$|^(yarn|pnpm) (build)$`)

// lacksPackagesFor says why a command that only runs a script of package.json cannot work on this machine.
func lacksPackagesFor(p *project.Project, command string) string {
	found := runsScript.FindStringSubmatch(command)
	m, _ := project.ReadManifest(p.Root)
	if found == nil || shellline.InstallsOwnFolder(m.Scripts["pre"+found[2]+found[4]]+";"+m.Scripts[found[2]+found[4]]) {
		return ""
	}
	if !p.HasPackagesHere() && len(m.Needs)+len(m.ForBuild) > 0 {
		return "there is no node_modules here"
	}
	why, _ := p.CheckModules()
	return why
}
