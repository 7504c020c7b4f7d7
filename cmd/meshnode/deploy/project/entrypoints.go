package project

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/host/stat"
	"meshnode/node/portable/appfile"
)

// HasBuild reports whether a server would run a build script for the project.
func (p *Project) HasBuild() bool { return p.BuildCommand(false) != "" }

// MayBeGenerated reports whether an install or a build may create the path name.
func MayBeGenerated(ctx context.Context, root, name string, environ []string) bool {
	rel, err := filepath.Rel(root, name)
	return err == nil && filepath.IsLocal(rel) && (slices.ContainsFunc(strings.Split(rel, "/"), func(part string) bool {
		return part == "node_modules" ||
			part == "build" ||
			part == "lib" ||
			outputDirRE.MatchString(part)
	}) || len(runGit(ctx, root, environ, "check-ignore", "--", rel)) > 0)
}

// ListEntryPoints returns the scripts and folders that must exist for the apps to start.
func (p *Project) ListEntryPoints() (paths []string) {
	for _, app := range p.Apps {
		script := scriptArg(app.Command)
		switch {
		case app.IsFileServer():
			script = app.Command[len(app.Command)-1]
		case slices.Equal(app.Command, []string{"next", "start"}):
			if !strings.Contains(ReadText(app.Dir, "next.config.js", "next.config.mjs", "next.config.ts"), "distDir") {
				script = filepath.Join(app.Dir, ".next/BUILD_ID")
			}
		case len(app.Command) > 0 && filepath.IsAbs(app.Command[0]) && appfile.IsWithin(p.Root, app.Command[0]):
			script = app.Command[0]
		}
		if filepath.IsAbs(script) && appfile.IsWithin(p.Root, script) {
			paths = append(paths, script)
		}
	}
	return paths
}

// FindMissing returns the first entry point that does not exist, or "".
func (p *Project) FindMissing() string {
	for _, name := range p.ListEntryPoints() {
		if !stat.MayExist(name) {
			return name
		}
	}
	return ""
}
