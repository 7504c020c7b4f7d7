package release

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/feature"
	"meshnode/node/portable/appfile"
	"meshnode/node/portable/bundle"
	"meshnode/node/portable/secrets"
	"meshnode/node/portable/text/plaintext"
	"meshnode/store/spec"
)

// maxSecretFilesBytes is what fits into spec.MaxAppBytes once it is encrypted.
const maxSecretFilesBytes = 88 << 10

// listStoredFiles returns the keys of the secret files that the project's apps have.
func (d *draft) listStoredFiles() (keys []string) {
	for _, app := range d.siblings {
		for key := range app.Process.SecretEnv {
			if spec.IsSecretFile(key) && !app.HasLeftItsFile() && app.ReplacedBy == "" {
				keys = append(keys, key)
			}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(keys)))
}

// listNamedFiles returns the paths of the files that -secret-env sets or removes.
func (d *draft) listNamedFiles() (paths []string) {
	for _, key := range d.Options.ListVariables() {
		if name, isFile := strings.CutPrefix(key, spec.SecretFilePrefix); isFile {
			paths = append(paths, name)
		}
	}
	return paths
}

// ReadNamedFiles returns the values of the files that -secret-env names, by key. Their paths start at root.
func (c Caller) ReadNamedFiles(flags *appfile.Flags, root string) (map[string]string, error) {
	files := flags.ListSecrets(c.Environ)
	maps.DeleteFunc(files, func(key, _ string) bool { return !spec.IsSecretFile(key) })
	for key, value := range files {
		name := strings.TrimPrefix(key, spec.SecretFilePrefix)
		if !filepath.IsLocal(name) || name != path.Clean(name) {
			return nil, usagef("-secret-env %s: give the path from the top of the project, like file:keys/jwt.pem", key)
		}
		if value != spec.Masked {
			continue
		}

		content, err := readSetting(root, name)
		if err != nil {
			return nil, usagef("-secret-env %s: %v", key, err)
		}
		files[key] = secrets.EncodeFile(content)
	}
	return files, nil
}

func readSetting(root, name string) ([]byte, error) {
	info, err := os.Stat(filepath.Join(root, name))
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() > project.MaxSettingBytes {
		return nil, fmt.Errorf("%s is no file of up to %d KiB", name, project.MaxSettingBytes>>10)
	}
	return os.ReadFile(filepath.Join(root, name))
}

// addSecretFiles gives the apps the files that are settings: the stored ones, unless this deploy may replace them.
func (b *builder) addSecretFiles(ctx context.Context, apps []spec.App) error {
	files, err := b.listOfferedFiles()
	if err != nil {
		return err
	}
	b.offeredFiles = files

	kept := slices.DeleteFunc(b.listStoredFiles(), func(key string) bool {
		name := strings.TrimPrefix(key, spec.SecretFilePrefix)
		return slices.Contains(b.listNamedFiles(), name) || (b.selection.IsCommitted(name) && !b.wasSetByFlag(key))
	})
	err = b.checkStageFiles(kept, files)
	if err != nil {
		return err
	}

	var offers []offer
	for i, app := range apps {
		if app.Bundle.IsZero() {
			continue
		}
		apps[i] = withStoredFiles(app, b.folder.Current[app.Name], kept)
		for _, key := range slices.Sorted(maps.Keys(files)) {
			o := files[key]
			o.app = app.Name
			offers = append(offers, o)
		}
	}
	b.reportSecretFiles(kept, files)

	err = b.newSettler().settle(ctx, apps, offers)
	for i, app := range apps {
		apps[i] = b.markStageSettings(app)
		apps[i].Brought = nil
		for name, record := range app.Brought {
			if app.HasVariable(name) {
				apps[i].Brought = withEntry(apps[i].Brought, name, record)
			}
		}
	}
	return err
}

func (b *builder) wasSetByFlag(key string) bool {
	return b.Stage == "" && slices.ContainsFunc(b.siblings, func(app spec.App) bool {
		return slices.Contains(app.Overrides, spec.VariableOverride+key)
	})
}

// withStoredFiles returns the app with exactly those of the kept files that it has. A new app gets all of them.
func withStoredFiles(app, old spec.App, kept []string) spec.App {
	for key := range app.Process.SecretEnv {
		if spec.IsSecretFile(key) && !slices.Contains(kept, key) {
			app = app.WithSetting(spec.VariableOverride+key, spec.App{})
		}
	}
	for _, key := range kept {
		if old.Bundle.IsZero() || old.HasVariable(key) {
			app = app.WithVariable(key, spec.Masked, true)
		}
	}
	return app
}

// listOfferedFiles returns the files that this deploy brings, by key, and for no app yet.
func (b *builder) listOfferedFiles() (map[string]offer, error) {
	files := make(map[string]offer)
	for _, name := range b.selection.Settings {
		content, isPacked := b.private[name]
		isPassedOver := b.folder.IsStatic() || isLink(filepath.Join(b.folder.Root, name))
		if !isPacked && !isPassedOver { // packing has withheld it, and said why
			continue
		}
		if !isPacked {
			content, _ = readSetting(b.folder.Root, name) // a link that leads nowhere brings nothing
		}
		if content != nil && !slices.Contains(b.listNamedFiles(), name) {
			files[spec.SecretFilePrefix+name] = b.newFileOffer(name, content)
		}
	}
	b.addStageEnvFiles(files)

	named, err := b.ReadNamedFiles(b.Options, b.folder.Root)
	for key, value := range named {
		files[key] = offer{name: key, value: value, isSecret: true, isNamed: true}
	}
	if err != nil {
		return nil, err
	}
	return files, b.checkOfferedFiles(files)
}

func (b *builder) newFileOffer(name string, content []byte) offer {
	isEdited := b.Stage != "" && b.isEnvFile(name)
	if isEdited {
		content = b.editEnvFile(name, content)
	} else if secrets.IsEnvFile(name, nil) {
		content = plaintext.ToUTF8(content) // no loader reads UTF-16
	}
	return offer{name: spec.SecretFilePrefix + name, value: secrets.EncodeFile(content), isSecret: true, isDerived: isEdited}
}

func (b *builder) checkOfferedFiles(files map[string]offer) error {
	total := 0
	for _, key := range slices.Sorted(maps.Keys(files)) {
		name, value := strings.TrimPrefix(key, spec.SecretFilePrefix), files[key].value
		total += len(value)
		if total > maxSecretFilesBytes {
			return usagef("with %s, the ignored files that are settings exceed %d KiB; to send some as code, name their folder in %s",
				name, maxSecretFilesBytes>>10, bundle.IgnoreFile)
		}

		isNew := !slices.Contains(b.listStoredFiles(), key)
		if isNew && secrets.IsEncodedFile(value) && !b.id.cluster.Level.Supports(feature.EncodedFiles) {
			return api.Errorf(api.CodeOutdated, "upgrade all servers first: meshnode server upgrade",
				"nothing was changed: %s is no text, and not every server can store such a setting", name)
		}
	}
	return nil
}

func (b *builder) reportSecretFiles(kept []string, files map[string]offer) {
	for _, key := range slices.Sorted(maps.Keys(files)) {
		if !slices.Contains(kept, key) && !files[key].isNamed {
			b.Logf("%s is not in the commit, so it is stored like a secret; to remove it: %s",
				strings.TrimPrefix(key, spec.SecretFilePrefix), b.formatRemoval(key))
		}
	}
	for _, key := range kept {
		if _, isOffered := files[key]; !isOffered {
			b.Logf("this deploy has no %s, so the apps keep the stored one; to remove that: %s",
				strings.TrimPrefix(key, spec.SecretFilePrefix), b.formatRemoval(key))
		}
	}
}

func (b *builder) formatRemoval(key string) string {
	return "meshnode change " + api.ShellQuote(b.id.Project) + " -secret-env " + api.ShellQuote(key+"-")
}

// readReleaseEnvFile returns the variables of an env file as an app's release will have it. isKnown is false for a stored file that this
// machine lacks.
func (b *builder) readReleaseEnvFile(app spec.App, name string) (variables map[string]string, isKnown bool) {
	key := spec.SecretFilePrefix + name
	value, isSecret := app.Process.SecretEnv[key]
	switch {
	case isSecret && value != spec.Masked:
		return secrets.ParseEnvFile([]byte(value)), true
	case isSecret:
		o, isOffered := b.offeredFiles[key]
		_, wasInConflict := b.answers[b.newSettler().digest(o)]
		return secrets.ParseEnvFile([]byte(o.value)), isOffered && !wasInConflict
	case b.selection.IsLocal(name) || slices.Contains(b.listNamedFiles(), name) || !stat.IsRegular(filepath.Join(b.folder.Root, name)):
		return nil, true
	}
	return project.ReadEnvFile(b.folder.Root, name), true
}
