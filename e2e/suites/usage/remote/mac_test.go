package remote

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/registry"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/traffic"
)

// macProject is a project with native modules, installed as on a Mac. It responds to / with the text given to setLabel.
type macProject struct {
	name, install, source string
	reason                string // why a server builds
	files                 map[string]string
}

const (
	npmOnMac    = "npm install --no-audit --no-fund --ignore-scripts --os=darwin --cpu=arm64 "
	serveResult = "; require('http').createServer(async (q, r) => r.end(await work() + require('./label'))).listen(3000)"
	useSharp    = `const work = async () => (await require('sharp')({ create: { width: 4, height: 4, channels: 3, background: 'red' } })
		.png().toBuffer()).length ? '' : 'empty'`
	useEsbuild = `const work = async () => (await require('esbuild').transform('let a: number = 1', { loader: 'ts' })).code ? '' : 'empty'`
)

func serverProject(name, install, work string, files ...string) macProject {
	p := macProject{name: name, install: install, source: "label.js", reason: "was installed for darwin"}
	p.files = map[string]string{"server.js": work + serveResult,
		"package.json": `{"name": "shop", "scripts": {"start": "node server.js"}}`}
	for i := 0; i < len(files); i += 2 {
		p.files[files[i]] = files[i+1]
	}
	return p
}

func nextProject() macProject {
	const install = npmOnMac + "next@15 react@19 react-dom@19"
	return macProject{name: "next", install: install, source: "label.js", reason: "nothing is built here", files: map[string]string{
		"pages/index.js": "export default () => null;\n" +
			"export const getServerSideProps = ({ res }) => { res.end(require('../label')); return { props: {} } }",
		"pages/about.js": "export default () => <h1>about</h1>",
		"package.json":   `{"name": "shop", "scripts": {"build": "next build", "start": "next start -p 3000"}}`}}
}

func macProjects() []macProject {
	const pnpm = `{"name": "shop", "scripts": {"start": "node server.js"}, "packageManager": "pnpm@10.17.1",
		"pnpm": {"supportedArchitectures": {"os": ["darwin"], "cpu": ["arm64"]}}}`
	const forgetMac = ` && npm pkg delete pnpm`
	return []macProject{
		serverProject("sharp", npmOnMac+"sharp@0.34", useSharp),
		serverProject("esbuild", npmOnMac+"esbuild@0.25", useEsbuild),
		nextProject(),
		serverProject("pnpm", "npx --yes pnpm@10.17.1 add --ignore-scripts sharp@0.34"+forgetMac, useSharp, "package.json", pnpm),
		serverProject("yarn 1", "npx --yes yarn@1 add --ignore-scripts sharp@0.34 && mv yarn.lock .. && rm -r node_modules && "+
			npmOnMac+"--no-package-lock && mv ../yarn.lock .", useSharp),
		serverProject("yarn 4", "npx --yes -p @yarnpkg/cli-dist@4 yarn add sharp@0.34 && sed -i /supported/d .yarnrc.yml", useSharp,
			".yarnrc.yml", "nodeLinker: node-modules\nsupportedArchitectures: { os: [darwin], cpu: [arm64] }\n"),
		serverProject("own node", npmOnMac+"node@22 esbuild@0.25",
			useEsbuild+"; if (!process.version.startsWith('v22.')) process.exit(1)"),
	}
}

// useProject replaces the laptop's project.
func (m *laptop) useProject(p macProject) {
	m.T.Helper()
	m.Dir = fixture.InstallProject(m.T, "shop", p.files, p.install)
	m.setLabel(p, "first")
}

func (m *laptop) setLabel(p macProject, label string) {
	m.T.Helper()
	m.Write(p.source, "module.exports = '"+label+"'")
}

// countSentBytes returns the total bytes sent by the laptop's network interfaces.
func (m *laptop) countSentBytes() (sum int) {
	m.T.Helper()
	for _, word := range strings.Fields(m.expect("cat /sys/class/net/*/statistics/tx_bytes", 0)) {
		n, _ := strconv.Atoi(word)
		sum += n
	}
	return sum
}

func TestProjectsFromAMac(t *testing.T) {
	for _, p := range macProjects() {
		t.Run(p.name, func(t *testing.T) {
			l, nodes := registry.StartCluster(t, 2)
			m := newLaptop(t, l, nodes[0])
			m.useSSH(nodes)
			m.useProject(p)
			begun := time.Now()
			m.expect("meshnode deploy -settle 0 -i 1 -on-node h2", 0, p.reason, "so a server installs and builds")
			first := time.Since(begun)
			m.expectAnswer(l, nodes[1], "first")

			m.setLabel(p, "second")
			before, begun := m.countSentBytes(), time.Now()
			m.expect("meshnode deploy", 0, "the packages are unchanged")
			sent := m.countSentBytes() - before
			t.Logf("first deploy %.0f s; one changed file: %.0f s, %d KiB sent", first.Seconds(), time.Since(begun).Seconds(), sent>>10)
			if m.expectAnswer(l, nodes[1], "second"); sent >= 100<<10 {
				t.Errorf("one changed file has sent %d bytes", sent)
			}
		})
	}
}

// measureWhile sends 50 requests per second while event runs, and returns their latencies.
func measureWhile(t *testing.T, l *lab.Lab, n *lab.Node, event func()) (times []time.Duration) {
	t.Helper()
	var mu sync.Mutex
	var requests sync.WaitGroup
	done, tick := make(chan struct{}), time.NewTicker(20*time.Millisecond)
	defer tick.Stop()
	send := func() {
		begun := time.Now()
		if got, err := traffic.AskSite(t.Context(), l, n.URL(3000, "/"), n.IP); got != "first" {
			t.Errorf("a request got %q, %v", got, err)
		}
		mu.Lock()
		defer mu.Unlock()
		times = append(times, time.Since(begun))
	}
	requests.Go(func() {
		for {
			select {
			case <-tick.C:
				requests.Go(send)
			case <-done:
				return
			}
		}
	})
	func() {
		defer requests.Wait()
		defer close(done) // also if the event fails the test
		event()
	}()
	return times
}

// Clean builds on the server at most double the p99 latency of its workers. They build other projects, so that the same workers serve
// throughout.
func TestBuildLeavesTheWorkersAlone(t *testing.T) {
	l, nodes := registry.StartCluster(t, 1)
	m := newLaptop(t, l, nodes[0])
	m.useCertificate("admin", m.N)
	m.useProject(nextProject())
	m.expect("meshnode deploy -i 2", 0)
	if err := os.RemoveAll(filepath.Join(m.Dir, "node_modules")); err != nil {
		t.Fatal(err)
	}
	idle := func() { <-time.After(20 * time.Second) }
	measureWhile(t, l, m.N, idle) // the workers warm up
	var alone, beside []time.Duration
	for round := range 3 {
		alone = append(alone, measureWhile(t, l, m.N, idle)...)
		beside = append(beside, measureWhile(t, l, m.N, func() {
			m.expect(fmt.Sprintf("meshnode deploy -build-on server -name other%d -no-autostart", round), 0, "npm ci", "built ")
		})...)
	}
	p99Alone, p99Beside := traffic.Percentile(alone, 99), traffic.Percentile(beside, 99)
	t.Logf("alone: %d requests, p50 %s, p99 %s; beside builds: %d requests, p50 %s, p99 %s",
		len(alone), traffic.Percentile(alone, 50), p99Alone, len(beside), traffic.Percentile(beside, 50), p99Beside)
	if p99Beside > 2*p99Alone {
		t.Errorf("the p99 has grown from %s to %s", p99Alone, p99Beside)
	}
}
