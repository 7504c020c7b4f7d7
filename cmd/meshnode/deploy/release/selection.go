package release

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle"
	"meshnode/store/spec"
)

// Limits of the comparison with the running release. A folder is represented by its name and its first files.
const (
	maxCheckedPaths   = 4000
	maxFilesPerFolder = 10
)

func (d *draft) newFileRules() project.FileRules {
	rules := project.FileRules{Environ: d.Environ, Shared: d.Shared, IsBuilt: d.isBuiltOnPurpose(), Stage: d.Stage,
		SharedEnv: d.listSharedEnv(), IsCI: d.isCI()}
	rules.IsFirst = !slices.ContainsFunc(d.siblings, func(app spec.App) bool { return !app.Bundle.IsZero() })
	for _, key := range d.listStoredFiles() {
		rules.Stored = append(rules.Stored, strings.TrimPrefix(key, spec.SecretFilePrefix))
	}
	return rules
}

func (d *draft) isBuiltOnPurpose() bool { return d.command == "true" || d.isCI() }

// findUnexplained returns an ignored file or folder of which only a build can tell whether the release needs it, or "".
func (d *draft) findUnexplained(ctx context.Context) (string, error) {
	if d.command == "true" || (d.isCI() && d.Stage == "") {
		return "", nil
	}

	workspace := d.folder
	workspace.Root = d.folder.InstallRoot()
	rules := d.newFileRules()
	rules.ServerBuilds = !rules.IsBuilt
	selection, err := workspace.Select(ctx, rules)
	return selection.FindUnexplained(), err
}

// selectFiles tells the packing what becomes of the files outside the commit.
func (b *builder) selectFiles(ctx context.Context, src *bundle.Source) (err error) {
	rules := b.newFileRules()
	rules.ServerBuilds = b.folder.OnServer && len(b.plan.Builds) > 0 && b.command != "true"
	if !b.folder.OnServer {
		rules.Written = b.written.Below(b.folder.Root)
	}
	b.selection, err = b.folder.Select(ctx, rules)
	if err != nil {
		return err
	}

	private := slices.Concat(b.selection.Settings, b.listNamedFiles())
	b.selection.Staying = slices.DeleteFunc(b.selection.Staying, func(name string) bool { return slices.Contains(private, name) })
	if !rules.ServerBuilds { // the output may have copies of them
		private = append(private, b.selection.ListStayingEnvFiles()...)
	}
	src.IsPrivate = func(name string) bool { return slices.Contains(private, name) }
	src.IsLocal = func(name string) bool {
		if src.IsPrivate(name) {
			return isLink(filepath.Join(b.folder.Root, name))
		}
		return b.selection.IsLocal(name)
	}
	return nil
}

func isLink(name string) bool {
	info, err := os.Lstat(name)
	return err == nil && info.Mode()&fs.ModeSymlink != 0
}

func (b *builder) reportSelection() {
	if staying := b.selection.Staying; len(staying) > 0 {
		b.Logf("these stay on this machine, as they are not in the commit: %s; to send one, %s", joinFirst(staying),
			b.describeSending("PATH"))
	}
	if sent := b.selection.Sent; len(sent) > 0 {
		b.Logf("the folder is sent as it is, with what git ignores: %s", joinFirst(sent))
	}
}

func (b *builder) describeSending(entry string) string {
	if b.Stage != "" {
		return "add -shared-env " + api.ShellQuote(strings.TrimSuffix(entry, "/"))
	}
	return fmt.Sprintf("add the line !/%s to %s", entry, filepath.Join(b.folder.Root, bundle.IgnoreFile))
}

// checkLostFiles stops a deploy that would take from the running release what now stays here. It follows the build, which may have made
// those files again.
func (b *builder) checkLostFiles(ctx context.Context, apps []spec.App) error {
	main := findApp(apps, project.MainApp(apps))
	old := b.folder.Current[main.Name]
	if old.Bundle.IsZero() || old.Release == 0 || old.Bundle.Name == main.Bundle.Name {
		return nil
	}

	entries := slices.DeleteFunc(slices.Clone(b.selection.Staying), func(entry string) bool {
		isStored := main.HasVariable(spec.SecretFilePrefix + entry)
		return isStored || slices.Contains(b.SharedEnv, strings.TrimSuffix(entry, "/")+"-")
	})
	for copied, original := range b.selection.Copies {
		if slices.Contains(entries, original) {
			entries = append(entries, copied)
		}
	}
	running, err := b.findEntries(ctx, old.Bundle, entries)
	if err != nil { // the answer in the ignore file also gets past a release whose files are lost
		b.Logf("warning: %v", err)
		running = entries
	}

	var rebuilt []string
	if b.folder.OnServer {
		rebuilt, err = b.findEntries(ctx, main.Bundle, running)
		if err != nil {
			return err
		}
	}
	lost := slices.DeleteFunc(running, func(entry string) bool { return slices.Contains(rebuilt, entry) })
	if len(lost) == 0 {
		return nil
	}
	for i, entry := range lost {
		lost[i] = cmp.Or(b.selection.Copies[entry], entry)
	}
	return b.confirmLoss(old.Name, slices.Compact(slices.Sorted(slices.Values(lost))))
}

// findEntries returns those of the local files and folders that a release has too.
func (b *builder) findEntries(ctx context.Context, release spec.Bundle, entries []string) ([]string, error) {
	var paths []string
	for _, entry := range entries {
		paths = append(paths, listSamples(b.folder.Root, entry)...)
	}

	var found []string
	for some := range slices.Chunk(paths, maxCheckedPaths) {
		more, err := api.Ask(ctx, b.Client, api.OpFindFiles, api.FilesQuery{Bundle: release.Name, Paths: some})
		if err != nil {
			return nil, err
		}
		found = append(found, more...)
	}
	return slices.DeleteFunc(slices.Clone(entries), func(entry string) bool {
		return !slices.ContainsFunc(found, func(name string) bool { return spec.Within(name, strings.TrimSuffix(entry, "/")) })
	}), nil
}

// listSamples adds files to a folder's name, which a server of 0.1.0 does not look for.
func listSamples(root, entry string) []string {
	samples := []string{entry}
	if !strings.HasSuffix(entry, "/") {
		return samples
	}
	_ = fs.WalkDir(os.DirFS(root), strings.TrimSuffix(entry, "/"), func(name string, e fs.DirEntry, err error) error {
		if err != nil || len(samples) > maxFilesPerFolder {
			return fs.SkipAll
		}
		if !e.IsDir() {
			samples = append(samples, name)
		}
		return nil
	})
	return samples
}

func (b *builder) confirmLoss(app string, lost []string) error {
	problem := fmt.Sprintf("%s runs with %s, which would now stay on this machine", app, joinFirst(lost))
	if b.DryRun {
		b.Logf("a deploy would stop: %s", problem)
		return nil
	}
	if b.Confirm != nil && !b.isCI() && b.Confirm(problem+". Deploy without?") {
		return nil
	}

	leaving := "the line /" + lost[0]
	if b.Stage != "" {
		leaving = "-shared-env " + api.ShellQuote(strings.TrimSuffix(lost[0], "/")+"-")
	}
	remedy := "for each, " + b.describeSending(lost[0]) + " to go on sending it, or " + leaving + " to do without"
	return api.Errorf(api.CodeConflict, remedy, "nothing was changed: %s", problem)
}
