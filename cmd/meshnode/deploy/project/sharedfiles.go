package project

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/host/rights"
	"meshnode/node/portable/bundle/backup"
	"meshnode/store/spec"
)

// CheckSharedFiles rejects a file that two apps newly list as a shared path (kept across releases). During a deploy the apps briefly run in
// different folders, so a save by rename would reach only one of them. Apps that already share the file only get a warning.
func (p *Project) CheckSharedFiles(apps []spec.App) error {
	firstUser := make(map[string]string)
	for _, app := range apps {
		for _, name := range app.Bundle.SharedPaths {
			if err := p.checkSharedPath(app, name); err != nil {
				return err
			}
			other := firstUser[name]
			if app.LooksLikeStep() || !p.MayBeSavedByRename(name) {
				continue
			}
			if other == "" {
				firstUser[name] = app.Name
				continue
			}
			problem := fmt.Errorf("%s and %s share the file %s, and a deploy could lose what they save there; "+
				"move it into a folder and share that, or list it for one app only", other, app.Name, name)
			if !slices.Contains(p.Current[other].Bundle.SharedPaths, name) ||
				!slices.Contains(p.Current[app.Name].Bundle.SharedPaths, name) {
				return problem
			}
			p.Logf("warning: %v", problem)
		}
	}
	return nil
}

func (p *Project) checkSharedPath(app spec.App, name string) error {
	if err := spec.ValidateShared(name); err != nil {
		return fmt.Errorf("shared_paths: %w", err)
	}
	if _, err := os.Lstat(filepath.Join(p.Root, name)); err != nil && strings.Contains(name, "*") {
		return fmt.Errorf("shared_paths: %s is a pattern; name the file or its folder", name)
	}
	if script := scriptArg(app.Command); spec.Within(script, path.Join(spec.InRelease, name)) {
		p.Logf("warning: the shared path %s holds the script of %s, so later deploys do not change its code", name, app.Name)
	}
	return nil
}

// MayBeSavedByRename reports whether an app may save a shared path by renaming over it: any file but a SQLite database or an env file.
func (p *Project) MayBeSavedByRename(name string) bool {
	isFile, isDatabase := spec.LooksLikeFile(name), slices.Contains([]string{".db", ".db3", ".sqlite", ".sqlite3"}, path.Ext(name))
	if info, err := os.Stat(filepath.Join(p.Root, name)); err == nil {
		isFile = !info.IsDir()
	}
	if file, err := rights.Open(filepath.Join(p.Root, name)); err == nil {
		defer file.Close()
		if n, _ := file.Read(make([]byte, 1)); n > 0 { // an empty file is judged by its extension
			isDatabase = backup.IsSQLite(file)
		}
	}
	return isFile && !spec.IsEnvFile(name) && !isDatabase
}
