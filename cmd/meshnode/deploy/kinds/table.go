package kinds

import (
	"fmt"
	"strings"
)

type projectKind struct {
	name, detectedBy, runs string // shown in the manual
	isFramework            bool
	// detect returns an empty recipe if the folder is of another kind.
	detect func(projectDir) (Recipe, error)
}

// Procfile is the only kind that can have several apps.
const Procfile = "Procfile"

const kindMainFile = "main file"

// allKinds lists the kinds in order of precedence.
func allKinds() []projectKind {
	return []projectKind{
		{Procfile, "its line `web`", "the command of that line, and [those of some other lines](#procfiles)", false, detectProcfile},
		{"Next.js", "`next`", "`next start`; with `output: 'export'` the files in `out`; in a standalone folder `server.js`", true,
			detectNext},
		{"Nuxt", "`nuxt`", "`.output/server/index.mjs`; after `nuxt generate` the files in `.output/public`", true, detectNuxt},
		{"SvelteKit", "`@sveltejs/kit`", "with adapter-node `build/index.js`; with adapter-static the files in `build`", true,
			detectSvelteKit},
		{"Astro", "`astro`", "the files in `dist`; with `@astrojs/node` `dist/server/entry.mjs`", true, detectAstro},
		{"React Router", "`@react-router/dev`", "its start script; with `ssr: false` the single-page app in `build/client`", true,
			detectReactRouter},
		{"NestJS", "`@nestjs/core`", "the script `start:prod`, or `dist/main.js`", true, detectNest},
		{"Angular", "`@angular/cli`", "the single-page app in `dist/<project>/browser`; with `ssr` its `server/server.mjs`", true,
			detectAngular},
		newStaticKind("Create React App", "react-scripts", "the single-page app in `build`", findReactOutput),
		newStaticKind("Eleventy", "@11ty/eleventy", "the files in `_site`", findEleventyOutput),
		newStaticKind("Vite", "vite", "the single-page app in `dist`", findViteOutput),
		{"webpack", "`html-webpack-plugin`, and `webpack serve` as start script", "the single-page app in `dist`", true, detectWebpack},
		{"start script", "`start` in `package.json`", "that script", false, detectStartScript},
		{kindMainFile, "`main`, or `server.js`, `app.js`, `index.js` or `main.js`, also in `src`", "that file", false, detectMainFile},
		{"Go", "`go.mod`", "the program of the top folder, or the only one in `cmd`, built on your machine", false, detectGo},
		{"static site", "`publish` in `netlify.toml`, or `index.html` without a build", "those files", false, detectStaticSite},
		{"production script", "`start:prod` in `package.json`", "that script", false, detectProductionScript},
	}
}

// Manual renders the kinds as a Markdown table for the user manual.
func Manual() string {
	var b strings.Builder
	b.WriteString("| kind | recognised by | what runs, or is served |\n| --- | --- | --- |\n")
	for _, k := range allKinds() {
		fmt.Fprintf(&b, "| %s | %s | %s |\n", k.name, k.detectedBy, k.runs)
	}
	return b.String()
}
