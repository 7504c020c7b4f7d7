package kinds

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/project"
)

// Recipe says what a project runs. Paths are relative to its folder.
type Recipe struct {
	Kind string
	// IsFramework says that Kind names one.
	IsFramework bool
	Build       string   // a command; empty = the script "build" of package.json, if there is one
	Script      string   // a file or a program; empty for a static site
	Args        []string // of Script
	Root        string   // the folder of a static site
	SPA         bool     // paths without a file get index.html
	// NeedsPort says that it is no Node.js, so that its clients' port cannot be learned.
	NeedsPort bool
	// HasOwnPorts says that each worker needs a port of its own.
	HasOwnPorts bool
	Others      []Process // of a Procfile, beside web
	Notes       []string
}

// Line is the command as one would type it.
func (r Recipe) Line() string { return strings.Join(append([]string{r.Script}, r.Args...), " ") }

// ErrNoKind is in the error for a folder that no row fits.
var ErrNoKind = errors.New("name its script, or a static site's folder with -root, or add a start script to package.json")

// folder is what a row looks at.
type folder struct {
	dir string
	project.Manifest
	start  string // the line of npm start, or of the script to which that passes on
	direct bool   // the servers find a release's programs
}

func (f folder) hasFile(name string) bool {
	info, err := os.Stat(filepath.Join(f.dir, name))
	return name != "" && err == nil && info.Mode().IsRegular()
}

// Detect returns the recipe of the first row that fits. Without direct, only node and npm are started, as older servers need.
func Detect(dir string, direct bool) (Recipe, error) {
	m, err := project.ReadManifest(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Recipe{}, err
	}
	f := folder{dir: dir, Manifest: m, start: resolveScript(m.Scripts, "start"), direct: direct}
	for _, row := range table() {
		r, err := row.read(f)
		if err == nil && r.Script+r.Root == "" {
			continue
		}
		if r.Kind, r.IsFramework = row.name, row.isFramework; r.Root != "" && row.isFramework && !project.HasBuildScript(dir) &&
			err == nil {
			err = fmt.Errorf("%s needs a script \"build\" in package.json that makes %s", row.name, r.Root)
		}
		if row.isFramework && IsDevServer(f.start) {
			r.Notes = append(r.Notes, fmt.Sprintf("the start script (%s) is for development, and is not used", f.start))
		}
		return r, err
	}
	return Recipe{}, fmt.Errorf("what runs in %s? %w", dir, ErrNoKind)
}

// FindApp returns the folder of the app in a workspace whose top has nothing to run; else dir. Of several apps, it takes one called web.
func FindApp(dir string) (string, error) {
	if _, err := Detect(dir, true); !errors.Is(err, ErrNoKind) || !project.IsWorkspace(dir) {
		return dir, nil //nolint:nilerr // the caller gets it from Detect
	}
	var apps, names []string
	for _, inner := range project.ListPackages(dir) {
		if r, err := Detect(inner, true); !errors.Is(err, ErrNoKind) && r.Kind != mainFile { // libraries have a main file too
			apps, names = append(apps, inner), append(names, strings.TrimPrefix(inner, dir+"/"))
		}
	}
	if i := slices.IndexFunc(apps, func(app string) bool { return len(apps) == 1 || filepath.Base(app) == "web" }); i >= 0 {
		return apps[i], nil
	} else if len(apps) == 0 {
		return dir, nil
	}
	return "", fmt.Errorf("this workspace has the apps %s; name one, like: meshnode deploy %s", strings.Join(names, ", "), names[0])
}
