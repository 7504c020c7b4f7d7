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
	// outputFolder matches what builds make, whether or not git ignores it.
	outputFolder = regexp.MustCompile(`^(dist|out|_site|\.next|\.output)$`)
	// ignoredOutput matches what is a build's only if git ignores it.
	ignoredOutput = regexp.MustCompile(`^(build|lib|public|static|_static|www)$|\.([cm]?js|css|html)$`)
	// dataFile matches what programs write beside sources and outputs.
	dataFile = regexp.MustCompile(`\.(log|db|sqlite3?|tsbuildinfo|tgz|gz|zip|pid|DS_Store)$`)
	// noSource matches the paths that CI jobs and tools write after a build, or that no build reads.
	noSource = regexp.MustCompile(`(?i)^((readme|changelog|license)(\.md|\.txt)?|meshnode\..*|ecosystem\..*|[^./]*)$|` +
		`(^|/)(package\.json|package-lock\.json|npm-shrinkwrap\.json|pnpm-lock\.yaml|yarn\.lock|bun\.lockb?)$`)
	// likelySource matches what counts as a source although git does not track it.
	likelySource = regexp.MustCompile(`(^|/)(src|app|pages|components|content|public|static)(/|$)|` +
		`\.([cm]?[jt]sx?|vue|svelte|astro|s?[ac]ss|mdx?|html|njk|liquid)$`)
	// copiedFolder matches what a CI job copies beside an output, when it leaves the sources and git out.
	copiedFolder = regexp.MustCompile(`^(public|static|views)(/|$)`)
)

// checkoutTime is within which a clone writes its files, in the order of their names.
const checkoutTime = 2 * time.Second

// Output is the state of what a project's build has made.
type Output struct {
	Stale string    // why it is out of date; empty if it is not
	Time  time.Time // of its last change; zero if no output is seen
}

// CheckOutput compares the outputs of the project, and of the workspace packages that it needs, with their sources. wasSent says that
// the project has been deployed without a build so far.
func (p *Project) CheckOutput(ctx context.Context, environ []string, wasSent bool) (o Output) {
	scan := func(dir string) *folderScan {
		s := &folderScan{Project: p, dir: dir, wasSent: wasSent, git: func(args ...string) []string {
			return strings.FieldsFunc(string(askGit(ctx, dir, environ, nil, args...)), func(r rune) bool { return r == 0 || r == '\n' })
		}}
		s.walk()
		return s
	}
	own := scan(filepath.Join(p.Root, p.Within))
	all := []*folderScan{own}
	if top := workspaceOf(own.dir); top != "" {
		for _, dir := range findNeededSiblings(top, own.dir) {
			sibling := scan(dir)
			for _, source := range sibling.sources { // they may be bundled into the app's output
				own.sources["."] = newer(own.sources["."], source)
			}
			all = append(all, sibling)
		}
	}
	for _, s := range all {
		if last := s.findLastOutput(); !last.at.IsZero() {
			if o.Stale = cmp.Or(o.Stale, s.findStale(last)); last.at.After(o.Time) {
				o.Time = last.at
			}
		}
	}
	return o
}

// dated is a path with the time of its last change.
type dated struct {
	name string
	at   time.Time
}

func newer(a, b dated) dated {
	if b.at.After(a.at) {
		return b
	}
	return a
}

// output is a file or folder that a build has made.
type output struct {
	dated
	rank      int // 2: an app runs from it; 1: a folder; 0: a single file
	isTracked bool
}

// folderScan finds the newest source and the output of each package in a folder.
type folderScan struct {
	*Project
	dir     string
	wasSent bool
	git     func(args ...string) []string

	tracked, ignored map[string]bool // a folder is tracked if a file in it is
	isSource         map[string]bool
	sources          map[string]dated  // by the folder of their package
	outputs          map[string]output // likewise
}

func (s *folderScan) walk() {
	s.tracked, s.ignored, s.isSource = make(map[string]bool), make(map[string]bool), make(map[string]bool)
	s.sources, s.outputs = make(map[string]dated), make(map[string]output)
	for _, name := range s.git("ls-files", "-z") {
		for ; !s.tracked[name]; name = path.Dir(name) {
			s.tracked[name] = true
		}
	}
	for _, name := range s.git("ls-files", "-z", "--others", "--ignored", "--exclude-standard", "--directory") {
		s.ignored[strings.TrimSuffix(name, "/")] = true
	}
	for _, name := range listLockFiles(s.dir) { // a static site has its packages only in its output
		if info, err := os.Stat(filepath.Join(s.dir, name)); err == nil && s.IsStatic() {
			s.sources["."] = newer(s.sources["."], dated{filepath.Join(s.dir, name), info.ModTime()})
		}
	}
	needed, scopes := s.ListNeeded(), map[string]string{".": "."}
	_ = fs.WalkDir(os.DirFS(s.dir), ".", func(rel string, entry fs.DirEntry, err error) error {
		if err != nil || rel == "." {
			return nil //nolint:nilerr // Pack reports what cannot be read
		}
		name, full, scope := entry.Name(), filepath.Join(s.dir, rel), scopes[path.Dir(rel)]
		runs := slices.ContainsFunc(needed, func(n string) bool { return appfile.Within(full, n) })
		switch {
		case name == "node_modules" || name == "coverage" && !s.tracked[rel] || s.isShared(rel):
		case entry.IsDir() && scope == path.Dir(rel) && (outputFolder.MatchString(name) || name == "build" && (runs || !s.tracked[rel])),
			s.ignored[rel] && (runs || outputFolder.MatchString(name) || ignoredOutput.MatchString(name)):
			s.addOutput(scope, rel, entry.IsDir(), runs)
		case s.ignored[rel] || name[0] == '.' || !entry.IsDir() && (noSource.MatchString(rel) || dataFile.MatchString(name)):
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

// addSource also takes a folder, whose time shows that a file was removed.
func (s *folderScan) addSource(scope, rel string, entry fs.DirEntry) {
	isCopy := s.wasSent && !s.tracked["."] && !s.IsStatic() &&
		(copiedFolder.MatchString(rel) || path.Dir(rel) == "." && path.Ext(rel) == ".js")
	if info, err := entry.Info(); err == nil && !isCopy && (s.tracked[rel] || likelySource.MatchString(rel)) {
		s.isSource[rel], s.sources[scope] = true, newer(s.sources[scope], dated{filepath.Join(s.dir, rel), info.ModTime()})
	}
}

// addOutput keeps the output that says most. A watcher of styles must not make old code look new.
func (s *folderScan) addOutput(scope, rel string, isFolder, runs bool) {
	full := filepath.Join(s.dir, rel)
	o := output{dated: dated{full, findNewest(full)}, isTracked: s.tracked[rel]}
	if runs {
		o.rank = 2
	} else if isFolder {
		o.rank = 1
	}
	if best, has := s.outputs[scope]; !o.at.IsZero() && (!has || o.rank > best.rank || o.rank == best.rank && o.at.After(best.at)) {
		s.outputs[scope] = o
	}
}

func (s *folderScan) findLastOutput() (last output) {
	for _, o := range s.outputs {
		if o.at.After(last.at) {
			last = o
		}
	}
	return last
}

// findStale compares a source without an output in its own package with the last one, because it may go into any.
func (s *folderScan) findStale(last output) string {
	for _, scope := range slices.Sorted(maps.Keys(s.sources)) {
		o, has := s.outputs[scope]
		if !has {
			o = last
		}
		source := s.sources[scope]
		built, _ := filepath.Rel(s.Root, o.name)
		name, _ := filepath.Rel(s.Root, source.name)
		if o.isTracked && source.at.Sub(o.at).Abs() < checkoutTime {
			name = s.findChangeSinceCommit(o.name)
		} else if !source.at.After(o.at) {
			name = ""
		}
		if name != "" {
			return fmt.Sprintf("%s is newer than %s", name, built)
		}
	}
	if info, err := os.Stat(s.dir); err == nil && info.ModTime().After(last.at) && !last.isTracked { // many files come and go at the top
		since := "--since=" + last.at.Format(time.RFC3339)
		for _, name := range append(s.git("diff", "HEAD", "--relative", "--name-only", "--no-renames", "--diff-filter=D"),
			s.git("log", since, "--relative", "--format=", "--name-only", "--no-renames", "--diff-filter=D", "--", ".")...) {
			if top, _, _ := strings.Cut(name, "/"); name[0] != '.' && !noSource.MatchString(name) && !stat.MayExist(filepath.Join(s.dir, top)) {
				return name + " was removed since the build"
			}
		}
	}
	return ""
}

// findChangeSinceCommit returns a source that has changed since a tracked output was committed. In a clone, times say nothing.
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

func (p *Project) isShared(rel string) bool {
	return slices.ContainsFunc(p.Apps, func(app spec.App) bool { return slices.Contains(app.Bundle.SharedPaths, rel) })
}

// findNewest returns when a build has last written to a file or folder. The development server of Next.js writes to its folder too.
func findNewest(name string) (newest time.Time) {
	if filepath.Base(name) == ".next" {
		name = filepath.Join(name, "BUILD_ID")
	}
	_ = filepath.WalkDir(name, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || dataFile.MatchString(entry.Name()) {
			return nil //nolint:nilerr // what cannot be read is not new
		}
		if info, err := entry.Info(); err == nil && info.ModTime().After(newest) {
			newest = info.ModTime()
		}
		return nil
	})
	return newest
}
