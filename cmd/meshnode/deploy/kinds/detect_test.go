package kinds

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// writeFolder makes a project. files are pairs of a name and a text.
func writeFolder(t *testing.T, manifest string, files ...string) string {
	t.Helper()
	dir := t.TempDir()
	if manifest != "" {
		files = append(files, "package.json", "{"+manifest+"}")
	}
	for i := 0; i < len(files); i += 2 {
		name := filepath.Join(dir, files[i])
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(files[i+1]), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// pkg returns package.json fields with one dev dependency, a build script and the given start script.
func pkg(dependency, start string) string {
	return fmt.Sprintf(`"devDependencies": {%q: "9"}, "scripts": {"build": "b", "start": %q}`, dependency, start)
}

func TestEachRow(t *testing.T) {
	untested := make(map[string]bool)
	for _, r := range allKinds() {
		untested[r.name] = true
	}
	for _, c := range []struct {
		manifest string
		files    []string
		want     string
	}{
		{pkg("a", "node a.js"), []string{"Procfile", "release: node m.js\r\nweb: node w.js\r\n# a: b\r\nmail: a | b\r\n"},
			"Procfile: w.js [{release m.js [] node m.js} {mail a | b [] a | b}]"},
		{pkg("a", "node a.js"), []string{"Procfile", "mail: node m.js"}, "Procfile: a.js [{mail m.js [] node m.js}]"},
		{"", []string{"Procfile", "worker: node bot.js", "bot.js", ""}, "Procfile: bot.js []"},
		{`"scripts": {"build": "tsc", "start:prod": "node dist/a.js"}`, nil, "production script: dist/a.js []"},
		{pkg("next", "next start"), nil, "Next.js: next start []"},
		{pkg("next", "next start"), []string{"next.config.ts", "// output: 'export'"}, "Next.js: next start []"},
		{pkg("next", "next start"), []string{"next.config.mjs", `{ output: "export" }`}, "Next.js: out/ []"},
		{pkg("next", "node server.js"), []string{"server.js", ""}, "start script: server.js []"},
		{pkg("html-webpack-plugin", "cross-env A=b webpack serve"), nil, "webpack: dist/spa []"},
		{pkg("html-webpack-plugin", ""), []string{"index.js", ""}, "main file: index.js []"},
		{pkg("@docusaurus/core", "docusaurus start"), nil, "meshnode deploy -root"},
		{pkg("nuxt", ""), nil, "Nuxt: .output/server/index.mjs []"},
		{`"dependencies": {"nuxt": "4"}, "scripts": {"build": "nuxt generate"}`, nil, "Nuxt: .output/public/ []"},
		{pkg("@sveltejs/kit", ""), []string{"svelte.config.js", "import a from '@sveltejs/adapter-node'"}, "SvelteKit: build/index.js []"},
		{pkg("@sveltejs/kit", ""), []string{"svelte.config.js", "import a from '@sveltejs/adapter-static'"}, "SvelteKit: build/ []"},
		{pkg("@sveltejs/kit", ""), []string{"svelte.config.js", "import a from '@sveltejs/adapter-auto'"}, "sv add"},
		{pkg("astro", "astro dev"), nil, "Astro: dist/ [] the start script (astro dev) is for development"},
		{pkg("astro", ""), []string{"astro.config.mjs", "import n from '@astrojs/node'"}, "Astro: dist/server/entry.mjs []"},
		{pkg("astro", ""), []string{"astro.config.mjs", "{ adapter: vercel() }"}, "astro add node"},
		{pkg("@react-router/dev", "react-router-serve b.js"), nil, "React Router: npm start []"},
		{pkg("@react-router/dev", ""), []string{"react-router.config.ts", "{ ssr: false }"}, "React Router: build/client/spa []"},
		{pkg("@nestjs/core", "nest start"), nil, "NestJS: dist/main.js []"},
		{pkg("@angular/cli", "ng serve"), []string{"angular.json",
			`{"projects": {"a": {"architect": {"build": {"builder": "x:application"}}}}}`},
			"Angular: dist/a/browser/spa []"},
		{pkg("react-scripts", "react-scripts start"), nil, "Create React App: build/spa []"},
		{pkg("@11ty/eleventy", "npx @11ty/eleventy --serve"), nil, "Eleventy: _site/ []"},
		{pkg("vite", "vite"), []string{"index.html", "", "vite.config.js", "{ build: { outDir: './www' } }"}, "Vite: www/spa []"},
		{pkg("vite", ""), []string{"index.html", "", "server.js", ""}, "main file: server.js []"},
		{`"devDependencies": {"vite": "6"}`, []string{"index.html", ""}, `needs a script "build"`},
		{pkg("a", "serve -s build -l $PORT"), nil, "start script: build/spa []"},
		{pkg("vite", "tsx watch server.ts"), []string{"index.html", ""}, "start script: tsx watch server.ts"},
		{pkg("next", "nodemon server.js"), nil, "start script: server.js"},
		{pkg("@nestjs/core", "prisma migrate deploy && nest start"), nil, "start script: npm start"},
		{`"dependencies": {"express": "5"}`, []string{"index.html", ""}, "add a start script"},
		{"", []string{"netlify.toml", "base = 'site'\npublish = '.'", "site/index.html", ""}, "static site: site/ []"},
		{pkg("a", "nodemon app.js"), nil, "start script: app.js []"},
		{pkg("a", "tsx watch a.ts"), nil, "is meant for development"},
		{pkg("a", "node --enable-source-maps a.js"), nil, "start script: node --enable-source-maps a.js []"},
		{pkg("a", "A=1 node a.js") + `, "devEngines": {}`, nil, "start script: npm start --force []"},
		{`"dependencies": {"a": "1"}, "main": "gone.js"`, []string{"src/index.js", ""}, "main file: src/index.js []"},
		{"", []string{"go.mod", "", "cmd/shop/main.go", "package main"}, "Go: bin/app []"},
		{"", []string{"go.mod", "", "cmd/a/a.go", "package main", "cmd/b/b.go", "package main"}, "has 2 programs"},
		{"", []string{"index.html", `<script src="app.js"></script>`, "app.js", ""}, "static site: ./ []"},
		{pkg("a", ""), []string{"netlify.toml", `publish = "site"`}, "static site: site/ []"},
		{pkg("a", ""), []string{"index.html", ""}, "-root dist"},
		{pkg("a", ""), nil, "add a start script"},
		{`"name": `, nil, "package.json: invalid character"},
	} {
		r, err := Detect(writeFolder(t, c.manifest, c.files...))
		runs := r.CommandLine()
		if r.Root != "" {
			runs = r.Root + "/" + map[bool]string{true: "spa"}[r.SPA]
		}
		got := fmt.Sprintf("%s: %s %v %s", r.Kind, runs, describeProcesses(r.Others), strings.Join(r.Notes, " "))
		if err != nil {
			got = err.Error()
		}
		if delete(untested, r.Kind); !strings.Contains(got, c.want) {
			t.Errorf("%s %q: got %s; want %s", c.manifest, c.files, got, c.want)
		}
	}
	if len(untested) > 0 {
		t.Errorf("these rows have no test: %v", untested)
	}
}

func TestAppOfAWorkspace(t *testing.T) {
	const app, library = `{"scripts": {"start": "node a.js"}}`, `{"main": "package.json"}`
	for want, files := range map[string][]string{
		"apps/api":                 {"apps/api/package.json", app, "packages/ui/package.json", library},
		"apps/web":                 {"apps/docs/package.json", app, "apps/web/package.json", app},
		"meshnode deploy apps/api": {"apps/api/package.json", app, "apps/bot/package.json", app},
	} {
		if got, err := FindApp(writeFolder(t, `"workspaces": ["apps/*"]`, files...)); !strings.Contains(fmt.Sprint(got, err), want) {
			t.Errorf("got %s, %v; want %s", got, err, want)
		}
	}
}

func TestManualHasTheTable(t *testing.T) {
	if page, err := os.ReadFile("../../../../docs/frameworks.md"); !strings.Contains(string(page), Manual()) {
		t.Errorf("docs/frameworks.md (%v) lacks:\n%s", err, Manual())
	}
}

func describeProcesses(all []Process) (described []string) {
	for _, p := range all {
		described = append(described, fmt.Sprintf("{%s %s %v %s}", p.Name, p.Script, p.Args, p.Command))
	}
	return described
}
