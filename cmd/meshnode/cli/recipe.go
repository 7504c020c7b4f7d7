package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"meshnode/cmd/meshnode/kinds"
	"meshnode/cmd/meshnode/project"
	"meshnode/node/api"
	"meshnode/node/appfile"
	"meshnode/store/spec"
)

// findWorkspaceApp returns the folder of the app that a workspace stands for, unless its top was deployed before.
func (f *deployFlags) findWorkspaceApp(ctx context.Context, c *console, client *api.Client, top string) (string, error) {
	dir, err := kinds.FindApp(top)
	if dir == top {
		return top, nil
	}
	if status, failed := api.Ask(ctx, client, api.OpStatus, api.None{}); failed == nil {
		if found, _ := project.DeployedFrom(ctx, client, appNames(status), project.Origin(top), ""); len(found) > 0 &&
			project.Origin(top) != project.Origin(cmp.Or(dir, top+"/app")) {
			return top, nil
		}
	}
	if err != nil {
		return top, &usageError{err: err}
	}
	c.say("the app of this workspace is %s; for another one, name its folder", strings.TrimPrefix(dir, top+"/"))
	return dir, nil
}

// scriptChoice is what decides the script of a folder without an app file.
type scriptChoice struct {
	manifest project.Manifest
	typed    input
	old      spec.App // zero if the app is new
	from     api.Description
}

// chooseScript runs the build command, and returns what runs: as typed, by the table of kinds, or as before. Nil arguments stay as they
// were.
func (f *deployFlags) chooseScript(ctx context.Context, c *console, client *api.Client, p *project.Project, s scriptChoice) (
	r kinds.Recipe, err error,
) {
	r = kinds.Recipe{Script: s.typed.args[0], Args: s.typed.after}
	isTyped := r.Script != "" || r.Args != nil
	byTable := !isTyped && !f.app.Connects() && (s.old.Name == "" || s.from.Kind != "")
	if byTable && f.build == nil && s.old.Bundle.Build == "" {
		if early, _ := kinds.Detect(c.dir, true); early.Build != "" { // chooseRecipe reports the error
			f.build = &early.Build
		}
	}
	f.server.unbuilt = s.manifest.Scripts["build"] != ""
	if err := f.buildForScript(ctx, c, client, p, s.old); err != nil {
		return r, err
	}
	if byTable {
		r, err = f.chooseRecipe(c, p, s.old)
		r.Args = append([]string{}, r.Args...)
	} else if !isTyped {
		r.Script, r.Args, err = f.started(c, p, s.manifest, s.old, s.from.Start)
	}
	isFile := r.Script != "" && !strings.Contains(r.Script, " ")
	if isFile && f.build == nil && project.IsBuilt(ctx, c.dir, c.path(r.Script), c.environ) || byTable && project.HasBuildScript(c.dir) {
		f.app.Servers.Unbuilt = true // whether a build can make it is checked once all apps are known
	}
	return r, err
}

// chooseRecipe asks the table of kinds what a folder runs, and sets the flags that follow from that. -root goes before a static site's.
func (f *deployFlags) chooseRecipe(c *console, p *project.Project, old spec.App) (kinds.Recipe, error) {
	r, err := kinds.Detect(c.dir, f.id.cluster.Recording)
	switch {
	case f.app.Root() != "" && r.Script == "":
		if r.SPA || slices.Contains(old.Command, "-spa") {
			return kinds.Recipe{}, errors.Join(f.app.Assume("spa", "true"), f.app.Serve(f.app.Root(), "", nil, nil))
		}
		return kinds.Recipe{}, f.app.Serve(f.app.Root(), "", nil, nil)
	case err != nil:
		return r, &usageError{err: err}
	case r.Root == "." && old.Name != "" && !old.Serves():
		return r, usagef("the script of %s is gone; name it, or to publish this whole folder: -root .", old.Name)
	case r.Root != "":
		if old.Serves() {
			r.SPA = slices.Contains(old.Command, "-spa")
		}
		err = errors.Join(f.app.Assume("spa", strconv.FormatBool(r.SPA)), f.app.Serve(filepath.Join(c.dir, r.Root), "", nil, nil))
	case r.NeedsPort && old.Name == "" && !f.app.Says("host") && !f.app.Says("path"):
		err = f.app.Assume("port", project.DefaultPort)
	}
	if r.HasOwnPorts && old.Name == "" {
		err = errors.Join(err, f.app.Assume("mode", string(spec.ModePort)))
	}
	if f.id.current { // an older server would not tell the next deploy
		p.Kind, p.Follows = r.Kind, true
	} else if m, _ := project.ReadManifest(c.dir); r.Script != "" {
		script, _ := m.Start(c.dir, true)
		p.Follows = script == r.Script
	}
	if old.Name == "" && r.IsFramework {
		c.say("this is a project of %s: %s", r.Kind, cmp.Or(strings.TrimSpace(r.Line()), "the files in "+r.Root))
	}
	for _, note := range r.Notes {
		c.say("%s", note)
	}
	return r, err
}

// listProcessSuffixes returns what the lines of a Procfile add to the name of the main app.
func listProcessSuffixes(dir string) (suffixes []string) {
	r, _ := kinds.Detect(dir, true) // then it has none
	for _, process := range r.Others {
		suffixes = append(suffixes, "-"+process.Name)
	}
	return suffixes
}

// refuseLostHosts keeps a project's first app file, as init writes it, from taking away the hosts that flags have given.
func (f *deployFlags) refuseLostHosts(ctx context.Context, client *api.Client, p *project.Project) error {
	known, _ := f.id.cluster.Find(f.id.Project)
	for _, app := range p.Apps {
		old := p.Have[app.Name]
		if len(old.Web.Hosts) == 0 || len(app.Web.Hosts) > 0 || slices.Contains(f.file.keys[app.Name], "hosts") ||
			slices.Contains(old.Overrides(), spec.HostsOverride) {
			continue
		}
		if d, _ := api.Ask(ctx, client, api.OpDescribe, api.None{}, old.Name); d.Start || known.Source.File == spec.NoFile {
			return usagef("%s serves %s, and %s has no hosts; add hosts: ['%s'] and its other flags there, or hosts: [] to end that",
				app.Name, old.Web.Hosts[0], p.File, strings.Join(old.Web.Hosts, "', '"))
		}
	}
	return nil
}

// addProcesses adds the other lines of a Procfile to the project's one app. They have its variables, secrets and user.
func (f *deployFlags) addProcesses(ctx context.Context, c *console, client *api.Client, p *project.Project, others []kinds.Process) error {
	web, stage := p.Apps[0], f.file.cluster.Stage
	for _, process := range others {
		name := appfile.StagedName(strings.TrimSuffix(web.Name, "-"+stage)+"-"+process.Name, stage)
		have, err := existing(ctx, client, []spec.App{{Name: name}})
		if err != nil {
			return err
		}
		old, known := have[name]
		if known && old.ProjectName() != f.id.Project {
			return usagef("the line %s of the Procfile would be %s, which is another project's app; choose another -name", process.Name,
				name)
		}
		flags := appfile.NewFlags(flag.NewFlagSet("", flag.ContinueOnError))
		flags.Servers = f.app.Servers
		if known {
			p.Have[name] = old
			flags, err = flags.Changing(p.Localize(old))
		} else {
			c.say("%s runs the line %s of the Procfile", name, process.Name)
			err = errors.Join(flags.Assume("name", name), flags.Assume("total", "1"),
				flags.Assume("no-autorestart", strconv.FormatBool(process.IsStep())))
		}
		if err != nil {
			return err
		}
		app, _, err := flags.App(c.dir, c.environ, process.Script, append([]string{}, process.Args...))
		if err != nil {
			return usagef("the line %s of the Procfile: %v", process.Name, err)
		}
		app.Env, app.Process.SecretEnv = maps.Clone(web.Env), maps.Clone(web.Process.SecretEnv)
		app.Process.User, app.Process.Group = web.Process.User, web.Process.Group
		if !known && !process.IsStep() { // steps get them from ShareWithSteps
			app.Bundle.SharedPaths = slices.Clone(web.Bundle.SharedPaths)
		}
		if app, _ = appfile.KeepOverrides(app, old); process.IsStep() {
			p.Apps = slices.Insert(p.Apps, 0, app)
		} else {
			p.Apps = append(p.Apps, app)
		}
	}
	return nil
}

// addDefaultVariables gives a new project those of production. Any other is told of NODE_ENV once: before the cluster records it.
func (f *deployFlags) addDefaultVariables(c *console, p *project.Project) {
	known, _ := f.id.cluster.Find(f.id.Project)
	isNew := len(known.Apps) == 0 && !slices.ContainsFunc(p.Apps, func(app spec.App) bool { return p.Have[app.Name].Name != "" })
	p.AddDefaultVariables(isNew)
	if i := slices.IndexFunc(p.Apps, func(app spec.App) bool {
		return appfile.StartsNode(app.Command) && app.Env["NODE_ENV"]+app.Process.SecretEnv["NODE_ENV"] == ""
	}); i >= 0 && !isNew && !known.Recorded && f.id.cluster.Recording {
		c.say("%s has no NODE_ENV, so Express and others show stack traces to visitors; to set it: -env NODE_ENV=production",
			p.Apps[i].Name)
	}
}
