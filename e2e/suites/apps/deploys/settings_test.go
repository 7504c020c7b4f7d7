package deploys

import (
	"os"
	"slices"
	"strings"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/project"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
)

func expectSite(p *project.Project, host, path, want string) {
	p.T.Helper()
	if got, err := traffic.AskSite(p.T.Context(), p.Lab, p.N.URL(80, path), host); got != want {
		p.T.Errorf("%s answers %q, %v; want %q", host, got, err, want)
	}
}

func TestChangeNeedsNoSource(t *testing.T) {
	p, nodes := newProject(t, 2, project.Migration, shopApp+", env: { GREETING: ' file' }", mailerApp)
	p.Release("1", 0)
	if err := os.Rename(p.Dir, p.Dir+".away"); err != nil {
		t.Fatal(err)
	}
	nodes[1].Must("change", "shop", "-secret-env", "GREETING= secret")
	p.ExpectAnswer(3000, "/", "1 secret")
	p.ExpectAnswer(3001, "/", "1")
	nodes[1].Must("change", "shop", "-only", "mailer", "-secret-env", "GREETING= secret")
	p.ExpectAnswer(3001, "/", "1 secret")
	for _, n := range nodes {
		p.N.Must("change", "mailer", "-on-node", n.Name)
		project.ExpectText(t, p.N.Must("describe", "mailer"), "1, on "+n.Name)
	}
	p.ExpectRuns("1")
	if err := os.Rename(p.Dir+".away", p.Dir); err != nil {
		t.Fatal(err)
	}
	project.ExpectText(t, p.Release("2", 0, "-dry-run"), "migrate would run", "shop: changes, and its workers are replaced")
	p.ExpectAnswer(3000, "/", "1 secret")
	project.ExpectText(t, p.Deploy(0), "shop: the app file's env.GREETING is overridden")
	project.ExpectText(t, p.Deploy(0, "-dry-run"), "shop: unchanged", "migrate: unchanged")
	project.ExpectText(t, p.N.Must("describe", "mailer"), "1, on h2")
	p.ExpectAnswer(3000, "/", "2 secret")
	p.N.Must("change", "shop", "-env", "GREETING-")
	p.Release("3", 0)
	p.ExpectAnswer(3000, "/", "3 file")
}

func TestStagingBesideProduction(t *testing.T) {
	p, _ := newProject(t, 1, project.Migration, shopApp+", hosts: [shop.test], tls: off, shared_paths: [uploads], "+
		"env: { DB: 'postgres://db/shop' }, env_production: { GREETING: ' live' }, env_staging: { GREETING: ' trial' }")
	p.N.Must("set", "own_ports=open")
	p.Release("1", 0, "-env", "production")
	project.ExpectText(t, p.Release("2", 0, "-stage", "staging", "-shared-env", "DB"), "shop-staging: http://staging.shop.test")
	expectSite(p, "staging.shop.test", "/write", "2 trial")
	expectSite(p, "shop.test", "/uploads", "[]")
	p.N.Must("stop", "shop")
	p.Release("3", 0, "-stage", "staging", "-host", "try.test")
	p.N.Must("start", "shop")
	p.ExpectAnswer(3000, "/", "1 live")
	p.Release("4", 0, "-stage", "staging")
	expectSite(p, "try.test", "/", "4 trial")
	expectSite(p, "shop.test", "/", "1 live")
	project.ExpectText(t, p.Deploy(2, "-env", "staging"), "-switch-env")
}

func TestTwoSitesListenOnOnePort(t *testing.T) {
	p, _ := newProject(t, 1, shopApp+", hosts: [shop.test], tls: off")
	p.N.Must("set", "own_ports=open")
	p.Release("1", 0)
	p.Apps("name: blog, script: server.js, hosts: [blog.test], tls: off")
	p.Release("2", 0)
	for range 2 {
		expectSite(p, "shop.test", "/", "1")
		expectSite(p, "blog.test", "/", "2")
		p.ExpectAnswer(3000, "/", "1")
		p.N.Kill()
		p.N.Restart()
		suite.AwaitRelease(t, p.N, 1, 2)
	}
	p.Apps("name: plain, script: server.js")
	project.ExpectText(t, p.Deploy(1), "port 3000 is held by the app shop")
	p.Release("3", 0, "-host", "plain.test")
	if r := p.N.Must("status"); strings.Contains(r.Out+r.Err, "is not open") || !strings.Contains(r.Out, "plain.test") {
		t.Errorf("after the app has got a host:\n%s%s", r.Out, r.Err)
	}
}

func TestStepChangesTheFilesOfItsApp(t *testing.T) {
	const app = "name: shop, script: server.js, total: 1, shared_paths: [uploads]"
	p, nodes := newProject(t, 3, project.Migration, app)
	p.Write("migrate.sh", "mkdir -p uploads && touch uploads/v$(cat VERSION)")
	p.Release("1", 0, "-settle", "0")
	awaitAnswer(p, 3000, "1")
	p.ExpectAnswer(3000, "/uploads", "[v1]")
	project.ExpectText(t, p.Deploy(0), "migrate: unchanged")

	workers, err := p.N.Workers()
	if err != nil {
		t.Fatal(err)
	}
	other := slices.IndexFunc(nodes, func(n *lab.Node) bool { return n.Name != workers[0].Node })
	p.Apps(project.Migration+", on: { node: "+nodes[other].Name+" }", app)
	p.Release("2", 0)
	p.Apps(project.Migration, app)
	p.Release("3", 0)
	p.ExpectAnswer(3000, "/uploads", "[v1,v3]")
}

func TestDeployNamesWhatItLeavesBehind(t *testing.T) {
	const site = shopApp + ", hosts: [shop.test], tls: off"
	p, _ := newProject(t, 1, site, mailerApp)
	p.Release("1", 0, "-settle", "0", "-secret-env", "GREETING=!")
	p.Apps(site)
	project.ExpectText(t, p.Release("2", 0), "mailer: is no longer in the file", "meshnode delete shop/mailer")
	project.ExpectText(t, p.Deploy(2, "-stage", "qa", "-host", "shop.test"), "shop has the host shop.test")
	project.ExpectText(t, p.N.Must("change", "shop", "-env", "GREETING=?"), "GREETING is no longer a secret")
}
