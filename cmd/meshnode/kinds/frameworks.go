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

var commentLine = regexp.MustCompile(`(?m)^\s*(//|/?\*).*$`)

// readConfig returns a configuration's text. It is not run, because the packages that it imports may not be installed.
func (f folder) readConfig(name string) string {
	return commentLine.ReplaceAllString(project.ReadText(f.dir, name+".js", name+".mjs", name+".ts", name+".mts", name+".cjs"), "")
}

// findText returns the value of a key that a configuration writes as a plain text; empty if there is none.
func findText(config, key string) string {
	if found := regexp.MustCompile(`\b` + key + `['"]?\s*[:=]\s*['"]([^'"\n]+)['"]`).FindStringSubmatch(config); found != nil {
		return path.Clean(found[1])
	}
	return ""
}

// uses reports whether the project has a framework, and no start script of its own. usual are those that the framework suggests.
func (f folder) uses(framework string, usual ...string) bool {
	return f.Has(framework) && (f.start == "" || isOnlyDevServer(f.start) || slices.Contains(usual, f.start))
}

func readNext(f folder) (Recipe, error) {
	config := f.readConfig("next.config")
	switch {
	case strings.HasPrefix(f.start, "next start") && f.IsStandalone(f.dir):
		return Recipe{Script: "server.js"}, nil
	case !f.uses("next", "next start", "node .next/standalone/server.js") && !(f.Has("next") && strings.HasPrefix(f.start, "next start")):
		return Recipe{}, nil
	case findText(config, "output") == "export":
		return Recipe{Root: cmp.Or(findText(config, "distDir"), "out")}, nil
	case strings.HasPrefix(f.start, "next start"):
		return readStartScript(f)
	case project.UsesPlugAndPlay(f.dir):
		return Recipe{Script: "yarn", Args: []string{"next", "start"}}, nil
	case !f.direct:
		return Recipe{Script: "npx", Args: []string{"next", "start"}}, nil
	}
	return Recipe{Script: "next", Args: []string{"start"}}, nil // the standalone folder lacks the files for browsers
}

func readNuxt(f folder) (Recipe, error) {
	switch {
	case !f.uses("nuxt", "nuxt start", "nuxi start", "node .output/server/index.mjs") || strings.HasPrefix(
		strings.TrimLeft(f.Needs["nuxt"]+f.ForBuild["nuxt"], "^~"), "2."):
		return Recipe{}, nil
	case strings.Contains(f.Scripts["build"], " generate") && !strings.Contains(f.Scripts["build"], "nuxt build"):
		return Recipe{Root: ".output/public"}, nil
	}
	return Recipe{Script: ".output/server/index.mjs"}, nil
}

func readSvelteKit(f folder) (Recipe, error) {
	config := f.readConfig("svelte.config") + f.readConfig("vite.config")
	switch {
	case !f.uses("@sveltejs/kit"):
		return Recipe{}, nil
	case strings.Contains(config, "@sveltejs/adapter-node"):
		return Recipe{Script: path.Join(cmp.Or(findText(config, "out"), "build"), "index.js")}, nil
	case strings.Contains(config, "@sveltejs/adapter-static"):
		return Recipe{Root: cmp.Or(findText(config, "pages"), "build"), SPA: findText(config, "fallback") == "index.html"}, nil
	}
	return Recipe{}, errors.New("this SvelteKit app has no adapter for a server of your own; add it: npx sv add " +
		"sveltekit-adapter=adapter:node")
}

var astroAdapter = regexp.MustCompile(`\badapter\s*:`)

func readAstro(f folder) (Recipe, error) {
	config := f.readConfig("astro.config")
	switch out := cmp.Or(findText(config, "outDir"), "dist"); {
	case !f.uses("astro"):
		return Recipe{}, nil
	case strings.Contains(config, "@astrojs/node") && findText(config, "mode") != "middleware":
		return Recipe{Script: path.Join(out, "server/entry.mjs")}, nil
	case !astroAdapter.MatchString(config) && findText(config, "output") != "server":
		return Recipe{Root: out}, nil
	}
	return Recipe{}, errors.New("this Astro app has no adapter that runs by itself on a server of your own; add it: npx astro add node")
}

var withoutServer = regexp.MustCompile(`\bssr\s*:\s*false`)

func readReactRouter(f folder) (Recipe, error) {
	config := f.readConfig("react-router.config")
	switch out := cmp.Or(findText(config, "buildDirectory"), "build"); {
	case !f.uses("@react-router/dev") && !(f.Has("@react-router/dev") && strings.HasPrefix(f.start, "react-router-serve")):
		return Recipe{}, nil
	case withoutServer.MatchString(config):
		return Recipe{Root: path.Join(out, "client"), SPA: true}, nil
	case strings.HasPrefix(f.start, "react-router-serve"):
		return readStartScript(f)
	}
	return Recipe{}, errors.New("this React Router app has no server; install @react-router/serve, and add the start script: " +
		"react-router-serve ./build/server/index.js")
}

func readNest(f folder) (Recipe, error) {
	switch {
	case !f.uses("@nestjs/core"):
		return Recipe{}, nil
	case f.Scripts["start:prod"] != "":
		return f.runScript("start:prod"), nil
	}
	return Recipe{Script: "dist/main.js"}, nil
}

// staticRow is a tool that makes only files. A project that has a server beside it is no such kind.
func staticRow(name, tool, runs string, findOutput func(folder) string, isSPA bool) row {
	return row{name, "`" + tool + "`", runs, true, func(f folder) (Recipe, error) {
		if !f.uses(tool) || f.start == "" && f.hasServer() {
			return Recipe{}, nil
		}
		return Recipe{Root: findOutput(f), SPA: isSPA}, nil
	}}
}

func (f folder) hasServer() bool {
	return f.hasFile("server.js") || slices.ContainsFunc([]string{"express", "fastify", "koa", "hono"}, func(name string) bool {
		return f.Needs[name] != ""
	})
}

func fixed(output string) func(folder) string { return func(folder) string { return output } }

func findViteOutput(f folder) string {
	config := f.readConfig("vite.config")
	if root := findText(config, "root"); f.hasFile(path.Join(root, "index.html")) {
		return path.Join(root, cmp.Or(findText(config, "outDir"), "dist"))
	}
	return "" // a library, or a framework with a server
}

func findEleventyOutput(f folder) string {
	config := f.readConfig("eleventy.config") + f.readConfig(".eleventy")
	if _, dirs, found := strings.Cut(config, "dir: {"); found {
		return cmp.Or(findText(dirs, "output"), "_site")
	}
	return "_site"
}

func findAngularOutput(f folder) string {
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
	_ = json.Unmarshal([]byte(project.ReadText(f.dir, "angular.json")), &workspace) // then it has no app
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

// GoProgram is where the build of a Go project puts it.
const GoProgram = "bin/app"

var mainPackage = regexp.MustCompile(`(?m)^package main\b`)

func readGo(f folder) (Recipe, error) {
	if !f.hasFile("go.mod") {
		return Recipe{}, nil
	}
	var programs []string
	for _, pattern := range []string{"*.go", "cmd/*/*.go"} {
		files, _ := fs.Glob(os.DirFS(f.dir), pattern) // the pattern is valid
		for _, file := range files {
			if !slices.Contains(programs, "./.") && mainPackage.MatchString(project.ReadText(f.dir, file)) {
				programs = append(programs, "./"+path.Dir(file))
			}
		}
	}
	if programs = slices.Compact(programs); len(programs) != 1 {
		return Recipe{}, fmt.Errorf("this module has %d programs; choose one, like: meshnode deploy -build %s %s", len(programs),
			api.Word(goBuild("./cmd/server")), GoProgram)
	}
	return Recipe{Build: goBuild(strings.TrimSuffix(programs[0], "/.")), Script: GoProgram, NeedsPort: true}, nil
}

func goBuild(program string) string {
	return "CGO_ENABLED=0 GOOS=linux GOARCH=$MESHNODE_ARCH go build -o " + GoProgram + " " + program
}

func readStaticSite(f folder) (Recipe, error) {
	builds := project.HasBuildScript(f.dir)
	netlify := project.ReadText(f.dir, "netlify.toml")
	root := path.Join(findText(netlify, "base"), findText(netlify, "publish"))
	switch {
	case findText(netlify, "publish") != "" && root != "." && filepath.IsLocal(root) && (builds || f.hasFile(root+"/index.html")):
		return Recipe{Root: root}, nil
	case !f.hasFile("index.html") || f.hasServer():
		return Recipe{}, nil
	case builds:
		return Recipe{}, errors.New("which folder does the build make? name it, like: meshnode deploy -root dist")
	}
	return Recipe{Root: "."}, nil
}
