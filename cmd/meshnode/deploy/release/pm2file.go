package release

import (
	"cmp"
	"context"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/identity"
	"meshnode/cmd/meshnode/deploy/kinds"
	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
	"meshnode/store/spec"
)

// followPM2File chooses the app file that the project's Procfile or start script gives to PM2. A file of meshnode's own takes precedence.
func (s *source) followPM2File(ctx context.Context) {
	file := kinds.FindPM2File(s.caller.Dir)
	if file == nil || s.Args != nil || !stat.IsRegular(s.caller.absPath(file.Path())) {
		return
	}
	isSame := s.name != "" && filepath.Clean(s.caller.absPath(s.name)) == s.caller.absPath(file.Path())
	isNamed := s.Target != "" && !s.isFolderNamed
	if !isSame &&
		(isNamed || s.Options.Root() != "" || strings.HasPrefix(strings.ToLower(s.name), "meshnode.")) {
		return
	}
	s.hasUsualFile = s.name != ""
	if !s.hasUsualFile {
		previous := s.findScriptProject(ctx)
		if previous.Name != "" && !s.runsDetectedCommand(ctx, previous) {
			return
		}
		s.scriptProject = previous.Name
	}
	s.pm2File = file
	if !isSame {
		s.name = file.Path()
		s.isFolderNamed = true // the file may lie in a folder of its own
		s.caller.Logf("using %s, which %s gives to PM2", s.name, file.Origin)
	}
}

// findScriptProject returns the one project that was deployed from this folder without an app file, or none.
func (s *source) findScriptProject(ctx context.Context) api.Project {
	all, _ := identity.FetchProjects(ctx, s.caller.Client) // the next request reports an unreachable node
	origin := project.Origin(s.caller.Dir)
	found := slices.DeleteFunc(all.Projects, func(p api.Project) bool {
		isFromHere := slices.Contains(p.Source.Origins, origin) && cmp.Or(s.Project, p.Name) == p.Name
		return !isFromHere ||
			p.Source.File != spec.NoFile ||
			p.Source.Stage != "" ||
			len(p.Apps) == 0
	})
	if len(found) != 1 {
		return api.Project{}
	}
	return found[0]
}

// runsDetectedCommand is false if the operator has named the project's script, which later deploys keep.
func (s *source) runsDetectedCommand(ctx context.Context, p api.Project) bool {
	return slices.ContainsFunc(p.Apps, func(app api.Outline) bool {
		desc, _ := api.Ask(ctx, s.caller.Client, api.OpDescribe, api.None{}, app.Name) // in doubt, the script stays
		return desc.Kind != "" || desc.Start
	})
}

// preparePM2File has the app file read as PM2's command would read it.
func (d *draft) preparePM2File() error {
	file := d.pm2File
	if file == nil {
		return nil
	}
	d.Environ = slices.Concat(d.Environ, file.Variables)
	if d.Stage == "" { // the command's --env is production's
		d.file.start.Env = file.Option("env", d.lookUpVariable(spec.App{}))
	}
	if d.Only == "" {
		d.file.start.Only = file.Only
	}
	if file.Dir == "" {
		return nil
	}
	return d.flags.SetDefault("cwd", file.Dir)
}

// identifyFile also finds the project that was deployed from this folder before PM2's command led to its file.
func (d *draft) identifyFile(ctx context.Context, folder folderApps) (folderProject, error) {
	id, err := identifyProject(ctx, d.Client, folder)
	if d.pm2File == nil {
		return id, err
	}
	if err == nil && !id.IsNew {
		return id.withScriptAsPredecessor(folder, d.Stage), nil
	}
	folder.source = identity.ReadSource(d.Dir, "", d.Stage)
	if d.scriptProject != "" { // the file's apps may have other names
		folder.name, folder.byFlag = d.scriptProject, true
	}
	ofFolder, folderErr := identifyProject(ctx, d.Client, folder)
	if folderErr == nil &&
		(!ofFolder.IsNew || (ofFolder.original.Project != "" && !ofFolder.original.IsNew)) {
		return ofFolder.withScriptAsPredecessor(folder, d.Stage), nil
	}
	return id, err
}

// withScriptAsPredecessor lets the file's main app replace the app that ran PM2 itself, which was named after the package.
func (id folderProject) withScriptAsPredecessor(folder folderApps, stage string) folderProject {
	record, _ := id.cluster.Find(id.Project)
	main, previous := id.NameOf(appfile.StagedName(project.MainApp(folder.apps), stage)), id.NameOf(record.Source.MainApp)
	isInFile := slices.ContainsFunc(folder.allNames, func(name string) bool {
		return id.NameOf(appfile.StagedName(name, stage)) == previous
	})
	if record.Source.File == spec.NoFile &&
		len(id.Renamed) == 0 &&
		!isInFile &&
		hasApp(record, previous) &&
		!hasApp(record, main) {
		id.Renamed = map[string]string{main: previous}
	}
	return id
}

func hasApp(record api.Project, name string) bool {
	return slices.ContainsFunc(record.Apps, func(app api.Outline) bool { return app.Name == name })
}

// lookUpVariable returns the values that this deploy's flags and the running app give to variables.
func (d *draft) lookUpVariable(old spec.App) func(string) string {
	app, _ := d.Options.ApplyEnv(spec.App{Env: old.Env}, d.Environ) // resolving the app reports the error
	return func(name string) string { return app.Env[name] }
}

// completePM2File adds what the command says besides the file's apps.
func (d *draft) completePM2File(ctx context.Context) error {
	d.reportEnvironments()
	file := d.pm2File
	if file == nil {
		return nil
	}
	if file.Wrapper != "" {
		d.Logf("warning: %s runs PM2 behind %s, which is left out; put its variables into %s", file.Origin, file.Wrapper, d.name)
	}
	for i, app := range d.folder.Apps {
		for _, variable := range slices.Backward(file.Variables) {
			name, value, _ := strings.Cut(variable, "=")
			if !app.HasVariable(name) { // as in PM2, the file's own value wins
				app = app.WithVariable(name, value, false)
			}
		}
		d.folder.Apps[i] = app
	}
	if d.Only != "" {
		return nil
	}
	processes := d.listFileProcesses()
	if len(processes) == 0 {
		return nil
	}
	err := d.addProcfileApps(ctx, processes)
	for _, app := range d.folder.Apps {
		err = cmp.Or(err, MaskUnchangedSecrets(ctx, d.Client, app))
	}
	return err
}

// listFileProcesses returns the processes beside the file's apps. A project that has run by its file alone gets no new one unasked.
func (d *draft) listFileProcesses() (processes []kinds.Process) {
	record, _ := d.id.cluster.Find(d.id.Project)
	ranWithout := d.hasUsualFile && d.pm2File.HasProcfile && d.hasLastingApp()
	for _, process := range d.pm2File.Others {
		name := d.nameProcess(d.findMainApp(), process.Name)
		switch {
		case slices.Contains(spec.NamesOf(d.folder.Apps), name):
		case ranWithout && !hasApp(record, name) && process.StartsByItself():
			d.Logf("the line %s of the Procfile has never run here; to run it, add it to %s", process.Name, d.name)
		default:
			processes = append(processes, process)
		}
	}
	return processes
}

func (d *draft) findMainApp() spec.App { return findApp(d.folder.Apps, project.MainApp(d.folder.Apps)) }

// listProcessNames returns the names of the apps that the processes beside the file's apps would get.
func (d *draft) listProcessNames(apps []spec.App) (names []string) {
	if d.pm2File == nil || len(apps) == 0 {
		return nil
	}
	for _, process := range d.pm2File.Others {
		names = append(names, project.MainApp(apps)+"-"+process.Name)
	}
	return names
}

// keepScriptSettings is for a project that ran PM2 as a script. Its variables and hosts came from flags, so they outlast the file.
func (d *draft) keepScriptSettings() {
	record, _ := d.id.cluster.Find(d.id.Project)
	if d.pm2File == nil || record.Source.File != spec.NoFile {
		return
	}
	for name, old := range d.folder.Current {
		for _, variable := range slices.Concat(slices.Sorted(maps.Keys(old.Env)), slices.Sorted(maps.Keys(old.Process.SecretEnv))) {
			if key := spec.VariableOverride + variable; !slices.Contains(old.Defaults, key) {
				old = old.WithOverride(key, true)
			}
		}
		onlyHosts := old
		onlyHosts.Web = spec.Web{Hosts: old.Web.Hosts}
		if len(old.Web.Hosts) > 0 && len(spec.Diff(old.WithDefaults(), onlyHosts.WithDefaults())) == 0 { // else see refuseLostHosts
			old = old.WithOverride(spec.HostsOverride, true)
		}
		d.folder.Current[name] = old
	}
}

// reportEnvironments says where the command's --env applies for the first time or not at all, and where env_production is unused.
func (d *draft) reportEnvironments() {
	wanted := d.file.start.Env
	for _, app := range d.folder.Apps {
		has, old := app.Process.Environment, d.folder.Current[app.Name]
		switch {
		case d.file.Profile != "" || d.Stage != "":
		case wanted != "" && has != wanted:
			d.Logf("%s keeps -env %s, although %s has --env %s", app.Name, cmp.Or(has, appfile.NoEnv), d.pm2File.Origin, wanted)
		case wanted != "" && old.Process.Environment != has:
			d.Logf("%s gets env_%s, because %s has --env %[2]s", app.Name, wanted, d.pm2File.Origin)
		case has == "" && slices.Contains(d.file.keys[app.Name], "env_production"):
			d.Logf("warning: %s runs without its env_production; to use it: meshnode deploy -env production", app.Name)
		}
	}
}
