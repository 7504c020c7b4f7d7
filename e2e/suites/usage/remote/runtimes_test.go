package remote

import (
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"meshnode/e2e/lab/registry"
	"meshnode/e2e/support/fixture"
)

// makeNodeBuilds returns stand-ins for builds of Node.js, which set RUNTIME to their version.
func makeNodeBuilds(t *testing.T, versions ...string) map[string]string {
	t.Helper()
	node, err := exec.LookPath("node")
	if err != nil {
		t.Fatal(err)
	}
	builds := make(map[string]string)
	for _, version := range versions {
		builds[version] = t.TempDir()
		fixture.Mkdir(t, filepath.Join(builds[version], "lib"))
		fixture.WriteExecutable(t, filepath.Join(fixture.Mkdir(t, filepath.Join(builds[version], "bin")), "node"),
			[]byte("#!/bin/sh\nRUNTIME="+version+" exec "+node+` "$@"`), 0o755)
	}
	return builds
}

func TestProjectKeepsItsMajorNode(t *testing.T) {
	m, l, nodes := newClone(t, 1, `"scripts": {"//": ["a", "comment"], "start": "node server.js"}`)
	m.Write("server.js", serverScript("process.env.RUNTIME"))
	registry.StartMirror(t, l, nodes[0], makeNodeBuilds(t, "v18.1.0"))
	m.expect(deployFast+"-i 1 -host shop.test -tls off", 0, "gets Node.js v18.1.0")
	m.expect("meshnode doctor; true", 0, "Node.js v18.1.0 is out of support")

	builds := makeNodeBuilds(t, "v18.2.0", "v89.0.0", "v90.0.0")
	fixture.RunShell(t, builds["v89.0.0"], `sed -i '1a echo no libatomic.so.1 >&2; exit 127' bin/node`)
	registry.StartMirror(t, l, nodes[0], builds)
	m.expect(deployFast, 0, "gets Node.js v18.2.0 in place of v18.1.0")
	m.expect(deployFast, 0, "shop: unchanged")
	m.expect(deployFast+"-dry-run", 0, "shop: unchanged")
	if out := m.expect("echo >>server.js; "+deployFast+"-dry-run", 0); strings.Contains(out, "unchanged") {
		t.Errorf("a dry run misses the change:\n%s", out)
	}
	fixture.RunShell(t, nodes[0].Dir, "rm -r builds/.nodejs") // now only the release has that version
	m.expect("echo 89 >.nvmrc; "+deployFast, 0, "runs on v18.2.0: it does not start on h1 (no libatomic.so.1)")
	m.expectPage(l, "/", "v18.2.0")
	m.expect(deployFast, 0, "shop: unchanged")
	m.expect("echo 'lts/*' >.nvmrc; "+deployFast, 0, "so the release gets v90.0.0")
	registry.StartMirror(t, l, nodes[0], makeNodeBuilds(t, "v91.0.0"))
	m.expect("echo >>server.js; "+deployFast, 0)
	m.expectPage(l, "/", "v90.0.0")
}

func TestBuildMovesToAFreeServer(t *testing.T) {
	m, l, _ := newClone(t, 2, `"scripts": {"build": "mkdir dist && echo $MESHNODE_NODE $A $B $TOKEN >dist/index.html"}`)
	m.Write("server.js", serverScript("1"))
	m.Write("meshnode.yaml", `apps:
  - { name: api, script: server.js, env: { A: api, B: api } }
  - { name: web, root: dist, hosts: [shop.test], tls: off, build: npm run build, env: { B: web }, secret_env: [TOKEN] }`)
	m.Write("../other/server.js", serverScript("1"))
	other := m.start(`env -C ../other meshnode deploy server.js -on-node h1 -build-on server -build 'echo pid $$.; sleep 1000'`)
	pid := other.await(`pid (\d+)\.`)
	m.expect("TOKEN=t0ken "+deployFast+"-build-on server", 0, "h2 takes the build")
	m.expectPage(l, "/", "h2 api web t0ken")
	if err := other.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	awaitGone(t, pid)
	m.expect(deployFast, 0, "its result is reused", "web: unchanged")
}

// The lock files come from the real programs, and the projects have only the files that a clone would have.
func TestVersionsOfPackageManagers(t *testing.T) {
	l, nodes := registry.StartCluster(t, 1)
	m := newLaptop(t, l, nodes[0])
	m.useCertificate("admin", m.N)
	const patch = `printf 'diff --git a/x b/x\nnew file mode 100644\n--- /dev/null\n+++ b/x\n@@ -0,0 +1 @@\n+x\n' >ms.patch; `
	const patched = patch + `echo 'patchedDependencies: {ms@2.1.3: ms.patch}' >pnpm-workspace.yaml; `
	const yarn = `echo nodeLinker: node-modules >.yarnrc.yml; touch yarn.lock; npm pkg set dependencies.resolve=1.22.8; npx -y -p @yarnpkg/`
	node := t.TempDir()
	fixture.RunShell(t, node, `npm install --silent --prefix lib npm@12 node-linux-`+strings.Replace(runtime.GOARCH, "amd64", "x64", 1)+`@26
		mkdir bin; mv lib/node_modules/node-*/bin/node bin; rm -r lib/node_modules/node-* lib/node_modules/.bin
		ln -s ../lib/node_modules/npm/bin/npm-cli.js bin/npm`)
	registry.StartMirror(t, l, nodes[0], map[string]string{"v26.0.0": node})
	for name, lock := range map[string]string{
		"pnpm-9-patch":  patch + `npm pkg set 'pnpm.patchedDependencies[ms@2.1.3]=ms.patch'; npx -y pnpm@9 install`,
		"pnpm-12-patch": patched + "npx -y pnpm@12 install",
		"pnpm-engines":  "npm pkg set 'engines.pnpm=>=11'; npx -y pnpm@12 install",
		"pnpm-11":       "npx -y pnpm@10 install; npm pkg set packageManager=pnpm@11.29.2",
		"yarn-3":        yarn + "cli-dist@3.6 yarn; npm pkg delete packageManager",
		"yarn-4":        yarn + "cli-dist@4.9 yarn; npm pkg delete packageManager",
		"bun-npm-12":    "npx -y bun install; rm .nvmrc",
		"dev-engines": `npm install; rm .nvmrc; npm pkg set --json 'devEngines={"runtime": {"name": "node", "version": "^26"},
			"packageManager": {"name": "npm", "version": "^10"}}'`,
	} {
		t.Run(name, func(t *testing.T) {
			m.T = t
			m.Write("../"+name+"/package.json", `{"name": "`+name+`", "dependencies": {"ms": "2.1.3"}}`)
			m.Write("../"+name+"/server.js", "require('ms');"+serverScript("1"))
			m.Write("../"+name+"/.nvmrc", "system")
			fixture.RunShell(t, filepath.Join(m.Dir, "..", name), "set -e; "+lock+"; rm -rf node_modules .yarn")
			m.expect("cd ../"+name+"; "+deployFast+"-i 1 -tls off -host "+name+".test", 0)
		})
	}
}
