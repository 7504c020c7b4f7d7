package kinds

import (
	"fmt"
	"strings"
)

// row is one kind of project. Its texts are the manual's.
type row struct {
	name, recognized, runs string
	isFramework            bool
	// read returns an empty recipe if the folder is of another kind.
	read func(folder) (Recipe, error)
}

// Procfile is the only kind that can have several apps.
const Procfile = "Procfile"

const mainFile = "main file"

// table lists the kinds. The first that fits counts.
func table() []row {
	return []row{
		{Procfile, "its line `web`", "that line; `release` as a step before it; each other line as one worker", false, readProcfile},
		{"Next.js", "`next`", "`next start`; with `output: 'export'` the files in `out`; in a standalone folder `server.js`", true,
			readNext},
		{"Nuxt", "`nuxt`", "`.output/server/index.mjs`; after `nuxt generate` the files in `.output/public`", true, readNuxt},
		{"SvelteKit", "`@sveltejs/kit`", "with adapter-node `build/index.js`; with adapter-static the files in `build`", true,
			readSvelteKit},
		{"Astro", "`astro`", "the files in `dist`; with `@astrojs/node` `dist/server/entry.mjs`", true, readAstro},
		{"React Router", "`@react-router/dev`", "its start script; with `ssr: false` the single-page app in `build/client`", true,
			readReactRouter},
		{"NestJS", "`@nestjs/core`", "the script `start:prod`, or `dist/main.js`", true, readNest},
		staticRow("Angular", "@angular/cli", "the single-page app in `dist/<project>/browser`", findAngularOutput, true),
		staticRow("Create React App", "react-scripts", "the single-page app in `build`", fixed("build"), true),
		staticRow("Eleventy", "@11ty/eleventy", "the files in `_site`", findEleventyOutput, false),
		staticRow("Vite", "vite", "the single-page app in `dist`", findViteOutput, true),
		{"start script", "`start` in `package.json`", "that script", false, readStartScript},
		{mainFile, "`main`, or `server.js`, `app.js`, `index.js` or `main.js`, also in `src`", "that file", false, readMainFile},
		{"production script", "`start:prod` in `package.json`", "that script", false, readProductionScript},
		{"Go", "`go.mod`", "the program of the top folder, or the only one in `cmd`, built on your machine", false, readGo},
		{"static site", "`publish` in `netlify.toml`, or `index.html` without a build", "those files", false, readStaticSite},
	}
}

// Manual returns the table in Markdown.
func Manual() string {
	var b strings.Builder
	b.WriteString("| kind | recognised by | what runs, or is served |\n| --- | --- | --- |\n")
	for _, r := range table() {
		fmt.Fprintf(&b, "| %s | %s | %s |\n", r.name, r.recognized, r.runs)
	}
	return b.String()
}
