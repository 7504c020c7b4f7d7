package release

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
	"meshnode/node/portable/secrets/secretfile"
	"meshnode/store/spec"
)

func (d *draft) loadFromAppFile(ctx context.Context) (err error) {
	if d.Args != nil {
		return usagef("too many arguments; give only one app file")
	}
	p := &d.folder
	p.File = d.name
	d.flags.AllowOverrides()
	d.file = AppFile{Only: d.Only, SwitchEnv: d.SwitchEnv, deploys: true,
		cluster: appfile.Cluster{Stage: d.Stage, Unbuilt: d.flags.Servers.Unbuilt}}
	if err := d.preparePM2File(); err != nil {
		return err
	}
	var trace appfile.Trace
	if err := d.readAndIdentify(appfile.WithTrace(ctx, &trace)); err != nil {
		return err
	}
	p.Secrets = secretfile.EvaluatedSecretFiles(d.absPath(p.File), trace, d.Environ, readRegularFile)
	d.decisions = append(d.decisions, Decision{"apps", strings.Join(spec.NamesOf(p.Apps), ", "), p.File + " lists them"})
	if d.loadErr != nil {
		d.fetchUnbuiltHistory(ctx, p.Apps)
	}
	d.resolveFolders()
	if err := d.stageApps(ctx, p.Apps); err != nil {
		return err
	}
	d.useClusterNames(p.Apps)
	origins := d.readOrigins(ctx, trace)
	d.offers = origins.listOffers(p.Apps)
	p.Current, err = FetchCurrent(ctx, d.Client, p.Apps)
	if err != nil {
		return err
	}
	err = cmp.Or(d.addPredecessors(ctx), d.fetchSiblings(ctx))
	d.keepScriptSettings()
	d.keepLackingVariables(origins)
	err = errors.Join(err, d.refuseLostHosts(ctx), d.file.CheckProfile(p.Apps, p.Current), d.resolveSettings(ctx))
	if err == nil {
		err = d.completePM2File(ctx)
	}
	d.history.fetch(ctx, d.Client, slices.Sorted(slices.Values(spec.NamesOf(slices.Collect(maps.Values(p.Current))))))
	d.command = d.findBuildCommand(p.Apps)
	return err
}

// readAndIdentify reads the file a second time if its apps have other names in the cluster, which stores settings such as -env by name.
func (d *draft) readAndIdentify(ctx context.Context) (err error) {
	if err := d.readFile(ctx); err != nil {
		return err
	}
	folder := d.file.describeFile(filepath.Dir(d.absPath(d.name)), d.name, slices.Clone(d.folder.Apps))
	folder.guessed = d.file.GuessedNames()
	d.flags.ChooseSite(folder.apps, len(folder.allNames))
	folder.allNames = slices.Concat(folder.allNames, d.listProcessNames(folder.apps))
	for i, app := range folder.apps {
		withFlags, err := appfile.Resolve(spec.App{}, appfile.Given{Flags: d.flags, Environ: d.Environ, File: &app})
		if err == nil { // resolveSettings reports the error
			folder.apps[i] = withFlags.App
		}
	}
	d.id, err = d.identifyFile(ctx, d.withProjectFlag(folder))
	aliases, differs := make(map[string]string), false
	for name, inCluster := range d.id.Names {
		stored := cmp.Or(d.id.Renamed[inCluster], inCluster)
		aliases[stored], differs = name, differs || stored != name
	}
	if err != nil || !differs {
		return err
	}
	d.file.aliases = aliases
	return d.readFile(ctx)
}

func (d *draft) readFile(ctx context.Context) (err error) {
	d.notes = nil
	d.printed.Reset()
	d.folder.Apps, err = d.file.LoadWithFlags(ctx, d.rewindStdin(), d.name, d.flags)
	if err == nil || errors.As(err, new(UsageError)) {
		return err
	}
	if d.file.cluster.Unbuilt { // the file may still name the build that makes it valid
		namesOnly := d.file
		namesOnly.names = true
		apps, _ := namesOnly.read(ctx, d.rewindStdin(), d.name)
		d.command = d.findBuildCommand(apps)
		d.fetchUnbuiltHistory(ctx, apps)
	}
	return loadError{err}
}

// fetchUnbuiltHistory lets a new stage build where its original does.
func (d *draft) fetchUnbuiltHistory(ctx context.Context, apps []spec.App) {
	for _, app := range apps {
		d.history.fetch(ctx, d.Client, []string{d.id.NameOf(appfile.StagedName(app.Name, d.Stage))})
		if d.Stage != "" {
			d.history.fetch(ctx, d.Client, []string{d.id.original.NameOf(app.Name)})
		}
	}
}

func (d *draft) rewindStdin() Caller {
	c := d.Caller
	c.Stdin = io.MultiReader(bytes.NewReader(d.stdin.Bytes()), io.TeeReader(d.Stdin, &d.stdin))
	return c
}

func (d *draft) findBuildCommand(apps []spec.App) (command string) {
	for _, app := range apps {
		command = cmp.Or(command, app.Bundle.Build)
	}
	return d.buildCommandOr(command)
}

func (d *draft) resolveFolders() {
	p, fileDir := &d.folder, filepath.Dir(d.absPath(d.name))
	folders := []string{fileDir}
	for i, app := range p.Apps {
		p.Apps[i] = p.ResolveAppDir(app, fileDir)
		if project.UsesFiles(app) {
			folders = append(folders, p.Apps[i].Dir)
		}
	}
	if !d.isFolderNamed {
		p.Root = project.CommonFolder(folders)
	}
}

// addPredecessors lets each renamed app inherit the settings stored under its previous name.
func (d *draft) addPredecessors(ctx context.Context) error {
	if len(d.id.Renamed) == 0 {
		d.id.Renamed = nil
		return nil
	}
	previous, err := d.Client.Apps(ctx, slices.Collect(maps.Values(d.id.Renamed)))
	for name, oldName := range d.id.Renamed {
		app, exists := previous[oldName]
		if exists && d.folder.Current[name].Name != "" { // a reverted rename: both apps exist
			d.folder.Current[oldName] = app
		} else if exists {
			d.folder.Current[name] = app
		}
	}
	return err
}

// refuseLostHosts stops a project's first app file, such as one from "meshnode init", from dropping hosts that were set by flags.
func (d *draft) refuseLostHosts(ctx context.Context) error {
	record, _ := d.id.cluster.Find(d.id.Project)
	for _, app := range d.folder.Apps {
		old := d.folder.Current[app.Name]
		if len(old.Web.Hosts) == 0 || len(app.Web.Hosts) > 0 || slices.Contains(d.file.keys[app.Name], "hosts") ||
			slices.Contains(old.Overrides, spec.HostsOverride) {
			continue
		}
		// Start (the app runs package.json's start script) and NoFile both mean that the last deploy had no app file.
		desc, _ := api.Ask(ctx, d.Client, api.OpDescribe, api.None{}, old.Name)
		if desc.Start || record.Source.File == spec.NoFile {
			return usagef("%s serves %s, but %s has no hosts; add hosts: ['%s'] and any other settings you gave as flags (such as tls), "+
				"or hosts: [] to remove the site", app.Name, old.Web.Hosts[0], d.folder.File,
				strings.Join(old.Web.Hosts, "', '"))
		}
	}
	return nil
}

func readRegularFile(path string) ([]byte, error) {
	if !stat.IsRegular(path) {
		return nil, fs.ErrNotExist
	}
	return os.ReadFile(path)
}
