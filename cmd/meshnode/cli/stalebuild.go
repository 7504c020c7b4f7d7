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

func (f *deployFlags) scheduleBuildIfStale(ctx context.Context, c *console, p *project.Project) error {
	hasCommand := slices.ContainsFunc(p.Apps, func(app spec.App) bool { return f.buildCommandOr(app.Bundle.Build) != "" })
	if p.OnServer || p.Built || hasCommand || f.server.buildOn == buildServer || !slices.ContainsFunc(p.Apps, project.UsesPackages) {
		return nil
	}
	reason, install := f.findRebuildReason(ctx, c, p)
	switch {
	case reason == "" && p.FindMissing() != "" && !p.IsStatic():
		return usagef("there is no file %s, and package.json has no script \"build\" that would make it", p.FindMissing())
	case reason == "":
	case f.server.buildOn == buildHere:
		c.say("%s, so this machine builds", reason)
		if p.Unbuilt, f.server.localCmd, f.server.localDir = true, p.BuildCommand(install), p.Root; install {
			p.CheckLockFiles()
		}
	case f.server.buildOn == "" && f.server.protectSecrets && p.BuildMayUseDatabase(""):
		return usagef("%s, and the build may run tests or migrations; use -build-on here, or -build-on server to give it the app's secrets",
			reason)
	default:
		c.say("%s, so a server installs and builds", reason)
		warnOfShellVariables(c, p)
		f.server.forcedByStaleFiles = true
		f.useServerBuild(p)
	}
	return nil
}

// findRebuildReason returns why the folder cannot be deployed as is ("" if it can), and whether it needs an install before the build.
func (f *deployFlags) findRebuildReason(ctx context.Context, c *console, p *project.Project) (reason string, install bool) {
	if m, _ := project.ReadManifest(p.Root); m.IsStandalone(p.Root) && p.IsInstalled() {
		return "", false
	}
	modulesReason, noModules := p.CheckModules()
	install = modulesReason != "" || !p.IsInstalled()
	missing := p.FindMissing()
	if !p.HasBuild() {
		if p.IsStatic() && missing == "" {
			return "", false
		} else if install && strings.Contains(missing, "/node_modules/") {
			modulesReason = cmp.Or(modulesReason, "there is no node_modules here")
		}
		return modulesReason, install
	}
	// A project that was always uploaded as is may have its packages bundled, or have build output that cannot be detected.
	sentAsIs := f.server.buildOn != buildAuto && slices.ContainsFunc(p.Apps, func(app spec.App) bool {
		return !p.Current[app.Name].Bundle.IsZero()
	})
	output := p.CheckOutput(ctx, c.environ, sentAsIs)
	stale, found := cmp.Or(output.Stale, findVariableMismatch(c, p, output, sentAsIs)), !output.Time.IsZero()
	f.server.hasOutput = found || missing != ""
	switch {
	case missing != "":
		return cmp.Or(modulesReason, "there is no "+strings.TrimPrefix(missing, p.Root+"/")+" here"), install
	case stale != "":
		return stale, install
	case found && noModules && (p.IsStatic() || sentAsIs):
		return "", false
	case !found && (!sentAsIs || f.server.hadOutput):
		f.server.hasOutput = true
		return cmp.Or(modulesReason, "nothing is built here"), install
	}
	return modulesReason, install
}

// findVariableMismatch returns why the output may lack the app's variables, or "". A build run outside deploy had the shell's variables.
func findVariableMismatch(c *console, p *project.Project, output project.Output, sentAsIs bool) string {
	variables := project.BuildVariables(p.Apps)
	if reason, known := project.FindBuildRecord(c.cacheFolder(), p.Root).Check(output.Time, variables); known {
		return reason
	}
	for _, entry := range variables {
		name, value, _ := strings.Cut(entry, "=")
		unchanged := slices.ContainsFunc(p.Apps, func(app spec.App) bool {
			old := p.Current[app.Name]
			return sentAsIs && old.Env[name] == value && !slices.Contains(old.Overrides(), spec.VariableOverride+name)
		})
		if project.IsPublic(entry) && c.variable(name) != value && !unchanged {
			return "the build needs " + name
		}
	}
	return ""
}

func warnOfShellVariables(c *console, p *project.Project) {
	for _, entry := range c.environ {
		name, _, _ := strings.Cut(entry, "=")
		if project.IsPublic(entry) && !slices.ContainsFunc(p.Apps,
			func(app spec.App) bool { return app.Env[name]+app.Process.SecretEnv[name] != "" }) {
			c.say("warning: the server's build lacks %s of your shell; give it with -env, or use -build-on here", name)
		}
	}
}

var runScriptPattern = regexp.MustCompile(`^(npm|pnpm|yarn|bun) run ([\w:-]+)$|^(yarn|pnpm) (build)$`)

// explainMissingPackages returns why the local node_modules cannot run a plain "npm run <script>" or similar command, or "".
func explainMissingPackages(p *project.Project, command string) string {
	match := runScriptPattern.FindStringSubmatch(command)
	m, _ := project.ReadManifest(p.Root)
	if match == nil || shellline.InstallsOwnFolder(m.Scripts["pre"+match[2]+match[4]]+";"+m.Scripts[match[2]+match[4]]) {
		return ""
	}
	if !p.IsInstalled() && len(m.Deps)+len(m.DevDeps) > 0 {
		return "there is no node_modules here"
	}
	reason, _ := p.CheckModules()
	return reason
}
