package release

import (
	"context"
	"maps"
	"path/filepath"
	"slices"

	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/portable/api"
	"meshnode/node/portable/secrets"
	"meshnode/store/spec"
)

// dotenvFile is a file whose variables a framework may build into its pages.
type dotenvFile struct {
	name      string // from the project's root
	variables map[string]string
	isSent    bool
}

// listDotenvFiles returns the files that a build on this machine would load, the one that wins last. It returns none for a folder that is
// sent as it is.
func (d *draft) listDotenvFiles(ctx context.Context) ([]dotenvFile, error) {
	selection, err := d.folder.Select(ctx, d.newFileRules())
	if err != nil || selection.IsAsIs {
		return nil, err
	}

	var files []dotenvFile
	for _, dir := range d.folder.ListSettingsFolders() {
		for _, base := range slices.Backward(append([]string{".env." + d.Stage}, project.ListDotenvFiles()...)) {
			full := filepath.Join(dir, base)
			name, _ := filepath.Rel(d.folder.Root, full) // both are absolute
			file := dotenvFile{name: name, variables: project.ReadEnvFile(dir, base)}
			file.isSent = slices.Contains(slices.Concat(selection.Settings, d.listNamedFiles()), name) ||
				(len(file.variables) > 0 && project.IsCommitted(ctx, d.folder.Root, full, d.Environ))
			files = append(files, file)
		}
	}
	return files, nil
}

// describeBuildSettings returns a text that changes if a build on this machine would load other env files.
func (d *draft) describeBuildSettings(ctx context.Context) string {
	files, _ := d.listDotenvFiles(ctx) // the selection of the files reports it
	text := d.Stage
	for _, file := range files {
		if file.isSent {
			text += " " + file.name
		}
	}
	return text
}

// reachesPages reports whether a file has a variable that the build may use, and that the apps do not override.
func (b *builder) reachesPages(file dotenvFile) bool {
	given := secrets.ParseEnviron(b.listBuildVariables())
	for name := range file.variables {
		if _, isGiven := given[name]; !isGiven && (secrets.IsPublic(name) || b.folder.IsStatic()) {
			return true
		}
	}
	return false
}

// checkDotenvFiles stops a build that would put other values into the pages without being told to.
func (b *builder) checkDotenvFiles(ctx context.Context) error {
	if b.choice.Place == "" {
		return nil
	}
	files, err := b.listDotenvFiles(ctx)
	if err != nil {
		return err
	}

	for _, file := range files {
		isStored := slices.Contains(b.listStoredFiles(), spec.SecretFilePrefix+file.name)
		switch {
		case slices.Contains(b.listNamedFiles(), file.name):
		case isStored &&
			b.choice.Place == BuildHere &&
			b.Stage == "" &&
			(b.reachesPages(file) || b.folder.IsStatic()):
			err = b.checkStoredDotenv(ctx, file)
		case !isStored &&
			!file.isSent &&
			b.reachesPages(file) &&
			b.wasBuiltByHand():
			err = b.confirmBuildWithout(file.name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// wasBuiltByHand reports whether the running release may come from a build that has loaded all env files of this machine.
func (b *builder) wasBuiltByHand() bool {
	isDeployed := !b.newFileRules().IsFirst
	isBuiltHere := (b.history.BuildOn == "" || b.history.BuildOn == BuildHere) &&
		(b.history.HadOutput || b.command != "")
	return isDeployed && isBuiltHere && !b.describeBuild(b.facts).Record.HasWritten()
}

func (b *builder) confirmBuildWithout(name string) error {
	problem := b.id.Project + " may have been built with " + name + ", which now stays on this machine"
	if b.KeepEnv ||
		(b.Confirm != nil && !b.DryRun && b.Confirm(problem+". Build without?")) {
		return nil
	}

	flag := "-secret-env " + api.ShellQuote(spec.SecretFilePrefix+name)
	return api.Errorf(api.CodeConflict, "to go on using it, add "+flag+"; to do without, add -keep-env", "nothing was changed: %s", problem)
}

// checkStoredDotenv refuses a build on this machine unless the file is what the apps will have. The stored one cannot be read.
func (b *builder) checkStoredDotenv(ctx context.Context, file dotenvFile) error {
	const remedy = "to build with the stored one, add -build-on server"
	content, err := readSetting(b.folder.Root, file.name)
	if err != nil {
		return api.Errorf(api.CodeConflict, remedy, "nothing was changed: this machine lacks %s, which the build needs", file.name)
	}

	o := b.newFileOffer(file.name, content)
	o.app = project.MainApp(b.folder.Apps)
	s := b.newSettler()
	err = s.settle(ctx, slices.Clone(b.folder.Apps), []offer{o})
	if err != nil {
		return err
	}

	if replaces, differs := b.answers[s.digest(o)]; differs && !replaces {
		return api.Errorf(api.CodeConflict, remedy, "nothing was changed: the build would put %s into the pages", describeOffer(o))
	}
	return nil
}

// hideStayingVariables keeps what frameworks build into pages from coming out of env files that stay here. A stage gets none of their
// variables. Each gets the value of the files that are sent, since a variable outranks every file.
func (b *builder) hideStayingVariables(ctx context.Context, environ []string) ([]string, error) {
	files, err := b.listDotenvFiles(ctx)
	if err != nil {
		return nil, err
	}

	sent, staying := make(map[string]string), make(map[string]string)
	for _, file := range files {
		if file.isSent {
			maps.Copy(sent, file.variables)
		} else {
			maps.Copy(staying, file.variables)
		}
	}

	given, shared := secrets.ParseEnviron(environ), b.listSharedEnv()
	for _, name := range slices.Sorted(maps.Keys(staying)) {
		_, isGiven := given[name]
		isHidden := secrets.IsPublic(name) ||
			(b.Stage != "" && !slices.Contains(shared, name) && !b.AllowProductionSecrets)
		if isHidden && !isGiven {
			environ = append(environ, name+"="+sent[name])
		}
	}
	return environ, nil
}
