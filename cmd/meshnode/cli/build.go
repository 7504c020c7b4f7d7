package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/project"
	"meshnode/node/api"
	"meshnode/node/appfile"
	"meshnode/node/bundle"
	"meshnode/node/host/tool"
	"meshnode/node/text/shellline"
	"meshnode/store/spec"
)

// What is deployed may have to be made first, by a command in the project's folder.

// buildOr is the command of -build, or the one that holds without it.
func (f *deployFlags) buildOr(before string) string {
	if f.build != nil {
		return *f.build
	}
	return before
}

// buildOf is the command that an app file names for it, though its apps cannot be read yet: their scripts may have to be made.
func (f *deployFlags) buildOf(ctx context.Context, c *console, client *api.Client, file string) (build string) {
	names := *f.file
	names.names = true
	apps, _ := names.load(ctx, c, file) // the caller has that error already
	for _, app := range apps {
		build = cmp.Or(build, app.Bundle.Build)
		f.server.recallPlace(ctx, client, []string{appfile.StagedName(app.Name, f.file.cluster.Stage), app.Name})
	}
	return f.buildOr(build)
}

// leaveToServer has a server install and build, so that scripts need not be here.
func (f *deployFlags) leaveToServer(p *project.Project) {
	p.OnServer, f.app.Servers.Unbuilt, f.file.cluster.Unbuilt = true, true, true
}

// buildUnlessOnServer makes the files of a project here, unless a server has to.
func (f *deployFlags) buildUnlessOnServer(ctx context.Context, c *console, client *api.Client, p *project.Project,
	build string) (err error) {
	f.server.command, f.server.allCurrent = build, f.id.cluster.Recording
	if !p.OnServer && !p.Built && f.server.isAutomatic(p) {
		why := lacksPackagesFor(p, build)
		if f.server.place == buildAuto && !p.HasPackagesHere() {
			why = "there is no node_modules here"
		}
		if why != "" && (f.server.place == buildAuto || !f.server.guarded) {
			c.say("%s, so a server installs and builds", why)
			f.leaveToServer(p)
		}
	}
	if !p.OnServer && !p.Built && (build != "" || f.server.unbuilt) && f.server.isAutomatic(p) { // else Pack finds them on its way
		found, _ := bundle.FindNative(p.InstallRoot(), localNodeVersion(ctx, c, p)) // Pack reports what cannot be read
		err = f.server.checkModules(ctx, client, p, found)
	}
	switch {
	case p.OnServer || f.server.place == buildServer || errors.Is(err, errUnfit):
		f.leaveToServer(p)
		return nil
	case err != nil:
		return err
	}
	return f.carryOut(ctx, c, client, p, cmp.Or(build, f.server.here))
}

// buildForScript runs the build command of a folder without an app file. Its app is not known before, because it may come of the build.
func (f *deployFlags) buildForScript(ctx context.Context, c *console, client *api.Client, p *project.Project, old spec.App) error {
	early := spec.App{Name: "app", Command: []string{"node"}, Dir: p.Root, Env: old.Env}
	if withFlags, err := f.app.Variables(early, c.environ); err == nil { // the error comes again with the app
		early = withFlags
	}
	if old.Name == "" && project.ReadText(p.Root, "package.json") != "" {
		f.server.variables = []string{"NODE_ENV=production"}
	}
	f.server.variables = append(f.server.variables, project.BuildVariables([]spec.App{early})...)
	return f.buildUnlessOnServer(ctx, c, client, p, f.buildOr(old.Bundle.Build))
}

// localNodeVersion is that of the Node.js for which the project's modules were installed; "" if the project brings its own.
func localNodeVersion(ctx context.Context, c *console, p *project.Project) string {
	if p.HasOwnNode() {
		return ""
	}
	return tool.Word(ctx, p.Root, c.environ, "node", "--version")
}

// carryOut makes the files of a project, once.
func (f *deployFlags) carryOut(ctx context.Context, c *console, client *api.Client, p *project.Project, build string) error {
	if build == "" || p.Built {
		return nil
	}
	p.Built = true
	c.say("%s", build)
	dir, variables := cmp.Or(f.server.hereDir, p.Root), slices.Concat(f.server.variables, project.BuildVariables(p.Apps))
	if isPrivate := func(entry string) bool { return !project.IsPublic(entry) }; f.server.here == "" && !project.OnlyBuilds(dir, build) {
		if slices.ContainsFunc(variables, func(entry string) bool { return isPrivate(entry) && !strings.HasPrefix(entry, "NODE_ENV=") }) {
			c.say("this command may do more than build, so of the app's variables it gets only those for pages, like VITE_*")
		}
		variables = slices.DeleteFunc(variables, isPrivate)
	}
	server, _ := f.server.describe(ctx, client) // a command that needs its answer fails
	m, _ := project.ReadManifest(dir)
	line, env := build, slices.Concat(variables, []string{"SOURCE_VERSION=" + readRevision(ctx, c, p),
		"MESHNODE_ARCH=" + strings.TrimPrefix(server.Platform, "linux/")})
	if c.variable("NODE_ENV") == "" && slices.Contains(env, "NODE_ENV=production") {
		line, env = shellline.ClearNodeEnvOfInstalls(build), append(env, shellline.KeepDevPackages(build, m.Scripts)...)
	}
	// The shell's own variables go before the app's.
	env = append(append(env, c.environ...), "PATH="+c.variable("PATH")+":"+filepath.Join(dir, "node_modules/.bin"))
	record := project.FindBuildRecord(c.cacheFolder(), dir)
	record.Begin()
	code, err := tool.Run(ctx, []string{"sh", "-c", line}, dir, env, c.errs)
	record.End(variables, err == nil && code == 0)
	if p.Unbuilt = false; err == nil && code == 0 && f.server.here != "" {
		if p.IncludeWorkspace(); p.FindMissing() != "" {
			err = fmt.Errorf("it has made no %s; name the script to run, or a static site's folder with -root", p.FindMissing())
		}
	}
	if err == nil && code != 0 {
		err = fmt.Errorf("exit code %d; nothing was deployed", code)
	}
	if err != nil {
		return fmt.Errorf("build: %w", err)
	}
	return nil
}

// completeRelease has a server build if it must, and gives the apps the Node.js that their files then have.
func (f *deployFlags) completeRelease(ctx context.Context, c *console, client *api.Client, p *project.Project,
	apps []spec.App) error {
	switch {
	case f.server.hasWork(p) && f.dryRun: // as it was the last time
		for i, app := range apps { // these are the sources, and those the result
			if old, to := p.Have[app.Name].Bundle, &apps[i].Bundle; !old.IsZero() {
				to.Name, to.Files, to.Bytes = old.Name, old.Files, old.Bytes
			}
		}
		for _, app := range p.Have {
			if len(app.Command) > 0 && strings.HasSuffix(app.Command[0], "/"+bundle.OwnNode) {
				p.Nodes = append(p.Nodes, strings.TrimPrefix(app.Command[0], spec.InRelease+"/"))
			}
			for _, word := range app.Command {
				p.Loaders = append(p.Loaders, strings.TrimPrefix(word, spec.InRelease+"/"))
			}
		}
	case f.server.hasWork(p):
		if err := f.checkStageBuild(ctx, client, p, apps); err != nil {
			return err
		}
		made, err := f.server.run(ctx, c, client, apps, p.Have)
		if err != nil {
			return err
		} else if p.OnServer {
			p.Nodes, p.Loaders = made.Nodes, made.Loaders
		}
	}
	for i, app := range apps {
		apps[i] = p.WithPackages(p.UseOwnNode(app))
	}
	return nil
}

// suggestBuild adds a remedy to the error about an app file, if a build may make what is missing.
func (f *deployFlags) suggestBuild(p *project.Project, err error) error {
	if m, _ := project.ReadManifest(p.Root); m.Scripts["build"] != "" && errors.Is(err, appfile.ErrNoScript) {
		p.Say("if the build makes the script, add -build 'npm run build', or -build-on server")
	}
	return err
}

// readRevision names the commit of the project; empty without git.
func readRevision(ctx context.Context, c *console, p *project.Project) string {
	return tool.Word(ctx, p.Root, c.environ, "git", "describe", "--always", "--dirty", "--abbrev=12", "--exclude=*")
}
