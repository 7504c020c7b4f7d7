package kinds

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/project"
)

// Recipe describes how to build and run a project. Paths are relative to the project folder.
type Recipe struct {
	Kind        string
	IsFramework bool
	Build       string // shell command; if empty, the "build" script of package.json, if any
	Script      string // a file or a program; empty for a static site
	Args        []string
	Root        string // the folder of a static site
	SPA         bool   // paths without a file get index.html
	Fallback    string // the page that they get instead
	Base        string // the URL path that the configuration names, like "/docs"
	// StaticRoot is set if the build may also be served as files, without Script.
	StaticRoot    string
	HostsVariable string // the server refuses hosts that this variable does not list
	Line          string // the Procfile line that Script comes from, if there is no web process
	// NeedsPort is set if the listening port cannot be detected, as with programs other than Node.js.
	NeedsPort     bool
	PortPerWorker bool      // each worker needs a separate port
	Others        []Process // Procfile processes other than web
	Notes         []string
	PM2           *PM2Start // the command that Script comes from, if any
}

// RendersPages reports whether a framework's server sends the pages. Few of these compress them, and none cheaply.
func (r Recipe) RendersPages() bool {
	return r.Script != "" && slices.Contains([]string{"Next.js", "Nuxt", "SvelteKit", "Astro", "React Router", "Angular"}, r.Kind)
}

// CommandLine returns Script and Args joined by spaces.
func (r Recipe) CommandLine() string { return strings.Join(append([]string{r.Script}, r.Args...), " ") }

// ErrNoKind is wrapped in the error for a folder that matches no known kind.
var ErrNoKind = errors.New("name its script, or a static site's folder with -root, or add a start script to package.json")

type projectDir struct {
	dir string
	project.Manifest
	start    string    // command of the start script, with an alias resolved
	procfile []Process // with unresolved commands
}

func (d projectDir) hasFile(name string) bool {
	info, err := os.Stat(filepath.Join(d.dir, name))
	return name != "" && err == nil && info.Mode().IsRegular()
}

// Detect returns the recipe of the first matching kind.
func Detect(dir string) (Recipe, error) {
	m, err := project.ReadManifest(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Recipe{}, err
	}
	d := projectDir{dir: dir, Manifest: m, start: resolveScript(m.Scripts, "start")}
	var warnings []string
	d.procfile, warnings = parseProcfile(project.ReadText(dir, "Procfile"))
	for _, kind := range allKinds() {
		r, err := kind.detect(d)
		if err == nil && r.Script+r.Root == "" {
			continue
		}
		if r.Kind, r.IsFramework = kind.name, kind.isFramework; r.Root != "" && kind.isFramework && !project.HasBuildScript(dir) &&
			err == nil {
			err = fmt.Errorf("%s needs a script \"build\" in package.json that makes %s", kind.name, r.Root)
		}
		if kind.isFramework && d.startsDevServer(d.start) {
			r.Notes = append(r.Notes, fmt.Sprintf("the start script (%s) is for development, and is not used", d.start))
		}
		r.Notes = append(r.Notes, warnings...)
		return r, err
	}
	return Recipe{Notes: warnings}, fmt.Errorf("what runs in %s? %w", dir, ErrNoKind)
}

// FindApp returns dir, unless dir is a workspace root with nothing to run. Then it returns the folder of the only app, or of "web".
func FindApp(dir string) (string, error) {
	if _, err := Detect(dir); !errors.Is(err, ErrNoKind) || !project.IsWorkspace(dir) {
		return dir, nil //nolint:nilerr // the caller gets it from Detect
	}
	var apps, names []string
	for _, pkg := range project.ListPackages(dir) {
		if r, err := Detect(pkg); !errors.Is(err, ErrNoKind) && r.Kind != kindMainFile { // libraries have a main file too
			apps, names = append(apps, pkg), append(names, strings.TrimPrefix(pkg, dir+"/"))
		}
	}
	if i := slices.IndexFunc(apps, func(app string) bool { return len(apps) == 1 || filepath.Base(app) == "web" }); i >= 0 {
		return apps[i], nil
	} else if len(apps) == 0 {
		return dir, nil
	}
	return "", fmt.Errorf("this workspace has the apps %s; name one, like: meshnode deploy %s", strings.Join(names, ", "), names[0])
}
