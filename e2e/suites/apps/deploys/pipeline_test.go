package deploys

import (
	"fmt"
	"strings"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/project"
)

// newScriptClone is newClone for a project without an app file.
func newScriptClone(p *project.Project, repository, packageName string) *project.Project {
	clone := newClone(p, repository)
	clone.Write("package.json", `{"name": "`+packageName+`"}`)
	fixture.RunShell(p.T, clone.Dir, "rm meshnode.yaml")
	return clone
}

func siteFlags(host string, more ...string) []string {
	return append([]string{"-host", host, "-tls", "off", "-i", "1", "-settle", "0", "-watch-time", "100ms"}, more...)
}

func TestClonesOfAStarterStayApart(t *testing.T) {
	p, _ := newProject(t, 1, shopApp)
	bakery := newClone(p, "starter", project.Migration, siteKeys("web", "bakery.test", ""))
	dentist := newClone(p, "starter", project.Migration, siteKeys("web", "dentist.test", ""))
	bakery.Release("1", 0, "-settle", "0")
	project.ExpectText(t, dentist.Release("2", 2), "would lose bakery.test", "-project")
	dentist.ExpectRuns("")
	dentist.Release("2", 0, "-settle", "0", "-project", "dentist")

	florist, tailor := newScriptClone(p, "kit", "kit"), newScriptClone(p, "kit", "kit")
	florist.Release("3", 0, siteFlags("florist.test")...)
	project.ExpectText(t, tailor.Release("4", 2, siteFlags("tailor.test")...), "would lose florist.test")
	tailor.Release("4", 0, siteFlags("tailor.test", "-project", "tailor")...)
	newScriptClone(p, "_git/kit", "kit").Release("ci", 0, "-project", "kit")

	clones := map[string]*project.Project{"bakery": bakery, "dentist": dentist, "florist": florist, "tailor": tailor}
	for name, clone := range clones {
		clone.Release(name, 0)
	}
	for name := range clones {
		expectSite(p, name+".test", "/", name)
	}
}

func TestProjectNameNeverMeansItsReplacedApp(t *testing.T) {
	p, _ := newProject(t, 1, siteKeys("shop", "shop.test", ""))
	p.Release("1", 0, "-settle", "0")
	p.Apps(siteKeys("web", "shop.test", ""))
	p.Release("2", 0, "-settle", "0")
	for _, verb := range []string{"stop", "start", "reload", "restart"} {
		expectCode(t, p.N.Run(verb, "shop"), 2, "was replaced by web", "shop/web")
	}
	project.ExpectText(t, p.N.Must("exec", "shop", "--", "sed", "s/^/version /", "VERSION"), "version 2")
	p.N.Must("stop", "shop/web")
	project.ExpectText(t, p.N.Must("reload", "all"), "shop stays stopped")
	expectSite(p, "shop.test", "/", "2")
}

func TestSemicolonDoesNotHideAFailedStep(t *testing.T) {
	p, _ := newProject(t, 1, shopApp)
	p = newScriptClone(p, "shop", "shop")
	p.Write("Procfile", "release: sh migrate.sh;\nweb: node server.js\n")
	p.Release("0-breaks-migrate", 2, siteFlags("shop.test")...)
	p.Release("1", 0, siteFlags("shop.test")...)
	project.ExpectText(t, p.N.Must("describe", "shop-release"), "env.NODE_ENV")
	p.Release("2-breaks-migrate", 2)
	expectSite(p, "shop.test", "/", "1")

	project.ExpectText(t, p.Deploy(0, "-dry-run", "-kill-timeout", "7s"), "(detected: Procfile)", "kill_timeout (flag)", "-> 7s")
	described := lab.Result{Out: strings.Join(strings.Fields(p.N.Must("describe", "shop").Out), " ")}
	project.ExpectText(t, described, "env.NODE_ENV chosen by meshnode", `hosts flag ["shop.test"]`)
}

func TestOnlyThisBuildsOutputIsServed(t *testing.T) {
	p, _ := newProject(t, 1, shopApp)
	p = newScriptClone(p, "shop", "shop")
	const manifest = `{"scripts": {"start": "node dist/main.js", "build": "mkdir -p OUT && cp app/.server/main.js OUT"}}`
	const server = "require('http').createServer((q, r) => r.end('%s')).listen(3000)"
	p.Write("package.json", strings.ReplaceAll(manifest, "OUT", "dist"))
	p.Write("app/.server/main.js", fmt.Sprintf(server, "old"))
	p.Deploy(0, siteFlags("shop.test", "-build-on", "here")...)
	p.Write("app/.server/main.js", fmt.Sprintf(server, "new"))
	p.Deploy(0)
	expectSite(p, "shop.test", "/", "new")

	p.Write("package.json", strings.ReplaceAll(manifest, "OUT", "dist/app"))
	project.ExpectText(t, p.Deploy(1), "it has written dist/app/main.js")
	project.ExpectText(t, p.Deploy(1, "-build-on", "server"), "it has written dist/app/main.js")
}
