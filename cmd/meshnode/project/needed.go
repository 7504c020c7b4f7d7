package project

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/appfile"
	"meshnode/node/host/stat"
)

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
		case slices.Equal(app.Command, []string{"next", "start"}):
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
		if !stat.MayExist(name) {
			return name
		}
	}
	return ""
}
