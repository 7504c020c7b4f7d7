package pages

// frontEnd is a minimal project for one framework. Its button loads lazy.js and puts the result into the page title.
type frontEnd struct {
	name, packages, build string
	keys                  string // app file keys; none configures assets
	output, public        string // the build folder, and its part for browsers
	prefix                string // URL prefix of the assets, as reported by deploy
	lazy                  string // path of lazy.js
	files                 map[string]string
}

const loadLazy = `import('./lazy.js').then((m) => { document.title = m.default; }, () => { document.title = 'failed'; })`

func listFrontEnds() []frontEnd {
	const module = `{"type": "module"}`
	return []frontEnd{
		{name: "next", packages: "next@16 react@19 react-dom@19", build: "npx next build", keys: "script: npm, args: start",
			output: ".next", public: ".next/static", prefix: "/_next/static/", lazy: "app/lazy.js", files: map[string]string{
				"package.json":   `{"scripts": {"start": "next start -p 3000"}}`,
				"next.config.js": "module.exports = { productionBrowserSourceMaps: true };",
				"app/layout.js":  "export default ({ children }) => <html><body>{children}</body></html>;",
				"app/order.js":   "'use server';\nexport async function order() {}",
				"app/page.js": "'use client';\nimport { order } from './order.js';\n" +
					"export default () => <><button onClick={() => " + loadLazy + "}>go</button><form action={order} /></>;",
			}},
		{name: "nuxt", packages: "nuxt@3", build: "npx nuxt build", keys: "script: .output/server/index.mjs",
			output: ".output", public: ".output/public", prefix: "/_nuxt/", lazy: "lazy.js", files: map[string]string{
				"package.json":   module,
				"nuxt.config.ts": "export default defineNuxtConfig({ telemetry: false, sourcemap: { client: true, server: true } });",
				"app.vue": "<script setup>const go = () => " + loadLazy + ";</script>" +
					"<template><button @click=\"go\">go</button></template>",
			}},
		{name: "sveltekit", packages: "@sveltejs/kit@2 @sveltejs/adapter-node@5 @sveltejs/vite-plugin-svelte@5 svelte@5 vite@6",
			build: "npx svelte-kit sync && npx vite build", keys: "script: build/index.js",
			output: "build", public: "build/client", prefix: "/_app/immutable/", lazy: "src/routes/lazy.js", files: map[string]string{
				"package.json": module,
				"src/app.html": "<!doctype html><html><head>%sveltekit.head%</head>" +
					"<body><div>%sveltekit.body%</div></body></html>",
				"src/routes/+page.svelte": "<script>const go = () => " + loadLazy + ";</script><button onclick={go}>go</button>",
				"svelte.config.js":        "import adapter from '@sveltejs/adapter-node';\nexport default { kit: { adapter: adapter() } };",
				"vite.config.js": "import { sveltekit } from '@sveltejs/kit/vite';\n" +
					"export default { plugins: [sveltekit()], build: { sourcemap: true } };",
			}},
		{name: "react-router", build: "npx react-router build", keys: "script: npm, args: start, env: { PORT: 3000 }",
			packages: "react-router@7.9.6 @react-router/dev@7.9.6 @react-router/node@7.9.6 @react-router/serve@7.9.6 react@19 " +
				"react-dom@19 isbot@5 vite@6",
			output: "build", public: "build/client", prefix: "/assets/", lazy: "app/lazy.js", files: map[string]string{
				"package.json": `{"type": "module", "scripts": {"start": "react-router-serve ./build/server/index.js"}}`,
				"app/root.jsx": "import { Outlet, Scripts } from 'react-router';\n" +
					"export default () => <html><body><Outlet /><Scripts /></body></html>;",
				"app/routes.js": "import { index } from '@react-router/dev/routes';\nexport default [index('home.jsx')];",
				"app/home.jsx":  "export default () => <button onClick={() => " + loadLazy + "}>go</button>;",
				"vite.config.js": "import { reactRouter } from '@react-router/dev/vite';\n" +
					"export default { plugins: [reactRouter()], build: { sourcemap: true } };",
			}},
		{name: "astro", packages: "astro@5 @astrojs/node@9", build: "npx astro build", keys: "script: dist/server/entry.mjs",
			output: "dist", public: "dist/client", prefix: "/_astro/", lazy: "src/lazy.js", files: map[string]string{
				"package.json": module,
				"astro.config.mjs": "import node from '@astrojs/node';\n" +
					"export default { output: 'server', adapter: node({ mode: 'standalone' }), vite: { build: { sourcemap: true } } };",
				"src/main.js":           "document.querySelector('button').onclick = () => " + loadLazy + ";",
				"src/pages/index.astro": "<html><body><button>go</button><script src=\"../main.js\"></script></body></html>",
			}},
		{name: "vite", packages: "vite@6", build: "npx vite build --sourcemap", keys: "root: dist, spa: true",
			output: "dist", public: "dist", prefix: "/assets/", lazy: "lazy.js", files: map[string]string{
				"package.json": module,
				"main.js":      "document.querySelector('button').onclick = () => " + loadLazy + ";",
				"index.html":   "<!doctype html><button>go</button><script type=\"module\" src=\"./main.js\"></script>",
			}},
	}
}
