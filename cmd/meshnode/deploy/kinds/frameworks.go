package kinds

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/portable/api"
)

// usesDefaultStart reports whether the project uses framework, and its start script is absent, a dev server, or one of defaults.
func (d projectDir) usesDefaultStart(framework string, defaults ...string) bool {
	return d.HasDep(framework) &&
		(d.start == "" || d.isOnlyDevServer(d.start) || slices.Contains(defaults, d.start))
}

func detectNext(d projectDir) (Recipe, error) {
	config := d.readConfig("next.config")
	r, out := Recipe{}, cmp.Or(findString(config, "distDir"), "out")
	switch {
	case strings.HasPrefix(d.start, "next start") && d.IsStandalone(d.dir):
		return Recipe{Script: "server.js"}, nil
	case !d.usesDefaultStart("next", "next start", "node .next/standalone/server.js") &&
		!(d.HasDep("next") && strings.HasPrefix(d.start, "next start")):
		return Recipe{}, nil
	case findString(dropConditional(config), "output") == "export":
		r.Root = out
	case strings.HasPrefix(d.start, "next start"):
		r = d.recipeForScript("start")
	case project.UsesPlugAndPlay(d.dir):
		r = Recipe{Script: "yarn", Args: []string{"next", "start"}}
	default:
		r = Recipe{Script: "next", Args: []string{"start"}} // not .next/standalone/server.js, which lacks static assets
	}
	if r.Root == "" && mayExportRE.MatchString(config) {
		r.StaticRoot = out
		r.Notes = []string{"output: 'export' depends on a condition, so the server runs; if this build exports, add: -root " + out}
	}
	r.Base = findBase(config, "basePath")
	return r, nil
}

var mayExportRE = regexp.MustCompile(`\boutput\b[^,;]*['"]export['"]`)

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
		return Recipe{Script: path.Join(cmp.Or(findString(config, "out"), "build"), "index.js"), Base: findBase(config, "base")}, nil
	case strings.Contains(config, "@sveltejs/adapter-static"):
		fallback := findString(config, "fallback")
		if fallback == "404.html" && strings.Contains(d.readConfig("src/routes/+layout"), "prerender = true") {
			fallback = "" // every page has a file, so other paths deserve their status 404
		}
		return Recipe{Root: cmp.Or(findString(config, "pages"), "build"), Base: findBase(config, "base"), SPA: fallback != "",
			Fallback: fallback}, nil
	}
	return Recipe{}, errors.New("this SvelteKit app has no adapter for a server of your own; add it: npx sv add " +
		"sveltekit-adapter=adapter:node")
}

var astroAdapterRE = regexp.MustCompile(`\badapter\s*:`)

func detectAstro(d projectDir) (Recipe, error) {
	config := d.readConfig("astro.config")
	out, base := cmp.Or(d.findBuildOption("astro", "--outDir"), findString(config, "outDir"), "dist"), findBase(config, "base")
	switch {
	case !d.usesDefaultStart("astro"):
		return Recipe{}, nil
	case strings.Contains(config, "@astrojs/node") && findString(config, "mode") != "middleware":
		return Recipe{Script: path.Join(out, "server/entry.mjs"), Base: base}, nil
	case !astroAdapterRE.MatchString(config) && findString(config, "output") != "server":
		return Recipe{Root: out, Base: base}, nil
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
func newStaticKind(name, tool, runs string, findOutput func(projectDir) Recipe) projectKind {
	return projectKind{name, "`" + tool + "`", runs, true, func(d projectDir) (Recipe, error) {
		if !d.usesDefaultStart(tool) || (d.start == "" && d.hasServer()) {
			return Recipe{}, nil
		}
		return findOutput(d), nil
	}}
}

func (d projectDir) hasServer() bool {
	return d.hasFile("server.js") || slices.ContainsFunc([]string{"express", "fastify", "koa", "hono"}, func(name string) bool {
		return d.Deps[name] != ""
	})
}

var buildPathRE = regexp.MustCompile(`(?m)^BUILD_PATH *= *['"]?([\w./-]+)`)

func findReactOutput(d projectDir) Recipe {
	r := Recipe{Root: "build", SPA: true}
	found := buildPathRE.FindStringSubmatch(project.ReadText(d.dir, ".env.production") + "\n" + project.ReadText(d.dir, ".env"))
	if found != nil {
		r.Root = path.Clean(found[1])
	}
	r.Root = cmp.Or(d.findBuildOption("", "BUILD_PATH"), r.Root)
	homepage := findString(project.ReadText(d.dir, "package.json"), "homepage")
	r.Base = cleanBase(originRE.ReplaceAllString(homepage, ""))
	return r
}

var originRE = regexp.MustCompile(`^https?:/+[^/]+|[#?].*`)

func findViteOutput(d projectDir) Recipe {
	config := d.readConfig("vite.config")
	root, out := findString(config, "root"), cmp.Or(d.findBuildOption("vite", "--outDir"), findString(config, "outDir"), "dist")
	if !d.hasFile(path.Join(root, "index.html")) {
		return Recipe{} // a library, or a framework with a server
	}
	if !resolvedOutputRE.MatchString(config) {
		out = path.Join(root, out)
	}
	return Recipe{Root: out, SPA: true, Base: cleanBase(cmp.Or(d.findBuildOption("vite", "--base"), findBase(config, "base")))}
}

var resolvedOutputRE = regexp.MustCompile(`\boutDir\s*:[^,]*dirname`)

func findEleventyOutput(d projectDir) Recipe {
	config := d.readConfig("eleventy.config") + d.readConfig(".eleventy")
	_, dirs, _ := strings.Cut(config, "dir: {")
	return Recipe{Root: cmp.Or(d.findBuildOption("eleventy", "--output"), findString(dirs, "output"), "_site"),
		Base: findBase(config, "pathPrefix")}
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
	case findString(netlify, "publish") != "" &&
		root != "." &&
		filepath.IsLocal(root) &&
		(hasBuild || d.hasFile(root+"/index.html")):
		return Recipe{Root: root}, nil
	case !d.hasFile("index.html") || d.hasServer():
		return Recipe{}, nil
	case hasBuild:
		return Recipe{}, errors.New("which folder does the build make? name it, like: meshnode deploy -root dist")
	}
	return Recipe{Root: "."}, nil
}

// HasFramework reports whether a project uses a framework with a server of its own, whose build mixes its code with the app's.
func HasFramework(dir string) bool {
	m, _ := project.ReadManifest(dir) // other languages have none
	return slices.ContainsFunc(strings.Fields("next nuxt @sveltejs/kit astro @react-router/dev @nestjs/core @angular/cli"), m.HasDep)
}
