package kinds

import (
	"fmt"
	"strings"
	"testing"
)

func TestProcfileInAnyEncoding(t *testing.T) {
	const text = "web:node w.js \n\n  # a: b\n\trelease : node m.js\nworker: old\nworker node j.js\n???\n"
	const want = "w.js [{release m.js [] node m.js} {worker j.js [] node j.js}] [warning: line 6 of the Procfile replaces the earlier " +
		"worker; remove one warning: line 7 of the Procfile is ignored; write it as NAME: COMMAND]"
	for _, end := range []string{"\n", "\r\n", "\r"} {
		plain := strings.ReplaceAll(text, "\n", end)
		wide := strings.Join(strings.Split(plain, ""), "\x00")
		for _, file := range []string{plain, "\ufeff" + plain, "\xff\xfe" + wide + "\x00", "\xfe\xff\x00" + wide, wide + "\x00"} {
			r, err := Detect(writeFolder(t, "", "Procfile", file))
			got := fmt.Sprint(r.Script, " ", describeProcesses(r.Others), r.Notes)
			if err != nil || got != want {
				t.Errorf("%q: got %s, %v", file, got, err)
			}
		}
	}
}

func TestTaskIsNoMainApp(t *testing.T) {
	for file, want := range map[string]string{"seed: node s.js": "", "seed: node s.js\nmail-worker: node m.js": "m.js"} {
		r, err := DetectForAppFile(writeFolder(t, "", "Procfile", file))
		if r.Script != want || (err != nil) != (want == "") {
			t.Errorf("%q runs %q, %v", file, r.Script, err)
		}
	}
}

func TestDevelopmentServers(t *testing.T) {
	var d projectDir
	d.Scripts = map[string]string{"dev": "vite", "css": "sass a", "loop": "npm run loop"}
	for want, lines := range map[[2]bool][]string{
		{true, true}: {"react-scripts --openssl-legacy-provider start", "react-app-rewired start", "export A=b && craco start", "ng s",
			"cross-env A=b vite --port 3", "npm run dev -- --host", "node --trace-gc node_modules/@angular/cli/bin/ng serve", "next -p 80",
			"env-cmd -f .env.test react-scripts start", "vitepress dev docs", "parcel src/index.html", "dotenv -e prod.env -- astro dev"},
		{true, false}: {"run-p css dev", "nodemon", "node --env-file=.env --watch a.js", "migrate && nest start",
			`concurrently "a" "vite"`},
		{false, false}: {"next start", "vite build && node a.js", "node next.js", "node a.js dev", "strapi start", "npm run loop", "",
			"docusaurus serve", "webpack && node a.js", "cd next && node a.js", "cd dev && node a.js", "serve preview", "bun src/vite.js"},
	} {
		for _, line := range lines {
			got := [2]bool{d.startsDevServer(line), d.isOnlyDevServer(line)}
			if got != want {
				t.Errorf("%q: starts one, and nothing else: %v; want %v", line, got, want)
			}
		}
	}
}

func TestSettingsOfFrameworks(t *testing.T) {
	angular := func(options string) string {
		return `{/* a */ "projects": {"a": {"architect": {"build": {"builder": "x:application", "options": {` + options + `}}}}}}`
	}
	for _, c := range [][4]string{
		{"next", "next.config.js", "{ /*\noutput: 'export'\n*/ a: 1 } // output: 'export'", "next"},
		{"next", "next.config.js", "{ ...(pages ? { a: 1, output: 'export' } : {}) }", "next"},
		{"next", "next.config.js", "if (pages) {\n c.a = 1; c.output = 'export' }", "next"},
		{"next", "next.config.js", "const a = b ? 1 : 2\nconst c = { g: '/*', e: a && 1, output: 'export', basePath: '/b', h: '*/' }",
			"out /b"},
		{"@angular/cli", "angular.json", angular(`"outputPath": {"base": "www", "browser": ""}, "baseHref": "/b/"`), "www /b"},
		{"@angular/cli", "angular.json", angular(`"ssr": {"entry": "s.ts"}`), "dist/a/server/server.mjs"},
		{"@angular/cli", "angular.json", angular(`"ssr": {"entry": "s.ts"}, "outputMode": "static"`), "dist/a/browser"},
		{"@sveltejs/kit", "svelte.config.js", "'@sveltejs/adapter-static'; a({ fallback: '200.html' })", "build 200.html"},
		{"vite", "vite.config.js", "{ base: './', build: { outDir: path.resolve(__dirname, 'www') } }", "www"},
		{"react-scripts", ".env", "BUILD_PATH=./www", "www"},
		{"hono", "bun.lockb", "", "bun"},
	} {
		r, err := Detect(writeFolder(t, pkg(c[0], ""), c[1], c[2], "index.html", "", "index.ts", ""))
		got := strings.TrimSpace(r.Script + r.Root + " " + r.Base + r.Fallback)
		if err != nil || got != c[3] {
			t.Errorf("%q: got %s, %v", c, got, err)
		}
	}
}
