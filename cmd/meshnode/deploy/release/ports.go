package release

import (
	"path"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/portable/secrets"
	"meshnode/store/spec"
)

// choosePorts replaces meshnode's default for PORT by the project's own port. It sets the number where it can, so that the app also
// listens if it never reads the file that has it. Clients may connect to the port of a running app that is no site, so that stays.
func (b *builder) choosePorts(apps []spec.App) {
	const key = spec.VariableOverride + "PORT"
	for i, app := range apps {
		if slices.Contains(b.Options.ListVariables(), "PORT") {
			apps[i].Defaults = slices.DeleteFunc(slices.Clone(app.Defaults), func(other string) bool { return other == key })
			continue
		}
		isInUse := b.folder.Current[app.Name].Env["PORT"] != "" && !app.Web.IsSite()
		if !project.HasDefaultPort(app) || isInUse {
			continue
		}

		port := b.findPort(app)
		if port != "" {
			apps[i] = app.WithVariable("PORT", port, false)
			continue
		}
		apps[i] = app.WithSetting(key, spec.App{})
		apps[i].Defaults = slices.DeleteFunc(apps[i].Defaults, func(other string) bool { return other == key })
	}
}

// findPort returns "" if the app has a port whose number cannot be read.
func (b *builder) findPort(app spec.App) string {
	dir := path.Join(".", strings.TrimPrefix(app.Dir, spec.InRelease))
	for _, name := range b.listEnvFiles(app, dir) {
		variables, isKnown := b.readReleaseEnvFile(app, name)
		port := variables["PORT"]
		switch {
		case !isKnown:
			return app.Env["PORT"]
		case spec.ValidateListen(":"+port) == nil:
			return port
		case port != "":
			return ""
		}
	}

	port, isSet := project.FindOwnPort(filepath.Join(b.folder.Root, dir), func(name string) bool {
		return b.selection.IsLocal(path.Join(dir, name))
	})
	if !isSet {
		return project.DefaultPort
	}
	return port
}

// listEnvFiles returns the files from which an app may load variables, the one that wins first.
func (b *builder) listEnvFiles(app spec.App, dir string) (names []string) {
	manifest, _ := project.ReadManifest(filepath.Join(b.folder.Root, dir)) // package.json is optional
	for word := range strings.FieldsSeq(strings.Join(app.Command, " ") + " " + manifest.Scripts["start"]) {
		name := word[strings.LastIndex(word, "=")+1:]
		if secrets.IsEnvFile(name, []string{word}) && !path.IsAbs(name) {
			names = append(names, path.Join(dir, name))
		}
	}
	for _, name := range slices.Concat(project.ListDotenvFiles(), secrets.ListUsualEnvFiles()) {
		names = append(names, path.Join(dir, name))
	}
	return names
}
