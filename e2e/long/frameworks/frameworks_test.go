package frameworks

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

// framework is a starter project of a web framework, with a route that identifies the worker.
type framework struct {
	name         string
	files        map[string]string // VERSION is replaced with the version being built
	install      string
	build        string
	deploy       []string // arguments; the last one is a path within the project
	requiredFile string   // the app cannot start without it
}

// workerInfoJS identifies the worker, for frameworks whose routes return a Response.
const workerInfoJS = `Response.json({ node: process.env.MESHNODE_NODE, pid: process.pid, version: 'VERSION' })`

var nextFiles = map[string]string{
	"app/layout.js":        "export default ({ children }) => <html><body>{children}</body></html>;\n",
	"app/page.js":          "export default () => <h1>hello</h1>;\n",
	"app/api/who/route.js": "export const dynamic = 'force-dynamic';\nexport const GET = () => " + workerInfoJS + ";\n",
	"public/robots.txt":    "User-agent: *\n",
	"next.config.js":       "module.exports = process.env.ALONE ? { output: 'standalone' } : {};\n",
	"package.json":         `{"name": "next-app", "scripts": {"build": "next build", "start": "next start -p 3000"}}`,
}

var allFrameworks = []framework{
	{name: "next", files: nextFiles, install: "next@15 react@19 react-dom@19", build: "npm run build", deploy: []string{"."},
		requiredFile: ".next/BUILD_ID"},
	{name: "next-standalone", files: nextFiles, install: "next@15 react@19 react-dom@19", deploy: []string{".next/standalone"},
		requiredFile: ".next/standalone/server.js",
		build: "rm -rf .next && ALONE=1 npm run build && cp -r public .next/standalone/ && cp -r .next/static " +
			".next/standalone/.next/"},
	{name: "nuxt", install: "nuxt@3", build: "npx nuxt build", deploy: []string{".output/server/index.mjs"},
		requiredFile: ".output/server/index.mjs", files: map[string]string{
			"app.vue":        "<template><h1>hello</h1></template>\n",
			"nuxt.config.ts": "export default defineNuxtConfig({ telemetry: false });\n",
			"server/api/who.get.ts": "export default defineEventHandler(() => ({ node: process.env.MESHNODE_NODE, pid: process.pid, " +
				"version: 'VERSION' }));\n",
			"package.json": `{"name": "nuxt-app", "type": "module"}`,
		}},
	{name: "remix", install: "react-router@7.9.6 @react-router/dev@7.9.6 @react-router/node@7.9.6 @react-router/serve@7.9.6 react@19 " +
		"react-dom@19 isbot@5 vite@6", build: "npm run build", deploy: []string{"."},
		requiredFile: "build/server/index.js", files: map[string]string{
			"app/root.jsx":      "import { Outlet, Scripts } from 'react-router';\nexport default () => <html><body><Outlet /><Scripts /></body></html>;\n",
			"app/routes.js":     "import { index, route } from '@react-router/dev/routes';\nexport default [index('home.jsx'), route('api/who', 'who.js')];\n",
			"app/home.jsx":      "export default () => <h1>hello</h1>;\n",
			"app/who.js":        "export const loader = () => " + workerInfoJS + ";\n",
			"vite.config.js":    "import { reactRouter } from '@react-router/dev/vite';\nexport default { plugins: [reactRouter()] };\n",
			"package.json":      `{"name": "remix-app", "type": "module", "scripts": {"build": "react-router build", "start": "react-router-serve ./build/server/index.js"}}`,
			"public/robots.txt": "User-agent: *\n",
		}},
	{name: "sveltekit", install: "@sveltejs/kit@2 @sveltejs/adapter-node@5 @sveltejs/vite-plugin-svelte@5 svelte@5 vite@6", build: "npx svelte-kit sync && npx vite build", deploy: []string{"build/index.js"},
		requiredFile: "build/index.js", files: map[string]string{
			"src/app.html":                  "<!doctype html><html><head>%sveltekit.head%</head><body><div>%sveltekit.body%</div></body></html>\n",
			"src/routes/+page.svelte":       "<h1>hello</h1>\n",
			"src/routes/api/who/+server.js": "export const GET = () => " + workerInfoJS + ";\n",
			"svelte.config.js":              "import adapter from '@sveltejs/adapter-node';\nexport default { kit: { adapter: adapter() } };\n",
			"vite.config.js":                "import { sveltekit } from '@sveltejs/kit/vite';\nexport default { plugins: [sveltekit()] };\n",
			"package.json":                  `{"name": "svelte-app", "type": "module"}`,
		}},
}

// write writes the project's files for a version and builds them.
func (f framework) write(t *testing.T, dir, version string) {
	t.Helper()
	for name, text := range f.files {
		full := filepath.Join(dir, name)
		err := os.MkdirAll(filepath.Dir(full), 0o755)
		if err == nil && !(name == "package.json" && version != "1") { // keep npm's changes
			err = os.WriteFile(full, []byte(strings.ReplaceAll(text, "VERSION", version)), 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if version == "1" {
		fixture.RunShell(t, dir, "npm install --legacy-peer-deps --no-audit --no-fund "+f.install)
	}
	fixture.RunShell(t, dir, "NEXT_TELEMETRY_DISABLED=1 "+f.build)
}

// Apps of common frameworks lose no request while the cluster grows from one server to four, through a change, a broken release, a rollback
// and restarts.
func TestFrameworks(t *testing.T) {
	lab.NeedNode(t)
	for _, f := range allFrameworks {
		t.Run(f.name, func(t *testing.T) { testFramework(t, f) })
	}
}

func testFramework(t *testing.T, f framework) {
	t.Helper()
	dir := t.TempDir()
	f.write(t, dir, "1")
	l := lab.New(t, 1)
	nodes := l.Cluster()
	first := nodes[0]
	deploy := func() lab.Result {
		return first.RunIn(dir, lab.Binary(t), append([]string{"deploy", "-n", "site", "-i", "1"}, f.deploy...)...)
	}
	mustDeploy := func(what string) {
		t.Helper()
		r := deploy()
		t.Logf("%s: %s%s", what, r.Err, r.Out)
		if r.Code != 0 {
			t.Fatalf("exit %d", r.Code)
		}
	}
	mustDeploy("one server")
	awaitVersion := func(version string) {
		t.Helper()
		c := l.Client(true)
		for _, n := range nodes {
			lab.Eventually(t, time.Minute, func() error {
				a, err := lab.Get(c, n.URL(3000, "/api/who"))
				if err == nil && a.Version != version {
					err = fmt.Errorf("%s answers with version %q, want %s", n.Name, a.Version, version)
				}
				return err
			})
		}
		suite.Ready(t, first, len(nodes), time.Minute)
	}
	awaitVersion("1")
	load := lab.StartLoad(20, []*http.Client{l.Client(true), l.Client(false)}, []string{first.URL(3000, "/api/who")})
	join := func() {
		n := l.AddHost().Prepare("-join", first.IP)
		n.Restart()
		nodes = append(nodes, n)
	}
	join()
	join()
	awaitVersion("1")
	f.write(t, dir, "2")
	mustDeploy("a change")
	awaitVersion("2")
	if err := os.Remove(filepath.Join(dir, f.requiredFile)); err != nil {
		t.Fatal(err)
	}
	if r := deploy(); r.Code == 0 {
		t.Errorf("a release without %s: exit 0\n%s%s", f.requiredFile, r.Err, r.Out)
	}
	awaitVersion("2")
	nodes[1].Must("rollback", "site", "1")
	awaitVersion("1")
	nodes[2].Must("restart", "site")
	awaitVersion("1")
	if err := nodes[1].Stop(time.Minute); err != nil {
		t.Error(err)
	}
	nodes[1].Restart()
	join()
	awaitVersion("1")
	suite.Lost(t, f.name, load)
}
