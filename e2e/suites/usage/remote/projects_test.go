package remote

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/registry"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/traffic"
)

const (
	deployFast = "meshnode deploy -settle 0 "
	commitAll  = "git add -A; git -c user.name=a -c user.email=a@b.test commit -qm change; "
)

// newClone returns a laptop with a git repository that contains only .gitignore and a package.json with the given keys.
func newClone(t *testing.T, servers int, keys string) (*laptop, *lab.Lab, []*lab.Node) {
	t.Helper()
	lab.Beside(t)
	l := lab.New(t, servers)
	nodes := l.Cluster()
	m := newLaptop(t, l, nodes[0])
	m.useCertificate("admin", m.N)
	m.expect("rm -r ./*; git init -q", 0)
	m.Write(".gitignore", "node_modules\ndist\n")
	m.Write("package.json", `{"name": "shop", "version": "1.2.3", `+keys+"}")
	return m, l, nodes
}

// addPackage packs the dependency "file:NAME-1.0.0.tgz", which provides the command NAME, so that no registry is needed.
func (m *laptop) addPackage(name, code string) {
	m.T.Helper()
	m.Write("../"+name+"/package.json", fmt.Sprintf(`{"name": %q, "version": "1.0.0", "bin": "index.js"}`, name))
	m.Write("../"+name+"/index.js", "#!/usr/bin/env node\n"+code)
	m.expect("npm pack --silent ../"+name+"; npm install --offline --package-lock-only --silent", 0)
}

// serverScript returns a Node.js server that responds with the value of the expression code.
func serverScript(code string) string {
	return "require('http').createServer((q, r) => r.end(String(" + code + "))).listen(process.env.PORT)"
}

func (m *laptop) expectPage(l *lab.Lab, path, want string) {
	m.T.Helper()
	if got, err := traffic.AskSite(m.T.Context(), l, m.N.URL(80, path), "shop.test"); strings.TrimSpace(got) != want {
		m.T.Fatalf("%s is %q, %v; want %q", path, got, err, want)
	}
}

func TestWhatRunsIsWhatTheSourcesSay(t *testing.T) {
	m, l, _ := newClone(t, 1, `"dependencies": {"dep": "file:dep-1.0.0.tgz"},
		"scripts": {"build": "mkdir -p dist && cp src/server.js dist/", "start": "node dist/server.js"}`)
	m.addPackage("dep", "module.exports = 'dep'")
	write := func(version string) {
		m.Write("src/server.js", serverScript("['"+version+"', require('dep'), process.env.NODE_ENV, process.env.npm_package_version]"))
	}
	write("1")
	m.expect(commitAll+deployFast+"-i 1 -host shop.test -tls off", 0, "there is no node_modules here, so a server installs and builds")
	m.expectPage(l, "/", "1,dep,production,1.2.3")

	m.expect("npm ci --offline --silent; npm run build; "+deployFast, 0, "its result is reused", "unchanged")
	write("2")
	m.expect(deployFast, 0, "src/server.js is newer than dist, so a server installs and builds")
	m.expectPage(l, "/", "2,dep,production,1.2.3")
	write("3")
	m.expect(deployFast+"-build-on here", 0, "so this machine builds")
	m.expectPage(l, "/", "3,dep,production,1.2.3")
	m.expect("npm pkg set scripts.postbuild=false; touch src/server.js; "+deployFast, 1, "nothing was deployed")
	m.expect("npm pkg delete scripts.postbuild; "+deployFast, 0, "the last build has failed")
	m.expect(deployFast+"-env VITE_API=staging -stage staging", 0, "the last build had other variables")
	m.expect(deployFast, 0, "the last build had other variables")
	m.expect(deployFast+"-env PORT- -wait 40s -listen-timeout 1s", 2, "random port", "-env PORT=3000")
	m.expectPage(l, "/", "3,dep,production,1.2.3")
}

func TestCloneIsBuiltAfterABuiltFolderWasSent(t *testing.T) {
	m, l, _ := newClone(t, 1, `"scripts": {"build": "mkdir -p dist && echo built >dist/page", "start": "node server.js"}`)
	m.Write("server.js", serverScript("require('fs').readFileSync('dist/page')"))
	m.expect(commitAll+"npm run build; "+deployFast+"-i 1 -host shop.test -tls off", 0)
	m.expect("rm -r dist; "+deployFast, 0, "nothing is built here")
	m.expectPage(l, "/", "built")
}

func TestBuildThatMigratesGetsNoSecretUnasked(t *testing.T) {
	m, _, _ := newClone(t, 1, `"scripts": {"build": "echo migrate && mkdir -p dist && cp server.js dist", "start": "node dist/server.js"}`)
	m.Write("server.js", serverScript("'web'"))
	const deploy = "DB=postgres://db/shop " + deployFast + "-secret-env DB "
	m.expect(commitAll+"npm run build; CI=true "+deploy+"-i 1 -host shop.test -tls off", 0)
	m.expect("rm -r dist; "+deploy, 1, "-build-on server")
	m.expect(deploy+"-build-on server -stage preview", 2, "production's DB", "-shared-env DB")
	m.expect(deploy+"-build-on server -stage preview -same-secrets", 0)
	m.expect("sed -i 's/\"build\"/\"heroku-postbuild\"/' package.json; "+deployFast+"-stage preview", 2,
		"production's DB") // the stored value
}

func TestStaticSiteHasOnlyItsOutput(t *testing.T) {
	m, l, _ := newClone(t, 1, `"devDependencies": {"vite": "file:vite-1.0.0.tgz"}, "scripts": {"start": "vite", "build": "vite build"}`)
	m.addPackage("vite", "require('crypto').createHash('md4'); const fs = require('fs'); fs.mkdirSync('dist', { recursive: true }); "+
		"fs.writeFileSync('dist/index.html', 'built for ' + process.env.VITE_API)")
	m.Write("index.html", "source")
	m.expect(deployFast+"-host shop.test -tls off -env VITE_API=a", 0, "is for development", "legacy-provider", "built 1 file")
	m.expectPage(l, "/package.json", "built for a")

	m.expect("meshnode init -yaml; cat meshnode.yaml", 0, "root: dist", "spa: true")
	m.expect(deployFast, 1, "has no hosts")
	m.Write("meshnode.yaml", "apps: [{ name: shop, root: dist, hosts: [shop.test], tls: off, build: npm run build, env: { VITE_API: b } }]")
	m.expect("npm ci --offline --silent; NODE_OPTIONS=--openssl-legacy-provider "+deployFast, 0, "shop: 1 file")
	m.expectPage(l, "/", "built for b")
}

func TestProcfileAndProgramsOfPackages(t *testing.T) {
	m, l, _ := newClone(t, 1, `"dependencies": {"migrate": "file:migrate-1.0.0.tgz"}, "scripts": {"start": "false"}`)
	m.addPackage("migrate", "console.log('migrated with', process.env.TOKEN.toUpperCase())")
	m.Write("web.js", serverScript("'web'"))
	m.Write("worker.js", "console.log('working with', process.env.TOKEN.toUpperCase()); setInterval(() => {}, 1e3)")
	m.Write("Procfile", "release: migrate up\nweb: node web.js\n")
	const first = "TOKEN=t0ken " + deployFast + "-i 1 -host shop.test -tls off -secret-env TOKEN -shared uploads"
	m.expect("sed -i 's/migrate up/node -e fails/' Procfile; ! "+first, 0, "fails is not defined")
	m.expect("sed -i 's/node -e fails/migrate up/' Procfile; "+first, 0, "shop-release: release 2 has run")
	m.expectPage(l, "/", "web")
	m.expect("echo 'worker: node worker.js' >>Procfile; "+deployFast, 0, "shop-worker")
	m.expect("meshnode logs -nostream shop-release shop-worker", 0, "migrated with T0KEN", "working with T0KEN")
	m.expect("meshnode describe shop-worker", 0, "uploads")
	m.expect("meshnode init -yaml; meshnode validate", 0, "3 apps: shop-release, shop, shop-worker")
	m.expect("rm meshnode.yaml; sed -i /worker/d Procfile; "+deployFast, 0, "meshnode delete shop/shop-worker")
}

func TestReleaseGetsTheNodeThatItAsksFor(t *testing.T) {
	m, l, nodes := newClone(t, 2, `"engines": {"node": ">=90"}, "scripts": {"start": "node server.js"}`)
	m.Write("server.js", serverScript("process.env.RUNTIME"))
	m.expect(deployFast+"-i 1 -host shop.test -tls off -on-node h2", 0, "asks for Node.js >=90, and runs on the servers' v")
	m.expectPage(l, "/", "undefined")

	node, err := exec.LookPath("node")
	if err != nil {
		t.Fatal(err)
	}
	build := t.TempDir()
	fixture.Mkdir(t, filepath.Join(build, "lib"))
	fixture.WriteExecutable(t, filepath.Join(fixture.Mkdir(t, filepath.Join(build, "bin")), "node"),
		[]byte("#!/bin/sh\nRUNTIME=fetched exec "+node+` "$@"`), 0o755)
	mirror := registry.StartMirror(t, l, nodes[0], map[string]string{"v90.1.0": build, "v91.0.0": build})
	fixture.RunShell(t, mirror, "for f in v91.0.0/*.gz; do echo changed >>$f; done")
	m.expect(deployFast, 0, "does not have the checksum")
	m.expectPage(l, "/", "undefined")
	m.expect("echo 90 >.nvmrc; "+deployFast, 0, "so the release gets v90.1.0")
	m.expectPage(l, "/", "fetched")
	m.expect(deployFast, 0, "shop: unchanged")
	fixture.RunShell(t, mirror, "rm -r ./*")
	m.expect("touch server.js; "+deployFast, 0)
	m.expectPage(l, "/", "fetched")
	m.expect("meshnode rollback shop 1", 0)
	m.expectPage(l, "/", "undefined")

	m.Write("package.json", `{"name": "shop", "dependencies": {"node": "^92"}}`)
	m.Write("node_modules/node/package.json", "{}") // as if its install script had not run
	m.expect(deployFast, 0, "asks for Node.js ^92")
}

func TestUploadOnASlowLine(t *testing.T) {
	m, l, _ := newClone(t, 1, `"scripts": {"start": "node server.js"}`)
	m.Write("server.js", serverScript("require('fs').statSync('video').size"))
	m.host.Shell("tc qdisc add dev eth0 root tbf rate 2mbit burst 16k latency 100ms")
	m.expect("head -c 4000000 /dev/urandom >video; "+deployFast+"-i 1 -host shop.test -tls off", 0, "uploaded so far")
	m.expectPage(l, "/", "4000000")
}
