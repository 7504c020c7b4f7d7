package deploys

import (
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/manual"
	"meshnode/e2e/support/project"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

const previewSite = "name: shop, script: server.js, hosts: [shop.test], tls: off, rollout: { watch: 100ms }"

// pipeline is a CI job that has only a certificate for the previews of shop.
type pipeline struct {
	*project.Project
	certificate string
}

func newPipeline(p *project.Project) pipeline {
	p.Lab.NeedIsolation()
	ci := pipeline{Project: p, certificate: filepath.Join(p.T.TempDir(), "ci.pem")}
	p.N.Must("operator", "create", "-role", "previews", "-project", "shop", "-out", ci.certificate, "ci")
	return ci
}

func (ci pipeline) run(verb string, args ...string) lab.Result {
	command := ci.N.Command(lab.Binary(ci.T), append([]string{verb, "-addr", ci.N.IP + ":7946", "-cert", ci.certificate}, args...)...)
	var out, errs strings.Builder
	command.Dir, command.Stdout, command.Stderr = ci.Dir, &out, &errs
	_ = command.Run() // the result has the exit code
	return lab.Result{Out: out.String(), Err: errs.String(), Code: command.ProcessState.ExitCode()}
}

func (ci pipeline) deploy(name string, args ...string) (preview api.Preview, said string) {
	ci.T.Helper()
	r := ci.run("deploy", append([]string{"-preview", name, "-settle", "0", "-json"}, args...)...)
	err := json.Unmarshal([]byte(r.Out), &preview)
	if err != nil || r.Code != 0 {
		ci.T.Fatalf("exit %d, %v:\n%s%s", r.Code, err, r.Out, r.Err)
	}
	return preview, r.Err
}

func (ci pipeline) visit(preview api.Preview, path string) string {
	ci.T.Helper()
	request, err := http.NewRequestWithContext(ci.T.Context(), http.MethodGet, ci.N.URL(80, path), nil)
	if err != nil {
		ci.T.Fatal(err)
	}
	request.Host = strings.TrimPrefix(preview.URL, "http://")
	request.SetBasicAuth(spec.PreviewUser, preview.Password)
	response, err := ci.Lab.Client(true).Do(request)
	if err != nil {
		ci.T.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		ci.T.Fatal(err)
	}
	return string(body)
}

func (ci pipeline) expectPage(preview api.Preview, path, want string) {
	ci.T.Helper()
	got := ci.visit(preview, path)
	if got != want {
		ci.T.Errorf("%s%s answers %q, want %q", preview.URL, path, got, want)
	}
}

func awaitNoFilesOfPreviews(t *testing.T, nodes ...*lab.Node) {
	t.Helper()
	for _, n := range nodes {
		lab.Eventually(t, time.Minute, func() error {
			return filepath.WalkDir(n.Dir, func(path string, _ fs.DirEntry, _ error) error {
				name := filepath.Base(path)
				isOfPreview := strings.Contains(name, "preview") && name != "previews"
				if isOfPreview || strings.Contains(name, "-pr-") {
					return fmt.Errorf("%s is left", path)
				}
				return nil
			})
		})
	}
}

func TestPreviewWithoutAnAppFileTakesNoValueOfProduction(t *testing.T) {
	p, _ := newProject(t, 1)
	fixture.RunShell(t, p.Dir, "rm meshnode.yaml")
	p.Write("package.json", `{"name": "web", "scripts": {"start": "node server.js"}}`)
	p.Release("1", 0, "-project", "shop", "-name", "front", "-host", "shop.test", "-tls", "off", "-settle", "0",
		"-env", "GREETING= of production", "-secret-env", "TOKEN=hunter2hunter2", "-basic-auth", "ann:secret")
	ci := newPipeline(p)

	p.Write("VERSION", "2")
	preview, _ := ci.deploy("pr-1")
	ci.expectPage(preview, "/", "2")
	project.ExpectText(t, ci.run("env", "front-pr-1"), "NODE_ENV")
	project.ExpectText(t, ci.run("deploy", "-preview", "pr-1", "-dry-run"), "unchanged")

	p.N.Must("preview", "set", "-project", "shop", "-secret-env", "GREETING= of previews", "-public")
	project.ExpectText(t, p.N.Run("preview", "set", "-project", "shop", "-secret-env", "TOKEN=hunter2hunter2"), "production's TOKEN")
	project.ExpectText(t, p.Deploy(0, "-preview", "pr-1"), "http://pr-1.shop.test is public")
	expectSite(p, "pr-1.shop.test", "/", "2 of previews")
}

func TestPreviewCallsItsOwnServices(t *testing.T) {
	p, _ := newProject(t, 1, "name: api, script: server.js, port: 4000", "name: shop, script: front.js, hosts: [shop.test], tls: off")
	p.Write("front.js", `const callAPI = async () => (await fetch('http://localhost:4000')).text()
require('http').createServer(async (q, s) => s.end(await callAPI())).listen(3000)`)
	p.Release("1", 0, "-settle", "0", "-project", "shop")
	ci := newPipeline(p)
	p.Write("VERSION", "2")
	preview, _ := ci.deploy("pr-1")
	for range 10 {
		ci.expectPage(preview, "/", "2")
		expectSite(p, "shop.test", "/", "1")
		p.ExpectAnswer(4000, "/", "1")
	}
}

func TestPreviewsShareABuildCacheThatProductionNeverSees(t *testing.T) {
	p, nodes := newProject(t, 1, previewSite)
	p.Write("package.json", `{"name": "shop", "scripts": {"build": "sh build.sh"}}`)
	p.Write("build.sh", `mkdir -p .next/cache; cat VERSION >>.next/cache/builds; echo "built: $(cat .next/cache/builds)."`)
	project.ExpectText(t, p.Release("a", 0, "-settle", "0", "-build-on", "server"), "built: a.")
	ci := newPipeline(p)
	for _, step := range [][3]string{{"pr-1", "b", "b"}, {"pr-2", "c", "bc"}, {"pr-1", "d", "bcd"}} {
		p.Write("VERSION", step[1])
		_, said := ci.deploy(step[0], "-build-on", "server")
		project.ExpectText(t, lab.Result{Err: said}, "built: "+step[2]+".")
	}
	project.ExpectText(t, p.Release("e", 0, "-settle", "0"), "built: ae.")
	ci.run("preview", "delete", "pr-1")
	ci.run("preview", "delete", "pr-2")
	awaitNoFilesOfPreviews(t, nodes...)
}

func TestPreviewExpiresAlsoOnAServerThatWasDown(t *testing.T) {
	p, nodes := newProject(t, 3, previewSite+", shared_paths: [uploads]")
	p.Release("1", 0, "-settle", "0")
	p.Release("qa", 0, "-settle", "0", "-stage", "qa")
	ci := newPipeline(p)
	p.Apps(previewSite + ", shared_paths: [uploads], on: { node: " + nodes[2].Name + " }")
	preview, _ := ci.deploy("pr-1")
	ci.visit(preview, "/write")
	ci.expectPage(preview, "/uploads", "[photo]")
	project.ExpectText(t, ci.run("deploy", "-preview", "qa"), "the name shop-qa belongs to another")

	snapshot := filepath.Join(t.TempDir(), "snapshot")
	p.N.Must("snapshot", "save", "-plain", snapshot)
	saved, err := os.ReadFile(snapshot)
	if err != nil || strings.Contains(string(saved), preview.ID) {
		t.Errorf("the snapshot has the preview: %v", err)
	}

	p.N.Must("preview", "set", "-project", "shop", "-keep", "15s")
	ci.deploy("pr-1")
	nodes[2].Kill()
	lab.Eventually(t, time.Minute, func() error { return expectLacks(p.N.Must("preview", "list").Out, "pr-1") })
	nodes[2].Restart()
	awaitNoFilesOfPreviews(t, nodes...)
	project.ExpectText(t, p.N.Must("events"), "the preview pr-1 of shop has expired")
	expectSite(p, "qa.shop.test", "/", "qa")
	lab.Eventually(t, time.Minute, func() error { return expectLacks(p.N.Must("status").Out, "pr-1") })
}

func expectLacks(text, part string) error {
	if strings.Contains(text, part) {
		return fmt.Errorf("%s is in:\n%s", part, text)
	}
	return nil
}

func TestPreviewNeverRunsAsTheNodesUser(t *testing.T) {
	p, _ := newProject(t, 1, previewSite+", user: root")
	p.Release("1", 0, "-settle", "0")
	ci := newPipeline(p)
	for _, key := range []string{"user: root", "manages_cluster: true"} {
		p.Apps(previewSite + ", " + key)
		preview, _ := ci.deploy("pr-1")
		var user int
		_, err := fmt.Sscan(ci.visit(preview, "/user"), &user)
		if err != nil || user == 0 {
			t.Errorf("with %s, the preview runs as %d: %v", key, user, err)
		}
	}
}

func TestServerWithoutIsolationUnpacksNoPreview(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	l.RunAsPlainRoot()
	n := l.Cluster()[0]
	n.Must("set", "isolation=off")
	p := project.New(t, l, n, previewSite+", root: .")
	p.Release("1", 0, "-settle", "0")
	r := newPipeline(p).run("deploy", "-preview", "pr-1")
	project.ExpectText(t, r, "a preview needs a user of its own")
	unpacked, _ := filepath.Glob(filepath.Join(n.Dir, "releases", spec.PreviewIDPrefix+"*", "*", "VERSION"))
	if r.Code == 0 || len(unpacked) > 0 {
		t.Errorf("exit %d, and the server has %v", r.Code, unpacked)
	}
}

func TestPreviewOfAProcfile(t *testing.T) {
	p, _ := newProject(t, 1)
	fixture.RunShell(t, p.Dir, "rm meshnode.yaml")
	p.Write("package.json", `{"name": "shop"}`)
	p.Write("Procfile", "web: node server.js\nrelease: node -e 0\nworker: node -e 'setInterval(() => {}, 1000)'\n")
	p.Release("1", 0, "-host", "shop.test", "-tls", "off", "-settle", "0")
	ci := newPipeline(p)
	for _, version := range []string{"2", "3"} {
		p.Write("VERSION", version)
		preview, _ := ci.deploy("pr-1")
		ci.expectPage(preview, "/", version)
	}
	project.ExpectText(t, ci.run("list"), "shop-release-pr-1", "shop-worker-pr-1")
	project.ExpectText(t, p.Deploy(1, "-stage", "pr-1"), "deploy it with -preview pr-1")
	project.ExpectText(t, ci.run("describe", "shop"), "describes only the previews")
}

func TestPreviewNeedsNoHostWithWWW(t *testing.T) {
	for _, redirect := range []string{"www.shop.test: 'http://shop.test'", "shop.test: 'http://www.shop.test'"} {
		t.Run(redirect, func(t *testing.T) {
			const site = "name: shop, script: server.js, hosts: [shop.test, www.shop.test], tls: off"
			p, _ := newProject(t, 1, site+", redirects: {"+redirect+"}")
			p.Release("1", 0, "-settle", "0")
			ci := newPipeline(p)
			preview, _ := ci.deploy("pr-1")
			if !slices.Equal(preview.URLs, []string{"http://pr-1.shop.test"}) {
				t.Errorf("the preview has %v, want only the host without www", preview.URLs)
			}
			ci.expectPage(preview, "/", "1")
		})
	}
}

func TestBrokenPreviewRaisesNoAlarm(t *testing.T) {
	p, _ := newProject(t, 1, previewSite)
	p.Release("1", 0, "-settle", "0")
	ci := newPipeline(p)
	p.Write("meshnode.yaml", "apps:\n- {"+previewSite+", secret_env: [NEW_KEY]}\n")
	project.ExpectText(t, ci.run("deploy", "-preview", "pr-1"), "NEW_KEY")
	project.ExpectText(t, ci.run("preview", "list"), "there are no previews")

	p.Write("meshnode.yaml", "apps:\n- {"+previewSite+"}\n")
	p.Write("server.js", "throw new Error('a bad pull request')")
	project.ExpectText(t, ci.run("deploy", "-preview", "pr-2"), "a bad pull request")
	project.ExpectText(t, ci.run("preview", "list"), "not ready")
	events := p.N.Must("events", "-json").Out
	hasAlarm := strings.Contains(events, `"severity"`) || strings.Contains(events, api.EventRefused)
	if hasAlarm || !strings.Contains(events, "a bad pull request") {
		t.Errorf("want the failed deploy without an alarm:\n%s", events)
	}
	if report := p.N.Run("doctor").Out; strings.Contains(report, "pr-2") {
		t.Errorf("doctor counts the preview:\n%s", report)
	}
}

func TestPagesOfPreviewsAndHosts(t *testing.T) {
	p, _ := newProject(t, 1, previewSite)
	p.Lab.NeedIsolation()
	p.Release("1", 0, "-settle", "0")
	const script = `meshnode() { MESHNODE_DATA_DIR="$DIR" "$PROGRAM" "$@"; }; `
	for page, pattern := range map[string]string{"previews.md": "preview", "sites.md": "meshnode host |-role hosts"} {
		text, err := os.ReadFile(lab.Path(t, "docs/"+page))
		if err != nil {
			t.Fatal(err)
		}
		isOther := func(command string) bool { return !regexp.MustCompile(pattern).MatchString(command) }
		commands := slices.DeleteFunc(manual.ListCommands(string(text)), isOther)
		if len(commands) < 4 {
			t.Errorf("%s has only these commands: %q", page, commands)
		}
		for _, command := range commands {
			sh := p.N.Command("bash", "-c", script+command)
			sh.Dir = p.Dir
			sh.Env = append(os.Environ(), "DIR="+p.N.Dir, "PROGRAM="+lab.Binary(t))
			out, err := sh.CombinedOutput()
			if err != nil {
				t.Errorf("%s: %v\n%s", command, err, out)
			}
		}
	}
}
