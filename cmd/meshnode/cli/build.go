package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"meshnode/cmd/meshnode/project"
	"meshnode/node/api"
	"meshnode/node/bundle"
	"meshnode/node/config/appfile"
	"meshnode/node/host/tool"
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
	f.server.command = build
	if f.server.place == buildAuto && f.server.isAutomatic(p) && !p.HasModules() {
		c.say("there is no node_modules here, so a server installs and builds")
		f.leaveToServer(p)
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
	return f.carryOut(ctx, c, p, build)
}

// localNodeVersion is that of the Node.js for which the project's modules were installed; "" if the project brings its own.
func localNodeVersion(ctx context.Context, c *console, p *project.Project) string {
	if p.HasOwnNode() {
		return ""
	}
	return tool.Word(ctx, p.Root, c.environ, "node", "--version")
}

// carryOut makes the files of a project, once.
func (f *deployFlags) carryOut(ctx context.Context, c *console, p *project.Project, build string) error {
	if build == "" || p.Built {
		return nil
	}
	p.Built = true
	c.say("%s", build)
	code, err := tool.Run(ctx, []string{"sh", "-c", build}, p.Root, c.environ, c.errs)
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
	apps []spec.App) (err error) {
	switch {
	case p.OnServer && f.dryRun: // as it was the last time
		for i, app := range apps { // these are the sources, and those the result
			if old, to := p.Have[app.Name].Bundle, &apps[i].Bundle; !old.IsZero() {
				to.Name, to.Files, to.Bytes = old.Name, old.Files, old.Bytes
			}
		}
		for _, app := range p.Have {
			if len(app.Command) > 0 && strings.HasSuffix(app.Command[0], "/"+bundle.OwnNode) {
				p.Nodes = append(p.Nodes, strings.TrimPrefix(app.Command[0], spec.InRelease+"/"))
			}
		}
	case p.OnServer:
		if p.Nodes, err = f.server.run(ctx, c, client, apps, p.Have); err != nil {
			return err
		}
	}
	for i, app := range apps {
		apps[i] = p.UseOwnNode(app)
	}
	return nil
}

// suggestBuild adds a remedy to the error about an app file, if a build may make what is missing.
func (f *deployFlags) suggestBuild(p *project.Project, err error) error {
	if m, _ := project.ReadManifest(p.Root); m.Scripts["build"] != "" && strings.Contains(err.Error(), "script: there is no") {
		p.Say("if the build makes the script, add -build 'npm run build', or -build-on server")
	}
	return err
}
