package project

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/host/stat"
	"meshnode/node/portable/appfile"
	"meshnode/node/portable/bundle"
	"meshnode/store/spec"
)

// Every file that git tracks is an input. These patterns sort the others.
var (
	outputDirRE = regexp.MustCompile(`^(dist|out|_site|\.next|\.output)$`)
	// ignoredOutputRE matches names that are build output only if git ignores them; outputDirRE applies regardless.
	ignoredOutputRE = regexp.MustCompile(`^(build|lib|public|static|_static|www)$|\.([cm]?js|css|html)$`)
	dataFileRE      = regexp.MustCompile(`\.(log|db|sqlite3?|tsbuildinfo|tgz|gz|zip|pid|DS_Store)$`)
	// byproductRE matches the entries of a package's top folder that tools and CI jobs write during or after a build.
	byproductRE = regexp.MustCompile(`(?i)^(coverage|logs?|tmp|reports|test-results|(meshnode|ecosystem)\..*|.*\.(xml|pem|key)|` +
		`\.(cache|.*-cache|turbo|nx|nuxt|astro|angular|svelte-kit|react-router|yarn|pnp\..*|idea|vscode|ssh|nyc_output|meshnode.*))$`)
	// copiedRE matches what a CI job copies next to the output when it omits the sources and .git.
	copiedRE = regexp.MustCompile(`^(public|static|views)(/|$)|^[^/]*\.js$`)
	sourceRE = regexp.MustCompile(`(^|/)(src|app|pages|components|content|public|static)(/|$)|` +
		`\.([cm]?[jt]sx?|vue|svelte|astro|s?[ac]ss|mdx|html|njk|liquid)$`)
)

// fileTime has the ctime too, because mv, tar and cp -p keep the mtime.
type fileTime struct {
	name         string
	mtime, ctime time.Time
}

func readFileTime(name string) fileTime {
	t := fileTime{name: name}
	var s unix.Stat_t
	if unix.Stat(name, &s) == nil {
		t.mtime, t.ctime = time.Unix(s.Mtim.Unix()), time.Unix(s.Ctim.Unix())
	}
	if unix.Lstat(name, &s) == nil && time.Unix(s.Ctim.Unix()).After(t.ctime) { // a link may have got another target
		t.ctime = time.Unix(s.Ctim.Unix())
	}
	return t
}

func (t fileTime) isAfter(other fileTime) bool {
	return t.mtime.After(other.mtime) || (t.ctime.After(other.mtime) && t.ctime.After(other.ctime))
}

// artifact is a folder or file of output. Its times are those of its entry point, or else of its newest file.
type artifact struct {
	fileTime
	last      time.Time // when a file in it was last written
	rank      int
	isTracked bool
}

// A package is judged by its output of the highest rank, so that a CSS watcher cannot make stale code look fresh.
const (
	rankFile = iota
	rankFolder
	rankEntry
)

// folderScan sorts the files of a folder into the inputs and the output of each package.
type folderScan struct {
	*Project
	build BuildContext
	dir   string
	git   func(args ...string) []string

	entryPoints      []string
	tracked, ignored map[string]bool // a folder is tracked if a file in it is
	// inputs and outputs are keyed by scope, the package's folder relative to dir.
	inputs       map[string][]fileTime
	outputs      map[string]artifact
	builtEntries []string // entry points in the output
	rebuilt      []string // folders that a build writes anew
	hasSources   bool
}

// scanPackages scans the project, and then the packages of its workspace that it needs.
func (p *Project) scanPackages(ctx context.Context, build BuildContext) []*folderScan {
	main := p.scanFolder(ctx, build, filepath.Join(p.Root, p.Subdir), true)
	all, top := []*folderScan{main}, findWorkspace(main.dir)
	if top == "" {
		return all
	}
	main.inputs["."] = append(main.inputs["."], p.scanFolder(ctx, build, top, false).inputs["."]...)
	for _, dir := range findWorkspaceDeps(top, main.dir) {
		dep := p.scanFolder(ctx, build, dir, true)
		for _, scope := range slices.Sorted(maps.Keys(dep.inputs)) { // dependencies may be bundled into the app's output
			main.inputs["."] = append(main.inputs["."], dep.inputs[scope]...)
		}
		all = append(all, dep)
	}
	return all
}

func (p *Project) scanFolder(ctx context.Context, build BuildContext, dir string, withPackages bool) *folderScan {
	s := &folderScan{Project: p, build: build, dir: dir, entryPoints: p.ListEntryPoints(), tracked: map[string]bool{},
		ignored: map[string]bool{}, inputs: map[string][]fileTime{}, outputs: map[string]artifact{}}
	s.git = func(args ...string) []string {
		out := runGit(ctx, dir, build.Environ, append([]string{"--no-optional-locks"}, args...)...)
		return strings.FieldsFunc(string(out), func(r rune) bool { return r == 0 || r == '\n' })
	}
	for _, name := range s.git("ls-files", "-z") {
		for ; !s.tracked[name]; name = path.Dir(name) {
			s.tracked[name] = true
		}
	}
	for _, name := range s.git("ls-files", "-z", "--others", "--ignored", "--exclude-standard", "--directory") {
		s.ignored[strings.TrimSuffix(name, "/")] = true
	}
	s.scanEntries(".", ".", withPackages)
	return s
}

func (s *folderScan) scanEntries(folder, scope string, withPackages bool) {
	entries, _ := os.ReadDir(filepath.Join(s.dir, folder)) // packing reports what cannot be read
	for _, entry := range entries {
		rel := path.Join(folder, entry.Name())
		full := filepath.Join(s.dir, rel)
		switch {
		case entry.Name() == "node_modules" || entry.Name() == ".git" || s.isShared(rel):
		case entry.IsDir() &&
			!withPackages &&
			(!s.tracked[rel] || stat.IsRegular(filepath.Join(full, "package.json"))):
		case s.isOutput(rel, entry, folder == scope):
			s.addOutput(scope, rel, entry.IsDir())
		case !s.isInput(rel, entry, folder == scope):
		case entry.IsDir() && stat.IsRegular(filepath.Join(full, "package.json")):
			s.scanEntries(rel, rel, true)
		default: // a folder counts too, because its time reveals removed files
			s.inputs[scope] = append(s.inputs[scope], readFileTime(full))
			s.hasSources = s.hasSources || (!s.build.WasSentAsIs && entry.IsDir()) ||
				(sourceRE.MatchString(rel) && !(s.build.WasSentAsIs && copiedRE.MatchString(rel)))
			if entry.IsDir() {
				s.scanEntries(rel, scope, withPackages)
			}
		}
	}
}

func (s *folderScan) isShared(rel string) bool {
	return slices.Contains(s.build.Shared, rel) ||
		slices.ContainsFunc(s.Apps, func(app spec.App) bool { return slices.Contains(app.Bundle.SharedPaths, rel) })
}

func (s *folderScan) findEntryPoints(rel string) []string {
	full := filepath.Join(s.dir, rel)
	return slices.DeleteFunc(slices.Clone(s.entryPoints), func(name string) bool { return !appfile.IsWithin(full, name) })
}

func (s *folderScan) isOutput(rel string, entry fs.DirEntry, isAtTop bool) bool {
	name, hasEntryPoint := entry.Name(), len(s.findEntryPoints(rel)) > 0
	switch {
	case s.ignored[rel]:
		return hasEntryPoint || outputDirRE.MatchString(name) || ignoredOutputRE.MatchString(name)
	case !entry.IsDir():
		return false
	case hasEntryPoint:
		return outputDirRE.MatchString(name) || name == "build" ||
			(s.IsFramework && slices.Contains(s.entryPoints, filepath.Join(s.dir, rel)))
	}
	return isAtTop &&
		(outputDirRE.MatchString(name) || (name == "build" && !s.tracked[rel]))
}

func (s *folderScan) isInput(rel string, entry fs.DirEntry, isAtTop bool) bool {
	name := entry.Name()
	switch {
	case s.tracked[rel], isAtTop && slices.Contains(listLockFiles(filepath.Join(s.dir, path.Dir(rel))), name):
		return true
	case name == ".env" || strings.HasPrefix(name, ".env."): // a server reads its private variables when it runs
		return s.IsStatic() || slices.ContainsFunc(strings.Fields(ReadText(s.dir, rel)), IsPublic)
	case s.ignored[rel], dataFileRE.MatchString(name):
		return false
	case s.tracked["."] && isAtTop && !entry.IsDir(): // CI jobs leave their reports here
		return sourceRE.MatchString(name) && !byproductRE.MatchString(name)
	}
	return !isAtTop ||
		(!byproductRE.MatchString(name) && (entry.IsDir() || strings.Contains(name, ".")))
}

func (s *folderScan) addOutput(scope, rel string, isFolder bool) {
	full := filepath.Join(s.dir, rel)
	o := artifact{fileTime: findNewestFile(full), isTracked: s.tracked[rel]}
	o.last = o.mtime
	if isFolder {
		o.rank = rankFolder
	}
	for _, name := range s.findEntryPoints(rel) { // the build may write elsewhere now, and leave the entry point behind
		o.rank, s.builtEntries = rankEntry, append(s.builtEntries, name)
		entry := readFileTime(bundle.FindEntryFile(name))
		if !entry.mtime.IsZero() && entry.mtime.Before(o.mtime) {
			o.fileTime = entry
		}
	}
	if o.rank == rankEntry &&
		isFolder &&
		!o.isTracked &&
		s.IsFramework {
		s.rebuilt = append(s.rebuilt, full)
	}
	o.name = full
	best, exists := s.outputs[scope]
	// Each entry point must be current, so the oldest counts. Among other folders, some may be unused.
	if !o.mtime.IsZero() &&
		(!exists ||
			o.rank > best.rank ||
			(o.rank == best.rank && o.mtime.Before(best.mtime) == (o.rank == rankEntry))) {
		s.outputs[scope] = o
	}
}

// findNewestFile returns what a build last wrote to name. In .next only BUILD_ID counts, because the dev server writes there too.
func findNewestFile(name string) (newest fileTime) {
	if filepath.Base(name) == ".next" {
		name = filepath.Join(name, "BUILD_ID")
	}
	_ = filepath.WalkDir(name, func(file string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || dataFileRE.MatchString(entry.Name()) {
			return nil //nolint:nilerr // what cannot be read is not new
		}
		t := readFileTime(file)
		if t.mtime.After(newest.mtime) {
			newest = t
		}
		return nil
	})
	return newest
}

// hashInputs takes small files by their content, because installs and builds save some of them again unchanged.
func (s *folderScan) hashInputs(sum io.Writer) {
	const maxReadBytes = 1 << 20
	for _, scope := range slices.Sorted(maps.Keys(s.inputs)) {
		for _, in := range s.inputs[scope] {
			info, err := os.Stat(in.name)
			if err != nil || !info.Mode().IsRegular() {
				continue
			}
			content := fmt.Append(nil, in.ctime.UnixNano())
			if info.Size() <= maxReadBytes {
				content, _ = os.ReadFile(in.name) // packing reports what cannot be read
			}
			fmt.Fprintln(sum, in.name, info.Mode(), sha256.Sum256(content))
		}
	}
}
