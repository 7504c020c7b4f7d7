package release

import (
	"cmp"
	"context"
	"io"
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
	"meshnode/node/portable/secrets"
	"meshnode/store/spec"
)

// harmlessValueRE matches a number, perhaps with its unit, and one short word.
var harmlessValueRE = regexp.MustCompile(`^(-?\d+(\.\d+)?[a-zA-Z]{0,3}|[a-zA-Z]{1,12}\d{0,2}|)$`)

// checkStageVariables refuses the variables that a stage would have in common with production, unless a flag has named them.
func (d *draft) checkStageVariables(ctx context.Context) error {
	if d.Stage == "" || d.AllowProductionSecrets {
		return nil
	}
	running, err := d.fetchProduction(ctx)
	if err != nil {
		return err
	}
	described := d.readAsProduction(ctx, running)

	var common []string
	for _, app := range d.folder.Apps {
		for _, name := range slices.Concat(slices.Collect(maps.Keys(app.Env)), app.SecretVariables()) {
			if d.needsSharing(app, name) && d.isInProduction(app, name, running, described) {
				common = append(common, name)
			}
		}
	}
	if len(common) == 0 {
		return nil
	}

	common = slices.Compact(slices.Sorted(slices.Values(common)))
	remedy := "give the stage its own, as with -secret-env " + api.ShellQuote(common[0]) + ", or share it with "
	if d.preview != nil {
		remedy = "give all previews their own: meshnode preview set -project " + api.ShellQuote(d.preview.Of) + " -secret-env " +
			api.ShellQuote(common[0]) + "; or share it, there or here, with "
	}
	return api.Errorf(api.CodeConflict, remedy+"-shared-env "+api.ShellQuote(strings.Join(common, ",")),
		"nothing was changed: %s would get production's %s", d.id.Project, strings.Join(common, ", "))
}

func (d *draft) needsSharing(app spec.App, name string) bool {
	key := spec.VariableOverride + name
	isNamed := slices.Contains(app.Overrides, key) || slices.Contains(d.Options.ListVariables(), name) ||
		slices.Contains(d.listSharedEnv(), name)
	value, isPlain := app.Env[name]
	isReference := slices.ContainsFunc(spec.Engines(), func(e spec.Engine) bool { // each copy fills in its own database
		return strings.HasPrefix(value, spec.ReferencePrefix(e.Variable()))
	})
	isHarmless := isPlain &&
		(secrets.IsPublic(name) || harmlessValueRE.MatchString(value) || isReference)
	return !isNamed &&
		!isHarmless &&
		!slices.Contains(app.Defaults, key) &&
		app.Variable(name) != spec.Masked
}

// isInProduction compares with the app file too, because a stage usually gets a new variable first. The shell has the same value for
// both, whichever it is meant for, so only the running apps tell about that.
func (d *draft) isInProduction(app spec.App, name string, running, described []spec.App) bool {
	has := func(other spec.App) bool {
		return other.Variable(name) == app.Variable(name) && !slices.Contains(other.Defaults, spec.VariableOverride+name)
	}
	isFromShell := slices.ContainsFunc(d.offers, func(o offer) bool {
		return o.app == app.Name &&
			o.name == name &&
			(o.isSecret || d.Getenv(name) == o.value)
	})
	return slices.ContainsFunc(running, has) || (!isFromShell && slices.ContainsFunc(described, has))
}

func (d *draft) fetchProduction(ctx context.Context) ([]spec.App, error) {
	record, _ := d.id.cluster.Find(d.id.original.Project)
	var names []string
	for _, app := range record.Apps {
		names = append(names, app.Name)
	}
	if len(names) == 0 {
		return nil, nil
	}

	apps, err := d.Client.Apps(ctx, names)
	return slices.Collect(maps.Values(apps)), err
}

// readAsProduction returns the apps of the app file as production would get them. If that fails, they are those of the stage.
func (d *draft) readAsProduction(ctx context.Context, running []spec.App) []spec.App {
	if !d.isFile {
		return nil
	}

	file := d.file
	file.cluster.Stage, file.cluster.Running, file.cluster.Unbuilt = "", nil, true
	file.Profile = "production"
	if len(running) > 0 {
		file.Profile = appfile.NoEnv
	}
	for _, app := range running {
		file.Profile = cmp.Or(app.Process.Environment, file.Profile)
	}

	quiet := d.rewindStdin()
	quiet.Output, quiet.Logf = io.Discard, func(string, ...any) {}
	apps, err := file.read(ctx, quiet, d.name)
	if err != nil {
		return d.folder.Apps
	}
	return apps
}

// addStageEnvFiles lets a file like .env.staging stand for the .env beside it, which is the one that most apps read.
func (b *builder) addStageEnvFiles(files map[string]offer) {
	if b.Stage == "" {
		return
	}
	for _, dir := range b.folder.ListSettingsFolders() {
		name, _ := filepath.Rel(b.folder.Root, filepath.Join(dir, ".env")) // both are absolute
		own, key := name+"."+b.Stage, spec.SecretFilePrefix+name
		_, isOffered := files[spec.SecretFilePrefix+own]
		_, isShared := files[key]
		isCommitted := stat.MayExist(filepath.Join(dir, ".env")) && !b.selection.IsLocal(name)
		if !filepath.IsLocal(name) ||
			isShared ||
			isCommitted ||
			slices.Contains(b.listNamedFiles(), name) {
			continue
		}

		if text := project.ReadText(b.folder.Root, own); text != "" {
			files[key] = offer{name: key, value: secrets.EncodeFile([]byte(text)), isSecret: true, isNamed: !isOffered, isDerived: true}
		}
	}
}

// checkStageFiles stops once at a stored file that a stage of 0.1.0 has got unasked, and so lacks the mark of markStageSettings.
func (b *builder) checkStageFiles(kept []string, files map[string]offer) error {
	if b.Stage == "" || b.AllowProductionSecrets {
		return nil
	}
	for _, key := range kept {
		name := strings.TrimPrefix(key, spec.SecretFilePrefix)
		isMarked := func(app spec.App) bool { return slices.Contains(app.Overrides, spec.VariableOverride+key) }
		_, isOffered := files[key]
		isOwn := path.Base(name) == ".env."+b.Stage || slices.Contains(b.listSharedEnv(), name)
		if isOffered || isOwn || slices.ContainsFunc(b.siblings, isMarked) {
			continue
		}

		remedy := "to remove it, add -secret-env " + api.ShellQuote(key+"-") + "; to keep it, add -shared-env " + api.ShellQuote(name)
		return api.Errorf(api.CodeConflict, remedy, "nothing was changed: %s runs with a stored %s, which may be production's",
			b.id.Project, name)
	}
	return nil
}

// markStageSettings records as overrides what is the stage's own: its files, and the variables of flags.
func (b *builder) markStageSettings(app spec.App) spec.App {
	if b.Stage == "" || b.AllowProductionSecrets {
		return app
	}
	for _, name := range slices.Concat(slices.Sorted(maps.Keys(app.Env)), slices.Sorted(maps.Keys(app.Process.SecretEnv))) {
		key := spec.VariableOverride + name
		isOwn := spec.IsSecretFile(name) || slices.Contains(b.Options.ListVariables(), name)
		isShared := slices.Contains(b.listSharedEnv(), strings.TrimPrefix(name, spec.SecretFilePrefix))
		if spec.IsSecretFile(name) && isShared {
			app = app.WithOverride(key, false)
		} else if isOwn && !slices.Contains(app.Overrides, key) {
			app = app.WithOverride(key, true)
		}
	}
	return app
}
