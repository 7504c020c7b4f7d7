package project

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"meshnode/node/host/stat"
	"meshnode/node/portable/text/packagejson"
	"meshnode/store/spec"
)

// Manifest holds the fields of package.json that affect how an app is run.
type Manifest struct {
	Name           string                 `json:"name"`
	Main           string                 `json:"main"`
	Type           any                    `json:"type"`
	Scripts        packagejson.Strings    `json:"scripts"`
	Deps           packagejson.Strings    `json:"dependencies"`
	DevDeps        packagejson.Strings    `json:"devDependencies"`
	OptionalDeps   packagejson.Strings    `json:"optionalDependencies"`
	Workspaces     json.RawMessage        `json:"workspaces"`
	PackageManager string                 `json:"packageManager"`
	Engines        packagejson.Strings    `json:"engines"`
	DevEngines     packagejson.DevEngines `json:"devEngines"`
	Volta          packagejson.Strings    `json:"volta"`
}

// HasDep reports whether the named package is a dependency or a dev dependency.
func (m Manifest) HasDep(name string) bool {
	_, isDep := m.Deps[name]
	_, isDevDep := m.DevDeps[name]
	return isDep || isDevDep
}

// ReadManifest reads the package.json in folder. The error matches fs.ErrNotExist if there is none.
func ReadManifest(folder string) (m Manifest, err error) {
	name := filepath.Join(folder, "package.json")
	text, err := os.ReadFile(name)
	if err == nil {
		err = packagejson.Decode(text, &m)
	}
	if err != nil {
		err = fmt.Errorf("%s: %w", name, err)
	}
	return m, err
}

// StartCommand returns the equivalent of "npm start". It bypasses npm if the script only runs a file with node and has no prestart or
// poststart hook. If unbuilt is set, the file may be missing because a build has yet to create it.
func (m Manifest) StartCommand(dir string, unbuilt bool) (script string, args []string) {
	has := func(name string) bool { return name != "" && stat.IsRegular(filepath.Join(dir, name)) }
	line := m.Scripts["start"]
	words := strings.Fields(line)
	switch {
	case len(words) == 0:
	case m.Scripts["prestart"]+m.Scripts["poststart"] == "" &&
		words[0] == "node" &&
		len(words) > 1 &&
		(has(words[1]) || (unbuilt && scriptFileRE.MatchString(words[1]))) &&
		!strings.ContainsAny(line, `"'$&|;<>*`):
		return words[1], words[2:]
	case !unbuilt && nextStartRE.MatchString(line) && m.IsStandalone(dir):
		return "server.js", []string{}
	case stat.MayExist(filepath.Join(dir, pnpFile)):
		return FindYarn(dir), []string{"start"}
	default:
		return "npm", []string{"start"}
	}
	for _, name := range []string{m.Main, "server.js", "app.js", "index.js", "main.js"} {
		if has(name) {
			return name, nil
		}
	}
	if unbuilt && scriptFileRE.MatchString(m.Main) {
		return m.Main, nil
	}
	return "", nil
}

// IsStandalone reports whether dir is a Next.js "output: standalone" build, which lacks the sources and some packages.
func (m Manifest) IsStandalone(dir string) bool {
	has := func(name string) bool { return stat.MayExist(filepath.Join(dir, name)) }
	return (strings.Contains(ReadText(dir, "server.js"), "__NEXT_PRIVATE_STANDALONE_CONFIG") &&
		ReadText(dir, "next.config.js", "next.config.mjs", "next.config.ts") == "") || (has("server.js") &&
		nextStartRE.MatchString(m.Scripts["start"]) && !slices.ContainsFunc([]string{"node_modules/next/dist/bin", "app", "pages", "src"},
		has))
}

var scriptFileRE = regexp.MustCompile(`^[^-].*\.[cm]?js$`)

var nextStartRE = regexp.MustCompile(`^next start( (-p|--port)[ =]3000)?$`)

var yarnPathRE = regexp.MustCompile(`(?m)^yarnPath:\s*"?([^"\s]+)`)

// FindYarn returns the path of the Yarn release vendored in dir, or "yarn" if there is none.
func FindYarn(dir string) string {
	text, err := os.ReadFile(filepath.Join(dir, ".yarnrc.yml"))
	if match := yarnPathRE.FindSubmatch(text); err == nil && match != nil && stat.IsRegular(filepath.Join(dir, string(match[1]))) {
		return string(match[1])
	}
	return "yarn"
}

// CheckStandaloneAssets warns if app is a Next.js standalone build without static assets, which "next build" does not copy there.
func (p *Project) CheckStandaloneAssets(app spec.App) {
	for _, dir := range append([]string{app.Dir}, app.Command...) {
		if filepath.Base(dir) == "server.js" {
			dir = filepath.Dir(dir)
		}
		built := filepath.Join(dir, ".next")
		if stat.MayExist(filepath.Join(built, "required-server-files.json")) && strings.Contains(dir+"/", "/standalone/") &&
			!stat.MayExist(filepath.Join(built, "static")) {
			p.Logf("warning: %s has no scripts and styles for browsers: next build leaves them outside; copy .next/static to %s, "+
				"and public to %s", app.Name, built, dir)
			return
		}
	}
}
