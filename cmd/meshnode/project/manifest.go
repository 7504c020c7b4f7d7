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
	"meshnode/node/text/plaintext"
	"meshnode/store/spec"
)

// Manifest is what a package.json says of how an app is run.
type Manifest struct {
	Name           string            `json:"name"`
	Main           string            `json:"main"`
	Type           any               `json:"type"`
	Scripts        map[string]string `json:"scripts"`
	Needs          map[string]string `json:"dependencies"`
	ForBuild       map[string]string `json:"devDependencies"`
	Workspaces     json.RawMessage   `json:"workspaces"`
	PackageManager string            `json:"packageManager"`
	// These have other forms in some projects.
	Engines    any `json:"engines"`
	DevEngines any `json:"devEngines"`
}

// Has reports whether the project depends on a package, also only for development.
func (m Manifest) Has(name string) bool {
	_, needed := m.Needs[name]
	_, forBuild := m.ForBuild[name]
	return needed || forBuild
}

// ReadManifest reads the package.json of a folder. errors.Is tells fs.ErrNotExist where there is none.
func ReadManifest(folder string) (m Manifest, err error) {
	name := filepath.Join(folder, "package.json")
	text, err := os.ReadFile(name)
	if err == nil {
		err = json.Unmarshal(plaintext.Of(text), &m)
	}
	if err != nil {
		err = fmt.Errorf("%s: %w", name, err)
	}
	return m, err
}

// Start is the script of an app, with its arguments: that of npm start, which is run without npm where it is a file for Node.js, and
// nothing stands before or behind it. With unbuilt, that file may come of a build.
func (m Manifest) Start(dir string, unbuilt bool) (script string, args []string) {
	has := func(name string) bool { return name != "" && stat.IsRegular(filepath.Join(dir, name)) }
	line := m.Scripts["start"]
	words := strings.Fields(line)
	switch {
	case len(words) == 0:
	case m.Scripts["prestart"]+m.Scripts["poststart"] == "" && words[0] == "node" && len(words) > 1 &&
		(has(words[1]) || unbuilt && isScript.MatchString(words[1])) && !strings.ContainsAny(line, `"'$&|;<>*`):
		return words[1], words[2:]
	case !unbuilt && nextStart.MatchString(line) && m.IsStandalone(dir):
		return "server.js", []string{}
	case stat.MayExist(filepath.Join(dir, plugAndPlay)):
		return Yarn(dir), []string{"start"}
	default:
		return "npm", []string{"start"}
	}
	for _, name := range []string{m.Main, "server.js", "app.js", "index.js", "main.js"} {
		if has(name) {
			return name, nil
		}
	}
	if unbuilt && isScript.MatchString(m.Main) {
		return m.Main, nil
	}
	return "", nil
}

// IsStandalone reports whether a folder is what next build makes with output: standalone. It has neither sources nor all packages.
func (m Manifest) IsStandalone(dir string) bool {
	has := func(name string) bool { return stat.MayExist(filepath.Join(dir, name)) }
	return strings.Contains(ReadText(dir, "server.js"), "__NEXT_PRIVATE_STANDALONE_CONFIG") &&
		ReadText(dir, "next.config.js", "next.config.mjs", "next.config.ts") == "" || has("server.js") &&
		nextStart.MatchString(m.Scripts["start"]) && !slices.ContainsFunc([]string{"node_modules/next/dist/bin", "app", "pages", "src"},
		has)
}

var isScript = regexp.MustCompile(`^[^-].*\.[cm]?js$`)

// nextStart is the script of a Next.js app that listens on its usual port.
var nextStart = regexp.MustCompile(`^next start( (-p|--port)[ =]3000)?$`)

var ownYarn = regexp.MustCompile(`(?m)^yarnPath:\s*"?([^"\s]+)`)

// Yarn is the program of that name, which many projects bring along.
func Yarn(dir string) string {
	text, err := os.ReadFile(filepath.Join(dir, ".yarnrc.yml"))
	if own := ownYarn.FindSubmatch(text); err == nil && own != nil && stat.IsRegular(filepath.Join(dir, string(own[1]))) {
		return string(own[1])
	}
	return "yarn"
}

// WarnOfStandalone says what next build leaves out of the folder that it makes with output: standalone.
func (p *Project) WarnOfStandalone(app spec.App) {
	for _, dir := range append([]string{app.Dir}, app.Command...) {
		if filepath.Base(dir) == "server.js" {
			dir = filepath.Dir(dir)
		}
		built := filepath.Join(dir, ".next")
		if stat.MayExist(filepath.Join(built, "required-server-files.json")) && strings.Contains(dir+"/", "/standalone/") && !stat.MayExist(filepath.Join(built, "static")) {
			p.Say("warning: %s has no scripts and styles for browsers: next build leaves them outside; copy .next/static to %s, "+
				"and public to %s", app.Name, built, dir)
			return
		}
	}
}
