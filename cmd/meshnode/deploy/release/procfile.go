package release

import (
	"context"
	"errors"
	"flag"
	"maps"
	"slices"
	"strconv"
	"strings"

	"meshnode/cmd/meshnode/deploy/kinds"
	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
	"meshnode/store/spec"
)

// listProcessSuffixes returns the suffixes, like "-worker", that a Procfile's other processes add to the main app's name.
func listProcessSuffixes(dir string) (suffixes []string) {
	r, _ := kinds.Detect(dir) // on error there are none
	for _, process := range r.Others {
		suffixes = append(suffixes, "-"+process.Name)
	}
	if r.Line != "" && slices.ContainsFunc(r.Others, kinds.Process.MayBeMain) { // see chooseMainLine
		suffixes = append(suffixes, "-"+r.Line)
	}
	return suffixes
}

func (d *draft) nameProcess(main spec.App, line string) string {
	name := appfile.StagedName(strings.TrimSuffix(main.Name, "-"+d.Stage)+"-"+line, d.Stage)
	if d.preview != nil {
		return spec.QualifiedName(d.preview.Project, spec.ShortName(d.preview.Project, name))
	}
	return name
}

// chooseMainLine is for a Procfile without a web process. Older versions made its first line the main app, whatever its name.
func (d *draft) chooseMainLine(r kinds.Recipe, old spec.App) (kinds.Recipe, error) {
	if old.Name == "" {
		return r, r.CheckMainLine()
	}
	record, _ := d.id.cluster.Find(d.id.Project)
	hasOwnApp := func(line string) bool {
		return slices.ContainsFunc(record.Apps, func(app api.Outline) bool { return app.Name == d.nameProcess(old, line) })
	}
	i := slices.IndexFunc(r.Others, func(p kinds.Process) bool { return p.MayBeMain() && !hasOwnApp(p.Name) })
	running := slices.IndexFunc(r.Others, func(p kinds.Process) bool { return p.MayBeMain() && !hasOwnApp(p.Name) && runsProcess(old, p) })
	if running >= 0 && r.Line != "" && !runsProcess(old, kinds.Process{Script: r.Script, Args: r.Args}) {
		i = running
	} else if !hasOwnApp(r.Line) {
		i = -1
	}
	if i >= 0 {
		main := r.Others[i]
		r.Others[i] = kinds.Process{Name: r.Line, Script: r.Script, Args: r.Args, PM2: r.PM2}
		r.Line, r.Script, r.Args, r.PM2 = main.Name, main.Script, main.Args, main.PM2
	}
	return r, nil
}

func runsProcess(app spec.App, p kinds.Process) bool {
	line := strings.Join(append([]string{strings.TrimPrefix(p.Script, "./")}, p.Args...), " ")
	return strings.Contains(strings.Join(app.Command, " ")+" ", line+" ")
}

// shareNodeEnv gives each process the main app's NODE_ENV. After a failed first deploy, only some of them are new and get the default.
func (d *draft) shareNodeEnv() {
	value := findApp(d.folder.Apps, project.MainApp(d.folder.Apps)).Env["NODE_ENV"]
	for i, app := range d.folder.Apps {
		if value != "" {
			d.folder.Apps[i].Env = maps.Collect(maps.All(app.Env))
			d.folder.Apps[i].Env["NODE_ENV"] = value
		}
	}
}

// addProcfileApps adds an app for each further Procfile process. They inherit the main app's variables, secrets and user.
func (d *draft) addProcfileApps(ctx context.Context,
	procs []kinds.Process) error {
	web := d.findMainApp()
	for _, process := range procs {
		name := d.nameProcess(web, process.Name)
		current, err := FetchCurrent(ctx, d.Client, []spec.App{{Name: name}})
		if err != nil {
			return err
		}
		old, known := current[name]
		if !process.StartsByItself() && (!known || old.ProjectName() != d.id.Project) {
			d.Logf("the line %s of the Procfile does not start; to keep it running, call it %[1]s-worker; to run it once: "+
				"meshnode exec %s -- sh -c %s", process.Name, api.ShellQuote(web.Name), api.ShellQuote(process.Command))
			continue
		}
		if known && old.ProjectName() != d.id.Project {
			return usagef("the line %s of the Procfile would be %s, which is another project's app; choose another -name", process.Name,
				name)
		}
		flags := appfile.NewFlags(flag.NewFlagSet("", flag.ContinueOnError))
		flags.Servers = d.flags.Servers
		if known {
			d.folder.Current[name] = old
			old = d.folder.Localize(old)
		} else {
			d.Logf("%s runs %s", name, describeProcess(process))
			err = errors.Join(flags.SetDefault("name", name), flags.SetDefault("total", countWorkers(process)),
				flags.SetDefault("no-autorestart", strconv.FormatBool(process.IsStep())))
		}
		if err != nil {
			return err
		}
		script := appfile.Script{Dir: d.Dir, Name: process.Script, Args: append([]string{}, process.Args...), Main: &web}
		app, err := d.resolveWithPM2(process.PM2, flags, old, func() (spec.App, error) {
			resolved, err := appfile.Resolve(old, appfile.Given{Flags: flags, Environ: d.Environ, Script: &script})
			return resolved.App, err
		})
		if err != nil {
			return loadError{usagef("the line %s of the Procfile: %v", process.Name, err)}
		}
		for _, variable := range d.Options.ListVariables() { // a flag of this deploy outranks an earlier one
			app = app.WithSettingOf(spec.VariableOverride+variable, web)
		}
		if !known && !process.IsStep() { // steps (run once per deploy) get their paths from ShareWithSteps
			app.Bundle.SharedPaths = slices.DeleteFunc(slices.Clone(web.Bundle.SharedPaths), d.folder.MayBeSavedByRename)
		}
		if process.IsStep() {
			d.folder.Apps = slices.Insert(d.folder.Apps, 0, app)
		} else {
			d.folder.Apps = append(d.folder.Apps, app)
		}
	}
	d.limitProcfileRotation()
	return nil
}

// limitProcfileRotation takes a new process to have had what the main app had.
func (d *draft) limitProcfileRotation() {
	main := d.folder.Current[project.MainApp(d.folder.Apps)]
	if main.Name == "" {
		return
	}

	before := slices.Clone(d.folder.Apps)
	for i, app := range before {
		old, isKnown := d.folder.Current[app.Name]
		if !isKnown {
			old = main
		}
		old.Name = app.Name
		before[i] = old
	}
	d.LimitRotation(d.Options, d.folder.Apps, before)
}

func describeProcess(process kinds.Process) string {
	if process.IsImplied {
		return process.Command
	}
	return "the line " + process.Name + " of the Procfile"
}
