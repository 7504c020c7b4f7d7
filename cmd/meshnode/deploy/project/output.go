package project

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"meshnode/node/host/stat"
	"meshnode/store/spec"
)

// checkoutWindow is how long a git checkout may take. Git writes files in name order, so smaller time differences mean nothing.
const checkoutWindow = 2 * time.Second

// BuildContext is what CheckOutput needs besides the folder.
type BuildContext struct {
	Environ     []string // of the shell, in which a build outside deploy has run
	Shared      []string // shared paths in addition to the apps' own
	WasSentAsIs bool     // earlier deploys ran no build on a server
	Record      BuildRecord
}

// Output describes a project's build output.
type Output struct {
	Stale   string    // why the output is not shown to be current; empty if it is
	Time    time.Time // last modification; zero if no output was found
	Entries []string  // the entry points that lie in the output, relative to Root
	Inputs  string    // a hash of the files that the build may read

	variables  []string  // that the build reads
	changed    time.Time // like Time, but also moved by restoring older output
	isRecorded bool
}

// CheckOutput compares the output of the project and its workspace dependencies with their inputs.
func (p *Project) CheckOutput(ctx context.Context, build BuildContext) Output {
	o, inputs := Output{variables: p.listReadVariables()}, sha256.New()
	for _, s := range p.scanPackages(ctx, build) {
		s.hashInputs(inputs)
		o.Entries = append(o.Entries, p.relativePaths(s.builtEntries)...)
		for _, out := range s.outputs {
			o.Time = slices.MaxFunc([]time.Time{o.Time, out.last}, time.Time.Compare)
			o.changed = slices.MaxFunc([]time.Time{o.changed, out.last, out.ctime, readFileTime(out.name).ctime}, time.Time.Compare)
		}
		o.Stale = cmp.Or(o.Stale, s.findStale())
	}
	o.Inputs = hex.EncodeToString(inputs.Sum(nil))
	reason, isRecorded := build.Record.check(o, BuildVariables(p.Apps))
	if !isRecorded {
		reason = cmp.Or(o.Stale, p.findMissingVariable(o.variables, build))
	}
	o.Stale, o.isRecorded = reason, isRecorded
	return o
}

// listReadVariables returns the apps' variables that end up in the output: all of a static site, those that bundlers inline, and those
// that the build's script or configuration names. A server reads the others when it runs.
func (p *Project) listReadVariables() (variables []string) {
	dir := filepath.Join(p.Root, p.Subdir)
	m, _ := ReadManifest(dir)
	text := m.Scripts["prebuild"] + " " + m.Scripts[FindBuildScript(dir)] + " " + m.Scripts["postbuild"]
	configs, _ := fs.Glob(os.DirFS(dir), "*.config.*") // the pattern is valid
	for _, name := range configs {
		if bundlerConfigRE.MatchString(name) {
			text += " " + ReadText(dir, name)
		}
	}
	for _, script := range buildProgramRE.FindAllStringSubmatch(m.Scripts[FindBuildScript(dir)], -1) {
		text += " " + ReadText(dir, script[1])
	}
	words := variableNameRE.FindAllString(text, -1)
	for _, app := range p.Apps {
		for name, value := range app.Env {
			isRead := IsPublic(name) || app.IsFileServer() || slices.Contains(words, name)
			if isRead &&
				name != "NODE_ENV" &&
				name != "PORT" &&
				!strings.HasPrefix(name, "PM2_") {
				variables = append(variables, name+"="+value)
			}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(variables)))
}

var (
	bundlerConfigRE = regexp.MustCompile(`^(vite|next|nuxt|astro|svelte|webpack|rollup|esbuild|tsup|vue|rsbuild)\.`)
	buildProgramRE  = regexp.MustCompile(`\b(?:node|tsx|sh|bash) ([\w./-]+)`)
	variableNameRE  = regexp.MustCompile(`\w+`)
)

// findMissingVariable is for a build that ran outside deploy, and so had only the shell's variables.
func (p *Project) findMissingVariable(variables []string, build BuildContext) string {
	for _, entry := range variables {
		name, value, _ := strings.Cut(entry, "=")
		isUnchanged := build.WasSentAsIs && slices.ContainsFunc(p.Apps, func(app spec.App) bool {
			old := p.Current[app.Name]
			return old.Env[name] == value && !slices.Contains(old.Overrides, spec.VariableOverride+name)
		})
		if value != "" && !slices.Contains(build.Environ, entry) && !isUnchanged {
			return "the build needs " + name
		}
	}
	return ""
}

// findStale compares by time, because no build tool records its inputs. It returns "" if no input has changed after the output.
func (s *folderScan) findStale() string {
	var newest artifact // for the packages that have no output of their own
	for _, o := range s.outputs {
		if o.mtime.After(newest.mtime) {
			newest = o
		}
	}
	if newest.name == "" || s.isOutputOnly() {
		return ""
	}
	for _, scope := range slices.Sorted(maps.Keys(s.inputs)) {
		o := cmp.Or(s.outputs[scope], newest)
		changed := s.findChange(s.inputs[scope], o)
		if changed != "" {
			name, _ := filepath.Rel(s.Root, changed)
			built, _ := filepath.Rel(s.Root, o.name)
			return fmt.Sprintf("%s is newer than %s", name, built)
		}
	}
	return s.findRemoval(newest)
}

// isOutputOnly recognizes what a CI job has copied together without the sources. Nothing could be built from it.
func (s *folderScan) isOutputOnly() bool { return !s.tracked["."] && !s.hasSources && !s.IsStatic() }

// findChange returns the newest input that has changed since the output was built, or "".
func (s *folderScan) findChange(inputs []fileTime, o artifact) string {
	var changed fileTime
	isCheckout := false
	for _, in := range inputs {
		isCheckout = isCheckout || (o.isTracked && o.mtime.Sub(in.mtime) < checkoutWindow)
		if in.isAfter(o.fileTime) &&
			!s.isRewrittenLock(in, o) &&
			(changed.name == "" || !in.mtime.Before(changed.mtime)) {
			changed = in
		}
	}
	if isCheckout && len(s.git("status", "--porcelain", "--", o.name)) == 0 {
		return s.findChangeSinceCommit(inputs, o)
	}
	return changed.name
}

// isRewrittenLock recognizes a lock file that "npm prune" has saved again after the build: it has the content that git knew before.
func (s *folderScan) isRewrittenLock(in fileTime, o artifact) bool {
	if !slices.Contains(listLockFiles(filepath.Dir(in.name)), filepath.Base(in.name)) {
		return false
	}
	index, err := os.Stat(filepath.Join(cmp.Or(s.git("rev-parse", "--absolute-git-dir")...), "index"))
	return err == nil && !index.ModTime().After(o.mtime) && len(s.git("status", "--porcelain", "--ignored", "--", in.name)) == 0
}

// findChangeSinceCommit is for output that git tracks. The times of a checkout say nothing.
func (s *folderScan) findChangeSinceCommit(inputs []fileTime, o artifact) string {
	commit := cmp.Or(s.git("log", "-1", "--format=%H", "--", o.name)...)
	changed := s.git("diff", "-z", "--relative", "--name-only", "--no-renames", commit)
	for _, name := range append(changed, s.git("ls-files", "-z", "--others", "--exclude-standard")...) {
		name = filepath.Join(s.dir, name)
		if !stat.MayExist(name) || slices.ContainsFunc(inputs, func(in fileTime) bool { return in.name == name }) {
			return name
		}
	}
	return ""
}

// findRemoval looks at the top folder, whose time also changes when a CI job adds a file that is no input.
func (s *folderScan) findRemoval(o artifact) string {
	top := readFileTime(s.dir)
	if !top.mtime.After(o.mtime) || (o.isTracked && len(s.git("status", "--porcelain", "--", o.name)) == 0) {
		return ""
	}
	since := "--since=" + o.mtime.Format(time.RFC3339)
	for _, name := range append(s.git("diff", "HEAD", "--relative", "--name-only", "--no-renames", "--diff-filter=D"),
		s.git("log", since, "--relative", "--format=", "--name-only", "--no-renames", "--diff-filter=D", "--", ".")...) {
		first, _, _ := strings.Cut(name, "/")
		if !stat.MayExist(filepath.Join(s.dir, first)) {
			return name + " was removed since the build"
		}
	}
	entries, _ := os.ReadDir(s.dir)
	explainsChange := func(entry fs.DirEntry) bool {
		changed := readFileTime(filepath.Join(s.dir, entry.Name())).ctime
		return entry.Name() != ".git" && changed.After(o.last) && changed.After(top.mtime.Add(-clockTick))
	}
	if top.mtime.After(o.last) && !slices.ContainsFunc(entries, explainsChange) {
		return "a file was removed since the build"
	}
	return ""
}

// clockTick is how far the times of a new file and of its folder may differ.
const clockTick = 10 * time.Millisecond
