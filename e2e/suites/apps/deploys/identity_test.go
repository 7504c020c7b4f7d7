package deploys

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/project"
	"meshnode/e2e/support/suite"
)

// siteKeys returns the app file entry of a site with a shared uploads folder.
func siteKeys(name, host, more string) string {
	return strings.TrimSuffix("name: "+name+", script: server.js, hosts: ["+host+"], tls: off, own_port: false, shared_paths: [uploads], "+
		"rollout: { watch: 100ms }, "+more, ", ")
}

// newClone creates a project that looks like a git clone of repository.
func newClone(p *project.Project, repository string, apps ...string) *project.Project {
	clone := project.New(p.T, p.Lab, p.N, apps...)
	clone.Write(".git/config", "[remote \"origin\"]\nurl = https://git.test/team/"+repository+".git\n")
	return clone
}

func expectCode(t *testing.T, r lab.Result, code int, texts ...string) {
	t.Helper()
	if r.Code != code {
		t.Fatalf("exit code %d, want %d\n%s%s", r.Code, code, r.Out, r.Err)
	}
	project.ExpectText(t, r, texts...)
}

func TestTwoProjectsHaveAppsOfTheSameNames(t *testing.T) {
	p, _ := newProject(t, 1, shopApp)
	shop := newClone(p, "shop", project.Migration, siteKeys("web", "shop.test", "secret_env: { GREETING: ' shop' }"))
	blog := newClone(p, "blog", project.Migration, siteKeys("web", "shop.test", "secret_env: { GREETING: ' blog' }"))
	shop.Release("1", 0, "-settle", "0")
	expectSite(shop, "shop.test", "/write", "1 shop")
	project.ExpectText(t, blog.Release("1", 2), "-project shop")
	project.ExpectText(t, blog.Release("1", 2, "-project", "blog"), "the host shop.test belongs to web of the project shop")
	blog.Apps(project.Migration, siteKeys("web", "blog.test", "secret_env: { GREETING: ' blog' }"))
	project.ExpectText(t, blog.Release("2", 0, "-settle", "0"), "is called blog/migrate")
	expectSite(blog, "blog.test", "/uploads", "[]")

	expectCode(t, p.N.Run("reload", "migrate"), 1, "blog/migrate, shop/migrate")
	p.N.Must("reload", "shop/migrate")
	p.N.Must("releases", "blog")
	expectCode(t, p.N.Run("delete", "blog"), 1, "'blog/*'")
	p.N.Must("reload", "blog/*")
	shop.ExpectRuns("1 1")
	blog.ExpectRuns("2")
	p.N.Must("delete", filepath.Join(blog.Dir, "meshnode.yaml"))
	expectCode(t, p.N.Run("delete", filepath.Join(blog.Dir, "meshnode.yaml")), 1, "blog/web")
	expectSite(shop, "shop.test", "/", "1 shop")

	renamed := newClone(p, "shop", siteKeys("store", "shop.test", "secret_env: [GREETING]"), project.Migration)
	project.ExpectText(t, renamed.Release("3", 0, "-settle", "0"), "store replaces web", "web: is replaced and stopped")
	expectSite(shop, "shop.test", "/", "3 shop")
	expectSite(shop, "shop.test", "/uploads", "[photo]")
	p.N.Must("rollback", "shop")
	expectSite(shop, "shop.test", "/", "1 shop")
	project.ExpectText(t, renamed.Release("4", 0, "-settle", "0"), "web: is replaced and stopped")
	expectSite(shop, "shop.test", "/", "4 shop")
}

func TestReplacedAppDoesNotTakeItsSiteBack(t *testing.T) {
	p, _ := newProject(t, 1, shopApp)
	newClone(p, "shop", siteKeys("front", "shop.test", "")).Release("1", 0, "-settle", "0")
	renamed := newClone(p, "shop", siteKeys("web", "shop.test", ""))
	project.ExpectText(t, renamed.Release("2", 0, "-settle", "0"), "meshnode delete shop/front")
	project.ExpectText(t, p.N.Must("reload", "all"), "front stays stopped")
	p.N.Must("reload", "front", "-settle", "0")
	expectSite(renamed, "shop.test", "/", "2")

	p.N.Must("delete", "shop/front")
	expectCode(t, p.N.Run("rollback", "shop"), 2, "front was deleted")
	expectSite(renamed, "shop.test", "/", "2")
	second := newClone(p, "shop", siteKeys("zeta", "shop.test", ""))
	project.ExpectText(t, second.Release("3", 0, "-settle", "0", "-project", "copy"), "meshnode stop shop/web")
}

// ProjectsRelease merges two repositories into one project if their steps have the same name, and its data folder keeps them so.
func TestMergedProjectsAreSeparated(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	old, l := lab.Release(t, fixture.ProjectsRelease), lab.New(t, 1)
	n := l.Host(1).Prepare()
	n.Program = old
	n.Restart()
	n.Voters(30*time.Second, 1, 1)
	p := project.New(t, l, n, shopApp)
	shop := newClone(p, "shop", project.Migration, siteKeys("shop", "shop.test", ""))
	blog := newClone(p, "blog", project.Migration, siteKeys("blog", "blog.test", ""))
	expectCode(t, n.RunIn(shop.Dir, old, "deploy", "-settle", "0"), 0)
	fixture.WriteFile(t, filepath.Join(n.Dir, "shared/shop/uploads/invoice"), "x")
	expectCode(t, n.RunIn(blog.Dir, old, "deploy", "-settle", "0"), 0)
	expectSite(blog, "blog.test", "/write", "1")
	expectSite(blog, "blog.test", "/uploads", "[invoice,photo]")
	err := n.Stop(time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	n.Program = ""
	n.Restart()
	suite.Ready(t, n, 2, time.Minute)

	project.ExpectText(t, shop.Release("2", 2), "-project shop", "meshnode snapshot save", "meshnode delete -secrets blog migrate")
	n.Must("delete", "-secrets", "blog", "migrate")
	shop.Release("2", 0, "-project", "shop")
	blog.Release("3", 0, "-project", "blog")
	shop.ExpectRuns("1 2")
	blog.ExpectRuns("1 3")
	expectSite(shop, "shop.test", "/uploads", "[invoice,photo]")
	expectSite(blog, "blog.test", "/uploads", "[]")
}

func TestLastStepIsAStepAndHungStepIsNamed(t *testing.T) {
	p, _ := newProject(t, 1, shopApp, project.Migration)
	p.Release("1", 0, "-settle", "0")
	p.N.Must("reload", "all")
	p.ExpectRuns("1")

	p.HoldStep()
	project.ExpectText(t, p.Release("2", 1, "-wait", "3s", "-settle", "0"), "meshnode stop migrate")
	p.AwaitRun("2")
	project.ExpectText(t, p.Release("3", 2), "meshnode stop migrate")
	project.ExpectText(t, p.N.Must("rollback", "shop"), "meshnode stop migrate")
	project.ExpectText(t, p.Release("3", 1, "-wait", "3s", "-settle", "0"), "the previous run of release 2 on h1 has not ended")
	p.ExpectRuns("1 2")
}

func TestStageRunsNoStepWithASecretOfProduction(t *testing.T) {
	p, _ := newProject(t, 1, project.Migration+", secret_env: { DB: 'postgres://db/shop' }", siteKeys("shop", "shop.test", ""))
	p.Release("1", 0, "-settle", "0")
	project.ExpectText(t, p.Release("2", 2, "-stage", "pr-7"), "would get production's DB", "-shared-env DB")
	p.ExpectRuns("1")
	p.Release("3", 0, "-stage", "pr-7", "-same-secrets", "-settle", "0")
	expectCode(t, p.N.Run("reload", "migrate-pr-7"), 2, "-shared-env DB")
	p.ExpectRuns("1 3")
}
