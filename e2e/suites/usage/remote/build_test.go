package remote

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
)

// machO is the start of a macOS binary.
const machO = "\xcf\xfa\xed\xfe\x0c\x00\x00\x01 and the rest of its header"

// writeMacProject writes a project with a lock file that needs no registry, and a macOS binary in node_modules.
func (m *laptop) writeMacProject() {
	m.T.Helper()
	m.Write("../lib/package.json", `{"name": "lib", "version": "1.0.0"}`)
	m.Write("../lib/index.js", "exports.version = 'installed'")
	m.Write("package.json", `{"name": "shop", "dependencies": {"lib": "file:lib-1.0.0.tgz"},
		"scripts": {"start": "node dist/server.js", "build": "sh build.sh"}}`)
	m.Write("build.sh", `mkdir -p dist .next/cache; echo run >>.next/cache/runs; cp src/* dist
		echo "by $(id -un) with $(echo $TOKEN | tr t T), policy $(cut -d' ' -f41 /proc/self/stat), run $(wc -l <.next/cache/runs)"`)
	m.Write("src/server.js", "require('http').createServer((q, r) => r.end(require('lib').version + ' ' + "+
		"require('fs').readdirSync('dist'))).listen(3000)")
	m.Write("src/old.js", "")
	m.Write(".gitignore", "node_modules\ndist\n.env\n")
	m.Write("config/.env", "A=1")
	m.Write("dist/stale.js", "")
	m.Write("node_modules/@lib/darwin-arm64/bin/lib", machO)
	m.expect(`chmod +x node_modules/@lib/darwin-arm64/bin/lib; rm server.js; git init -q; git add src
		npm pack --silent ../lib; mv node_modules ..; npm install --offline --package-lock-only --silent; mv ../node_modules .`, 0)
}

func (m *laptop) expectAnswer(l *lab.Lab, n *lab.Node, want string) {
	m.T.Helper()
	if got, err := traffic.AskSite(m.T.Context(), l, n.URL(3000, "/"), n.IP); got != want {
		m.T.Fatalf("%s answers %q, %v; want %q", n.Name, got, err, want)
	}
}

func TestServerBuildsWhatDoesNotFit(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 2)
	nodes := l.Cluster()
	allowTraversal(t, nodes)
	m := newLaptop(t, l, nodes[0])
	m.useCertificate("admin", nodes[0])
	m.writeMacProject()
	m.expect("TOKEN=t0ken meshnode deploy -settle 0 -i 1 -on-node h2 -user nobody -secret-env TOKEN -build 'npm run build' "+
		"-secret-env file:config/.env", 0,
		"@lib was installed for darwin", "so a server installs and builds", "not in the commit: dist/;", "npm ci",
		"by nobody with T0ken, policy 3, run 1")
	m.expectAnswer(l, nodes[1], "installed old.js,server.js")
	m.expect("meshnode exec shop cat config/.env", 0, "A=1")

	out := m.expect("mv src/old.js src/new.js; meshnode deploy -settle 0", 0, "the packages are unchanged", "with T0ken, policy 3, run 2")
	if m.expectAnswer(l, nodes[1], "installed new.js,server.js"); strings.Contains(out, "npm ci") {
		t.Errorf("it has installed again:\n%s", out)
	}

	workers := suite.Pids(t, nodes[0])
	m.expect(`meshnode deploy -build 'printf "last\033[2Jline"; exit 3'`, 1, "last?[2Jline", "exit code 3; nothing was deployed")
	m.expect(`meshnode deploy -build-memory 200M -build 'echo grows; setsid node -e "for (a = [];;) a.push(Buffer.alloc(1e6, 1))" & wait'`,
		1, "grows", "more than its 200 MiB of memory")
	cancelled := m.start(`meshnode deploy -build 'sleep 1000 & echo pid $!.; wait'`)
	pid := cancelled.await(`pid (\d+)\.`)
	next := m.start("meshnode deploy -settle 0 -build 'exit 4'")
	next.await("waiting for another build on h1")
	if err := cancelled.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	awaitGone(t, pid)
	next.await("(?s)the packages are unchanged.*exit code 4")
	suite.AwaitSameWorkers(t, nodes[0], workers)

	m.expect("rm -r node_modules dist; meshnode deploy -settle 0 -build-on server -build ''", 0, "npm run build", "run 3")
	m.expect("meshnode deploy -dry-run", 0, "a server would install and build")
	m.expect("meshnode audit", 0, "build shop")
	m.expect("rm package-lock.json; meshnode deploy -settle 0", 0, "has no lock file", "npm install")
}

func TestBuildGetsAllThatItNeeds(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 1)
	m := newLaptop(t, l, l.Cluster()[0])
	m.useCertificate("admin", m.N)
	m.Write("../tool/package.json", `{"name": "tool", "version": "1.0.0",
		"scripts": {"postinstall": "mkdir -p $INIT_CWD/generated && touch $INIT_CWD/generated/client.js"}}`)
	m.Write("package.json", `{"name": "shop", "devDependencies": {"tool": "file:tool-1.0.0.tgz"},
		"scripts": {"start": "node server.js", "build": "sh build.sh"}}`)
	m.Write("build.sh", `set -e; test -d node_modules/tool; test -e generated/client.js; test ! -e tsconfig.tsbuildinfo
		mkdir dist; touch dist/app.js dist/app.js.map; pwd >dist/path`)
	m.Write("server.js", "require('http').createServer().listen(3000)")
	m.Write("tsconfig.tsbuildinfo", "{}")
	m.Write(".meshnodeignore", "*.map\r\ndist\r\n!maps/**\r\n")
	m.Write("maps/world.map", "")
	m.Write("node_modules/mac/mac.node", machO)
	m.expect(`npm pack --silent ../tool; mv node_modules ..; npm install --offline --package-lock-only --silent; mv ../node_modules .`, 0)

	const deploy = "meshnode deploy -settle 0 -i 1 "
	m.expect("mv node_modules ..; TOKEN=t "+deploy+"-secret-env TOKEN -build true; mv ../node_modules .", 0)
	m.expect(deploy+`-build 'echo "token [$TOKEN]"'`, 0, "token []", "with the app's secrets: -build-on server")
	m.expect(deploy+"-build-on auto -build 'npm ci && npm run build && echo built for [$NODE_ENV]'", 0, "so a server installs and builds",
		"built for [production]")
	m.expect(deploy+"-build 'npm run build'", 0, "so a server installs and builds")
	m.expect(deploy, 0, "its result is reused", "shop: unchanged")
	m.expect(deploy+"-dry-run", 0, "only settings are compared", "shop: unchanged")
	m.expect(deploy+"-build no-such-program", 1, "--include=dev")
	m.expect("touch server.js; "+deploy, 0, "their install makes generated/client.js")
	m.expect("rm -r node_modules; touch server.js; "+deploy, 0, "no node_modules here, so a server installs and builds")
	m.expect("meshnode exec shop -- sh -c 'echo dist/*; mkdir -p $(cat dist/path)/uploads'", 1, "dist/app.js dist/path\n",
		"Not a directory")
	m.expect("meshnode exec shop -- ls maps", 0, "world.map")
	m.expect("meshnode exec shop -- sh -c 'sleep 0.5; cat; echo ended' 0>/dev/null", 0, "ended") // as under nohup
	m.expect(deploy+"-build false", 1, ".meshnodeignore excluded these from the upload: dist")

	forks := `node -e "a = Buffer.alloc(2e8, 1)
		for (const end = Date.now() + 3000; Date.now() < end; ) require('child_process').spawnSync('true')"`
	m.Write("forks.sh", forks)
	m.expect(deploy+"-build-memory 300M -build 'sh forks.sh'", 0)
}

func TestBuildLeavesRoomOnTheDisk(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 1)
	m := newLaptop(t, l, l.Cluster()[0])
	m.useCertificate("admin", m.N)
	m.expect("meshnode deploy -settle 0 -i 1", 0)
	builds := fixture.Mkdir(t, filepath.Join(m.N.Dir, "builds"))
	fixture.RunShell(t, "/", fmt.Sprintf("nsenter -m -t %d mount -t tmpfs -o size=300m none %s", m.N.Inner(), builds))
	m.expect("meshnode deploy -build-on server -build 'head -c 100M /dev/zero >big; sleep 1000'", 1, "the disk is nearly full")
	m.expect("meshnode deploy -settle 0 -build-on server -build true", 0, "built ")
}

func TestProjectBringsItsNode(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 1)
	m := newLaptop(t, l, l.Cluster()[0])
	m.useCertificate("admin", m.N)
	m.Write("server.js", `const child = require('child_process').execSync('RUNTIME= node -p "process.env.RUNTIME || 0"').toString().trim();
		require('http').createServer((q, r) => r.end((process.env.RUNTIME || 0) + ' ' + child)).listen(3000)`)
	m.expect("meshnode deploy -settle 0 -i 1", 0)
	m.expectAnswer(l, m.N, "0 0")
	m.expect(`mkdir node_modules/.bin; printf '#!/bin/sh\nRUNTIME=own exec %s "$@"\n' $(command -v node) >node_modules/.bin/node
		chmod +x node_modules/.bin/node; meshnode deploy -settle 0`, 0, "runs on the project's own Node.js")
	m.expectAnswer(l, m.N, "own own")
	m.expect("meshnode rollback shop", 0)
	m.expectAnswer(l, m.N, "0 0")
	m.expect("meshnode rollback shop; echo .bin >.meshnodeignore; meshnode deploy -settle 0", 0)
	m.expectAnswer(l, m.N, "0 0")
}

// Projects can be deployed although their script or root folder exists only after the build.
func TestUnbuiltProjects(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 1)
	m := newLaptop(t, l, l.Cluster()[0])
	m.useCertificate("admin", m.N)
	m.Write("package.json", `{"workspaces": ["apps/*", "packages/*"]}`)
	m.Write("packages/text/package.json", `{"name": "text", "scripts": {"build": "echo \"module.exports = 'built'\" >index.js"}}`)
	m.Write("apps/api/package.json", `{"name": "api", "dependencies": {"text": "*"}, "scripts": {"build": "cp -r src dist"}}`)
	m.Write("apps/api/src/main.js", "require('http').createServer((q, r) => r.end(require('text'))).listen(3000)")
	m.Write("apps/api/meshnode.yaml", "apps: [{name: api, script: dist/main.js, instances: 1}]")
	m.Write("../spa/package.json", `{"name": "spa", "scripts": {"build": "mkdir dist; echo page >dist/index.html"}}`)
	m.Write("../spa/index.html", "source")
	m.expect("rm -r node_modules; npm install --offline --silent; cd ../spa; npm install --offline --silent", 0)
	m.Write("node_modules/mac/mac.node", machO)
	m.Write("../spa/node_modules/mac/mac.node", machO)

	m.expect("meshnode deploy apps/api -settle 0", 0, "so a server installs and builds", "packages/text: npm run build")
	m.expectAnswer(l, m.N, "built")
	m.expect("cd ../spa; meshnode deploy", 1, "-root dist")
	m.expect("cd ../spa; meshnode deploy -settle 0 -host spa.test -tls off -root dist -spa", 0)
	for _, path := range []string{"/", "/package.json", "/deep/link"} {
		if got, err := traffic.AskSite(t.Context(), l, m.N.URL(80, path), "spa.test"); got != "page\n" {
			t.Errorf("%s: %q, %v", path, got, err)
		}
	}
}
