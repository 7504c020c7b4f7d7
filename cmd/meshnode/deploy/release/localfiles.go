package release

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle"
	"meshnode/node/portable/secrets"
	"meshnode/store/spec"
)

const (
	maxSecretFileBytes = 64 << 10
	maxCheckedFiles    = 1000
)

// withholdUntracked makes a laptop's upload equal that of a fresh clone: local files stay, and env files become secrets.
func (b *builder) withholdUntracked(ctx context.Context, src *bundle.Source) {
	untracked := b.folder.ListUntracked(ctx, b.Environ, b.Shared, b.Stage)
	b.untracked = untracked
	src.IsLocal, src.IsPrivate = untracked.IsLocal, untracked.IsEnvFile
	src.CheckLocal = func(paths []string) error {
		b.localFiles = nameEntries(untracked, paths)
		return b.refuseLostFiles(ctx, untracked, paths[:min(len(paths), maxCheckedFiles)])
	}
}

func nameEntries(untracked project.Untracked, paths []string) (entries []string) {
	for _, name := range paths {
		entries = append(entries, untracked.FindEntry(name))
	}
	return slices.Compact(entries)
}

// refuseLostFiles stops a deploy that would take local files from a release that runs with them. The ignore file records the answer.
func (b *builder) refuseLostFiles(ctx context.Context, untracked project.Untracked, paths []string) error {
	old := b.folder.Current[project.MainApp(b.folder.Apps)]
	if len(paths) == 0 || old.Bundle.IsZero() || old.Release == 0 {
		return nil
	}
	running, err := api.Ask(ctx, b.Client, api.OpFindFiles, api.FilesQuery{Bundle: old.Bundle.Name, Paths: paths})
	if err != nil { // the answer in the ignore file also gets past a release whose files are lost
		b.Logf("warning: %v", err)
		running = slices.Clone(paths)
	}
	for _, name := range paths {
		if old.Process.SecretEnv[spec.SecretFilePrefix+name] != "" {
			running = append(running, name)
		}
	}
	if len(running) == 0 {
		return nil
	}
	entries := nameEntries(untracked, running)
	return api.Errorf(api.CodeConflict, fmt.Sprintf("for each, add a line to %s: !/%s to go on sending it, or /%[2]s to leave it here",
		filepath.Join(b.folder.Root, bundle.IgnoreFile), entries[0]),
		"nothing was changed: %s runs with %s, which a fresh clone would lack", old.Name, joinFirst(entries))
}

// keepPrivateFiles notes the env files for addSecretFiles, and says what has become of the untracked files.
func (b *builder) keepPrivateFiles(private map[string][]byte) error {
	if len(b.localFiles) > 0 {
		b.Logf("these stay on this machine, as a fresh clone would lack them: %s; a line such as !/%s in %s sends one",
			joinFirst(b.localFiles), b.localFiles[0], bundle.IgnoreFile)
	}
	b.secretFiles = make(map[string]string)
	for name, content := range private {
		if len(content) > maxSecretFileBytes {
			return usagef("%s has more than %d KiB, too much for a secret; shorten it, or list it in %s", name, maxSecretFileBytes>>10,
				bundle.IgnoreFile)
		}
		if b.Stage != "" && b.isEnvFile(name) {
			content = b.editEnvFile(name, content)
		}
		b.secretFiles[spec.SecretFilePrefix+name] = string(content)
	}
	for _, old := range b.folder.Current {
		for key := range old.Process.SecretEnv {
			name, isFile := strings.CutPrefix(key, spec.SecretFilePrefix)
			isLeftOut := b.untracked.IsEnvFile(name) && !b.untracked.IsLocal(name) // by the ignore file
			if isFile &&
				b.secretFiles[key] == "" &&
				(isLeftOut || !stat.MayExist(filepath.Join(b.folder.Root, name))) {
				b.secretFiles[key] = spec.Masked
				b.Logf("this deploy has no %s, so the apps keep the stored one; to remove that: meshnode change %s -secret-env %s", name,
					api.ShellQuote(b.id.Project), api.ShellQuote(key+"-"))
			}
		}
	}
	return nil
}

// addSecretFiles gives the apps this deploy's env files in place of their former ones.
func (b *builder) addSecretFiles(ctx context.Context, apps []spec.App) error {
	for i, app := range apps {
		if app.Bundle.IsZero() {
			continue
		}
		stored := b.folder.Current[app.Name]
		all := maps.Collect(maps.All(app.Process.SecretEnv))
		maps.DeleteFunc(all, func(key, _ string) bool { return spec.IsSecretFile(key) })
		for key, content := range b.secretFiles {
			if content != spec.Masked || stored.Name == "" || stored.Process.SecretEnv[key] != "" {
				all[key] = content
			}
		}
		if len(all)+len(app.Process.SecretEnv) == 0 {
			continue
		}
		apps[i].Process.SecretEnv = all
		if len(b.secretFiles) > 0 && stored.Name == app.Name {
			if err := MaskUnchangedSecrets(ctx, b.Client, apps[i]); err != nil {
				return err
			}
			if err := b.checkReplacedFiles(ctx, apps[i], stored); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkReplacedFiles keeps a colleague's own env file from taking the place of production's. What CI writes is meant.
func (b *builder) checkReplacedFiles(ctx context.Context, app, stored spec.App) error {
	for _, key := range slices.Sorted(maps.Keys(b.secretFiles)) {
		if stored.Process.SecretEnv[key] == "" || app.Process.SecretEnv[key] == spec.Masked {
			continue
		}
		name := strings.TrimPrefix(key, spec.SecretFilePrefix)
		caller, err := api.Ask(ctx, b.Client, api.OpWhoAmI, api.None{})
		if err != nil {
			return err
		}
		isMeant := b.SwitchEnv || b.DryRun || secrets.ParseEnviron(b.Environ)["CI"] != ""
		if !isMeant && caller.Name() != stored.Bundle.By {
			return api.Errorf(api.CodeConflict, fmt.Sprintf("to replace it, add -switch-env; to keep it, add the line /%s to %s", name,
				bundle.IgnoreFile), "nothing was changed: your %s differs from the one that %s has deployed", name, stored.Bundle.By)
		}
		b.Logf("%s gets this folder's %s in place of the stored one", app.Name, name)
	}
	return nil
}
