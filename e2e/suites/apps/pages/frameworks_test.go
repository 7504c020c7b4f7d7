package pages

import (
	"bufio"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/project"
	"meshnode/e2e/support/suite"
)

const (
	npmInstall = "npm install --legacy-peer-deps --no-audit --no-fund "
	actionsKey = "NEXT_SERVER_ACTIONS_ENCRYPTION_KEY"
)

func TestTabSurvivesThreeDeploys(t *testing.T) {
	if _, err := exec.LookPath("chromium"); err != nil || !suite.Full() {
		t.Skip("needs Chromium and npm's registry: make test-pages")
	}
	lab.NeedNode(t)
	script, err := os.ReadFile("testdata/tabs.js")
	if err != nil {
		t.Fatal(err)
	}
	driver := fixture.InstallProject(t, "tabs", map[string]string{"tabs.js": string(script), "package.json": "{}"},
		npmInstall+"puppeteer-core@23")
	for _, f := range listFrontEnds() {
		t.Run(f.name, func(t *testing.T) { tryFrontEnd(t, f, driver) })
	}
}

func tryFrontEnd(t *testing.T, f frontEnd, driver string) {
	t.Helper()
	l := lab.New(t, 1)
	s := newShopOn(t, l, l.Cluster(), "")
	s.Dir = fixture.InstallProject(t, "shop", f.files, npmInstall+f.packages)
	s.Write("meshnode.yaml", "apps: [{ name: shop, paths: [/], "+f.keys+" }]")
	release := func(version int) {
		t.Helper()
		s.Write(f.lazy, fmt.Sprintf("export default 'lazy %d';", version))
		variables := "export NEXT_TELEMETRY_DISABLED=1 ASTRO_TELEMETRY_DISABLED=1"
		if version >= 3 {
			variables += " " + actionsKey + "=" + strings.Repeat("A", 43) + "="
		}
		fixture.RunShell(t, s.Dir, variables+" && rm -rf "+f.output+" && "+f.build)
		r := s.Deploy(0, "-settle", "0", "-wait", "3m")
		project.ExpectText(t, r, "open pages keep their files in "+f.prefix+" for 24h")
		changesKey := f.name == "next" && (version == 2 || version == 3)
		if strings.Contains(r.Err, actionsKey) != changesKey || strings.Contains(r.Err, "assets: {") {
			t.Errorf("deploy %d says:\n%s", version, r.Err)
		}
	}
	release(1)
	private, click := readPrivateFiles(t, s.Dir, f), openTabs(t, s.N, driver)
	for version := 2; version <= 4; version++ {
		release(version)
	}
	late := s.join()
	for _, n := range []*lab.Node{s.N, late} {
		if got := click(n); got != "lazy 1" {
			t.Errorf("through %s, the tab of the first release shows %q", n.Name, got)
		}
	}
	t.Logf("%d requests for %d private files", expectNotServed(s, late, f, private), len(private))
	s.Write("meshnode.yaml", "apps: [{ name: shop, paths: [/], keep_assets: 0, "+f.keys+" }]")
	s.Deploy(0, "-settle", "0", "-wait", "3m")
	if got := click(s.N); got != "failed" {
		t.Errorf("with keep_assets: 0, the tab shows %q", got)
	}
}

// openTabs opens browser tabs on the site. Each call of click makes the next tab load its lazy script through the given server, and returns
// the result.
func openTabs(t *testing.T, n *lab.Node, driver string) (click func(*lab.Node) string) {
	t.Helper()
	cmd := n.Command("node", filepath.Join(driver, "tabs.js"), n.IP)
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		in.Close()
		_ = cmd.Wait() // its lines are the result
	})
	lines := bufio.NewScanner(out)
	if !lines.Scan() || lines.Text() != "open" {
		t.Fatalf("the tabs have not opened: %q", lines.Text())
	}
	return func(through *lab.Node) string {
		fmt.Fprintln(in, through.IP)
		lines.Scan()
		return lines.Text()
	}
}

// readPrivateFiles returns, by path, the contents of a build's source maps and of all its files outside the public folder.
func readPrivateFiles(t *testing.T, dir string, f frontEnd) map[string]string {
	t.Helper()
	all, tree := make(map[string]string), os.DirFS(dir)
	err := fs.WalkDir(tree, f.output, func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
		case entry.Name() == "node_modules" || entry.Name() == "cache":
			return fs.SkipDir
		case entry.Type().IsRegular() && (!strings.HasPrefix(name, f.public+"/") || strings.HasSuffix(name, ".map")):
			var text []byte
			text, err = fs.ReadFile(tree, name)
			all[name] = string(text)
		}
		return err
	})
	if err != nil || len(all) == 0 {
		t.Fatalf("%d private files: %v", len(all), err)
	}
	return all
}

// expectNotServed requests every suffix of each private file's path, and returns the number of requests. It skips source maps that are
// still in the public folder, because the app itself may serve them.
func expectNotServed(s *shop, n *lab.Node, f frontEnd, private map[string]string) (requests int) {
	s.T.Helper()
	for name, text := range private {
		if _, err := os.Stat(filepath.Join(s.Dir, name)); (err == nil && strings.HasPrefix(name, f.public+"/")) || text == "" {
			continue
		}
		for rest, more := name, true; more; _, rest, more = strings.Cut(rest, "/") {
			for _, prefix := range []string{"/", f.prefix, f.prefix + "../"} {
				path := (&url.URL{Path: prefix + rest}).EscapedPath()
				if a := s.get(n, path); a.status == 0 || (a.status == http.StatusOK && a.body == text) {
					s.T.Errorf("%s: status %d for %s", path, a.status, name)
				}
				requests++
			}
		}
	}
	return requests
}
