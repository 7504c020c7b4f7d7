package frameworks

import (
	"cmp"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/registry"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/traffic"
)

// kind is a type of project, created by a framework's generator or from packages. Its page contains "first-text".
type kind struct {
	name       string
	create     string            // shell command that creates the folder app
	files      map[string]string // written after create
	finish     string            // last shell command; by default npm writes the lock file
	wantOutput string            // expected from deploy
	path       string            // the page's URL path; "" means /
	scripts    string            // if set, the page must load a script from this URL path
}

const (
	lockWithNPM = "npm install --package-lock-only --ignore-scripts --no-audit --no-fund"
	nextApp     = "npx -y create-next-app@15 app --js --app --empty --no-eslint --no-tailwind --no-src-dir --no-turbopack --yes " +
		"--skip-install"
	express   = "require('express')().get('/', (q, r) => r.send('first-text')).listen(process.env.PORT)"
	htmlPage  = "<h1>first-text</h1>"
	reactPage = "export default function Page() { return <h1>first-text</h1> }"
)

// withPackages returns a command that creates a project from npm packages, for frameworks whose generators need more than npm.
func withPackages(scripts, packages string) string {
	return fmt.Sprintf(`mkdir app && cd app && echo '{"name": "app", "type": "module", "scripts": {%s}}' >package.json && %s %s`, scripts,
		lockWithNPM, packages)
}

func withExpress(manifest string) map[string]string {
	return map[string]string{"package.json": `{"dependencies": {"express": "5"}, ` + manifest + "}", "web.js": express}
}

func listKinds() []kind {
	const startsWeb = `"scripts": {"start": "node web.js"}`
	next := func(output string) map[string]string {
		return map[string]string{"app/page.js": reactPage, "next.config.mjs": "export default { output: " + output + " }"}
	}
	procfile := withExpress(`"scripts": {"migrate": "node -e 0"}`)
	procfile["Procfile"] = "release: npm run migrate\nweb: node web.js\nworker: node -e 'setInterval(() => {}, 1e3)'\n"
	return []kind{
		{name: "start-script", files: withExpress(startsWeb)},
		{name: "main-file-without-lock", files: withExpress(`"main": "web.js"`), finish: "true", wantOutput: "has no lock file"},
		{name: "production-script", files: withExpress(`"scripts": {"start:prod": "node web.js"}`)},
		{name: "pnpm", files: withExpress(`"scripts": {"start": "pnpm exec node web.js"}, "packageManager": "pnpm@10.14.0"`),
			finish: "npx -y pnpm@10.14.0 install --lockfile-only"},
		{name: "yarn-1", files: withExpress(startsWeb), finish: "npx -y yarn@1 install"},
		{name: "yarn-4", files: withExpress(startsWeb + `, "packageManager": "yarn@4.9.2"`),
			finish: "touch yarn.lock; npx -y -p @yarnpkg/cli-dist@4.9.2 yarn install --mode=update-lockfile"},
		{name: "bun", finish: "npx -y bun@1 install --lockfile-only", files: map[string]string{
			"package.json": `{"dependencies": {"hono": "4"}, "scripts": {"start": "bun run index.ts"}}`,
			"index.ts":     "import { Hono } from 'hono'\nexport default new Hono().get('/', (c) => c.text('first-text'))"}},
		{name: "procfile", files: procfile, wantOutput: "procfile-worker"},
		{name: "next", create: nextApp, files: next("undefined"), wantOutput: "Next.js"},
		{name: "next-standalone", create: nextApp, files: next("'standalone'"), wantOutput: "Next.js"},
		{name: "next-export", create: nextApp, files: next("'export'"), wantOutput: "the files in out"},
		{name: "nuxt", create: withPackages(`"build": "nuxt build", "postinstall": "nuxt prepare"`, "nuxt@3"), wantOutput: ".output/server",
			files: map[string]string{"app.vue": "<template>" + htmlPage + "</template>",
				"nuxt.config.ts": "export default { telemetry: false }"}},
		{name: "sveltekit", wantOutput: "build/index.js", files: map[string]string{"src/routes/+page.svelte": htmlPage},
			create: "npx -y sv@0.9 create app --template minimal --no-types --no-add-ons --no-install && cd app && " +
				"sed -i s/adapter-auto/adapter-node/ svelte.config.js && " + lockWithNPM + " -D @sveltejs/adapter-node@5"},
		{name: "astro", create: withPackages(`"start": "astro dev", "build": "astro build"`, "astro@5"), wantOutput: "is for development",
			files: map[string]string{"src/pages/index.astro": htmlPage}},
		{name: "astro-node", create: withPackages(`"build": "astro build"`, "astro@5 @astrojs/node@9"), wantOutput: "entry.mjs",
			files: map[string]string{"src/pages/index.astro": htmlPage,
				"astro.config.mjs": "import node from '@astrojs/node'\nexport default { output: 'server', adapter: node({ mode: " +
					"'standalone' }) }"}},
		{name: "react-router", wantOutput: "React Router", create: withPackages(
			`"build": "react-router build", "start": "react-router-serve ./build/server/index.js"`,
			"react-router@7.9.6 @react-router/dev@7.9.6 @react-router/node@7.9.6 @react-router/serve@7.9.6 react@19 react-dom@19 "+
				"isbot@5 vite@6"),
			files: map[string]string{"app/root.jsx": reactPage, "app/routes.js": "export default []",
				"vite.config.js": "import { reactRouter } from '@react-router/dev/vite'\nexport default { plugins: [reactRouter()] }"}},
		{name: "nest", wantOutput: "NestJS", create: "npx -y @nestjs/cli@11 new app --skip-install --skip-git -p npm && " +
			"sed -i 's/Hello World!/first-text/' app/src/app.service.ts"},
		{name: "angular", wantOutput: "Angular", path: "/a/route",
			create: "npx -y @angular/cli@19 new app --defaults --minimal --skip-install " +
				"--skip-git && sed -i 's/<title>/&first-text/' app/src/index.html"},
		{name: "create-react-app", wantOutput: "is for development", path: "/a/route", create: withPackages(
			`"start": "react-scripts start", "build": "react-scripts build"`, "react-scripts@5 react@18 react-dom@18"),
			files: map[string]string{"public/index.html": htmlPage, "src/index.js": "console.log(1)"}},
		{name: "eleventy", create: withPackages(`"start": "eleventy --serve", "build": "eleventy"`, "@11ty/eleventy@3"),
			wantOutput: "Eleventy",
			files:      map[string]string{"index.md": "# first-text"}},
		{name: "webpack", wantOutput: "is for development",
			create: withPackages(`"start": "webpack serve", "build": "webpack"`, "webpack@5 webpack-cli@6 html-webpack-plugin@5"),
			files: map[string]string{"src/index.js": "", "src/index.ejs": htmlPage,
				"webpack.config.js": "import Html from 'html-webpack-plugin'\nexport default { plugins: [new Html()] }"}},
		{name: "vite", wantOutput: "the files in dist", path: "/a/route",
			create: "npx -y create-vite@6 app --template react-ts && sed -i 's/<title>/&first-text/' app/index.html"},
		{name: "turborepo", wantOutput: "the app of this workspace is apps/web", files: map[string]string{
			"package.json": `{"name": "top", "packageManager": "npm@10.8.2", "workspaces": ["apps/*", "packages/*"],
				"scripts": {"build": "turbo run build"}, "devDependencies": {"turbo": "2"}}`,
			"turbo.json":                 `{"tasks": {"build": {"dependsOn": ["^build"], "outputs": ["dist/**"]}}}`,
			"packages/text/package.json": `{"name": "text", "main": "dist/index.js", "scripts": {"build": "cp -r src dist"}}`,
			"packages/text/src/index.js": "module.exports = 'first-text'",
			"apps/web/package.json":      `{"name": "turborepo", "dependencies": {"text": "*", "express": "5"}, ` + startsWeb + "}",
			"apps/web/web.js":            strings.Replace(express, "'first-text'", "require('text')", 1)}},
		{name: "go", finish: "go mod init shop", files: map[string]string{"main.go": `package main
import ("net/http"; "os")
func main() {
	panic(http.ListenAndServe(":"+os.Getenv("PORT"), http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Write([]byte("first-text"))
	})))
}`}},
		{name: "static-site", finish: "true", files: map[string]string{"index.html": htmlPage}},
		{name: "node-24", wantOutput: "the release gets v24", files: map[string]string{".nvmrc": "24",
			"package.json": `{"dependencies": {"express": "5"}, "scripts": {"start": "node web.js"}}`,
			"web.js":       "if (!process.version.startsWith('v24.')) throw new Error(process.version)\n" + express}},
	}
}

// listMovedKinds returns sites with a base path and another output folder.
func listMovedKinds() []kind {
	const wantOutput = "base path /portal/"
	return []kind{
		{name: "moved-vite", wantOutput: wantOutput, path: "/portal/a/route", scripts: "/portal/assets/",
			create: withPackages(`"build": "vite build --outDir www"`, "vite@6"), files: map[string]string{
				"index.html": htmlPage + `<script type="module" src="/main.js"></script>`, "main.js": "console.log(1)",
				"vite.config.js": "export default ({ command }) => ({ base: command == 'build' ? '/portal/' : '/' })"}},
		{name: "moved-astro", wantOutput: wantOutput, path: "/portal/about/", create: withPackages(`"build": "astro build"`, "astro@5"),
			files: map[string]string{"src/pages/index.astro": "<p>no script</p>", "src/pages/about.astro": htmlPage,
				"astro.config.mjs": "export default { base: '/portal', outDir: './www' }"}},
		{name: "moved-sveltekit", wantOutput: wantOutput, path: "/portal/a/route", scripts: "/portal/_app/",
			create: "npx -y sv@0.9 create app --template minimal --no-types --no-add-ons --no-install && cd app && " +
				"sed -i 's/<head>/&<!-- first-text -->/' src/app.html && " + lockWithNPM + " -D @sveltejs/adapter-static@3",
			files: map[string]string{"svelte.config.js": "import files from '@sveltejs/adapter-static'\n" +
				"export default { kit: { paths: { base: '/portal' }, adapter: files({ pages: 'www', fallback: '200.html' }) } }"}},
	}
}

func (k kind) checkScript(t *testing.T, l *lab.Lab, n *lab.Node, host string) {
	if k.scripts == "" {
		return
	}
	page, _ := traffic.AskSite(t.Context(), l, n.URL(80, k.path), host)
	script := regexp.MustCompile(k.scripts + `[^"]+\.js`).FindString(page)
	code, err := traffic.AskSite(t.Context(), l, n.URL(80, script), host)
	if script == "" || err != nil || code == page {
		t.Fatalf("the script %q is %.100q, %v; the page is %s", script, code, err, page)
	}
}

// clone makes the project, and returns a fresh clone of it.
func (k kind) clone(t *testing.T) string {
	top := t.TempDir()
	fixture.RunShell(t, top, cmp.Or(k.create, "mkdir app"))
	dir := filepath.Join(top, "app")
	for name, text := range k.files {
		fixture.Mkdir(t, filepath.Dir(filepath.Join(dir, name)))
		fixture.WriteFile(t, filepath.Join(dir, name), text)
	}
	fixture.RunShell(t, dir, fmt.Sprintf(`set -e; [ ! -e package.json ] || [ -e turbo.json ] || npm pkg set name=%[1]s; %[2]s
		printf '\nnode_modules\ndist\nbin\n.yarn\n.pnp.*\n' >>.gitignore; git init -q; git add -A
		git -c user.name=a -c user.email=a@b.test commit -qm first; git clone -q . ../%[1]s`, k.name, cmp.Or(k.finish, lockWithNPM)))
	return filepath.Join(top, k.name)
}

// Each kind is deployed from a fresh clone with one command, and again after a change of one line.
func TestKinds(t *testing.T) {
	lab.NeedNode(t)
	l, nodes := registry.StartCluster(t, 3)
	newer := filepath.Join(t.TempDir(), "node")
	if exec.CommandContext(t.Context(), "micromamba", "create", "-y", "-p", newer, "-c", "conda-forge", "nodejs=24.16.0").Run() == nil {
		registry.StartMirror(t, l, nodes[0], map[string]string{"v24.16.0": newer})
	} else {
		newer = ""
	}
	for _, k := range append(listKinds(), listMovedKinds()...) {
		t.Run(k.name, func(t *testing.T) {
			if k.name == "node-24" && newer == "" {
				t.Skip("needs micromamba, for a second Node.js")
			}
			dir, host := k.clone(t), k.name+".test"
			t.Cleanup(func() { nodes[0].Run("delete", "all") })
			for _, text := range []string{"first-text", "second-text"} {
				r := nodes[0].RunLong(dir, "deploy", "-host", host, "-tls", "off")
				if r.Code != 0 || (text == "first-text" && !strings.Contains(r.Err, k.wantOutput)) {
					t.Fatalf("exit code %d, and it should say %q\n%s%s", r.Code, k.wantOutput, r.Out, r.Err)
				}
				if strings.Contains(r.Err, "one worker") {
					t.Errorf("an app without state is held back:\n%s", r.Err)
				}
				for _, n := range nodes {
					if page, err := traffic.AskSite(t.Context(), l, n.URL(80, cmp.Or(k.path, "/")), host); !strings.Contains(page, text) {
						t.Fatalf("%s answers %.300q, %v; want %s\n%s", n.Name, page, err, text, r.Err)
					}
				}
				k.checkScript(t, l, nodes[0], host)
				if strings.Contains(r.Err, "the app has written") || strings.Contains(nodes[0].Run("doctor").Out, "data move") {
					t.Errorf("an app without state has data:\n%s%s", r.Err, nodes[0].Run("doctor").Out)
				}
				fixture.RunShell(t, dir, "git grep -l first-text | xargs -r sed -i s/first-text/second-text/")
			}
		})
	}
}
