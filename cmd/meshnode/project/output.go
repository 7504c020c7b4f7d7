package project

import (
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

	"meshnode/node/config/appfile"
	"meshnode/store/spec"
)

var (
	// outputFolder matches what builds make, whether or not git ignores it.
	outputFolder = regexp.MustCompile(`^(dist|out|_site|\.next|\.output)$`)
	// ignoredOutput matches what is a build's only if git ignores it, or an app runs from it.
	ignoredOutput = regexp.MustCompile(`^(build|lib|public|static|_static|www)$|\.([cm]?js|css|html)$`)
	// noSource matches what CI jobs and tools write after a build, and what no build reads.
	noSource = regexp.MustCompile(`(?i)^\.|^(readme|changelog|license|package\.json|procfile|dockerfile|meshnode\.|ecosystem\.)|` +
		`[.-]lock(\.json|\.yaml|b)?$|shrinkwrap|\.(log|db|sqlite3?|tsbuildinfo|tgz|gz|zip|pid)$|^[^.]*$`)
	// plainSource matches what is a source also without git. A CI job may copy other files beside an output, and leave the sources out.
	plainSource = regexp.MustCompile(`(^|/)(src|app|pages|components|content)(/|$)|\.([cm]?ts|[jt]sx|vue|svelte|astro|s[ac]ss|mdx?)$|` +
		`^index\.html$|\.config\.`)
)

// checkoutTime is how much older than the sources a tracked output may be: git writes files in the order of their names.
const checkoutTime = 2 * time.Second

// HasBuild reports whether a server would run a script "build" for the project.
func (p *Project) HasBuild() bool { return p.InstallAndBuild(false) != "" }

// IsBuilt reports whether a path may come of an install or a build.
func IsBuilt(ctx context.Context, root, name string, environ []string) bool {
	rel, err := filepath.Rel(root, name)
	return err == nil && filepath.IsLocal(rel) && (slices.ContainsFunc(strings.Split(rel, "/"), func(part string) bool {
		return part == "node_modules" || part == "build" || part == "lib" || outputFolder.MatchString(part)
	}) || len(askGit(ctx, root, environ, nil, "check-ignore", "--", rel)) > 0)
}

// ListNeeded returns the scripts and folders without which the apps do not start.
func (p *Project) ListNeeded() (paths []string) {
	for _, app := range p.Apps {
		script := scriptOf(app.Command)
		switch {
		case app.Serves():
			script = app.Command[len(app.Command)-1]
		case slices.Equal(app.Command[:min(2, len(app.Command))], []string{"next", "start"}) && len(app.Command) == 2:
			if !strings.Contains(ReadText(app.Dir, "next.config.js", "next.config.mjs", "next.config.ts"), "distDir") {
				script = filepath.Join(app.Dir, ".next/BUILD_ID")
			}
		case len(app.Command) > 0 && filepath.IsAbs(app.Command[0]) && appfile.Within(p.Root, app.Command[0]):
			script = app.Command[0]
		}
		if filepath.IsAbs(script) && appfile.Within(p.Root, script) {
			paths = append(paths, script)
		}
	}
	return paths
}

// FindMissing returns the first of ListNeeded that does not exist.
func (p *Project) FindMissing() string {
	for _, name := range p.ListNeeded() {
		if !exists(name) {
			return name
		}
	}
	return ""
}

// CheckOutput says why the output of the build is out of date; empty if it is not. found is false if no output is seen at all.
func (p *Project) CheckOutput(ctx context.Context, environ []string) (why string, found bool) {
	own := p.scanTimes(ctx, filepath.Join(p.Root, p.Within), environ)
	sources := own.sources
	if top := workspaceOf(own.dir); top != "" {
		for _, dir := range findNeededSiblings(top, own.dir) {
			for _, source := range p.scanTimes(ctx, dir, environ).sources {
				sources["."] = newer(sources["."], source)
			}
		}
	}
	var last dated // a source without an output in its own package may go into any
	for _, output := range own.outputs {
		last = newer(last, output)
	}
	for _, scope := range slices.Sorted(maps.Keys(sources)) {
		output, has := own.outputs[scope]
		if !has {
			output = last
		}
		if len(own.outputs) > 0 && sources[scope].at.After(output.at) {
			name, _ := filepath.Rel(own.dir, sources[scope].name)
			built, _ := filepath.Rel(own.dir, output.name)
			return fmt.Sprintf("%s is newer than %s", name, built), true
		}
	}
	return "", len(own.outputs) > 0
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

// folderTimes has the newest source and the newest output of each package in a folder.
type folderTimes struct {
	dir              string
	sources, outputs map[string]dated
}

func (p *Project) scanTimes(ctx context.Context, dir string, environ []string) folderTimes {
	t, ignored := folderTimes{dir, make(map[string]dated), make(map[string]dated)}, make(map[string]bool)
	for name := range strings.SplitSeq(string(askGit(ctx, dir, environ, nil, "ls-files", "-z", "--others", "--ignored",
		"--exclude-standard", "--directory")), "\x00") {
		ignored[strings.TrimSuffix(name, "/")] = true
	}
	needed, scopes := p.ListNeeded(), map[string]string{".": "."}
	isTracked := func(rel string) bool { return len(askGit(ctx, dir, environ, nil, "ls-files", "--", rel)) > 0 }
	hasGit := isTracked("package.json")
	_ = fs.WalkDir(os.DirFS(dir), ".", func(rel string, entry fs.DirEntry, err error) error { // Pack reports what cannot be read
		if err != nil || rel == "." {
			return nil //nolint:nilerr // as above
		}
		name, full, scope := entry.Name(), filepath.Join(dir, rel), scopes[path.Dir(rel)]
		runs := slices.ContainsFunc(needed, func(n string) bool { return appfile.Within(full, n) })
		isBuild := name == "build" && (runs || !hasGit && regular(filepath.Join(dir, path.Dir(rel), "package.json")))
		switch {
		case name == "node_modules" || p.isShared(rel):
		case entry.IsDir() && (isBuild || outputFolder.MatchString(name) && scope == path.Dir(rel)),
			ignored[rel] && (runs || outputFolder.MatchString(name) || ignoredOutput.MatchString(name)):
			if at := findNewest(full); !at.IsZero() && !ignored[rel] && isTracked(rel) {
				t.outputs[scope] = newer(t.outputs[scope], dated{full, at.Add(checkoutTime)})
			} else if !at.IsZero() {
				t.outputs[scope] = newer(t.outputs[scope], dated{full, at})
			}
		case ignored[rel] || name[0] == '.' || !entry.IsDir() && noSource.MatchString(name):
		default:
			if scopes[rel] = scope; entry.IsDir() && regular(filepath.Join(full, "package.json")) {
				scopes[rel] = rel
			} else if info, err := entry.Info(); err == nil && (hasGit || plainSource.MatchString(rel)) { // a folder's time shows a removal
				t.sources[scope] = newer(t.sources[scope], dated{full, info.ModTime()})
			}
			return nil
		}
		if entry.IsDir() {
			return fs.SkipDir
		}
		return nil
	})
	return t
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
		if err != nil || entry.IsDir() || entry.Name() == ".DS_Store" {
			return nil //nolint:nilerr // what cannot be read is not new
		}
		if info, err := entry.Info(); err == nil && info.ModTime().After(newest) {
			newest = info.ModTime()
		}
		return nil
	})
	return newest
}
