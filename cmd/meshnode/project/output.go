package project

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"meshnode/node/appfile"
	"meshnode/node/host/stat"
	"meshnode/store/spec"
)

var (
	outputDirRE = regexp.MustCompile(`^(dist|out|_site|\.next|\.output)$`)
	// ignoredOutputRE matches names that are build output only if git ignores them; outputDirRE applies regardless.
	ignoredOutputRE = regexp.MustCompile(`^(build|lib|public|static|_static|www)$|\.([cm]?js|css|html)$`)
	dataFileRE      = regexp.MustCompile(`\.(log|db|sqlite3?|tsbuildinfo|tgz|gz|zip|pid|DS_Store)$`)
	// nonSourceRE matches paths that CI jobs and tools write after a build, or that no build reads.
	nonSourceRE = regexp.MustCompile(`(?i)^((readme|changelog|license)(\.md|\.txt)?|meshnode\..*|ecosystem\..*|[^./]*)$|` +
		`(^|/)(package\.json|package-lock\.json|npm-shrinkwrap\.json|pnpm-lock\.yaml|yarn\.lock|bun\.lockb?)$`)
	// likelySourceRE matches paths that count as sources even if git does not track them.
	likelySourceRE = regexp.MustCompile(`(^|/)(src|app|pages|components|content|public|static)(/|$)|` +
		`\.([cm]?[jt]sx?|vue|svelte|astro|s?[ac]ss|mdx?|html|njk|liquid)$`)
	// copiedDirRE matches folders that a CI job copies next to the output when it omits the sources and .git.
	copiedDirRE = regexp.MustCompile(`^(public|static|views)(/|$)`)
)

// checkoutWindow is how long a git checkout may take. Git writes files in name order, so smaller time differences mean nothing.
const checkoutWindow = 2 * time.Second

// Output describes a project's build output.
type Output struct {
	Stale string    // why the output is out of date; empty if it is current
	Time  time.Time // last modification; zero if no output was found
}

// CheckOutput checks the project and its workspace dependencies for stale output. prebuilt means that past deploys ran no build.
func (p *Project) CheckOutput(ctx context.Context, environ []string, prebuilt bool) (o Output) {
	scan := func(dir string) *folderScan {
		s := &folderScan{Project: p, dir: dir, prebuilt: prebuilt, git: func(args ...string) []string {
			return strings.FieldsFunc(string(runGit(ctx, dir, environ, nil, args...)), func(r rune) bool { return r == 0 || r == '\n' })
		}}
		s.scanFiles()
		return s
	}
	main := scan(filepath.Join(p.Root, p.Subdir))
	all := []*folderScan{main}
	if top := findWorkspace(main.dir); top != "" {
		for _, dir := range findWorkspaceDeps(top, main.dir) {
			dep := scan(dir)
			for _, source := range dep.sources { // dependencies may be bundled into the app's output
				main.sources["."] = pickNewer(main.sources["."], source)
			}
			all = append(all, dep)
		}
	}
	for _, s := range all {
		if last := s.findLastOutput(); !last.mtime.IsZero() {
			if o.Stale = cmp.Or(o.Stale, s.findStale(last)); last.mtime.After(o.Time) {
				o.Time = last.mtime
			}
		}
	}
	return o
}

type fileTime struct {
	name  string
	mtime time.Time
}

func pickNewer(a, b fileTime) fileTime {
	if b.mtime.After(a.mtime) {
		return b
	}
	return a
}

type artifact struct {
	fileTime
	rank      int  // 2: contains an app's entry point; 1: other folder; 0: single file
	isTracked bool // committed to git
}

// folderScan finds the newest source and the output of each package in a folder.
type folderScan struct {
	*Project
	dir      string
	prebuilt bool
	git      func(args ...string) []string

	tracked, ignored map[string]bool // a folder is tracked if a file in it is
	isSource         map[string]bool
	sources          map[string]fileTime // keyed by scope, the package's folder relative to dir
	outputs          map[string]artifact // keyed by scope
}

func (s *folderScan) scanFiles() {
	s.tracked, s.ignored, s.isSource = make(map[string]bool), make(map[string]bool), make(map[string]bool)
	s.sources, s.outputs = make(map[string]fileTime), make(map[string]artifact)
	for _, name := range s.git("ls-files", "-z") {
		for ; !s.tracked[name]; name = path.Dir(name) {
			s.tracked[name] = true
		}
	}
	for _, name := range s.git("ls-files", "-z", "--others", "--ignored", "--exclude-standard", "--directory") {
		s.ignored[strings.TrimSuffix(name, "/")] = true
	}
	for _, name := range listLockFiles(s.dir) { // a static site's packages are compiled into its output
		if info, err := os.Stat(filepath.Join(s.dir, name)); err == nil && s.IsStatic() {
			s.sources["."] = pickNewer(s.sources["."], fileTime{filepath.Join(s.dir, name), info.ModTime()})
		}
	}
	entryPoints, scopes := s.ListEntryPoints(), map[string]string{".": "."}
	_ = fs.WalkDir(os.DirFS(s.dir), ".", func(rel string, entry fs.DirEntry, err error) error {
		if err != nil || rel == "." {
			return nil //nolint:nilerr // Pack reports what cannot be read
		}
		name, full, scope := entry.Name(), filepath.Join(s.dir, rel), scopes[path.Dir(rel)]
		isEntry := slices.ContainsFunc(entryPoints, func(n string) bool { return appfile.IsWithin(full, n) })
		switch {
		case name == "node_modules" || name == "coverage" && !s.tracked[rel] || s.isSharedDataPath(rel):
		case entry.IsDir() && scope == path.Dir(rel) && (outputDirRE.MatchString(name) || name == "build" && (isEntry || !s.tracked[rel])),
			s.ignored[rel] && (isEntry || outputDirRE.MatchString(name) || ignoredOutputRE.MatchString(name)):
			s.addOutput(scope, rel, entry.IsDir(), isEntry)
		case s.ignored[rel] || name[0] == '.' || !entry.IsDir() && (nonSourceRE.MatchString(rel) || dataFileRE.MatchString(name)):
		case entry.IsDir() && stat.IsRegular(filepath.Join(full, "package.json")):
			scopes[rel] = rel
			return nil
		default:
			scopes[rel] = scope
			s.addSource(scope, rel, entry)
			return nil
		}
		if entry.IsDir() {
			return fs.SkipDir
		}
		return nil
	})
}

// addSource records the newest source of a scope. Folders count too, because their modification time reveals removed files.
func (s *folderScan) addSource(scope, rel string, entry fs.DirEntry) {
	isCopy := s.prebuilt && !s.tracked["."] && !s.IsStatic() &&
		(copiedDirRE.MatchString(rel) || path.Dir(rel) == "." && path.Ext(rel) == ".js")
	if info, err := entry.Info(); err == nil && !isCopy && (s.tracked[rel] || likelySourceRE.MatchString(rel)) {
		s.isSource[rel], s.sources[scope] = true, pickNewer(s.sources[scope], fileTime{filepath.Join(s.dir, rel), info.ModTime()})
	}
}

// addOutput keeps the highest-ranked output of each scope, so that a CSS watcher cannot make stale code look fresh.
func (s *folderScan) addOutput(scope, rel string, isFolder, isEntry bool) {
	full := filepath.Join(s.dir, rel)
	o := artifact{fileTime: fileTime{full, latestModTime(full)}, isTracked: s.tracked[rel]}
	if isEntry {
		o.rank = 2
	} else if isFolder {
		o.rank = 1
	}
	if best, ok := s.outputs[scope]; !o.mtime.IsZero() && (!ok || o.rank > best.rank || o.rank == best.rank && o.mtime.After(best.mtime)) {
		s.outputs[scope] = o
	}
}

func (s *folderScan) findLastOutput() (last artifact) {
	for _, o := range s.outputs {
		if o.mtime.After(last.mtime) {
			last = o
		}
	}
	return last
}

// findStale returns why the output is stale, or "". A package without its own output is compared with last, the newest output of all.
func (s *folderScan) findStale(last artifact) string {
	for _, scope := range slices.Sorted(maps.Keys(s.sources)) {
		o, ok := s.outputs[scope]
		if !ok {
			o = last
		}
		source := s.sources[scope]
		built, _ := filepath.Rel(s.Root, o.name)
		name, _ := filepath.Rel(s.Root, source.name)
		if o.isTracked && source.mtime.Sub(o.mtime).Abs() < checkoutWindow {
			name = s.findChangeSinceCommit(o.name)
		} else if !source.mtime.After(o.mtime) {
			name = ""
		}
		if name != "" {
			return fmt.Sprintf("%s is newer than %s", name, built)
		}
	}
	if info, err := os.Stat(s.dir); err == nil && info.ModTime().After(last.mtime) && !last.isTracked { // ask git about deleted files
		since := "--since=" + last.mtime.Format(time.RFC3339)
		for _, name := range append(s.git("diff", "HEAD", "--relative", "--name-only", "--no-renames", "--diff-filter=D"),
			s.git("log", since, "--relative", "--format=", "--name-only", "--no-renames", "--diff-filter=D", "--", ".")...) {
			if top, _, _ := strings.Cut(name, "/"); name[0] != '.' && !nonSourceRE.MatchString(name) &&
				!stat.MayExist(filepath.Join(s.dir, top)) {
				return name + " was removed since the build"
			}
		}
	}
	return ""
}

// findChangeSinceCommit returns a source changed since the tracked output was committed, for fresh clones where mtimes are useless.
func (s *folderScan) findChangeSinceCommit(output string) string {
	commit := s.git("log", "-1", "--format=%H", "--", output)
	if len(commit) == 0 || len(s.git("status", "--porcelain", "--", output)) > 0 {
		return ""
	}
	changed := s.git("diff", "-z", "--relative", "--name-only", commit[0])
	if i := slices.IndexFunc(changed, func(name string) bool { return s.isSource[name] }); i >= 0 {
		return changed[i]
	}
	return ""
}

func (p *Project) isSharedDataPath(rel string) bool {
	return slices.ContainsFunc(p.Apps, func(app spec.App) bool { return slices.Contains(app.Bundle.SharedPaths, rel) })
}

// latestModTime returns when a build last wrote to name. In .next only BUILD_ID counts, because the dev server writes there too.
func latestModTime(name string) (newest time.Time) {
	if filepath.Base(name) == ".next" {
		name = filepath.Join(name, "BUILD_ID")
	}
	_ = filepath.WalkDir(name, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || dataFileRE.MatchString(entry.Name()) {
			return nil //nolint:nilerr // what cannot be read is not new
		}
		if info, err := entry.Info(); err == nil && info.ModTime().After(newest) {
			newest = info.ModTime()
		}
		return nil
	})
	return newest
}
