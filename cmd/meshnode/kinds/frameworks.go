package kinds

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/project"
	"meshnode/node/api"
)

var commentLineRE = regexp.MustCompile(`(?m)^\s*(//|/?\*).*$`)

// readConfig returns a config file's text without comment lines. The file is not evaluated, as its imports may not be installed.
func (d projectDir) readConfig(name string) string {
	return commentLineRE.ReplaceAllString(project.ReadText(d.dir, name+".js", name+".mjs", name+".ts", name+".mts", name+".cjs"), "")
}

// findString returns the string literal assigned to key in config, cleaned as a path, or "".
func findString(config, key string) string {
	if found := regexp.MustCompile(`\b` + key + `['"]?\s*[:=]\s*['"]([^'"\n]+)['"]`).FindStringSubmatch(config); found != nil {
		return path.Clean(found[1])
	}
	return ""
}

// usesDefaultStart reports whether the project uses framework, and its start script is absent, a dev server, or one of defaults.
func (d projectDir) usesDefaultStart(framework string, defaults ...string) bool {
	return d.HasDep(framework) && (d.start == "" || isOnlyDevServer(d.start) || slices.Contains(defaults, d.start))
}

func detectNext(d projectDir) (Recipe, error) {
	config := d.readConfig("next.config")
	switch {
	case strings.HasPrefix(d.start, "next start") && d.IsStandalone(d.dir):
		return Recipe{Script: "server.js"}, nil
	case !d.usesDefaultStart("next", "next start", "node .next/standalone/server.js") &&
		!(d.HasDep("next") && strings.HasPrefix(d.start, "next start")):
		return Recipe{}, nil
	case findString(config, "output") == "export":
		return Recipe{Root: cmp.Or(findString(config, "distDir"), "out")}, nil
	case strings.HasPrefix(d.start, "next start"):
		return detectStartScript(d)
	case project.UsesPlugAndPlay(d.dir):
		return Recipe{Script: "yarn", Args: []string{"next", "start"}}, nil
	case !d.canRunBins:
		return Recipe{Script: "npx", Args: []string{"next", "start"}}, nil
	}
	return Recipe{Script: "next", Args: []string{"start"}}, nil // not .next/standalone/server.js, which lacks static assets
}

func detectNuxt(d projectDir) (Recipe, error) {
	switch {
	case !d.usesDefaultStart("nuxt", "nuxt start", "nuxi start", "node .output/server/index.mjs") || strings.HasPrefix(
		strings.TrimLeft(d.Deps["nuxt"]+d.DevDeps["nuxt"], "^~"), "2."):
		return Recipe{}, nil
	case strings.Contains(d.Scripts["build"], " generate") && !strings.Contains(d.Scripts["build"], "nuxt build"):
		return Recipe{Root: ".output/public"}, nil
	}
	return Recipe{Script: ".output/server/index.mjs"}, nil
}

func detectSvelteKit(d projectDir) (Recipe, error) {
	config := d.readConfig("svelte.config") + d.readConfig("vite.config")
	switch {
	case !d.usesDefaultStart("@sveltejs/kit"):
		return Recipe{}, nil
	case strings.Contains(config, "@sveltejs/adapter-node"):
		return Recipe{Script: path.Join(cmp.Or(findString(config, "out"), "build"), "index.js")}, nil
	case strings.Contains(config, "@sveltejs/adapter-static"):
		return Recipe{Root: cmp.Or(findString(config, "pages"), "build"), SPA: findString(config, "fallback") == "index.html"}, nil
	}
	return Recipe{}, errors.New("this SvelteKit app has no adapter for a server of your own; add it: npx sv add " +
		"sveltekit-adapter=adapter:node")
}

var astroAdapterRE = regexp.MustCompile(`\badapter\s*:`)

func detectAstro(d projectDir) (Recipe, error) {
	config := d.readConfig("astro.config")
	switch out := cmp.Or(findString(config, "outDir"), "dist"); {
	case !d.usesDefaultStart("astro"):
		return Recipe{}, nil
	case strings.Contains(config, "@astrojs/node") && findString(config, "mode") != "middleware":
		return Recipe{Script: path.Join(out, "server/entry.mjs")}, nil
	case !astroAdapterRE.MatchString(config) && findString(config, "output") != "server":
		return Recipe{Root: out}, nil
	}
	return Recipe{}, errors.New("this Astro app has no standalone adapter for self-hosting; add it: npx astro add node")
}

var ssrDisabledRE = regexp.MustCompile(`\bssr\s*:\s*false`)

func detectReactRouter(d projectDir) (Recipe, error) {
	config := d.readConfig("react-router.config")
	switch out := cmp.Or(findString(config, "buildDirectory"), "build"); {
	case !d.usesDefaultStart("@react-router/dev") && !(d.HasDep("@react-router/dev") && strings.HasPrefix(d.start, "react-router-serve")):
		return Recipe{}, nil
	case ssrDisabledRE.MatchString(config):
		return Recipe{Root: path.Join(out, "client"), SPA: true}, nil
	case strings.HasPrefix(d.start, "react-router-serve"):
		return detectStartScript(d)
	}
	return Recipe{}, errors.New("this React Router app has no server; install @react-router/serve, and add the start script: " +
		"react-router-serve ./build/server/index.js")
}

func detectNest(d projectDir) (Recipe, error) {
	switch {
	case !d.usesDefaultStart("@nestjs/core"):
		return Recipe{}, nil
	case d.Scripts["start:prod"] != "":
		return d.recipeForScript("start:prod"), nil
	}
	return Recipe{Script: "dist/main.js"}, nil
}

// newStaticKind returns the kind for a static site generator; it skips projects that contain a server. runs is the text for the manual.
func newStaticKind(name, tool, runs string, findOutput func(projectDir) string, isSPA bool) projectKind {
	return projectKind{name, "`" + tool + "`", runs, true, func(d projectDir) (Recipe, error) {
		if !d.usesDefaultStart(tool) || d.start == "" && d.hasServer() {
			return Recipe{}, nil
		}
		return Recipe{Root: findOutput(d), SPA: isSPA}, nil
	}}
}

func (d projectDir) hasServer() bool {
	return d.hasFile("server.js") || slices.ContainsFunc([]string{"express", "fastify", "koa", "hono"}, func(name string) bool {
		return d.Deps[name] != ""
	})
}

func fixedOutput(output string) func(projectDir) string {
	return func(projectDir) string { return output }
}

func findViteOutput(d projectDir) string {
	config := d.readConfig("vite.config")
	if root := findString(config, "root"); d.hasFile(path.Join(root, "index.html")) {
		return path.Join(root, cmp.Or(findString(config, "outDir"), "dist"))
	}
	return "" // a library, or a framework with a server
}

func findEleventyOutput(d projectDir) string {
	config := d.readConfig("eleventy.config") + d.readConfig(".eleventy")
	if _, dirs, found := strings.Cut(config, "dir: {"); found {
		return cmp.Or(findString(dirs, "output"), "_site")
	}
	return "_site"
}

func findAngularOutput(d projectDir) string {
	var workspace struct {
		Projects map[string]struct {
			Architect struct {
				Build struct {
					Builder string
					Options struct{ OutputPath any }
				}
			}
		}
	}
	_ = json.Unmarshal([]byte(project.ReadText(d.dir, "angular.json")), &workspace) // on error, no project is found
	for _, name := range slices.Sorted(maps.Keys(workspace.Projects)) {
		build := workspace.Projects[name].Architect.Build
		out, _ := build.Options.OutputPath.(string)
		if out = cmp.Or(out, "dist/"+name); strings.HasSuffix(build.Builder, ":application") {
			return path.Join(out, "browser")
		} else if strings.Contains(build.Builder, ":browser") {
			return path.Clean(out)
		}
	}
	return ""
}

// GoProgram is the output path of a Go project's build.
const GoProgram = "bin/app"

var mainPackageRE = regexp.MustCompile(`(?m)^package main\b`)

func detectGo(d projectDir) (Recipe, error) {
	if !d.hasFile("go.mod") {
		return Recipe{}, nil
	}
	var programs []string
	for _, pattern := range []string{"*.go", "cmd/*/*.go"} {
		files, _ := fs.Glob(os.DirFS(d.dir), pattern) // the pattern is valid
		for _, file := range files {
			if !slices.Contains(programs, "./.") && mainPackageRE.MatchString(project.ReadText(d.dir, file)) {
				programs = append(programs, "./"+path.Dir(file))
			}
		}
	}
	if programs = slices.Compact(programs); len(programs) != 1 {
		return Recipe{}, fmt.Errorf("this module has %d programs; choose one, like: meshnode deploy -build %s %s", len(programs),
			api.ShellQuote(goBuildCommand("./cmd/server")), GoProgram)
	}
	return Recipe{Build: goBuildCommand(strings.TrimSuffix(programs[0], "/.")), Script: GoProgram, NeedsPort: true}, nil
}

func goBuildCommand(program string) string {
	return "CGO_ENABLED=0 GOOS=linux GOARCH=$MESHNODE_ARCH go build -o " + GoProgram + " " + program
}

func detectStaticSite(d projectDir) (Recipe, error) {
	hasBuild := project.HasBuildScript(d.dir)
	netlify := project.ReadText(d.dir, "netlify.toml")
	root := path.Join(findString(netlify, "base"), findString(netlify, "publish"))
	switch {
	case findString(netlify, "publish") != "" && root != "." && filepath.IsLocal(root) && (hasBuild || d.hasFile(root+"/index.html")):
		return Recipe{Root: root}, nil
	case !d.hasFile("index.html") || d.hasServer():
		return Recipe{}, nil
	case hasBuild:
		return Recipe{}, errors.New("which folder does the build make? name it, like: meshnode deploy -root dist")
	}
	return Recipe{Root: "."}, nil
}
