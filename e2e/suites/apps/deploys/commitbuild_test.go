package deploys

import (
	"path/filepath"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/project"
	"meshnode/e2e/support/traffic"
)

func TestPagesAreBuiltWithTheStoredEnvFile(t *testing.T) {
	p, _ := newProject(t, 1, "name: shop, root: dist, hosts: [shop.test], tls: off")
	p.Write("package.json", `{"scripts": {"build": "mkdir -p dist && node --env-file-if-exists=.env page.js >dist/index.html"}}`)
	p.Write("page.js", "process.stdout.write('api=' + process.env.VITE_API)")
	commitAll(p, "dist/", ".env")
	runWith(p, 0, "CI=true VITE_API=live", "deploy", "-build", "npm run build")

	t.Log("the running release was built elsewhere")
	fixture.RunShell(t, p.Notes, "rm -r cache")
	p.Write(".env", "VITE_API=live")
	project.ExpectText(t, runWith(p, 2, "", "deploy"), "built with .env", "-secret-env file:.env", "-keep-env")
	runWith(p, 0, "", "deploy", "-secret-env", "file:.env")
	runWith(p, 0, "", "deploy")
	expectSite(p, "shop.test", "/", "api=live")

	t.Log("this machine's file is declined")
	p.Write(".env", "VITE_API=test")
	project.ExpectText(t, runWith(p, 2, "", "deploy", "-keep-env"), "-build-on server")
	runWith(p, 0, "", "deploy", "-keep-env", "-build-on", "server")
	expectSite(p, "shop.test", "/", "api=live")

	t.Log("the first file of a site is stored, although the release has only what is served")
	p.Apps("name: blog, root: dist, hosts: [blog.test], tls: off")
	for range 2 {
		runWith(p, 0, "", "deploy", "-project", "blog", "-build", "npm run build")
		expectSite(p, "blog.test", "/", "api=test")
	}
}

func TestOutputHasNoCopyOfAnIgnoredFile(t *testing.T) {
	p, _ := newProject(t, 1, "name: shop, root: dist, hosts: [shop.test], tls: off")
	p.Write("package.json", `{"scripts": {"build": "rm -rf dist; cp -r public dist; node --env-file=.env.local page.js >dist/index.html"}}`)
	p.Write("page.js", "process.stdout.write('api=' + process.env.VITE_API)")
	p.Write("public/robots.txt", "public")
	commitAll(p, "dist/", "*.local", "*.csv", "drafts/")
	p.Write(".env.local", "VITE_API=live")
	p.Write("public/customers.csv", "private")
	p.Write("public/drafts/a/news.html", "private")
	fixture.RunShell(t, p.Dir, "npm run -s build")
	runWith(p, 0, "", "deploy", "-build", "true")

	project.ExpectText(t, runWith(p, 2, "", "deploy", "-build", "", "-build-on", "here", "-keep-env"),
		"public/customers.csv, public/drafts/")
	p.Write(".meshnodeignore", "/public/customers.csv\n/public/drafts/")
	runWith(p, 0, "", "deploy", "-build", "", "-build-on", "here")
	expectSite(p, "shop.test", "/", "api=")
	for _, path := range []string{"/drafts/a/news.html", "/customers.csv"} {
		if page, _ := traffic.AskSite(t.Context(), p.Lab, p.N.URL(80, path), "shop.test"); page == "private" {
			t.Errorf("%s is public", path)
		}
	}

	t.Log("an env file that is stored later is a reason to build")
	runWith(p, 0, "", "deploy", "-secret-env", "file:.env.local")
	expectSite(p, "shop.test", "/", "api=live")
}

func TestStageFromCIHasWhatTheBuildWrites(t *testing.T) {
	p, _ := newProject(t, 1, "name: shop, "+quickApp)
	p.Write("package.json", `{"scripts": {"build": "echo built >assets/app.css"}}`)
	p.Write("assets/logo.svg", "<svg/>")
	commitAll(p, "app.css")
	fixture.RunShell(t, p.Dir, "npm run -s build")

	runWith(p, 0, "CI=true", "deploy", "-stage", "qa")
	awaitInApp(t, p.N, "shop-qa", "cat assets/app.css", "built")
	runWith(p, 0, "CI=true", "deploy", "-stage", "own", "-build", "npm run build", "-env", "PORT=3001")
	awaitInApp(t, p.N, "shop-own", "cat assets/app.css", "built")
}

func TestRotationInAProcfileAndInASubfolder(t *testing.T) {
	p, _ := newProject(t, 1)
	fixture.RunShell(t, p.Dir, "rm meshnode.yaml")
	p.Write("Procfile", "web: node server.js\nworker: sleep 1000")
	p.Write("keys/jwt", "first")
	commitAll(p, "keys")
	runWith(p, 0, "", "deploy", "-name", "shop", "-i", "1", "-secret-env", "file:keys/jwt")
	runWith(p, 0, "PAY_KEY=first", "change", "shop", "-only", "shop", "-secret-env", "PAY_KEY")

	runWith(p, 0, "PAY_KEY=second", "deploy", "-secret-env", "PAY_KEY")
	awaitInApp(t, p.N, "shop", "echo ${PAY_KEY-none}", "second")
	awaitInApp(t, p.N, "shop-worker", "echo ${PAY_KEY-none}", "none")

	project.ExpectText(t, p.N.RunIn(filepath.Join(p.Dir, "keys"), lab.Binary(t), "change", "shop", "-secret-env", "file:jwt"),
		"stored as file:keys/jwt")
}
